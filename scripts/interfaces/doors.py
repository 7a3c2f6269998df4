"""One person's ways to a running server. Each raises an error if its call fails."""

import http.client
import json
import os
import random
import re
import subprocess
import uuid
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from client_laptop import Laptop, expect
from launcher import Dev

ROOT = Path(__file__).resolve().parents[2]
WORKERS = {"package": "typescript/tests/bench.ts", "studio": "gateway/studio/scripts/bench-views.ts"}
REPLY_CHARACTERS = 600


class Doors:
    def __init__(self, stack: ExitStack, binary: Path, server: Dev, home: Path, text: Path) -> None:
        self.stack = stack
        self.binary = str(binary)
        self.url = server.url
        self.words = re.findall(r"(?<= )[A-Za-z']+(?= )", text.read_text())
        self.laptop = Laptop(home, "linux")
        self.last_reply = ""
        self.workers: dict[str, subprocess.Popen[str]] = {}
        scopes = "graph:read,graph:write,admin:read,admin:write"
        operator = ("--url", server.admin_url, "--key-file", str(server.operator_key_file), "--tenant-id", "dev")
        created = self.command("key", "create", "--name", f"Reader {uuid.uuid4().hex[:8]}", "--scopes", scopes, *operator)
        self.key: str = json.loads(created)["raw_api_key"]
        self.laptop.env |= {"WAGGLE_URL": self.url, "WAGGLE_KEY": self.key}
        self.connection = http.client.HTTPConnection(urlsplit(self.url).netloc, timeout=300)

    def text(self, count: int) -> str:
        """Runs of six consecutive words, so that no two texts are alike."""
        words: list[str] = []
        while len(words) < count:
            start = random.randrange(len(self.words) - 6)
            words += self.words[start : start + 6]
        return " ".join(words[:count]).capitalize() + "."

    def send(self, method: str, path: str, body: object = None) -> str:
        headers = {"Authorization": f"Bearer {self.key}", "Content-Type": "application/json"}
        headers["Accept"] = "application/json, text/event-stream"
        payload = None if body is None else json.dumps(body)
        try:
            self.connection.request(method, path, payload, headers)
            response = self.connection.getresponse()
        except ConnectionError:
            # The gateway closes an idle connection.
            self.connection.close()
            self.connection.request(method, path, payload, headers)
            response = self.connection.getresponse()
        reply = response.read().decode(errors="replace")
        expect(response.status < 300, f"{method} {path}: {response.status} {reply}")
        return self.replied(reply)

    def rest(self, method: str, path: str, body: object = None) -> Any:
        return json.loads(self.send(method, f"/api/{path}", body))

    def tool(self, endpoint: str, name: str, **arguments: object) -> None:
        request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        reply = json.loads(self.send("POST", endpoint, request))
        expect("result" in reply and not reply["result"].get("isError"), f"{name}: {reply}")

    def command(self, *arguments: str) -> str:
        try:
            return self.replied(self.laptop.run(self.binary, *arguments))
        except AssertionError as error:
            raise AssertionError(self.laptop.log[-1]) from error

    def hook(self, project: str, event: str, session: str, **fields: str) -> None:
        self.laptop.write(f"{project}/.git/config", "")
        payload = {"hook_event_name": event, "session_id": session, "cwd": str(self.laptop.home / project), **fields}
        self.replied(self.laptop.run(self.binary, "agent-hook", "claude-code", "--project", project, stdin=json.dumps(payload)))
        expect("waggle: " not in self.laptop.log[-1], f"a hook failed: {self.laptop.log[-1]}")

    def ask_worker(self, name: str, /, **call: str) -> None:
        """The TypeScript package and Studio run in a Node.js process each, which stays."""
        if name not in self.workers:
            env = self.laptop.env | {"PATH": os.environ["PATH"]}
            started = subprocess.Popen(["node", ROOT / WORKERS[name]], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env, text=True)
            self.workers[name] = self.stack.enter_context(started)
        worker = self.workers[name]
        assert worker.stdin and worker.stdout
        print(json.dumps(call), file=worker.stdin, flush=True)
        expect(self.replied(worker.stdout.readline()), f"{WORKERS[name]} has ended")

    def replied(self, reply: str) -> str:
        self.last_reply = reply[:REPLY_CHARACTERS]
        return reply
