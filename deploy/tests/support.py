"""Helpers for the tests of scripts/test-deploy.sh."""

import os
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import launcher

DEPLOY = Path(__file__).resolve().parent.parent
ROOT = DEPLOY.parent
WAGGLE = Path(os.environ["WAGGLE_BIN"]).resolve()
CHART = DEPLOY / "helm/waggle"


def run(*command: str | Path, **options: Any) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{command} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def until(what: str, holds: Callable[[], object], seconds: float = 120) -> None:
    deadline, problem = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            if holds():
                return
        except (OSError, AssertionError) as error:
            problem = str(error)
        time.sleep(0.5)
    raise AssertionError(f"timed out waiting for {what}. {problem}")


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"127.0.0.1:{probe.getsockname()[1]}"


def render_chart(*settings: str) -> list[Any]:
    text = run("helm", "template", "waggle", CHART, "--set=backup.to=none", *(f"--set={setting}" for setting in settings))
    return [document for document in yaml.safe_load_all(text) if document]


def clean_environment(home: Path) -> dict[str, str]:
    """Without the developer's Waggle settings and contexts."""
    return {"PATH": os.environ["PATH"], "HOME": str(home)}


class Case(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = Path(directory.name)

    def spawn(self, *command: str | Path, **options: Any) -> launcher.Process:
        """Runs a server until the end of the test. The options are those of `launcher.process`."""
        return self.enterContext(launcher.process(command, self.dir / f"{Path(command[0]).name}.log", **options))

    def assert_stores_and_recalls(self, binary: Path) -> None:
        """Runs an installed binary outside the checkout."""
        script = (
            'export WAGGLE_URL=$WAGGLE_MCP_URL WAGGLE_KEY=$WAGGLE_MCP_KEY; "$0" explain not_found; '
            '"$0" memory add "Billing deploys on Fridays" > /dev/null; "$0" memory search "billing release day"'
        )
        command = [ROOT / "scripts/with-dev.sh", binary, "--", "sh", "-ec", script, binary]
        output = run(*command, cwd=self.dir, env=clean_environment(self.dir))
        self.assertIn("HTTP 404", output)
        self.assertIn("Billing deploys on Fridays", output)
