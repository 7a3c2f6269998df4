"""A real Prometheus scrapes two federated sites under load: one from the Helm chart and one from the Compose file."""

import json
import ssl
import subprocess
import threading
import time
import urllib.parse
import urllib.request
from typing import Any

import yaml
from pods import NETWORK, TOKEN, Site, compose_site, helm_site
from support import DEPLOY, WAGGLE, Case, clean_environment, run, until

PROMETHEUS = f"{NETWORK}.1:9090"
NGINX = f"{NETWORK}.2"


def fetch(url: str, headers: dict[str, str], body: object = None, tls: ssl.SSLContext | None = None) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
    data = None if body is None else json.dumps(body).encode()
    with opener.open(urllib.request.Request(url, data, headers), timeout=30) as response:
        return str(response.read().decode())


def call(base: str, key: str, tool: str, arguments: object, tls: ssl.SSLContext | None = None) -> str:
    headers = {"Host": "localhost", "Authorization": f"Bearer {key}"}
    headers |= {"Content-Type": "application/json", "Accept": "application/json"}
    message = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments}}
    return fetch(f"{base}/mcp", headers, message, tls)


def query(expr: str) -> list[Any]:
    response = fetch(f"http://{PROMETHEUS}/api/v1/query?{urllib.parse.urlencode({'query': expr})}", {})
    return [sample for sample in json.loads(response)["data"]["result"] if sample["value"][1] != "NaN"]


def firing(matchers: str = "") -> set[str]:
    return {alert["metric"]["alertname"] for alert in query(f'ALERTS{{alertstate="firing",{matchers}}}')}


class Live(Case):
    def test_dashboards_have_data_and_faults_fire_alerts(self) -> None:
        sites = {"helm": self.own(helm_site(self.dir, 1)), "compose": self.own(compose_site(self.dir, 2))}
        helm, compose = sites.values()
        keys = [self.create_key(site) for site in sites.values()]
        self.admin(compose, "site", "accept", "-", text=self.admin(helm, "site", "invite", "compose", "--as", "helm"))
        self.admin(helm, "site", "share", "compose", "*", "--tenant-id", "team")
        self.admin(compose, "site", "share", "helm", "*", "--tenant-id", "team")
        config = helm.pods[-1].root / "etc/waggle/gateway.toml"
        run(WAGGLE, "backup", "create", "--config", config, "--to", self.dir / "backup", env=clean_environment(self.dir))
        self.start_prometheus(sites)

        stop = threading.Event()
        self.addCleanup(stop.set)
        for site, key in zip(sites.values(), keys, strict=True):
            threading.Thread(target=self.load, args=(site, key, stop), daemon=True).start()
        for path in sorted((DEPLOY / "grafana/dashboards").glob("*.json")):
            for panel in json.loads(path.read_text())["panels"]:
                expr = panel["targets"][0]["expr"].replace("$site", ".*").replace("$__rate_interval", "1m")
                until(f"data for {panel['title']}: {expr}", lambda expr=expr: query(expr))
        stop.set()
        self.check_exposition(sites)
        self.check_nginx(helm, keys[0])

        until("no alerts", lambda: len(query("up == 1")) == 8 and not firing())
        until("dormant shards", lambda: len(query('waggle_raft_dormant_replicas{site="helm"} >= 2')) == 3)
        helm.pods[2].kill()
        until("alerts for a dead node", lambda: firing('site="helm"') >= {"WaggleNodeDown", "WaggleQuorumAtRisk"})
        until("one alert for all shards", lambda: len(query('ALERTS{alertname="WaggleQuorumAtRisk",site="helm"}')) == 1)
        until("a reconnected peer", lambda: "WagglePeerDisconnected" not in firing('site="helm"'))
        compose.stop()
        until("an alert for the lost peer", lambda: "WagglePeerDisconnected" in firing('site="helm",peer="compose"'))
        helm.pods[1].kill()
        until("an alert for the lost quorum", lambda: "WaggleShardWithoutLeader" in firing('site="helm"'))

    def own(self, site: Site) -> Site:
        self.addCleanup(site.stop)
        return site

    def admin(self, site: Site, *arguments: str, text: str = "") -> str:
        where = ["--url", f"http://{site.gateway_ip}:7701", "--key-file", str(site.pods[-1].root / "operator-key")]
        return run(WAGGLE, *arguments, *where, input=text, env=clean_environment(self.dir))

    def create_key(self, site: Site) -> str:
        for pod in site.pods:
            try:
                until(f"{pod.role} {pod.ip}", lambda pod=pod: fetch(f"http://{pod.metrics}/readyz", {}))
            except AssertionError as error:
                self.fail(f"{error}\n{(pod.root / 'log').read_text()}")
        root = site.pods[-1].root
        config = root / "etc/waggle/gateway.toml"
        until("a key", lambda: run(WAGGLE, "cluster", "operator-key", "--config", config, "--out", root / "operator-key"))

        def is_replicated() -> bool:
            return all(shard["voters"] == 3 for shard in json.loads(self.admin(site, "shard", "list", "--json"))["shards"])

        until("three voters in every shard", is_replicated, seconds=300)
        self.admin(site, "tenant", "create", "--tenant-id", "team")
        return str(json.loads(self.admin(site, "key", "create", "--tenant-id", "team", "--name", "load", "--service"))["raw_api_key"])

    def load(self, site: Site, key: str, stop: threading.Event) -> None:
        base = f"http://{site.gateway_ip}:7700"
        while not stop.wait(0.2):
            fact = f"Sensor {site.gateway_ip} reported value {time.monotonic_ns()}"
            call(base, key, "store_node", {"label": fact, "content": fact, "node_type": "fact"})
            call(base, key, "query_graph", {"query": "sensor values"})

    def start_prometheus(self, sites: dict[str, Site]) -> None:
        rules = yaml.safe_load((DEPLOY / "prometheus/alerts.yaml").read_text())
        # alerts.test.yaml checks the real durations. Disk trends depend on what else runs on this machine.
        kept = [rule for rule in rules["groups"][0]["rules"] if rule.get("alert") != "WaggleDiskWillFill"]
        rules["groups"][0]["rules"] = [rule | {"for": "5s"} if "alert" in rule else rule for rule in kept]
        (self.dir / "alerts.yaml").write_text(yaml.safe_dump(rules))
        jobs = [
            {
                "job_name": f"waggle-{role}",
                "authorization": {"credentials": TOKEN},
                "static_configs": [
                    {"targets": [pod.metrics for pod in site.pods if pod.role == role], "labels": {"site": name}}
                    for name, site in sites.items()
                ],
            }
            for role in ("node", "gateway")
        ]
        intervals = {"scrape_interval": "2s", "evaluation_interval": "2s"}
        config = self.dir / "prometheus.yaml"
        config.write_text(yaml.safe_dump({"global": intervals, "rule_files": ["alerts.yaml"], "scrape_configs": jobs}))
        storage = f"--storage.tsdb.path={self.dir / 'tsdb'}"
        self.spawn("prometheus", f"--config.file={config}", storage, f"--web.listen-address={PROMETHEUS}")

    def check_exposition(self, sites: dict[str, Site]) -> None:
        for site in sites.values():
            for pod in site.pods:
                page = fetch(f"http://{pod.metrics}/metrics", {"Authorization": f"Bearer {TOKEN}"})
                command = ["promtool", "check", "metrics"]
                lint = subprocess.run(command, input=page, capture_output=True, text=True, check=False)
                self.assertEqual(lint.stdout + lint.stderr, "")

    def check_nginx(self, site: Site, key: str) -> None:
        """The first upstream is down, so nginx must use the second."""
        certificate = self.dir / "waggle.pem"
        run(
            *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test"),
            *("-addext", f"subjectAltName=IP:{NGINX}", "-out", certificate, "-keyout", self.dir / "waggle.key"),
        )
        example = (DEPLOY / "nginx/waggle.conf").read_text().replace("/etc/nginx/tls", str(self.dir))
        example = example.replace("listen 443", f"listen {NGINX}:8443")
        example = example.replace("10.0.0.21", NGINX).replace("10.0.0.22", site.gateway_ip)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        paths = "".join(f"{kind}_temp_path {self.dir}/{kind};" for kind in kinds)
        config = self.dir / "nginx.conf"
        config.write_text(
            f"daemon off; pid {self.dir}/nginx.pid; error_log stderr; events {{}}\n"
            f"http {{ access_log off; {paths}\n{example}}}"
        )
        self.spawn("nginx", "-e", "stderr", "-c", str(config))
        tls = ssl.create_default_context(cafile=certificate)
        until("nginx", lambda: "Sensor" in call(f"https://{NGINX}:8443", key, "query_graph", {"query": "sensor"}, tls))
