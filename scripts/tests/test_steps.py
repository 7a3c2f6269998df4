"""steps.sh with steps in the foreground and in the background."""

import re
import subprocess
import unittest
from pathlib import Path

STEPS = Path(__file__).resolve().parents[1] / "steps.sh"


def run(script):
    """The exit code and the output."""
    command = ["bash", "-c", f"set -uo pipefail; source '{STEPS}'; {script}; steps_summary"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout


class Steps(unittest.TestCase):
    def test_a_failure_in_a_lane_fails_the_run(self):
        code, said = run("slow() { step first 9 false; step second 9 echo its output; }; lane slow; step front 9 true; join_lanes")
        self.assertEqual(code, 1)
        self.assertRegex(said, r"(?s)its output.*FAILED +first .*2 passed, 1 failed, 0 skipped")

    def test_a_lane_that_is_killed_fails_the_run(self):
        self.assertEqual(run("dies() { kill -9 $BASHPID; }; lane dies; join_lanes")[0], 1)

    def test_a_step_has_its_own_cpu_time(self):
        spin = "python3 -c 'import time\nwhile time.process_time() < 2: pass'"
        waits = 'waits() { until grep -qs busy "$STEPS_DIR/outcomes"; do sleep 0.5; done; sleep 0.2; }'
        code, said = run(f"busy() {{ step busy 99 {spin}; }}; {waits}; lane busy; step idle 99 waits; join_lanes")
        seconds = {name: int(cpu) for name, cpu in re.findall(r"ok +(\w+) \(\d+ s, (\d+) s of CPU", said)}
        self.assertEqual(code, 0)
        self.assertGreater(seconds["busy"], seconds["idle"])
