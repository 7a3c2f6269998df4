"""The .deb runs `waggle standalone` outside the checkout, and its data grows to three nodes as the manual says."""

import json
import os
import urllib.request
from datetime import UTC, datetime

from support import ROOT, WAGGLE, Case, clean_environment, free_address, run, until


class Standalone(Case):
    def start(self, *arguments, ready_seconds=None, **settings):
        variables = {f"WAGGLE__{name}": str(value) for name, value in settings.items()}
        env = self.env | variables
        return self.spawn(self.waggle, *arguments, cwd=self.dir, env=env, ready_seconds=ready_seconds, grace_seconds=0)

    def call(self, *arguments, key=None):
        return run(self.waggle, *arguments, cwd=self.dir, env=self.env | ({"WAGGLE_KEY": key} if key else {}))

    def test_its_data_grows_to_three_nodes(self):
        client = self.dir / "waggle-client-x86_64-unknown-linux-musl.tar.gz"
        client.write_text("a client")
        packages = run(ROOT / "scripts/package.sh", WAGGLE, self.dir, env=os.environ | {"CLIENT_ARCHIVES": str(self.dir)})
        run("dpkg-deb", "--extract", packages.splitlines()[1], self.dir / "deb")
        self.assertTrue((self.dir / "deb/lib/systemd/system/waggle-standalone.service").exists())
        self.waggle, data = self.dir / "deb/usr/bin/waggle", self.dir / "data"
        public, admin, *nodes = (free_address() for _ in range(5))
        self.env = clean_environment(self.dir) | {
            "WAGGLE_URL": f"http://{public}",
            "WAGGLE_ADMIN_URL": f"http://{admin}",
            "WAGGLE__NODE__DISK_RESERVE_BYTES": "64MiB",
            "WAGGLE__NODE__ADMIN_LISTEN": "127.0.0.1:0",
        }
        options = ["standalone", "--json", "--url", f"http://{public}", "--admin-listen", admin, "--data", data]
        for is_first in (True, False):
            server = self.start(*options, "--backup-to", self.dir / "backups", ready_seconds=120)
            self.assertEqual(bool(server.ready["setup_link"]), is_first)
            with urllib.request.urlopen(f"http://{public}/downloads/{client.name}") as offered:
                self.assertEqual(offered.read(), b"a client")
            operator = (data / "secrets/operator-key").read_text().strip()
            if is_first:
                key = json.loads(self.call("key", "create", "--tenant-id", "team", "--name", "Ana", key=operator))["raw_api_key"]
                self.call("memory", "add", "Billing deploys on Fridays", key=key)
                until("a backup", lambda: json.loads(self.call("backup", "list", "--from", "backups", "--json"))["periods"])
            before = datetime.now(UTC)
            server.stop(120)
            if is_first:
                (period,) = json.loads(self.call("backup", "list", "--from", "backups", "--json"))["periods"]
                self.assertGreater(datetime.fromisoformat(period["until"]), before)

        config, certificates = data / "config/standalone.toml", data / "certificates"

        def identity(name):
            return {"TLS__CERTIFICATE_FILE": certificates / f"{name}.pem", "TLS__KEY_FILE": certificates / f"{name}.key"}

        first = self.start("node", "--config", config, NODE__LISTEN=nodes[0])
        seeds = ",".join(f"{number}@{address}" for number, address in enumerate(nodes, 1))
        listeners = {"GATEWAY__LISTEN": public, "GATEWAY__ADMIN_LISTEN": admin, "GATEWAY__NODES": seeds}
        self.start("gateway", "--config", config, **listeners, **identity("gateway-1"))
        until("the first node", lambda: nodes[0] in self.call("nodes", "list", key=operator))
        for number in (2, 3):
            self.call("cert", "create-node", "--dir", certificates, "--id", str(number))
            token = self.dir / f"token-{number}"
            token.touch(0o600)
            token.write_text(self.call("cluster", "join-token", key=operator))
            place = {"NODE__LISTEN": nodes[number - 1], "NODE__DATA_DIR": f"node-{number}", "NODE__JOIN_TOKEN_FILE": token}
            self.start("node", "--config", config, **place, **identity(f"node-{number}"))
        until("three nodes", lambda: all(address in self.call("nodes", "list", key=operator) for address in nodes))
        self.call("cluster", "apply", "--replication", "3", key=operator)
        until("three voters", lambda: self.call("shard", "list", "--json", key=operator).count('"voters": 3') == 5)
        first.kill()
        until("an answer", lambda: "Billing deploys on Fridays" in self.call("memory", "search", "billing", key=key))
