"""Starts the model servers and Waggle, and records what passes between them."""

import contextlib
import http.server
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path
from typing import NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import launcher

WAGGLE, LLAMA_SERVER, OLLAMA = (os.environ[f"{name}_BIN"] for name in ("WAGGLE", "LLAMA_SERVER", "OLLAMA"))
TIMEOUT_SECONDS = 120


def send(url, body=None, key=None):
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {key}"} if key else {})
    request = urllib.request.Request(url, None if body is None else json.dumps(body).encode(), headers)
    try:
        response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=TIMEOUT_SECONDS)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read()


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


class Home(contextlib.ExitStack):
    """An empty home directory and environment. Its processes end with it."""

    def __init__(self):
        super().__init__()
        assert [name for _, name in socket.if_nameindex()] == ["lo"], "a server could reach other hosts"
        self.root = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.env = {"HOME": str(self.root), "TMPDIR": str(self.root), "PATH": "/usr/bin:/bin"}
        self.log = self.root / "log"

    def run(self, *command, code=0):
        done = subprocess.run(
            command, cwd=self.root, env=self.env, input="", capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False,
        )
        assert code in (None, done.returncode), f"{command} exited with {done.returncode}: {done.stdout}{done.stderr}"
        return done

    def start(self, *command):
        # Ollama has a child process for each model.
        self.enter_context(launcher.process(command, self.log, env=self.env, cwd=self.root, grace_seconds=0, group=True))

    def wait_for(self, what, condition):
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            with contextlib.suppress(urllib.error.URLError):
                if condition():
                    return
            time.sleep(0.2)
        raise AssertionError(f"timed out waiting for {what}: {self.log.read_text(errors='replace')[-2000:]}")

    def start_llama(self, model, *options):
        port = free_port()
        self.start(LLAMA_SERVER, "--model", model, "--port", str(port), *options)
        url = f"http://127.0.0.1:{port}"
        self.wait_for("llama.cpp", lambda: send(f"{url}/health")[0] == 200)
        return url

    def start_ollama(self):
        """Serves each GGUF file of this directory under its name."""
        url = self.env["OLLAMA_HOST"] = f"http://127.0.0.1:{free_port()}"
        self.env["OLLAMA_NO_CLOUD"] = "1"
        self.start(OLLAMA, "serve")
        self.wait_for("Ollama", lambda: send(url)[0] == 200)
        for model in self.root.glob("*.gguf"):
            (self.root / "Modelfile").write_text(f'FROM ./{model.name}\nTEMPLATE "{{{{ .System }}}} {{{{ .Prompt }}}}"\n')
            self.run(OLLAMA, "create", model.stem)
        return url


class Node:
    """`waggle dev`, which the commands of `home` then use."""

    def __init__(self, home):
        self.data = home.root / "data"
        server = home.enter_context(launcher.dev(WAGGLE, env=home.env, data=self.data, log=home.log, cwd=home.root, grace_seconds=0))
        self.url, self.admin_url, self.key = server.url, server.admin_url, server.api_key
        home.env |= {"WAGGLE_URL": self.url, "WAGGLE_KEY": self.key, "WAGGLE_ADMIN_URL": self.admin_url}

    def call(self, path, body=None, key=None):
        status, answer = send(f"{self.admin_url if path.startswith('admin/') else self.url}/api/{path}", body, key or self.key)
        assert status < 300, (path, status, answer)
        return json.loads(answer)

    def add_tenant(self):
        operator = (self.data / "secrets/operator-key").read_text().strip()
        self.call("admin/tenants", {"tenant_id": "second"}, operator)
        key = {"tenant_id": "second", "name": "test", "scopes": ["graph:read", "graph:write"]}
        return self.call("admin/keys", key, operator)["raw_api_key"]

    def store(self, label, content, key=None):
        self.call("tools/store_node", {"project": "shop", "label": label, "content": content, "node_type": "fact"}, key)

    def recall(self, query, key=None):
        return self.call("tools/query_graph", {"project": "shop", "query": query}, key)

    def awaited(self, key=None):
        return self.call("tools/get_stats", {}, key)["embedding_status"]["awaiting"]

    def converse(self, session, texts, day=1):
        when = f"2025-03-{day:02}T10:00:00Z"
        messages = [{"role": ("user", "assistant")[at % 2], "content": text, "timestamp": when} for at, text in enumerate(texts)]
        self.call("transcripts/handoff", {"project": session, "session_id": session, "messages": messages})

    def uncurated(self):
        return sorted(session["session_id"] for session in self.call("curation/sessions")["sessions"])


class Exchange(NamedTuple):
    request: dict
    status: int
    response: dict


@contextlib.contextmanager
def recorded(server_url):
    """Yields an endpoint that forwards to the server, and the list of its exchanges."""
    exchanges = []

    class Forwarder(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            status, response = send(server_url + self.path, request)
            exchanges.append(Exchange(request, status, json.loads(response)))
            # A write does not wait for a slow vector.
            with contextlib.suppress(ConnectionError):
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.end_headers()
                self.wfile.write(response)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Forwarder) as proxy:
        threading.Thread(target=proxy.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{proxy.server_port}/v1", exchanges
        finally:
            proxy.shutdown()
