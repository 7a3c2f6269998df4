"""The estimate that `make run` prints while it compiles."""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

PROGRESS = Path(__file__).resolve().parents[1] / "progress"
COSTS = "# A comment\n* 200 100\nnode 400\ngateway 400\ndomain 200\n"
SMALL_CRATES = [f"small{number}" for number in range(100)]


def estimate(events, now, cores=2):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "costs").write_text(COSTS)
        Path(folder, "events").write_text("".join(f"{event}\n" for event in events))
        command = ["awk", "-v", f"now={now}", "-v", f"cores={cores}", "-f", PROGRESS / "estimate.awk", "costs", "events"]
        return subprocess.check_output(command, cwd=folder, text=True).strip()


class Progress(unittest.TestCase):
    def test_a_hundred_small_crates_of_103_are_a_sixth_of_the_time(self):
        events = [f"built {name} 120" for name in SMALL_CRATES]
        self.assertEqual(estimate(events, now=120), "progress: 16% of the build, about 10 minutes left")

    def test_the_time_left_falls_while_a_large_crate_compiles(self):
        events = [f"built {name} 240" for name in [*SMALL_CRATES, "domain"]]
        self.assertEqual(estimate(events, now=540), "progress: 75% of the build, about 3 minutes left")
        self.assertEqual(estimate(events, now=900), "progress: 99% of the build, about a minute left")

    def test_cached_crates_say_nothing_of_the_speed(self):
        events = [f"cached {name} 1" for name in SMALL_CRATES]
        self.assertIn("will give an estimate", estimate(events, now=20))
        self.assertIn("about 8 minutes", estimate([*events, "built domain 120"], now=120))

    def test_many_cores_wait_for_the_largest_crate(self):
        events = [f"built {name} 30" for name in [*SMALL_CRATES, "domain"]]
        self.assertIn("about 8 minutes", estimate(events, now=30, cores=16))

    def test_it_reports_while_cargo_is_silent_and_ends_with_cargo(self):
        message = {"reason": "compiler-artifact", "target": {"kind": ["lib"], "crate_types": ["lib"], "name": "waggle_domain"}, "fresh": False}
        command = ["env", "PROGRESS_SECONDS=1", PROGRESS / "report.sh"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as report:
            self.assertIn("will give an estimate", report.stderr.readline())
            print(json.dumps(message, separators=(",", ":")), file=report.stdin, flush=True)
            lines = (report.stderr.readline() for _ in range(30))
            self.assertTrue(any("% of the build" in line for line in lines))
        self.assertEqual(report.returncode, 0)

    def test_each_cost_names_a_crate_of_the_build(self):
        locked = re.findall(r'^name = "(.*)"', (PROGRESS.parents[1] / "Cargo.lock").read_text(), re.MULTILINE)
        named = re.findall(r"^(\w+) \d+$", (PROGRESS / "costs.txt").read_text(), re.MULTILINE)
        self.assertIn("waggle_node", named)
        self.assertEqual(set(named) - {name.replace("-", "_") for name in locked}, set())
