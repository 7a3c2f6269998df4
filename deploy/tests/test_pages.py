"""With a real Prometheus, each of four faults gives exactly one page, which names its cause."""

import json
import time
import urllib.request

import yaml
from support import (
    DEPLOY,
    WAGGLE,
    Case,
    clean_environment,
    free_address,
    launcher,
    run,
    until,
)

PROCESSES = ("node-1", "node-2", "node-3", "gateway-1")
# A rule's minute, in seconds. The rules keep their order, on which their inhibitions rest.
MINUTE = 3
MINUTES = {"m": 1, "h": 60, "d": 1440}
LONGEST_WAIT_OF_A_PAGE = 10 * MINUTE


class Pages(Case):
    def test_each_fault_gives_one_page(self):
        self.env = clean_environment(self.dir)
        with launcher.dev(WAGGLE, "--nodes", "3", "--shards", "2", data=self.dir / "data", env=self.env) as dev:
            listed = [WAGGLE, "shard", "list", "--json", "--url", dev.admin_url, "--key-file", dev.operator_key_file]
            until("three voters", lambda: run(*listed, env=self.env).count('"voters": 3') == 3)
        self.metrics = {name: free_address() for name in PROCESSES}
        self.running = {}
        self.start_prometheus()
        self.restart_on_day(0)
        self.back_up()
        until("no page", lambda: not self.pages())

        self.running["node-2"].kill()
        self.assert_one_page("nod_2 has the condition node_unreachable")
        self.start("node-2", WAGGLE__NODE__DISK_RESERVE_BYTES="1TiB")
        self.assert_one_page(f"The disk on {self.metrics['node-2']} has reached its reserve")
        self.restart_on_day(2)
        self.assert_one_page("backup_old")
        self.restart_on_day(363)
        self.back_up()
        self.assert_one_page("certificate_expiring")

    def config(self, name):
        return self.dir / f"data/config/{name}.toml"

    def start(self, name, **settings):
        env = self.env | settings | {"WAGGLE__METRICS__LISTEN": self.metrics[name]}
        self.running[name] = self.spawn(WAGGLE, name.split("-")[0], "--config", self.config(name), env=env, grace_seconds=0)

    def restart_on_day(self, day):
        for process in self.running.values():
            process.kill()
        self.env["WAGGLE_CLOCK_OFFSET_MS"] = str(day * 86_400_000)
        for name in PROCESSES:
            self.start(name)

    def back_up(self):
        command = [WAGGLE, "backup", "create", "--config", self.config("gateway-1"), "--to", self.dir / "backups"]
        until("a backup", lambda: run(*command, env=self.env))

    def start_prometheus(self):
        rules = yaml.safe_load((DEPLOY / "prometheus/alerts.yaml").read_text())
        for rule in rules["groups"][0]["rules"]:
            if wait := rule.get("for"):
                rule["for"] = f"{int(wait[:-1]) * MINUTES[wait[-1]] * MINUTE}s"
        (self.dir / "alerts.yaml").write_text(yaml.safe_dump(rules))
        jobs = []
        for role in ("node", "gateway"):
            targets = [address for name, address in self.metrics.items() if name.startswith(role)]
            jobs.append({"job_name": f"waggle-{role}", "static_configs": [{"targets": targets, "labels": {"site": "a"}}]})
        intervals = {"scrape_interval": f"{MINUTE}s", "evaluation_interval": "1s"}
        config = self.dir / "prometheus.yaml"
        config.write_text(yaml.safe_dump({"global": intervals, "rule_files": ["alerts.yaml"], "scrape_configs": jobs}))
        self.prometheus = free_address()
        storage = f"--storage.tsdb.path={self.dir / 'tsdb'}"
        self.spawn("prometheus", f"--config.file={config}", storage, f"--web.listen-address={self.prometheus}")

    def pages(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.prometheus}/api/v1/alerts", timeout=30) as response:
            alerts = json.load(response)["data"]["alerts"]
        return [one["annotations"]["summary"] for one in alerts if one["state"] == "firing" and one["labels"]["severity"] == "page"]

    def assert_one_page(self, cause):
        def is_paged():
            self.assertIn(cause, str(self.pages()))
            return True

        until("the page", is_paged, seconds=180)
        # By then, any other rule that the fault meets has fired too.
        time.sleep(LONGEST_WAIT_OF_A_PAGE + 2 * MINUTE)
        pages = self.pages()
        self.assertEqual([cause in page for page in pages], [True], pages)
