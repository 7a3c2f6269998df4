"""A stand-in for the gateway on loopback, for tests of the installers and for systems on which the server does not run."""

import html
import json
import re
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from client_package import ROOT


def render(asset: str, url: str) -> str:
    template = (ROOT / "gateway/assets" / asset).read_text(encoding="utf-8")
    return template.replace("{{url}}", url).replace("{{version}}", "1.2.3")


def page_command(url: str, part: str) -> str:
    """The command on the root page that contains `part`."""
    blocks: list[str] = re.findall(r"<pre><code>(.*)</code></pre>", render("index.html", url))
    return next(html.unescape(block) for block in blocks if part in block)


class Site(ThreadingHTTPServer):
    def __init__(self, downloads: Path, tls: ssl.SSLContext | None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.origin_in_installers = self.url
        self.downloads = downloads
        self.redirect_to = ""
        self.is_available = True
        self.requested: list[str] = []
        self.handoffs: list[str] = []


class Handler(BaseHTTPRequestHandler):
    server: Site

    def do_GET(self) -> None:
        site = self.server
        site.requested.append(self.path)
        files = {f"/downloads/{file.name}": file for file in site.downloads.iterdir()}
        if self.path in ("/install.sh", "/install.ps1"):
            self.respond(200, render(self.path[1:], site.origin_in_installers).encode())
        elif site.redirect_to:
            self.respond(302, location=site.redirect_to + self.path)
        elif self.path == "/api/me" and site.is_available:
            self.respond(200, json.dumps({"author": "key:laptop", "kind": "service", "repositories": ["*"]}).encode())
        elif self.path in files:
            self.respond(200, files[self.path].read_bytes())
        else:
            self.respond(404)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if not self.server.is_available:
            self.respond(502)
        elif self.path.startswith("/api/transcripts/handoff"):
            self.server.handoffs.append(body.decode())
            # A hook keeps its messages until a report says that they are stored.
            report = {"transcript_records_written": len(json.loads(body)["messages"])}
            self.respond(200, json.dumps(report).encode())
        else:
            self.respond(404)

    def respond(self, status: int, body: bytes = b"", location: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextmanager
def serve(downloads: Path, tls: ssl.SSLContext | None = None) -> Iterator[Site]:
    with Site(downloads, tls) as site:
        threading.Thread(target=site.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield site
        finally:
            site.shutdown()
