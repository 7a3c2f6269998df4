#!/usr/bin/env bash
# usage: scripts/bench-idle.sh
# What three nodes cost while nobody asks anything (docs/reference/benchmarks.md): `waggle dev --nodes 3` of a release build holds
# IDLE_SHARDS shards with three replicas each, is left alone for IDLE_SETTLE seconds, and is then watched for
# IDLE_SECONDS. One JSON line on standard output: CPU of the node processes in percent of one core, resident bytes.
# WAGGLE_BIN measures another binary, and then nothing is built.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
if [ -z "${WAGGLE_BIN:-}" ]; then
    bin=$(scripts/dist.sh)
    WAGGLE_BIN=$bin/waggle
fi
shards=${IDLE_SHARDS:-200}
export IDLE_SHARDS=$shards IDLE_SETTLE=${IDLE_SETTLE:-90} IDLE_SECONDS=${IDLE_SECONDS:-60}
work=$(mktemp -d)
server=
finish() {
    local code=$?
    if [ -n "$server" ]; then
        kill -TERM "$server" 2> /dev/null || true
        wait "$server" 2> /dev/null || true
    fi
    [ "$code" = 0 ] || tail -n 20 "$work/stderr" >&2
    rm -rf "$work"
    exit "$code"
}
trap finish EXIT
say "starting three nodes with $shards shards"
"$WAGGLE_BIN" dev --json --nodes 3 --shards "$shards" --listen 127.0.0.1:0 --data "$work/data" \
    > "$work/stdout" 2> "$work/stderr" &
server=$!
deadline=$((SECONDS + ${WAGGLE_READY_SECONDS:-180}))
until grep -q '"mcp_url"' "$work/stdout" 2> /dev/null; do
    kill -0 "$server" 2> /dev/null || { echo "waggle dev ended before it was ready" >&2; exit 1; }
    [ $SECONDS -lt $deadline ] || { echo "waggle dev was not ready in time" >&2; exit 1; }
    sleep 0.2
done
say "leaving it alone for $IDLE_SETTLE s, then watching for $IDLE_SECONDS s"
grep -m 1 '"mcp_url"' "$work/stdout" | python3 -c '
import json, os, sys, time

pids = [node["pid"] for node in json.load(sys.stdin)["nodes"]]
tick = os.sysconf("SC_CLK_TCK")

def cpu(pid):
    fields = open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / tick

def resident(pid):
    lines = open(f"/proc/{pid}/status").read().splitlines()
    return sum(int(line.split()[1]) * 1024 for line in lines if line.startswith("VmRSS:"))

seconds = float(os.environ["IDLE_SECONDS"])
time.sleep(float(os.environ["IDLE_SETTLE"]))
before, began = [cpu(pid) for pid in pids], time.monotonic()
time.sleep(seconds)
passed = time.monotonic() - began
percent = [round(100 * (cpu(pid) - was) / passed, 2) for pid, was in zip(pids, before)]
print(json.dumps({
    "shards": int(os.environ["IDLE_SHARDS"]),
    "seconds": round(passed, 1),
    "cpu_percent_of_one_core": round(sum(percent), 2),
    "cpu_percent_by_node": percent,
    "resident_bytes_by_node": [resident(pid) for pid in pids],
    "load_1m": os.getloadavg()[0],
}))
'
