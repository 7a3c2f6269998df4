"""Runs the containers of the Helm chart and the Compose file as plain processes.

Each gets its own directory in place of a file system and its own loopback address in place of a network namespace.
Commands, environment and configuration files are the real ones, with paths and addresses rewritten.
"""

import os
import re
import shlex
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import yaml
from support import DEPLOY, WAGGLE, clean_environment, launcher, render_chart

NETWORK = f"127.77.{os.getpid() % 250 + 1}"
TOKEN = "scrape-token"


@dataclass
class Pod:
    role: str
    ip: str
    root: Path
    process: launcher.Process

    @property
    def metrics(self) -> str:
        return f"{self.ip}:{7712 if self.role == 'node' else 7702}"

    def kill(self) -> None:
        self.process.kill()


class Site:
    def __init__(self, root: Path, number: int, node_hosts: list[str]) -> None:
        self.root = root
        self.seed = f"seed of site {number} " * 4
        self.gateway_ip = f"{NETWORK}.{number}0"
        self.node_ips = {host: f"{NETWORK}.{number}{index}" for index, host in enumerate(node_hosts, start=1)}
        self.pods: list[Pod] = []
        self.running = ExitStack()

    def start(self, role: str, ip: str, script: str, env: dict[str, str], config: str) -> None:
        root = self.root / ip

        def local(text: str) -> str:
            for host, node_ip in self.node_ips.items():
                text = text.replace(f"{host}:", f"{node_ip}:")
            text = re.sub(r"0\.0\.0\.0|127\.0\.0\.1", ip, text)
            return re.sub(r"/(etc|run|var/lib)/waggle", lambda path: f"{root}{path[0]}", text)

        for path, text in {
            f"etc/waggle/{role}.toml": local(config),
            "etc/waggle-seed/seed": self.seed,
            "var/lib/waggle-seed/seed": self.seed,
            "var/lib/waggle-seed/backup": "scheduled",
            "etc/waggle-metrics/token": TOKEN,
        }.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
            (root / path).chmod(0o440)
        variables = clean_environment(root) | {name: local(value) for name, value in env.items()}
        variables |= {"TMPDIR": str(root), "WAGGLE__NODE__DISK_RESERVE_BYTES": "64MiB"}
        command = re.sub(r"(^|; |exec )waggle ", lambda at: f"{at[1]}{shlex.quote(str(WAGGLE))} ", local(script))
        process = launcher.process(["sh", "-ec", command], root / "log", env=variables, grace_seconds=0, group=True)
        self.pods.append(Pod(role, ip, root, self.running.enter_context(process)))

    def stop(self) -> None:
        self.running.close()


def helm_site(root: Path, number: int) -> Site:
    objects = {one["kind"]: one for one in render_chart("cluster.shards=2", "metrics.tokenSecret=scrape")}
    data = objects["ConfigMap"]["data"]
    site = Site(root, number, re.findall(r"@([^:]+):", data["nodes"]))
    pods = [("StatefulSet", "node", host, ip) for host, ip in site.node_ips.items()]
    for kind, role, host, ip in [*pods, ("Deployment", "gateway", "", site.gateway_ip)]:
        spec = objects[kind]["spec"]["template"]["spec"]
        init, main = spec["initContainers"][0], spec["containers"][0]
        pod_name = host.split(".")[0]
        env = {one["name"]: one["value"].replace("$(POD)", pod_name) for one in main["env"] if "value" in one}
        script = f"waggle {shlex.join(init['args'])}; exec waggle {shlex.join(main['args'])}"
        site.start(role, ip, script.replace("$(NODES)", data["nodes"]), env, data[f"{role}.toml"])
    return site


def compose_site(root: Path, number: int) -> Site:
    services = yaml.safe_load((DEPLOY / "compose/compose.yaml").read_text())["services"]
    site = Site(root, number, [name for name in services if name.startswith("node-")])
    for name, ip in [*site.node_ips.items(), ("gateway", site.gateway_ip)]:
        role = name.split("-")[0]
        config = (DEPLOY / f"compose/{role}.toml").read_text()
        script = services[name]["command"][0].replace("$$", "$")
        site.start(role, ip, script, services[name]["environment"], config)
    return site
