"""A compatibility list fails on any difference from the product, until it is rewritten."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[1]


class Lists(unittest.TestCase):
    def setUp(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.scripts = shutil.copytree(SCRIPTS / "compatibility", root / "scripts/compatibility")
        self.list = root / "tests/compatibility/tools.txt"
        self.list.parent.mkdir(parents=True)
        self.list.write_text("find\nstore\n")

    def problems(self, current, update=""):
        command = [sys.executable, "-B", "-c", f"import lists; lists.finish(lists.compare('tools', {current!r}))"]
        done = subprocess.run(command, cwd=self.scripts, env=os.environ | {"UPDATE": update}, capture_output=True, text=True, check=False)
        self.assertEqual(bool(done.returncode), bool(done.stderr))
        return done.stderr

    def test_any_difference_fails_and_leaves_the_list(self):
        self.assertIn("`store` is gone", self.problems({"find"}))
        self.assertIn("`edit` is new", self.problems({"edit", "find", "store"}))
        self.assertEqual(self.problems({"find", "store"}), "")

    def test_an_update_adds_and_removes_lines(self):
        self.assertEqual(self.problems({"find", "edit"}, update="1"), "")
        self.assertEqual(self.list.read_text(), "edit\nfind\n")
