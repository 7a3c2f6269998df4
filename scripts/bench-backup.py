#!/usr/bin/env python3
"""Measures the time and peak memory of backup create, restore and restore-tenant, and of a JSON import. Linux only.

Each `_ratio` is to the time or peak of `backup restore`. A server's memory is that of its node and gateway together.
Each size gets clusters of one node and one gateway on loopback. Prints JSON lines to stdout and a table to stderr.
"""

import argparse
import json
import os
import random
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import launcher

START_SECONDS_MAX = 600
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
SYLLABLES = [consonant + vowel for consonant in "bdfgklmnprstvz" for vowel in "aeiou"]
SECRETS = "--pepper-file source/secrets/pepper --cluster-secret-file source/secrets/cluster-secret"


@dataclass
class Result:
    output: str
    seconds: float
    peak_mib: float

    def json(self) -> Any:
        return json.loads(self.output)


class Workspace:
    """Runs the binary in one directory, without the user's settings."""

    def __init__(self, binary: Path, folder: Path) -> None:
        self.binary, self.folder = binary, folder
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("WAGGLE", "XDG_"))}
        self.environment = inherited | {
            "HOME": str(folder),
            # restore-tenant unpacks the backup there, and must use the same disk as restore.
            "TMPDIR": str(folder),
            "WAGGLE__LIMITS__WRITES_PER_MINUTE": "10000000",
        }

    def run(self, line: str) -> Result:
        with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
            began = time.monotonic()
            process = subprocess.Popen([self.binary, *line.split()], cwd=self.folder, env=self.environment, stdout=output, stderr=errors)
            _, status, usage = os.wait4(process.pid, 0)
            seconds = time.monotonic() - began
            process.returncode = os.waitstatus_to_exitcode(status)
            output.seek(0)
            errors.seek(0)
            if process.returncode != 0:
                raise RuntimeError(f"waggle {line}: {errors.read()}")
            return Result(output.read(), seconds, usage.ru_maxrss / 1024)

    def server(self, line: str, log: str) -> AbstractContextManager[launcher.Process]:
        """Ends with SIGKILL, which the measurement of a follower's loss relies on."""
        return launcher.process([self.binary, *line.split()], self.folder / log, env=self.environment, cwd=self.folder, grace_seconds=0)


class Cluster:
    """The configuration of one node and one gateway, with the data directory `name`."""

    def __init__(self, workspace: Workspace, name: str) -> None:
        self.workspace, self.name = workspace, name
        with ExitStack() as sockets:
            ports = [sockets.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(4)]
        node, node_admin, public, admin = (f"127.0.0.1:{port}" for port in ports)
        self.url = f"http://{public}"
        self.public = f"--url {self.url}"
        self.admin = f"--url http://{admin} --key-file {name}/secrets/operator-key"
        sections: dict[str, dict[str, Any]] = {
            "node": {"data_dir": name, "listen": node, "admin_listen": node_admin, "disk_reserve_bytes": "256MiB"},
            "gateway": {
                "listen": public,
                "admin_listen": admin,
                "nodes": [f"1@{node}"],
                "pepper_file": f"{name}/secrets/pepper",
                "cluster_secret_file": f"{name}/secrets/cluster-secret",
            },
        }
        for role, settings in sections.items():
            tls = {"ca_file": "tls/ca.pem", "certificate_file": f"tls/{role}-1.pem", "key_file": f"tls/{role}-1.key"}
            (workspace.folder / f"{name}-{role}.toml").write_text(toml(role, settings) + toml("tls", tls))

    @contextmanager
    def running(self) -> Iterator[tuple[int, int]]:
        """Yields the process IDs of the node and the gateway once the cluster serves requests."""
        log = f"{self.name}.log"
        with (
            self.workspace.server(f"node --config {self.name}-node.toml", log) as node,
            self.workspace.server(f"gateway --config {self.name}-gateway.toml", log) as gateway,
        ):
            deadline = time.monotonic() + START_SECONDS_MAX
            while not self.is_ready():
                if not node.is_running() or not gateway.is_running() or time.monotonic() > deadline:
                    raise RuntimeError(f"the cluster did not start: {(self.workspace.folder / log).read_text()}")
                time.sleep(0.1)
            yield node.pid, gateway.pid

    def is_ready(self) -> bool:
        try:
            self.workspace.run(f"tenant list {self.admin}")
        except RuntimeError:
            return False
        return True

    def initialise(self) -> None:
        self.workspace.run(f"cluster init --config {self.name}-node.toml --shards 1 --replication 1")

    def create_tenant(self) -> Path:
        """Returns the file of its key."""
        self.workspace.run(f"tenant create --tenant-id bench {self.admin}")
        self.workspace.run(f"project add * --tenant-id bench {self.admin}")
        return self.create_key("bench")

    def create_key(self, tenant: str) -> Path:
        key = self.workspace.run(f"key create --tenant-id {tenant} --name bench --service --json {self.admin}").json()
        file = self.workspace.folder / f"{self.name}-{tenant}.key"
        file.touch(mode=0o600)
        file.write_text(key["raw_api_key"])
        return file

    def call(self, key: Path, path: str, body: dict[str, str] | None = None) -> Any:
        headers = {"Authorization": f"Bearer {key.read_text()}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        with OPENER.open(urllib.request.Request(f"{self.url}/api/{path}", data, headers), timeout=60) as response:
            return json.load(response)

    def settle(self, key: Path) -> None:
        """Waits for the embeddings, so that a backup has them and no measurement competes with them."""
        while self.call(key, "tools/get_stats", {})["embedding_status"]["awaiting"]:
            time.sleep(0.2)


def toml(section: str, settings: dict[str, Any]) -> str:
    return f"[{section}]\n" + "".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items())


def memory_id(number: int) -> str:
    return str(uuid.UUID(int=number + 1, version=4))


def write_memories(path: Path, count: int) -> None:
    """A JSON backup in Waggle's format, with memories of 20 invented words."""
    generator = random.Random(count)
    words = ["".join(generator.choices(SYLLABLES, k=3)) for _ in range(5000)]
    with path.open("w") as file:
        file.write('{"schema_version": 7, "tenant_id": "bench", "edges": [], "nodes": [')
        for number in range(count):
            memory = {
                "id": memory_id(number),
                "label": f"Sample {number}",
                "content": f"Sample {number}: " + " ".join(generator.choices(words, k=20)),
                "node_type": "note",
                "project": f"project-{number % 10}",
                "created_at": "2026-01-01T00:00:00Z",
                "updated_at": "2026-01-01T00:00:00Z",
            }
            file.write(("," if number else "") + json.dumps(memory))
        file.write("]}")


def status_mib(pid: int, field: str) -> float:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) / 1024 for line in lines if line.startswith(f"{field}:"))


def reset_peak(pid: int) -> float:
    """Resets a process's peak to its present size, and returns that."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    return status_mib(pid, "VmRSS")


def expect(what: str, found: int, count: int) -> None:
    if found != count:
        raise RuntimeError(f"{what} has {found} of {count} memories")


def change(cluster: Cluster, key: Path, numbers: range) -> None:
    """Edits, deletes and adds memories in turn."""
    for number in numbers[0::3]:
        cluster.call(key, "tools/update_node", {"node_id": memory_id(number), "content": f"Edited {number}"})
    for number in numbers[1::3]:
        cluster.call(key, "tools/delete_node", {"node_id": memory_id(number)})
    for number in numbers[2::3]:
        text = f"later {number}"
        cluster.call(key, "tools/store_node", {"label": text, "content": text, "node_type": "note"})
    cluster.settle(key)


def restore_tenant(cluster: Cluster, mode: str, tenant: str, count: int, baseline: Result) -> dict[str, float]:
    """Starts the servers afresh, so that memory which earlier work has freed does not hide their growth."""
    changed = range(0, count, 100)
    with cluster.running() as servers:
        if mode == "replace":
            change(cluster, cluster.create_key(tenant), changed)
        before = sum(reset_peak(pid) for pid in servers)
        line = f"backup restore-tenant --from backups --tenant bench --{mode} {tenant} {cluster.admin}"
        result = cluster.workspace.run(line)
        peak = sum(status_mib(pid, "VmHWM") for pid in servers)
        # The command's report counts what was compared, so the tenant itself is checked.
        key = cluster.create_key(tenant)
        expect(f"the tenant after --{mode}", cluster.call(key, "tools/get_stats", {})["total_nodes"], count)
        for number in changed:
            if not cluster.call(key, f"graph/nodes/{memory_id(number)}")["content"].startswith("Sample"):
                raise RuntimeError(f"--{mode} did not restore {memory_id(number)}")
        if mode == "replace":
            cluster.settle(key)
    return {
        f"{mode}_s": result.seconds,
        f"{mode}_time_ratio": result.seconds / baseline.seconds,
        f"{mode}_peak_mib": result.peak_mib,
        f"{mode}_peak_ratio": result.peak_mib / baseline.peak_mib,
        f"{mode}_server_peak_mib": peak,
        f"{mode}_server_peak_ratio": peak / baseline.peak_mib,
        f"{mode}_server_growth_mib": max(0.0, peak - before),
    }


def measure(workspace: Workspace, count: int, with_import: bool) -> dict[str, float]:
    def step(text: str) -> None:
        print(f"{count} memories: {text}", file=sys.stderr)

    run = workspace.run
    for verb in ("create-ca", "create-node --id 1", "create-gateway --id 1"):
        run(f"cert {verb} --dir tls")
    write_memories(workspace.folder / "sample.json", count)

    step("loading")
    source = Cluster(workspace, "source")
    source.initialise()
    with source.running() as (node, _):
        key = source.create_tenant()
        run(f"import sample.json {source.public} --key-file {key.name}")
        source.settle(key)
        if with_import:
            run(f"export --output export.json {source.public} --key-file {key.name}")
        step("backing up")
        before = reset_peak(node)
        create = run("backup create --config source-gateway.toml --to backups --json")
        growth = max(0.0, status_mib(node, "VmHWM") - before)

    step("restoring")
    restored = Cluster(workspace, "restored")
    restore = run(f"backup restore --from backups --config restored-node.toml {SECRETS} --json")
    expect("the restore", restore.json()["memories"], count)
    with restored.running():
        if "Sample" not in run(f"memory search sample {restored.public} --key-file {key.name}").output:
            raise RuntimeError("the restored cluster recalls nothing")

    row: dict[str, float] = {
        "memories": count,
        "backup_mib": create.json()["bytes"] / 2**20,
        "create_s": create.seconds,
        "create_peak_mib": create.peak_mib,
        "node_growth_mib": growth,
        "restore_s": restore.seconds,
        "restore_peak_mib": restore.peak_mib,
    }
    if with_import:
        step("importing")
        imported = Cluster(workspace, "imported")
        imported.initialise()
        with imported.running():
            load = run(f"import export.json --json {imported.public} --key-file {imported.create_tenant().name}")
        expect("the import", load.json()["nodes_created"], count)
        row |= {"import_s": load.seconds, "speedup": load.seconds / restore.seconds}
    for mode, tenant in (("replace", "bench"), ("into", "copy")):
        step(f"restoring the tenant with --{mode}")
        row |= restore_tenant(source, mode, tenant, count, restore)
    return row


def write_for(cluster: Cluster, key: Path, seconds: float) -> list[float]:
    """Stores memories with four clients. Returns when each was acknowledged."""
    until = time.monotonic() + seconds

    def client(_: int) -> list[float]:
        times = []
        while time.monotonic() < until:
            text = f"Build {uuid.uuid4().int} passed"
            cluster.call(key, "tools/store_node", {"label": text, "content": text, "node_type": "note"})
            times.append(time.monotonic())
        return times

    with ThreadPoolExecutor(4) as pool:
        return sorted(at for times in pool.map(client, range(4)) for at in times)


def measure_following(workspace: Workspace, seconds: int) -> dict[str, float]:
    """Alternates writing with and without a follower, and then restores a short and a long log after killing the follower."""
    for verb in ("create-ca", "create-node --id 1", "create-gateway --id 1"):
        workspace.run(f"cert {verb} --dir tls")
    source = Cluster(workspace, "source")
    row: dict[str, float] = {}
    source.initialise()

    @contextmanager
    def following(location: str) -> Iterator[None]:
        with workspace.server(f"backup create --config source-gateway.toml --to {location} --follow", "follow.log"):
            time.sleep(3)
            yield

    def restore(name: str, written: list[float], before: int) -> None:
        Cluster(workspace, name)
        result = workspace.run(f"backup restore --from {name}-log --config {name}-node.toml {SECRETS} --json")
        kept = result.json()["memories"] - before
        row[f"{name}_log_writes"] = len(written)
        row[f"{name}_lost_s"] = written[-1] - written[kept - 1]
        row[f"{name}_restore_peak_mib"] = result.peak_mib

    with source.running():
        key, stored = source.create_tenant(), 0
        for name, length in (("short", seconds), ("long", 5 * seconds)):
            print(f"writing a {name} log", file=sys.stderr)
            with following(f"{name}-log"):
                written = write_for(source, key, length)
            restore(name, written, stored)
            stored += len(written)
        ratios = []
        for number in range(5):
            print(f"comparing, round {number + 1} of 5", file=sys.stderr)
            source.settle(key)
            alone = len(write_for(source, key, seconds))
            source.settle(key)
            with following(f"round-{number}"):
                ratios.append(len(write_for(source, key, seconds)) / alone)
    return row | {"following_throughput_ratio": statistics.median(ratios)}


def sizes(text: str) -> list[int]:
    counts = [int(part) for part in text.split(",")]
    if min(counts) < 1:
        raise argparse.ArgumentTypeError("each size must be at least 1")
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, required=True, help="the waggle binary")
    parser.add_argument("--sizes", type=sizes, default="10000,100000", help="memories (default: %(default)s)")
    parser.add_argument("--directory", help="where to put temporary data, preferably on a real disk")
    parser.add_argument("--no-import", action="store_true", help="skip the export and import, which load all data again")
    parser.add_argument("--follow", action="store_true", help="measure continuous backup instead; --sizes are then seconds of writing")
    arguments = parser.parse_args()
    rows = []
    for count in arguments.sizes:
        with tempfile.TemporaryDirectory(prefix="waggle-bench-", dir=arguments.directory) as folder:
            try:
                workspace = Workspace(arguments.binary.resolve(), Path(folder).resolve())
                row = measure_following(workspace, count) if arguments.follow else measure(workspace, count, not arguments.no_import)
            except (RuntimeError, OSError) as error:
                sys.exit(f"error: {error}")
        rows.append({name: round(value, 2) for name, value in row.items()})
        print(json.dumps(rows[-1]), flush=True)
    for name in rows[0]:
        print(f"{name:<26}" + "".join(f"{row[name]:>12}" for row in rows), file=sys.stderr)


if __name__ == "__main__":
    main()
