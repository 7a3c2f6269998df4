"""Kept connections, against a server on loopback that reports what it saw."""

import base64
import http.server
import json
import os
import pickle
import socket
import ssl
import struct
import subprocess
import tempfile
import threading
import time
import traceback
import unittest
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from waggle_agent import Client, UnavailableError, WaggleError
from waggle_agent.gateway import Gateway


class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def setup(self):
        super().setup()
        self.server.known.add(self.connection)

    def do_GET(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self.headers["Idempotency-Key"])
        body = self.answer(sent)
        if self.connection not in self.server.known:
            return self.server.on_forgotten(self)
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def answer(self, _):
        if self.path == "/together":
            self.server.together.wait(60)
        seen = {"port": self.client_address[1], "path": self.path, "proxy": self.headers["Proxy-Authorization"]}
        return json.dumps(seen).encode()

    def reset(self):
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close_connection = True
        os.close(self.connection.detach())

    def close(self):
        self.close_connection = True

    def drop(self):
        """Sends nothing, and waits for the next request."""

    def log_message(self, *_):
        pass


class Relay(Echo):
    """Passes each request on to the real gateway, so that a forgotten connection loses only the reply."""

    def answer(self, sent):
        url = Gateway(os.environ["WAGGLE_MCP_URL"], "key", 60).account[0] + self.path
        headers = {name: value for name, value in self.headers.items() if name != "Host"}
        with urllib.request.urlopen(urllib.request.Request(url, sent, headers)) as response:
            return response.read()


class Connections(unittest.TestCase):
    def serve(self, context=None, handler=Echo, on_forgotten=Echo.reset):
        server = self.server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        server.known, server.requests, server.on_forgotten = set(), [], on_forgotten
        server.together = threading.Barrier(3)
        server.handle_error = lambda *_: None
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def forget_three_connections(self, gateway):
        with ThreadPoolExecutor(3) as threads:
            list(threads.map(lambda _: gateway.request("/together", None), range(3)))
        self.server.known.clear()
        self.server.requests.clear()

    def test_a_forgotten_connection_costs_one_more_request_with_the_same_id(self):
        for on_forgotten in (Echo.reset, Echo.close):
            with self.subTest(on_forgotten.__name__):
                gateway = Gateway(f"http://{self.serve(on_forgotten=on_forgotten)}", "key", 60)
                self.forget_three_connections(gateway)
                self.assertEqual(gateway.post("/x", {})["path"], "/x")
                first, second = self.server.requests
                self.assertTrue(first and first == second)

    def test_a_forgotten_connection_to_a_proxy_is_replaced(self):
        with mock.patch.dict(os.environ, http_proxy=self.serve(on_forgotten=Echo.close)):
            gateway = Gateway("http://127.0.0.2:9", "key", 60)
        first = gateway.request("/", None)
        self.server.known.clear()
        self.assertNotEqual(gateway.request("/", None)["port"], first["port"])

    def test_a_repeated_write_happens_once(self):
        url, project = f"http://{self.serve(handler=Relay)}", f"repeated-{uuid.uuid4()}"
        gateway = Gateway(url, os.environ["WAGGLE_MCP_KEY"], 60)
        note = {"label": "Tides", "content": "High tide is at six.", "node_type": "fact", "project": project}
        stored = gateway.post("/api/tools/store_node", note)
        self.server.known.clear()
        edit = {"node_id": stored["id"], "content": "High tide is at seven.", "expected_version": 1}
        self.assertEqual(gateway.post("/api/tools/update_node", edit)["version"], 2)
        self.assertEqual(len(self.server.requests), 3)

    def test_a_new_connection_is_not_tried_twice(self):
        url = f"http://{self.serve()}"
        self.server.known = mock.MagicMock()
        with self.assertRaises(UnavailableError):
            Client(url, "key", retries=0).context("tides")
        self.assertEqual(len(self.server.requests), 1)

    def test_a_connection_that_was_idle_for_a_minute_is_not_used(self):
        gateway = Gateway(f"http://{self.serve(on_forgotten=Echo.drop)}", "key", 60)
        self.forget_three_connections(gateway)
        with mock.patch("time.time", return_value=time.time() + 60):
            gateway.request("/", None)
        self.assertEqual(len(self.server.requests), 1)

    def test_a_timeout_is_not_doubled_and_ends_the_other_connections(self):
        url = f"http://{self.serve(on_forgotten=Echo.drop)}"
        self.forget_three_connections(Gateway(url, "key", 60))
        with self.assertRaisesRegex(UnavailableError, "timed out"):
            Gateway(url, "key", 0.2).request("/", None)
        self.assertEqual(Gateway(url, "key", 60).request("/", None)["path"], "/")

    def test_a_proxy_gets_credentials_with_any_character(self):
        address = self.serve()
        for written, sent in [
            ("CORP\\ana:tides", "CORP\\ana:tides"),
            ("ana:a/b?c#d", "ana:a/b?c#d"),
            ("ana@example.org:a@b/c", "ana@example.org:a@b/c"),
            ("ana:a://b [c]", "ana:a://b [c]"),
            ("zoë:%C3%A9%25", "zoë:é%"),
        ]:
            for proxy in (f"http://{written}@{address}", f"http://{written}@{address}/", f"{written}@{address}"):
                with self.subTest(proxy), mock.patch.dict(os.environ, http_proxy=proxy):
                    seen = Gateway("http://127.0.0.2:9", "key", 60).request("/", None)
                    self.assertEqual(base64.b64decode(seen["proxy"].removeprefix("Basic ")).decode(), sent)

    def test_no_error_shows_the_credentials_of_a_proxy(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        secret = "hush"
        for proxy in (f"http://{secret}:{secret}/x@{address}", f"http://a:{secret}@127.0.0.1:x", f"http://a:{secret}", f"a:{secret}@"):
            for url in ("http://127.0.0.2:9", "https://127.0.0.2:9"):
                with self.subTest(proxy), mock.patch.dict(os.environ, http_proxy=proxy, https_proxy=proxy):
                    with self.assertRaisesRegex(UnavailableError, "proxy") as raised:
                        Gateway(url, "key", 60).request("/", None)
                    self.assertNotIn(secret, "".join(traceback.format_exception(raised.exception)))

    def test_a_refusal_by_the_proxy_names_it(self):
        class Refusing(Echo):
            def do_GET(self):
                self.send_error(407)

        with mock.patch.dict(os.environ, http_proxy=self.serve(handler=Refusing)):
            gateway = Gateway("http://127.0.0.2:9", "key", 60)
        with self.assertRaisesRegex(WaggleError, "the proxy refused"):
            gateway.request("/", None)

    def test_copies_share_a_connection_and_a_forked_process_does_not(self):
        gateway = Gateway(f"http://{self.serve()}", "key", 60)
        first = gateway.request("/", None)
        if not (child := os.fork()):
            is_apart = False
            try:
                is_apart = gateway.request("/", None) != first
            finally:
                os._exit(0 if is_apart else 1)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assertEqual(pickle.loads(pickle.dumps(gateway)).request("/", None), first)

    def test_the_environment_names_the_proxy(self):
        with mock.patch.dict(os.environ, http_proxy=f"a:b%40@{self.serve()}"):
            seen = Gateway("http://127.0.0.2:9", "key", 60).request("/x", None)
        self.assertEqual((seen["path"], seen["proxy"]), ("http://127.0.0.2:9/x", "Basic YTpiQA=="))

    def test_the_environment_names_the_certificates(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        command = "openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{folder}/cert", f"{folder}/key")
        gateway = Gateway(f"https://{self.serve(context)}", "key", 60)
        with self.assertRaisesRegex(UnavailableError, "CERTIFICATE_VERIFY_FAILED"):
            gateway.request("/", None)
        with mock.patch.dict(os.environ, SSL_CERT_FILE=f"{folder}/cert"):
            self.assertEqual(gateway.request("/", None), gateway.request("/", None))
