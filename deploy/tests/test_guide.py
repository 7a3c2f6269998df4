"""Runs the commands of the trial in docs/operate/monitoring.md, on other ports."""

import re

from support import DEPLOY, ROOT, WAGGLE, Case, clean_environment, free_address, run


class Guide(Case):
    def test_prometheus_scrapes_the_server_and_has_the_alerts(self) -> None:
        page = (ROOT / "docs/operate/monitoring.md").read_text().split("## Scraping")[0]
        steps = "".join(re.findall(r"```sh\n(.*?)```", page, re.DOTALL)) + "curl -fsS http://127.0.0.1:7721/api/v1/rules"
        for address in set(re.findall(r"127\.0\.0\.1:\d+", steps)):
            steps = steps.replace(address, free_address())
        (self.dir / "waggle").symlink_to(WAGGLE)
        script = f"trap 'kill $(cat ./*.pid); wait' EXIT; PATH=$PWD:$PATH\n{steps}"
        env = clean_environment(self.dir) | {"DEPLOY": str(DEPLOY)}
        output = run("timeout", "120", "bash", "-ec", script, cwd=self.dir, env=env)
        self.assertIn("waggle_raft_has_leader{", output)
        self.assertIn("WaggleNodeDown", output)
