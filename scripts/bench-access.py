#!/usr/bin/env python3
"""Measures what permissions, members and the audit log cost, and how one tenant's overload affects another.

Starts `waggle dev` on loopback with temporary data. Needs only Python 3.11 or later.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import itertools
import json
import math
import multiprocessing
import random
import statistics
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections import Counter, deque
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit

import launcher

PROJECT = "team/bench"
PERMISSIONS = ["read=team/*", "write=team/*"]
PATHS = {"store": "/api/graph/nodes", "recall": "/api/graph/query"}
WORDS = [a + b for a in ("data", "net", "log", "key", "web", "mail") for b in ("base", "work", "file", "ring", "site", "box")]
CLIENTS = 16
ROUNDS = 3
SEEDED_MEMORIES = 200
OVERLOAD_FACTOR = 10
# Enough keys that the tenant's limit applies before any key's.
NOISY_KEYS = 128
CONNECTIONS = 768
QUIET_CALLS_PER_SECOND = 100
TIMEOUT_SECONDS = 40
# The restricted projects, those of them that the reader is in, and the memories of each.
DEPARTMENTS = 20
OWN_DEPARTMENTS = 5
DEPARTMENT_MEMORIES = 30
PAIRS = 200

Report = dict[str, dict[str, float | None]]


@dataclass
class Server:
    pid: int
    port: int
    admin_url: str
    operator_key: str

    def admin(self, path: str, body: dict[str, Any]) -> Any:
        headers = {"Authorization": f"Bearer {self.operator_key}", "Content-Type": "application/json"}
        request = urllib.request.Request(self.admin_url + path, json.dumps(body).encode(), headers)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(request, timeout=TIMEOUT_SECONDS) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            raise RuntimeError(f"{path}: HTTP {error.code}: {error.read().decode()}") from error

    def key(self, tenant: str, **options: object) -> str:
        return str(self.admin("/api/admin/keys", {"tenant_id": tenant, "name": "bench", **options})["raw_api_key"])

    def tenant(self, tenant: str, **options: object) -> str:
        """Creates a tenant and returns an unlimited key."""
        self.admin("/api/admin/tenants", {"tenant_id": tenant})
        self.admin(f"/api/admin/projects?tenant_id={tenant}", {"changes": [{"action": "add", "name": "*"}], "confirm": True})
        return self.key(tenant, unlimited=True, **options)

    def resident_mib(self) -> float:
        return int(subprocess.check_output(["ps", "-o", "rss=", "-p", str(self.pid)])) / 1024


@contextlib.contextmanager
def serve(binary: str) -> Iterator[Server]:
    with launcher.dev(binary, grace_seconds=0) as dev:
        yield Server(dev.pid, urlsplit(dev.url).port or 80, dev.admin_url, dev.operator_key_file.read_text().strip())


def request(operation: str, key: str, number: int) -> bytes:
    """The same number gives the same text, so that all variants do the same work."""
    words = random.Random(number).sample(WORDS, 6)
    fields = {"query": " ".join(words[:3]), "project": PROJECT}
    if operation == "store":
        text = f"Ticket {number} concerns {' '.join(words)}"
        fields = {"label": text, "content": text, "node_type": "fact", "project": PROJECT}
    return post(PATHS[operation], key, fields)


def post(path: str, key: str, fields: dict[str, str]) -> bytes:
    body = json.dumps(fields)
    return (
        f"POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {key}\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    ).encode()


class Connection:
    """A keep-alive HTTP connection. A general client would be too slow to overload the server."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def call(self, message: bytes) -> tuple[int, bytes, bytes]:
        """Returns the status, the headers in lower case, and the body."""
        self.streams = self.streams or await asyncio.open_connection("127.0.0.1", self.port)
        reader, writer = self.streams
        writer.write(message)
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        body = await reader.readexactly(int(head.partition(b"content-length:")[2].partition(b"\r")[0]))
        if b"connection: close" in head:
            self.close()
        return int(head[9:12]), head, body

    async def succeed(self, message: bytes) -> None:
        status, _, body = await asyncio.wait_for(self.call(message), TIMEOUT_SECONDS)
        if status >= 300:
            raise RuntimeError(f"HTTP {status}: {body!r}")

    def close(self) -> None:
        if self.streams:
            self.streams[1].close()
        self.streams = None


async def closed_loop(port: int, key: str, operation: str, numbers: Iterator[int], seconds: float) -> float:
    """Calls per second, until the time or the numbers run out."""
    start = time.monotonic()

    async def client() -> int:
        done = 0
        with contextlib.closing(Connection(port)) as connection:
            for number in numbers:
                await connection.succeed(request(operation, key, number))
                done += 1
                if time.monotonic() - start >= seconds:
                    break
        return done

    return sum(await asyncio.gather(*(client() for _ in range(CLIENTS)))) / (time.monotonic() - start)


def seed(server: Server, key: str) -> None:
    asyncio.run(closed_loop(server.port, key, "store", iter(range(SEEDED_MEMORIES)), math.inf))
    asyncio.run(closed_loop(server.port, key, "recall", iter(range(CLIENTS)), math.inf))


def costs(server: Server, baseline: Server | None, seconds: float) -> Report:
    """Alternates between the variants, so that drift affects all of them."""
    variants = {
        "restricted": (server, server.tenant("restricted", permissions=PERMISSIONS)),
        "unrestricted": (server, server.tenant("unrestricted")),
    }
    if baseline:
        variants["baseline"] = (baseline, baseline.tenant("baseline"))
    for target, key in variants.values():
        seed(target, key)
    report: Report = {}
    # Recall comes first, while all tenants hold the same memories.
    for operation in ("recall", "store"):
        rates = dict.fromkeys(variants, 0.0)
        numbers = {name: itertools.count(SEEDED_MEMORIES) for name in variants}
        for turn in range(ROUNDS):
            print(f"{operation}: round {turn + 1} of {ROUNDS}", file=sys.stderr)
            names = deque(variants)
            names.rotate(turn)
            for name in names:
                target, key = variants[name]
                rates[name] += asyncio.run(closed_loop(target.port, key, operation, numbers[name], seconds)) / ROUNDS
        report[operation] = {f"{name}_per_second": rate for name, rate in rates.items()}
        for name in list(variants)[1:]:
            report[operation][f"cost_percent_against_{name}"] = 100 * (1 - rates["restricted"] / rates[name])
    return report


async def fill_departments(connection: Connection, key: str) -> None:
    for number in range(DEPARTMENTS * DEPARTMENT_MEMORIES):
        text = f"We decided that ticket {number} concerns {' '.join(random.Random(number).sample(WORDS, 6))}"
        fields = {"label": text, "content": text, "node_type": "decision", "project": f"unit-{number % DEPARTMENTS}"}
        await connection.succeed(post(PATHS["store"], key, fields))


async def time_ratio(connection: Connection, path: str, project: str, keys: dict[str, str]) -> dict[str, float | None]:
    """Alternates single calls between the tenants, and compares their medians."""
    times: dict[str, list[float]] = {name: [] for name in keys}
    for number in range(PAIRS):
        for name, key in keys.items():
            # Each tenant embeds the query itself, because they share no vectors.
            query = " ".join(random.Random(number).sample(WORDS, 3))
            fields = {"project": project} | ({"query": query} if path == PATHS["recall"] else {})
            sent = time.monotonic()
            await connection.succeed(post(path, key, fields))
            times[name].append(time.monotonic() - sent)
    medians = {name: 1000 * statistics.median(all_times) for name, all_times in times.items()}
    return {"open_ms": medians["open"], "member_ms": medians["members"], "percent": 100 * medians["members"] / medians["open"]}


async def members(server: Server) -> Report:
    """Two tenants with the same memories. In one, every project is restricted."""
    keys = {name: server.tenant(name) for name in ("open", "members")}
    with contextlib.closing(Connection(server.port)) as connection:
        for name, key in keys.items():
            print(f"members: filling the tenant {name}", file=sys.stderr)
            await fill_departments(connection, key)
        for number in range(DEPARTMENTS):
            change = {"name": f"unit-{number}", "members": ["bench"] if number < OWN_DEPARTMENTS else [], "create": True}
            server.admin("/api/admin/projects/members?tenant_id=members", change)
        return {
            "member_searches_everything": await time_ratio(connection, PATHS["recall"], "", keys),
            "member_searches_a_project": await time_ratio(connection, PATHS["recall"], "unit-0", keys),
            "member_gets_a_briefing": await time_ratio(connection, "/api/tools/prime_context", "unit-0", keys),
        }


@dataclass
class Flood:
    outcomes: Counter[str] = field(default_factory=Counter)
    refusal_seconds: list[float] = field(default_factory=list)


async def open_loop(port: int, keys: list[str], rate: float, seconds: float) -> Flood:
    """Offers recalls at a fixed rate and ignores Retry-After. It falls behind when every connection is busy."""
    result = Flood()
    messages = [request("recall", keys[number % len(keys)], number) for number in range(4096)]
    numbers, start = itertools.count(), time.monotonic()

    async def client() -> None:
        with contextlib.closing(Connection(port)) as connection:
            for number in numbers:
                now, due = time.monotonic(), start + number / rate
                if max(now, due) >= start + seconds:
                    return
                await asyncio.sleep(due - now)
                sent = time.monotonic()
                try:
                    status, head, _ = await connection.call(messages[number % len(messages)])
                except (OSError, asyncio.IncompleteReadError):
                    connection.close()
                    status, head = 0, b""
                if status == 429 and b"retry-after:" in head:
                    result.refusal_seconds.append(time.monotonic() - sent)
                    result.outcomes["refused"] += 1
                else:
                    result.outcomes["served" if status == 200 else f"failed_with_{status or 'no_response'}"] += 1

    await asyncio.wait_for(asyncio.gather(*(client() for _ in range(CONNECTIONS))), seconds + TIMEOUT_SECONDS)
    return result


def flood(port: int, keys: list[str], rate: float, seconds: float) -> Flood:
    return asyncio.run(open_loop(port, keys, rate, seconds))


async def quiet_latencies(port: int, key: str, seconds: float) -> list[float]:
    """One recall at a time, with a pause in between."""
    latencies: list[float] = []
    end = time.monotonic() + seconds
    with contextlib.closing(Connection(port)) as connection:
        while (sent := time.monotonic()) < end:
            await connection.succeed(request("recall", key, len(latencies)))
            latencies.append(time.monotonic() - sent)
            await asyncio.sleep(1 / QUIET_CALLS_PER_SECOND - latencies[-1])
    return latencies


def p99_ms(seconds: list[float]) -> float:
    return 1000 * sorted(seconds)[math.ceil(len(seconds) * 0.99) - 1]


def overload(server: Server, seconds: float) -> Report:
    noisy, quiet = server.tenant("noisy"), server.tenant("quiet")
    keys = [server.key("noisy") for _ in range(NOISY_KEYS)]
    seed(server, noisy)
    seed(server, quiet)
    print("overload: capacity, and the quiet tenant alone", file=sys.stderr)
    capacity = asyncio.run(closed_loop(server.port, noisy, "recall", itertools.count(), seconds))
    alone = p99_ms(asyncio.run(quiet_latencies(server.port, quiet, 3 * seconds)))
    print(f"overload: {OVERLOAD_FACTOR} times the capacity", file=sys.stderr)
    resident = [server.resident_mib()]
    latencies: list[float] = []
    # The flood has its own process, so that it does not delay the quiet client.
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        pool.submit(int).result()
        running = pool.submit(flood, server.port, keys, OVERLOAD_FACTOR * capacity, 8 * seconds)
        # The quiet tenant is active from the start, but the first eighth is not measured.
        asyncio.run(quiet_latencies(server.port, quiet, seconds))
        for _ in range(2):
            latencies += asyncio.run(quiet_latencies(server.port, quiet, 3.5 * seconds))
            resident.append(server.resident_mib())
        result = running.result()
    offered = sum(result.outcomes.values()) / (8 * seconds) / capacity
    if offered < 0.9 * OVERLOAD_FACTOR:
        print(f"warning: only {offered:.1f} times the capacity was offered", file=sys.stderr)
    return {
        "noisy_tenant": {
            "capacity_per_second": capacity,
            "offered_times_capacity": offered,
            "served": result.outcomes["served"],
            "refused_with_retry_after": result.outcomes["refused"],
            **{name: count for name, count in result.outcomes.items() if name.startswith("failed")},
            "refusal_p99_ms": p99_ms(result.refusal_seconds) if result.refusal_seconds else None,
        },
        "quiet_tenant": {
            "p99_alone_ms": alone,
            "p99_under_overload_ms": p99_ms(latencies),
            "p99_ratio": p99_ms(latencies) / alone,
            "calls_under_overload": len(latencies),
        },
        "resident_mib": dict(zip(("before_overload", "halfway", "at_end"), resident, strict=True)),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the waggle binary to measure")
    parser.add_argument("--baseline", metavar="BINARY", help="a waggle binary without the audit log")
    parser.add_argument("--seconds", type=float, default=2.5, help="length of a round; a run takes about 35 times this")
    parser.add_argument("--only", choices=["costs", "members", "overload"], help="run one part")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args()
    if not 0 < options.seconds <= 600:
        parser.error("--seconds must be above 0 and at most 600")
    report: Report = {}
    if options.only in (None, "costs"):
        with contextlib.ExitStack() as stack:
            server = stack.enter_context(serve(options.binary))
            baseline = stack.enter_context(serve(options.baseline)) if options.baseline else None
            report |= costs(server, baseline, options.seconds)
    if options.only in (None, "members"):
        with serve(options.binary) as server:
            report |= asyncio.run(members(server))
    if options.only in (None, "overload"):
        with serve(options.binary) as server:
            report |= overload(server, options.seconds)
    if options.json:
        print(json.dumps(report))
        return
    for section, values in report.items():
        print(section)
        for name, value in values.items():
            print(f"  {name:<36}{'-' if value is None else round(value, 1):>10}")


if __name__ == "__main__":
    try:
        main()
    except (OSError, RuntimeError) as error:
        sys.exit(f"bench-access: {str(error) or 'timeout'}")
