"""Compares the server's routes, tools, configuration keys and metrics with their lists.

usage: scripts/with-dev.sh BINARY -- python3 scripts/compatibility/server.py
"""

import contextlib
import http.client
import json
import os
import re
import subprocess
import urllib.parse
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import lists

Json = dict[str, Any]

LISTENERS = {"public": "WAGGLE_MCP_URL", "admin": "WAGGLE_ADMIN_URL"}
# Levels of nested objects that are listed, which also ends a recursive schema.
DEPTH_MAX = 4


def request(listener: str, method: str, path: str, body: object = None, key: str = "") -> tuple[int, bytes]:
    headers = {"Authorization": f"Bearer {key or os.environ['WAGGLE_MCP_KEY']}", "Content-Type": "application/json"}
    address = urllib.parse.urlsplit(os.environ[LISTENERS[listener]]).netloc
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, response.read()


def arguments(schema: Any, document: Json, path: tuple[str, ...] = ()) -> Iterator[str]:
    """Yields `name` for each argument, `name?` too if it is optional, and `name=value` for each of its choices."""
    if not isinstance(schema, dict) or len(path) > DEPTH_MAX:
        return
    if "$ref" in schema:
        target = document
        for step in schema["$ref"].split("/")[1:]:
            target = target[step]
        yield from arguments(target, document, path)
    for part in [schema.get("items"), *(one for word in ("anyOf", "oneOf", "allOf") for one in schema.get(word, []))]:
        yield from arguments(part, document, path)
    yield from (f"{'.'.join(path)}={value}" for value in schema.get("enum", []) if value is not None)
    for name, part in schema.get("properties", {}).items():
        yield ".".join((*path, name))
        if name not in schema.get("required", []):
            yield ".".join((*path, name)) + "?"
        yield from arguments(part, document, (*path, name))


def tools() -> Iterator[str]:
    for endpoint in {line.split()[0] for line in lists.read("tools")}:
        status, body = request("public", "POST", endpoint, {"jsonrpc": "2.0", "id": 1, "method": "tools/list"})
        for tool in json.loads(body)["result"]["tools"] if status == 200 else []:
            name, schema = f"{endpoint} {tool['name']}", tool["inputSchema"]
            yield name
            yield from (f"{name} {argument}" for argument in arguments(schema, schema))


def rest_routes() -> Iterator[str]:
    document = json.loads(request("public", "GET", "/api/openapi.json")[1])
    for path, methods in document["paths"].items():
        # A path that is served refuses this method, and runs nothing.
        if all(request(listener, "TRACE", re.sub(r"{\w+}", "x", path))[0] == 404 for listener in LISTENERS):
            continue
        for method, operation in methods.items():
            name = f"{method.upper()} {path}"
            given = [one for one in operation.get("parameters", []) if one.get("in") == "query"]
            query = {
                "properties": {one["name"]: one.get("schema") for one in given},
                "required": [one["name"] for one in given if one.get("required")],
            }
            bodies = [one.get("schema") for one in operation.get("requestBody", {}).get("content", {}).values()]
            yield name
            yield from (f"{name} {argument}" for argument in arguments({"allOf": [query, *bodies]}, document))


def in_source(pattern: str, *folders: str) -> Iterator[str]:
    """The matches in Rust files, without their tests and comments."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", *folders]
    for name in subprocess.check_output(command, cwd=lists.ROOT, text=True).splitlines():
        path = lists.ROOT / name
        if "/src/" in name and path.suffix == ".rs" and not path.stem.endswith("tests") and path.exists():
            code = path.read_text().split("#[cfg(test)]\nmod tests {")[0]
            yield from re.findall(pattern, re.sub(r"(?m)^\s*//.*", "", code))


def other_routes() -> Iterator[str]:
    """Routes outside the OpenAPI document, found by requesting the listed paths and those in the gateway's source."""
    paths = {line.split()[2] for line in lists.read("other-routes")}
    for path in paths.union(in_source(r'"(/(?!api/)[-\w./]*)"', "gateway")):
        for listener in LISTENERS:
            for method in ("GET", "POST"):
                if request(listener, method, path)[0] not in (404, 405):
                    yield f"{listener} {method} {path}"
    yield from (f"node GET {path}" for path in in_source(r'\.route\("([^"]+)", get', "node/server"))


def configuration() -> Iterator[str]:
    # A test of waggle-config keeps this table equal to the registry of keys.
    table = (lists.ROOT / "docs/reference/configuration.md").read_text().split("<!-- keys: generated -->")[1]
    yield from re.findall(r"(?m)^\| `([a-z_]+\.[a-z_0-9.]+)` \|", table)
    yield from in_source(r'(?<!\.env\()(?<!env_remove\()"(WAGGLE_[A-Z][A-Z_0-9]*)"', "cli", "cluster-config")


def policy() -> Iterator[str]:
    """The listed settings that the server accepts."""
    key = Path(os.environ["WAGGLE_OPERATOR_KEY_FILE"]).read_text().strip()
    for line in lists.read("policy"):
        if request("admin", "POST", "/api/admin/policy", {"policy": line, "dry_run": True}, key)[0] == 200:
            yield line


def main() -> None:
    found = {
        "tools": set(tools()),
        "rest-routes": set(rest_routes()),
        "other-routes": set(other_routes()),
        "configuration": set(configuration()),
        "policy": set(policy()),
        "metrics": set(in_source(r'"(waggle_[a-z0-9]+_[a-z0-9_]+)"', "cli", "cluster-config", "gateway", "node")),
    }
    lists.finish([problem for name, current in found.items() for problem in lists.compare(name, current)])


if __name__ == "__main__":
    main()
