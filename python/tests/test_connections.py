"""Kept connections, against a server on loopback that reports what it saw."""

import http.server
import json
import os
import pickle
import ssl
import subprocess
import tempfile
import threading
import unittest
from unittest import mock

from waggle_agent import UnavailableError
from waggle_agent.gateway import Gateway


class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        seen = {"port": self.client_address[1], "path": self.path, "proxy": self.headers["Proxy-Authorization"]}
        body = json.dumps(seen).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Connections(unittest.TestCase):
    def serve(self, context=None):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Echo))
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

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
