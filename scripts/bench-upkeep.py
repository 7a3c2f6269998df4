"""Measures what a restart, a verification and a move cost the callers of a large tenant.

DATA is a cluster that `make bench-year` kept in BENCH_DATA. The run adds a shard to it and moves its tenant there.
One client alternates a search and a write. Prints one JSON line for each measurement.
"""

import argparse
import itertools
import json
import os
import statistics
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import launcher

START_SECONDS_MAX = 3600
SETTLE_SECONDS = 40
MOVE_SECONDS_MAX = 3600
SETTINGS = {"WAGGLE__NODE__STORE_BYTES_MAX": "256MiB", "WAGGLE__RECALL__INDEX_BYTES_MAX": "2GiB"}


class Cluster:
    def __init__(self, binary: Path, ready: dict[str, Any]) -> None:
        self.binary, self.ready, self.numbers = binary, ready, itertools.count(int(time.time()))
        self.target = ["--url", ready["admin_url"], "--key-file", ready["operator_key_file"]]

    def begin(self, *arguments: str) -> subprocess.Popen[bytes]:
        return subprocess.Popen([self.binary, *arguments, *self.target], stdout=sys.stderr)

    def is_moving(self) -> bool:
        moves = json.loads(subprocess.check_output([self.binary, "shard", "moves", "--json", *self.target]))["moves"]
        return any(move["state"] not in ("done", "aborted") for move in moves)

    def post(self, tool: str, **arguments: str) -> bytes:
        url = f"{self.ready['mcp_url'].removesuffix('/mcp')}/api/tools/{tool}"
        headers = {"Authorization": f"Bearer {self.ready['api_key']}", "Content-Type": "application/json"}
        with urllib.request.urlopen(urllib.request.Request(url, json.dumps(arguments).encode(), headers)) as response:
            return bytes(response.read())

    def call(self, tool: str, **arguments: str) -> float:
        """Returns the milliseconds that the call took. An error ends the run."""
        began = time.monotonic()
        self.post(tool, project="p0", **arguments)
        return 1000 * (time.monotonic() - began)

    def load(self, goes_on: Callable[[], bool], pause: float) -> list[float]:
        times = []
        while goes_on():
            text = f"Sensor {next(self.numbers)} of the greenhouse is dry"
            times += [self.call("query_graph", query=text), self.call("store_node", label=text, content=text, node_type="fact")]
            time.sleep(pause)
        return times

    def load_for(self, seconds: float, process: subprocess.Popen[bytes] | None = None) -> list[float]:
        end = time.monotonic() + seconds
        return self.load(lambda: time.monotonic() < end and (process is None or process.poll() is None), 0.02)


def p99(times: list[float]) -> float:
    return round(statistics.quantiles(times, n=100)[98], 1)


def succeed(process: subprocess.Popen[bytes]) -> None:
    if process.wait() != 0:
        sys.exit(f"{process.args!r} exited with {process.returncode}")


def cpu_seconds(cluster: Cluster) -> float:
    fields = [Path(f"/proc/{node['pid']}/stat").read_text().rsplit(")", 1)[1].split() for node in cluster.ready["nodes"]]
    return sum(int(stat[11]) + int(stat[12]) for stat in fields) / os.sysconf("SC_CLK_TCK")


def is_loading(cluster: Cluster) -> bool:
    try:
        cluster.post("query_graph", project="p1", query="greenhouse")
    except urllib.error.HTTPError as error:
        if b"still loading" in error.read():
            return True
        raise
    return False


def cold_load(cluster: Cluster) -> dict[str, float]:
    """From the cluster's start until a search of the largest project is complete."""
    began, before = time.monotonic(), cpu_seconds(cluster)
    while is_loading(cluster):
        time.sleep(0.5)
    return {"load_s": round(time.monotonic() - began, 1), "load_cpu_s": round(cpu_seconds(cluster) - before, 1)}


def verification(cluster: Cluster, seconds: int) -> dict[str, float]:
    quiet = cluster.load_for(seconds)
    began, process = time.monotonic(), cluster.begin("shard", "verify", "1")
    busy = cluster.load_for(seconds, process)
    print(f"p99 of {p99(quiet)} and then {p99(busy)} ms; waiting for the verification", file=sys.stderr, flush=True)
    succeed(process)
    return {"verify_s": round(time.monotonic() - began), "quiet_p99_ms": p99(quiet), "verifying_p99_ms": p99(busy), "calls": len(busy)}


def move(cluster: Cluster) -> dict[str, float]:
    # The command adds the shard at once. It is ended before it has moved more than a few slots there.
    with cluster.begin("cluster", "apply", "--shards", "2") as adding:
        cluster.load_for(5, adding)
        adding.terminate()
    while cluster.is_moving():
        cluster.load_for(1)
    began = time.monotonic()
    process = cluster.begin("shard", "move", "--tenant", "dev", "--to", "2", "--wait", str(MOVE_SECONDS_MAX))
    times = cluster.load(lambda: process.poll() is None, 0.1)
    succeed(process)
    took = round(time.monotonic() - began)
    times += cluster.load_for(5)
    return {"move_s": took, "p99_ms": p99(times), "longest_call_ms": round(max(times)), "calls": len(times)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("data", type=Path, metavar="DATA")
    parser.add_argument("--seconds", type=int, default=60, help="of calls with a verification, and as many without")
    parser.add_argument("--no-verify", action="store_true")
    args = parser.parse_args()
    options = ["--nodes", "3", "--gateways", "2", "--shards", "1", "--stop-with-stdin"]
    env = launcher.inherited_environment() | SETTINGS
    with launcher.dev(args.binary, *options, env=env, data=args.data, show_log=True, ready_seconds=START_SECONDS_MAX) as server:
        cluster = Cluster(args.binary, server.ready)
        print(json.dumps(cold_load(cluster)), flush=True)
        cluster.load_for(SETTLE_SECONDS)
        if not args.no_verify:
            print(json.dumps(verification(cluster, args.seconds)), flush=True)
        print(json.dumps(move(cluster)), flush=True)


if __name__ == "__main__":
    main()
