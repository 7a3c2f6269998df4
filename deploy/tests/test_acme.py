"""`waggle standalone --acme` against Pebble, the test authority of Let's Encrypt."""

import json
import shlex
import socket
import ssl
import urllib.request
from pathlib import Path

from support import WAGGLE, Case, clean_environment, free_address, run, until


class Acme(Case):
    def start_pebble(self, life_seconds, port):
        """-> the URL of its directory, and a context that trusts what it issues"""
        listen, management, self.pem, key = free_address(), free_address(), self.dir / "pebble.pem", self.dir / "pebble.key"
        run(
            *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=pebble", "-keyout", key, "-out", self.pem),
            *("-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:false"),
        )
        settings = {"listenAddress": listen, "managementListenAddress": management, "certificate": str(self.pem)}
        settings |= {"privateKey": str(key), "tlsPort": port, "httpPort": 1, "certificateValidityPeriod": life_seconds}
        (self.dir / "pebble.json").write_text(json.dumps({"pebble": settings}))
        env = clean_environment(self.dir) | {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"}
        self.spawn("pebble", "-config", self.dir / "pebble.json", env=env, grace_seconds=0)
        own = ssl.create_default_context(cafile=self.pem)

        def root():
            with urllib.request.urlopen(f"https://{management}/roots/0", context=own) as response:
                return response.read().decode()

        until("Pebble", root)
        return f"https://{listen}/dir", ssl.create_default_context(cadata=root())

    def start_server(self, directory):
        env = clean_environment(self.dir) | {"SSL_CERT_FILE": str(self.pem), "WAGGLE__NODE__DISK_RESERVE_BYTES": "64MiB"}
        options = ["--json", "--url", f"https://localhost:{self.port}", "--admin-listen", self.admin, "--data", self.dir / "data"]
        options += ["--backup-to", "none"]
        return self.spawn(WAGGLE, "standalone", *options, "--acme", directory, env=env, ready_seconds=120)

    def setUp(self):
        super().setUp()
        self.port, self.admin = int(free_address().split(":")[1]), free_address()

    def serial(self, trusting):
        with socket.create_connection(("127.0.0.1", self.port)) as plain, trusting.wrap_socket(plain, server_hostname="localhost") as tls:
            return tls.getpeercert()["serialNumber"]

    def test_a_certificate_is_obtained_renewed_and_kept_over_a_restart(self):
        directory, trusting = self.start_pebble(45, self.port)
        server = self.start_server(directory)
        until("a certificate", lambda: self.serial(trusting))
        with urllib.request.urlopen(f"https://localhost:{self.port}/readyz", context=trusting) as response:
            self.assertEqual(response.status, 200)
        first = self.serial(trusting)
        server.stop(120)
        self.start_server(directory)
        self.assertEqual(self.serial(trusting), first)
        until("a renewal", lambda: self.serial(trusting) != first)

    def test_the_gateway_of_a_grown_server_renews_the_certificate(self):
        directory, trusting = self.start_pebble(45, self.port)
        server = self.start_server(directory)
        until("a certificate", lambda: self.serial(trusting))
        first = self.serial(trusting)
        server.stop(120)
        env = clean_environment(self.dir) | {"SSL_CERT_FILE": str(self.pem), "WAGGLE__NODE__DISK_RESERVE_BYTES": "64MiB"}
        env["WAGGLE__NODE__ADMIN_LISTEN"] = free_address()
        options = ["--json", "--url", f"https://localhost:{self.port}", "--admin-listen", self.admin, "--data", self.dir / "data"]
        options += ["--this-machine", free_address(), "--add-machine", free_address(), "--add-machine", free_address()]
        plan = run(WAGGLE, "cluster", "grow", *options, "--acme", directory, "--out", self.dir / "bundles", env=env)
        for command in json.loads(plan)["machines"][0]["commands"]:
            self.spawn(WAGGLE, *shlex.split(command)[1:-1], env=env)
        until("a renewal", lambda: self.serial(trusting) != first)

    def test_a_failed_challenge_is_explained_and_reported(self):
        directory, _ = self.start_pebble(3600, int(free_address().split(":")[1]))
        self.start_server(directory)
        until("the cause", lambda: "could not confirm this server" in (self.dir / f"{Path(WAGGLE).name}.log").read_text())
        key = ["--url", f"http://{self.admin}", "--key-file", self.dir / "data/secrets/operator-key"]
        self.assertRegex(run(WAGGLE, "status", *key, env=clean_environment(self.dir)), "critical: .*could not confirm")
