"""Times each feature through each interface that offers it, on three nodes and two gateways. Needs Linux, Node.js 22 and Chromium.

The store is small, or it is a year that `make bench-day` has kept. A row that costs the servers much more than the same feature at another
interface, or much more in the year than in the small store, does work that it does not need.
"""

import argparse
import json
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

import launcher
from interfaces.doors import Doors
from interfaces.features import Timed, all_calls, fill
from waggle_agent import WaggleError

CALLS_MAX = 15
SECONDS_MAX = 2.0
SETTINGS = {
    "WAGGLE__NODE__VERIFY_INTERVAL": "0s",
    "WAGGLE__GATEWAY__FOLLOWER_READS": "never",
    "WAGGLE__NODE__STORE_BYTES_MAX": "256MiB",
    "WAGGLE__RECALL__INDEX_BYTES_MAX": "2GiB",
}


def cpu_seconds(pids: Sequence[int]) -> float:
    # Linux derives the ID of a process's CPU clock from the process's ID. /proc counts only in steps of 10 ms.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def settle(pids: Sequence[int], seconds: float) -> None:
    """Waits until the servers have been idle for that long, because vectors and indexes follow a reply."""
    while True:
        before = cpu_seconds(pids)
        time.sleep(seconds)
        if cpu_seconds(pids) - before < 0.2 * seconds:
            return


def measure(timed: Timed, pids: Sequence[int]) -> dict[str, float]:
    """The medians of the calls after the first, which fills caches."""
    waits: list[float] = []
    costs: list[float] = []
    began = time.monotonic()
    while len(waits) < 2 or (len(waits) <= CALLS_MAX and time.monotonic() - began < SECONDS_MAX):
        prepared = timed.prepare()
        settle(pids, 0.01)
        cpu_before = cpu_seconds(pids)
        before = time.perf_counter()
        timed.call(prepared)
        waits.append(time.perf_counter() - before - timed.overhead_seconds)
        settle(pids, 0.01)
        costs.append(cpu_seconds(pids) - cpu_before)
    seconds = {"first_ms": waits[0], "wait_ms": statistics.median(waits[1:]), "server_cpu_ms": statistics.median(costs[1:])}
    return {name: round(1000 * value, 1) for name, value in seconds.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("text", type=Path, help="a file from which texts and questions are drawn")
    parser.add_argument("--data", type=Path, help="the folder of a year, such as BENCH_DATA/day-500000")
    parser.add_argument("--only", default="", help="a regular expression that `FEATURE INTERFACE` must match")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    binary = args.binary.resolve()
    failures: list[str] = []
    with ExitStack() as stack:
        home = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        shape = ("--nodes", "3", "--gateways", "2", "--shards", "1")
        server = stack.enter_context(launcher.dev(binary, *shape, env=SETTINGS, data=args.data))
        pids = [node["pid"] for node in server.ready["nodes"]] + server.ready["gateway_pids"]
        print("waiting for the servers to be idle", file=sys.stderr)
        settle(pids, 12 if args.data else 1)
        doors = Doors(stack, binary, server, home, args.text)
        fill(doors, is_year=args.data is not None)
        settle(pids, 1)
        if not args.json:
            print(f"{'feature':34}{'interface':12}{'first ms':>10}{'wait ms':>10}{'server CPU ms':>15}")
        for timed in all_calls(doors):
            if not re.search(args.only, f"{timed.feature} {timed.interface}"):
                continue
            try:
                row = measure(timed, pids)
            except (AssertionError, WaggleError) as error:
                failures.append(f"{timed.feature}, {timed.interface}: {error}")
                continue
            if args.json:
                print(json.dumps({"feature": timed.feature, "interface": timed.interface, **row, "reply": doors.last_reply}), flush=True)
            else:
                print(f"{timed.feature:34}{timed.interface:12}{row['first_ms']:10}{row['wait_ms']:10}{row['server_cpu_ms']:15}", flush=True)
    if failures:
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main()
