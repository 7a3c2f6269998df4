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
say "starting three nodes with $shards shards"
exec python3 -B - "$WAGGLE_BIN" $((SECONDS - STEPS_STARTED)) << 'EOF'
import json, os, signal, sys, time

sys.path.append("scripts")
import launcher

binary, started = sys.argv[1], time.monotonic() - int(sys.argv[2])
shards, settle, seconds = (os.environ[f"IDLE_{name}"] for name in ("SHARDS", "SETTLE", "SECONDS"))
tick = os.sysconf("SC_CLK_TCK")

def cpu(pid):
    fields = open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / tick

def resident(pid):
    lines = open(f"/proc/{pid}/status").read().splitlines()
    return sum(int(line.split()[1]) * 1024 for line in lines if line.startswith("VmRSS:"))

# SIGTERM must end the server too.
signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
ready_seconds = float(os.environ.get("WAGGLE_READY_SECONDS") or 180)
with launcher.dev(binary, "--nodes", "3", "--shards", shards, ready_seconds=ready_seconds) as server:
    print(f"[{time.monotonic() - started:4.0f}s] leaving it alone for {settle} s, then watching for {seconds} s", file=sys.stderr)
    pids = [node["pid"] for node in server.ready["nodes"]]
    time.sleep(float(settle))
    before, began = [cpu(pid) for pid in pids], time.monotonic()
    time.sleep(float(seconds))
    passed = time.monotonic() - began
    percent = [round(100 * (cpu(pid) - was) / passed, 2) for pid, was in zip(pids, before)]
    print(json.dumps({
        "shards": int(shards),
        "seconds": round(passed, 1),
        "cpu_percent_of_one_core": round(sum(percent), 2),
        "cpu_percent_by_node": percent,
        "resident_bytes_by_node": [resident(pid) for pid in pids],
        "load_1m": os.getloadavg()[0],
    }), flush=True)
EOF
