"""The .deb, the Compose file and the chart in their real runtimes. scripts/test-runtimes.sh runs this in its machine."""

import json
import shlex
import socket
import subprocess
import threading
import time
import unittest
import urllib.request
import uuid
from pathlib import Path

DEPLOY = Path("/test/deploy")
NEW_KEY = """waggle cluster operator-key --config /etc/waggle/gateway.toml --out /run/waggle/operator-key >&2
waggle tenant create --key-file /run/waggle/operator-key --tenant-id team >&2
waggle key create --key-file /run/waggle/operator-key --tenant-id team --name agents --service"""
STANDALONE_KEY = """waggle key create --url http://127.0.0.1:7701 --tenant-id team --name agents --service \\
    --key-file /var/lib/waggle/standalone/secrets/operator-key"""


def sh(script, stdin=""):
    done = subprocess.run(["bash", "-ec", script], input=stdin, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{script}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def until(condition, seconds=240):
    deadline = time.monotonic() + seconds
    while True:
        try:
            result = condition()
            assert result, "the condition stayed false"
            return result
        except (OSError, AssertionError):
            if time.monotonic() > deadline:
                raise
        time.sleep(1)


class Api:
    def __init__(self, host, key):
        self.url = f"http://{host}:7700/api/graph/nodes"
        self.headers = {"Authorization": f"Bearer {key}", "Host": "localhost", "Content-Type": "application/json"}

    def call(self, query="", body=None):
        request = urllib.request.Request(self.url + query, body and json.dumps(body).encode(), self.headers)
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)

    def store(self):
        text = f"Order {uuid.uuid4()}"
        self.call(body={"label": text, "content": text, "node_type": "note"})
        return text

    def contents(self):
        page = self.call("?limit=200")
        found = {node["content"] for node in page["nodes"]}
        while page.get("next_cursor"):
            page = self.call(f"?limit=200&cursor={page['next_cursor']}")
            found |= {node["content"] for node in page["nodes"]}
        return found


def setUpModule():
    assert socket.gethostname() == "machine", "run this through scripts/test-runtimes.sh"
    sh("cp -R /test/libraries/. /usr/local/lib; ldconfig; dpkg --install /test/*.deb; systemctl start docker")
    # The last stage of the Containerfile. The base has its packages, and the binary is that of the .deb.
    stage = "FROM " + (DEPLOY / "Containerfile").read_text().split("\nFROM ")[-1]
    stage = stage.replace("apt-get", "true")
    stage = stage.replace("COPY --from=build /waggle", "COPY libraries /usr/local/lib\nRUN ldconfig\nCOPY /waggle")
    stage = stage.replace(" --from=build", "")
    sh("docker import /test/base.tar debian:bookworm-slim")
    sh("mkdir -p /image/src/client-archives; cp -R /usr/bin/waggle /test/libraries /image")
    sh("docker build -t waggle -t waggle:test -f - /image", stage)


class Systemd(unittest.TestCase):
    def test_the_units_serve_and_recover_from_a_kill(self):
        for role in ("node", "gateway"):
            text = (DEPLOY / f"compose/{role}.toml").read_text().replace("/run/waggle", f"/var/lib/waggle/{role}")
            text = text.replace("0.0.0.0", "127.0.0.1").replace(', "2@node-2:7710", "3@node-3:7710"', "")
            Path(f"/etc/waggle/{role}.toml").write_text(text.replace("node-1", "127.0.0.1"))
        sh("install -o waggle -m 0600 /dev/stdin /var/lib/waggle/seed", uuid.uuid4().hex)
        for role in ("node", "gateway"):
            sh(f"""runuser -u waggle -- waggle cluster bootstrap --config /etc/waggle/{role}.toml --shards 1 \\
                --seed-file /var/lib/waggle/seed --nodes 1@127.0.0.1:7710 --replication 1 --create-if-all-empty""")
        self.addCleanup(sh, "systemctl stop waggle-node waggle-gateway")
        sh("systemctl start waggle-node waggle-gateway; mkdir -p /run/waggle")
        until(lambda: sh("curl --fail http://127.0.0.1:7701/readyz"))
        api = Api("127.0.0.1", json.loads(sh(f"export WAGGLE_ADMIN_URL=http://127.0.0.1:7701\n{NEW_KEY}"))["raw_api_key"])
        stored = api.store()
        sh("systemctl reload waggle-gateway; systemctl kill --signal KILL waggle-node")
        self.assertEqual(until(api.contents), {stored})
        self.assertEqual(sh("systemctl is-enabled waggle-curator || true").strip(), "disabled")

    def test_the_standalone_unit_grows_by_the_printed_commands(self):
        options = "--url http://127.0.0.1:7700 --backup-to /var/lib/waggle-backups"
        Path("/etc/waggle/standalone.env").write_text(f"OPTIONS={options}\n")
        self.addCleanup(sh, "rm -rf /var/lib/waggle{,-backups}/* /etc/systemd/system/waggle-*; systemctl daemon-reload")
        self.addCleanup(sh, "systemctl disable --now waggle-{backup,gateway,node,second}")
        sh("systemctl enable --now waggle-standalone")
        api = Api("127.0.0.1", json.loads(until(lambda: sh(STANDALONE_KEY)))["raw_api_key"])
        stored = api.store()
        until(lambda: list(Path("/var/lib/waggle-backups").glob("*/manifest.json")))
        sh("systemctl stop waggle-standalone")

        grow = f"""cd /; runuser -u waggle -- waggle cluster grow {options} --json --data /var/lib/waggle/standalone \\
            --out /var/lib/waggle/bundles --this-machine 127.0.0.1 --add-machine 127.0.0.2 --add-machine 127.0.0.3"""
        first, second, _ = json.loads(sh(grow))["machines"]
        sh("\n".join(first["commands"]).replace("sudo ", ""))
        self.assertEqual(until(api.contents), {stored})
        # This machine stands in for the second one too, with a copy of the unit that has no drop-in.
        sh("""sed '/^ExecStart=/i Environment=WAGGLE__NODE__ADMIN_LISTEN=127.0.0.2:7711' /lib/systemd/system/waggle-node.service \\
            > /etc/systemd/system/waggle-second.service""")
        commands = "\n".join(second["commands"]).replace("sudo ", "").replace("waggle-node", "waggle-second")
        sh(f"cd {second['bundle']}\n{commands}")
        until(lambda: sh("curl --fail http://127.0.0.2:7711/readyz"))

        api.store()
        moment = time.time()
        gauge = "curl -s http://127.0.0.1:7711/metrics | grep ^waggle_backup_archived_until"
        until(lambda: float(sh(gauge).split()[-1]) > moment)
        self.assertEqual(sh("systemctl is-enabled waggle-standalone || true").strip(), "disabled")

    def test_the_standalone_unit_survives_a_reload_and_a_kill(self):
        Path("/etc/waggle/standalone.env").write_text("OPTIONS=--url http://127.0.0.1:7700 --backup-to /var/lib/waggle-backups\n")
        self.addCleanup(sh, "systemctl stop waggle-standalone")
        sh("systemctl start waggle-standalone")
        api = Api("127.0.0.1", json.loads(until(lambda: sh(STANDALONE_KEY)))["raw_api_key"])
        stored, process = api.store(), sh("systemctl show --property MainPID waggle-standalone")
        sh("systemctl reload waggle-standalone")
        until(lambda: "SIGHUP" in sh("journalctl -u waggle-standalone"))
        self.assertEqual(sh("systemctl show --property MainPID waggle-standalone"), process)
        until(lambda: list(Path("/var/lib/waggle-backups").glob("*/manifest.json")))
        sh("systemctl kill --signal KILL waggle-standalone")
        self.assertEqual(until(api.contents), {stored})


class Compose(unittest.TestCase):
    def test_the_standalone_file_backs_up_as_backup_env_says(self):
        public = sh("waggle backup keygen --out /test/standalone.key").strip()
        (DEPLOY / "compose/backup.env").write_text(f"BACKUP_TO=/var/lib/waggle-backups/other\nBACKUP_RECIPIENT={public}\n")
        compose = f"WAGGLE_PUBLIC_URL=https://localhost docker-compose -f {DEPLOY}/compose/standalone.yaml"
        sh(f"sed -i '/ build: /d; s/pull_policy: build/pull_policy: never/' {DEPLOY}/compose/standalone.yaml")
        self.addCleanup(sh, f"{compose} down --volumes --timeout 5")
        sh(f"{compose} up -d")
        inside = f"{compose} exec -T waggle sh -ec"
        api = Api("127.0.0.1", json.loads(until(lambda: sh(f"{inside} {shlex.quote(STANDALONE_KEY)}")))["raw_api_key"])
        stored = api.store()
        self.assertIn(public, until(lambda: sh(f"{inside} 'cat /var/lib/waggle-backups/other/*/manifest.json'")))
        sh(f"{compose} down; {compose} up -d")
        self.assertEqual(until(api.contents), {stored})

    def test_a_lost_volume_forms_no_second_cluster_and_a_backup_restores(self):
        public = sh("waggle backup keygen --out /test/compose.key").strip()
        (DEPLOY / "compose/backup.env").write_text(f"BACKUP_TO=/var/lib/waggle-backups\nBACKUP_RECIPIENT={public}\n")
        compose = f"docker-compose -f {DEPLOY}/compose/compose.yaml"
        # The image is built already.
        sh(f"sed -i '/ build: /d; s/pull_policy: build/pull_policy: never/' {DEPLOY}/compose/compose.yaml")
        self.addCleanup(sh, f"{compose} --profile '*' down --volumes --timeout 5")
        sh(f"{compose} up -d node-1 node-2 node-3 gateway")
        until(lambda: sh("curl --fail http://127.0.0.1:7700/readyz"))
        api = Api("127.0.0.1", json.loads(sh(f"{compose} exec -T gateway sh -ec {shlex.quote(NEW_KEY)}"))["raw_api_key"])
        stored = {api.store() for _ in range(10)}
        shards = f"{compose} exec -T gateway waggle shard list --json --key-file /run/waggle/operator-key"
        until(lambda: {shard["voters"] for shard in json.loads(sh(shards))["shards"]} == {3})
        sh(f"{compose} up -d backup")
        until(lambda: sh(f"{compose} exec -T backup sh -c 'cat /var/lib/waggle-backups/*/manifest.json'"))

        sh(f"{compose} --profile '*' down; docker volume rm waggle_node-1; {compose} up -d node-1 gateway")
        until(lambda: "waiting for the cluster" in sh(f"{compose} logs node-1"))
        sh(f"{compose} up -d node-2 node-3")
        self.assertEqual(until(api.contents), stored)
        until(lambda: "already has a node 1" in sh(f"{compose} logs node-1"))

        sh(f"{compose} down; docker volume rm waggle_node-{{1,2,3}}")
        sh(f"{compose} run --rm -T restore < /test/compose.key; {compose} up -d node-1 gateway")
        self.assertEqual(until(api.contents), stored)


class Kubernetes(unittest.TestCase):
    def install(self, values):
        sh(f"helm upgrade --install waggle {DEPLOY}/helm/waggle --values - --wait --timeout 8m", json.dumps(values))
        return sh("kubectl get service waggle-gateway -o 'jsonpath={.spec.clusterIP}'")

    def operator(self, command):
        script = "waggle cluster operator-key --config /etc/waggle/gateway.toml --out /run/waggle/operator-key >&2\n"
        script += f"waggle {command} --json --key-file /run/waggle/operator-key"
        return json.loads(sh(f"kubectl exec deploy/waggle-gateway -- sh -ec {shlex.quote(script)}"))

    def start_s3(self):
        user = {"name": "test", "credentials": [{"accessKey": "test", "secretKey": "secret"}], "actions": ["Admin"]}
        Path("/test/s3.json").write_text(json.dumps({"identities": [user]}))
        sh("""mkdir /test/s3; systemd-run weed server -dir=/test/s3 -ip=10.90.0.1 -master.telemetry=false \\
            -master.volumeSizeLimitMB=64 -volume.max=32 -s3 -s3.config=/test/s3.json""")
        until(lambda: sh("curl -f --aws-sigv4 aws:amz:us-east-1:s3 -u test:secret -X PUT http://10.90.0.1:8333/backups; echo"))
        sh("""kubectl create secret generic s3 --from-literal={AWS_ACCESS_KEY_ID=test,AWS_SECRET_ACCESS_KEY=secret} \\
            --from-literal=AWS_ENDPOINT_URL=http://10.90.0.1:8333""")

    def test_backup_restore_and_scaling(self):
        sh(f"{DEPLOY}/tests/runtimes/kubernetes.sh")
        self.start_s3()
        public = sh("waggle backup keygen --out /test/identity").strip()
        sh("kubectl create secret generic identity --from-file /test/identity")
        small = {"resources": {"requests": {"cpu": "10m", "memory": "64Mi"}}}
        values = {"image": {"tag": "test"}, "cluster": {"shards": 2}, "node": dict(small), "gateway": small}
        values["backup"] = {"to": "none", "envSecret": "s3"} | small
        host = self.install(values)
        key = json.loads(sh(f"kubectl exec deploy/waggle-gateway -- sh -ec {shlex.quote(NEW_KEY)}"))["raw_api_key"]
        until(Api(host, key).call)
        stored = {Api(host, key).store() for _ in range(50)}
        scheduled = {"to": "s3://backups/test", "schedule": "* * * * *", "recipients": [public]}
        self.install(values | {"backup": values["backup"] | scheduled})
        until(lambda: "Complete" in sh("kubectl get jobs"))

        sh("helm uninstall waggle --wait --cascade foreground; kubectl delete pvc --all")
        values["restore"] = {"from": "s3://backups/test", "identitySecret": "identity"}
        api = Api(self.install(values), key)
        self.assertEqual(until(api.contents), stored)
        until(lambda: {shard["voters"] for shard in self.operator("shard list")["shards"]} == {3})

        stop, errors = threading.Event(), []

        def write():
            while not stop.wait(0.2):
                try:
                    stored.add(api.store())
                except OSError as error:
                    errors.append(error)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            values["node"]["ids"] = [1, 2, 3, 4, 5]
            self.install(values)
            until(lambda: len(self.operator("nodes list")["nodes"]) == 5)
            # Includes the end of the gateways that the upgrade replaced.
            until(lambda: "Terminating" not in sh("kubectl get pods"))
        finally:
            stop.set()
            writer.join()
        print(f"{len(stored) - 50} writes while scaling, {len(errors)} failed")
        self.assertEqual((errors, api.contents()), ([], stored))


if __name__ == "__main__":
    unittest.main()
