"""Shows that a node levels off under constant live data. It needs Linux.

Each step stores a memory, deletes the oldest and searches. A run ends once neither memory nor disk has reached a new peak for a
third of its time, and fails if that has not happened by its last minute.
"""

import argparse
import json
import random
import sys
import tempfile
import time
import urllib.request
from collections import deque
from contextlib import suppress
from pathlib import Path
from typing import Any

import launcher

LIVE_MEMORIES = 450
# Large rows fill the write buffers, the logs and the cache within the run. Metadata is not embedded, so it costs little CPU time.
METADATA_BYTES = 15_000
MINUTES_MIN = 45
# A later peak may be this much higher, because compactions do not repeat exactly.
TOLERANCE = 1.05
MEBIBYTE = 1 << 20
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Load:
    def __init__(self, server: launcher.Dev) -> None:
        self.server = server
        self.dice = random.Random(1)
        self.live: deque[str] = deque()
        self.steps = 0

    def call(self, tool: str, **arguments: object) -> Any:
        headers = {"Authorization": f"Bearer {self.server.api_key}", "Content-Type": "application/json"}
        request = urllib.request.Request(f"{self.server.url}/api/tools/{tool}", json.dumps(arguments).encode(), headers)
        with OPENER.open(request, timeout=60) as response:
            return json.load(response)

    def letters(self, count: int) -> str:
        return "".join(self.dice.choices("abdefgiklmnoprstuvz", k=count))

    def step(self) -> None:
        # Every word is new, so an index that never forgot one would show.
        text = f"{self.letters(7)} {self.letters(7)}"
        metadata = {"padding": self.letters(METADATA_BYTES)}
        self.live.append(self.call("store_node", label=text, content=text, node_type="note", project="soak", metadata=metadata)["id"])
        if len(self.live) > LIVE_MEMORIES:
            self.call("delete_node", node_id=self.live.popleft())
        if self.steps % 5 == 0:
            self.call("query_graph", query=text, project="soak")
        self.steps += 1


def resident_mebibytes(pid: int) -> float:
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return int(fields["VmRSS"].split()[0]) / 1024


def disk_mebibytes(folder: Path, pattern: str) -> float:
    total = 0
    for file in folder.rglob(pattern):
        # A compaction may have removed it. The ballast is reserved space of a fixed size.
        with suppress(FileNotFoundError):
            total += 0 if file.name == "ballast" else file.stat().st_size
    return total / MEBIBYTE


def is_level(samples: list[float]) -> bool:
    split = 2 * len(samples) // 3
    return len(samples) >= MINUTES_MIN and max(samples[split:]) <= TOLERANCE * max(samples[:split])


def soak(server: launcher.Dev, minutes: int, rate: float) -> bool:
    load = Load(server)
    memory: list[float] = []
    disk: list[float] = []
    print("MINUTE  STEPS  MEMORY  DISK   WAL  TABLES (MiB)")
    for minute in range(1, minutes + 1):
        end = time.monotonic() + 60
        while (began := time.monotonic()) < end:
            load.step()
            time.sleep(max(0, began + 1 / rate - time.monotonic()))
        memory.append(resident_mebibytes(server.pid))
        disk.append(disk_mebibytes(server.data, "*"))
        log = disk_mebibytes(server.data, "*.log")
        tables = disk_mebibytes(server.data, "*.sst")
        print(f"{minute:6} {load.steps:6} {memory[-1]:7.0f} {disk[-1]:5.0f} {log:5.0f} {tables:7.0f}", flush=True)
        if is_level(memory) and is_level(disk):
            break
    for name, samples in (("Memory", memory), ("The disk", disk)):
        print(f"{name} is {'level' if is_level(samples) else 'not level'}, with a peak of {max(samples):.0f} MiB.")
    return is_level(memory) and is_level(disk)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--minutes", type=int, default=90)
    parser.add_argument("--rate", type=float, default=5, help="steps a second")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        # The trash would keep two weeks of deletions, which are data too.
        policy = Path(folder, "policy.toml")
        policy.write_text("[trash]\ndays = 0\n")
        with launcher.dev(arguments.binary, "--policy", str(policy)) as server:
            has_levelled = soak(server, arguments.minutes, arguments.rate)
            server.stop()
    return 0 if has_levelled else 1


if __name__ == "__main__":
    sys.exit(main())
