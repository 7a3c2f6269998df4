"""Validates the files in deploy/ with the tools that read them."""

import re
import subprocess
import sys

import yaml
from support import CHART, DEPLOY, ROOT, WAGGLE, Case, render_chart, run

RULES = DEPLOY / "prometheus/alerts.yaml"
DASHBOARDS = sorted((DEPLOY / "grafana/dashboards").glob("*.json"))


class Files(Case):
    def test_every_alert_has_a_passing_test_and_a_runbook_section(self) -> None:
        tests = RULES.with_name("alerts.test.yaml")
        run("promtool", "test", "rules", tests)
        runbook = (ROOT / "docs/operate/alerts.md").read_text()
        for rule in yaml.safe_load(RULES.read_text())["groups"][0]["rules"]:
            if "record" in rule:
                continue
            name = rule["alert"]
            self.assertIn(f"alertname: {name}\n", tests.read_text())
            self.assertIn(f"## {name}\n", runbook)
            self.assertTrue(rule["annotations"]["runbook_url"].endswith(f"/alerts.md#{name.lower()}"))
            self.assertEqual(rule["labels"]["severity"] == "page", f"`{name}`" in runbook.split("\n## ")[0], name)

    def test_dashboards_are_up_to_date_and_use_documented_metrics(self) -> None:
        run(sys.executable, DEPLOY / "grafana/generate.py", self.dir)
        page = (ROOT / "docs/reference/metrics.md").read_text()
        self.assertEqual([path.name for path in DASHBOARDS], sorted(path.name for path in self.dir.iterdir()))
        for path in DASHBOARDS:
            self.assertEqual(path.read_text(), (self.dir / path.name).read_text(), "run deploy/grafana/generate.py")
            for name in re.findall(r"waggle_\w+", path.read_text()):
                self.assertIn(f"`{re.sub('_(bucket|count)$', '', name)}`", page)

    def test_the_chart_renders_valid_objects(self) -> None:
        run("helm", "lint", "--strict", CHART)
        everything = [
            "metrics.prometheusOperator=true,metrics.dashboards=true,metrics.tokenSecret=scrape",
            "cluster.seedSecret=mine,cluster.create=false,node.storageClass=fast,node.ids={1,4,3,5,6}",
            "backup.to=s3://b/p,backup.recipients={age1x},backup.envSecret=s3,restore.from=s3://b/p,restore.identitySecret=k",
            "curator.enabled=true,curator.envSecret=keys,serviceAccount=mine,node.zoneLabel=topology.kubernetes.io/zone",
            "drives.wiki.folder=drive:Wiki,drives.wiki.project=handbook,drives.wiki.envSecret=drive",
            "gateway.extraVolumes[0].name=tls,gateway.extraVolumes[0].secret.secretName=tls,gateway.podAnnotations.a=b",
            "gateway.extraVolumeMounts[0].name=tls,gateway.extraVolumeMounts[0].mountPath=/tls",
        ]
        for settings in ([], everything):
            objects = render_chart(*settings)
            built_in = [one for one in objects if not one["apiVersion"].startswith("monitoring.")]
            (self.dir / "chart.yaml").write_text(yaml.safe_dump_all(built_in))
            run("kubernetes-validate", "--strict", self.dir / "chart.yaml")
        kinds = {one["kind"]: one for one in objects}
        self.assertNotIn("Secret", kinds)
        self.assertIn("--recipient=age1x", str([one for one in objects if one["kind"] == "CronJob"]))
        self.assertEqual(kinds["StatefulSet"]["spec"]["replicas"], 5)
        self.assertEqual(kinds["PrometheusRule"]["spec"], yaml.safe_load(RULES.read_text()))
        boards = next(one for one in objects if "grafana_dashboard" in one["metadata"]["labels"])
        self.assertEqual(list(boards["data"].values()), [path.read_text() for path in DASHBOARDS])

    def test_continuous_backup_is_a_deployment_and_needs_consent_without_a_cluster(self) -> None:
        def backup(settings: str) -> str:
            found = next(one for one in render_chart(settings) if one["metadata"]["name"].endswith("-backup"))
            (self.dir / "backup.yaml").write_text(yaml.safe_dump(found))
            run("kubernetes-validate", "--strict", self.dir / "backup.yaml")
            return f"{found['kind']} {'--follow' in str(found)}"

        self.assertEqual(backup("backup.to=s3://b/p,backup.follow=true"), "Deployment True")
        self.assertEqual(backup("backup.to=s3://b/p"), "CronJob False")

    def test_replacing_a_node_does_not_restart_the_others(self) -> None:
        def nodes(*settings: str) -> object:
            return next(one for one in render_chart(*settings) if one["kind"] == "StatefulSet")

        self.assertEqual(nodes(), nodes("node.ids={1,4,3}"))
        with self.assertRaisesRegex(AssertionError, "ids"):
            nodes("node.ids={1,1,3}")

    def test_an_installation_chooses_a_backup_and_an_upgrade_is_asked_to(self) -> None:
        refused = subprocess.run(["helm", "template", "waggle", CHART], capture_output=True, text=True, check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("set backup.to", refused.stderr)
        self.assertIn('backup = "undecided"', run("helm", "template", "waggle", CHART, "--is-upgrade"))
        without = render_chart("backup.to=none", "backup.drillSchedule=@daily")
        self.assertNotIn("CronJob", [one["kind"] for one in without])
        self.assertIn('backup = "none"', str(without))

    def test_the_first_start_of_compose_chooses_a_backup(self) -> None:
        services = yaml.safe_load((DEPLOY / "compose/compose.yaml").read_text())["services"]
        self.assertNotIn("profiles", services["backup"])
        script = services["seed"]["command"][0].replace("$$", "$").replace("/var/lib", str(self.dir))
        for volume in ("waggle-seed", "waggle-backups"):
            (self.dir / volume).mkdir()

        def start(**env: str) -> str:
            done = subprocess.run(["sh", "-ec", script], env=env, capture_output=True, text=True, check=False)
            return done.stderr if done.returncode else (self.dir / "waggle-seed/backup").read_text()

        self.assertIn("set BACKUP_TO", start())
        self.assertEqual(start(BACKUP_TO="none"), "none\n")
        self.assertEqual(start(), "undecided\n")
        self.assertEqual(start(BACKUP_TO="s3://b/p"), "scheduled\n")
        (self.dir / "waggle-backups/earlier").mkdir()
        self.assertEqual(start(), "scheduled\n")

    def test_compose_files(self) -> None:
        run("docker-compose", "-f", DEPLOY / "compose/compose.yaml", "--profile=*", "config", "-q")
        run("promtool", "check", "config", "--syntax-only", DEPLOY / "compose/prometheus.yaml")

    def test_the_chart_can_schedule_a_drill(self) -> None:
        rendered = render_chart("backup.to=s3://bucket", "backup.drillSchedule=@daily", "backup.drillIdentitySecret=age")
        (drill,) = (one for one in rendered if one["metadata"]["name"].endswith("-drill"))
        pod = drill["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        self.assertIn("--from=s3://bucket", container["args"])
        self.assertEqual([container["volumeMounts"][-1]["name"], pod["volumes"][-1]["name"]], ["identity"] * 2)

    def test_systemd_units(self) -> None:
        for role in ("node", "gateway", "curator", "backup", "drill", "standalone", "cert-renew", "drive@"):
            text = (DEPLOY / f"systemd/waggle-{role}.service").read_text()
            unit = self.dir / f"waggle-{role}.service"
            unit.write_text(text.replace("ExecStart=waggle", f"ExecStart={WAGGLE}"))
            # It only warns about unknown keys.
            self.assertNotIn(unit.name, run("sh", "-c", 'systemd-analyze verify --man=no "$0" 2>&1', unit))
