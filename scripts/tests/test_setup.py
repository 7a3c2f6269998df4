"""setup.sh on a PATH of stand-ins, as somebody who is not root."""

import os
import pty
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[1] / "setup.sh"
REAL = ["awk", "cut", "dirname", "echo", "env", "grep", "head", "sed", "sha256sum", "shasum", "sort", "tr", "xargs"]
STAND_INS = {
    "id": "echo 1000",
    "uname": "echo Linux",
    "rustc": 'if [ "$1" = -vV ]; then echo "host: test"; else echo "rustc 9.0.0"; fi',
    "sudo": 'echo "sudo $*" >> "$HOME/calls"; [ "$1" != -n ]',
    **dict.fromkeys(["cargo", "c++", "make", "apt-get", "xcode-select", "python3", "npm", "curl", "shellcheck"], ""),
    **dict.fromkeys(["pandoc", "pdftotext"], ""),
}


def set_up(*arguments, missing=(), stdin=subprocess.DEVNULL, **stand_ins):
    """The exit code, the messages and the calls of sudo."""
    with tempfile.TemporaryDirectory() as folder:
        home = Path(folder)
        (home / "calls").touch()
        for name in filter(shutil.which, REAL):
            (home / name).symlink_to(shutil.which(name))
        for name, body in (STAND_INS | stand_ins).items():
            if name not in missing:
                (home / name).write_text(f"#!/bin/sh\n{body}\n")
                (home / name).chmod(0o755)
        env = {"PATH": folder, "HOME": folder, "LIBCLANG_PATH": folder}
        command = [shutil.which("bash"), SCRIPT, *arguments]
        done = subprocess.run(command, env=env, stdin=stdin, capture_output=True, text=True, check=False)
        return done.returncode, done.stderr, (home / "calls").read_text()


class SetUp(unittest.TestCase):
    def test_optional_tools_need_no_sudo(self):
        for system in ("Linux", "Darwin"):
            code, said, calls = set_up(uname=f"echo {system}")
            self.assertEqual((code, calls), (0, ""), said)

    def test_without_a_terminal_or_sudo_it_names_what_is_missing(self):
        for missing in (["c++"], ["c++", "sudo"]):
            code, said, calls = set_up(missing=missing)
            self.assertEqual(code, 1)
            self.assertIn("sudo apt-get install g++\n", said)
            self.assertNotIn("-v", calls)

    def test_at_a_terminal_it_asks_for_the_password(self):
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        code, said, calls = set_up(missing=["c++"], stdin=ends[1])
        self.assertEqual(code, 0, said)
        self.assertRegex(calls, r"(?s)sudo -v\n.* install .* g\+\+\n$")

    def test_a_mac_gets_one_line_with_what_is_missing(self):
        code, said, calls = set_up("--tests", missing=["npm", "python3"], uname="echo Darwin")
        self.assertEqual((code, calls, said.count("\n")), (1, "", 1), said)
        self.assertIn("brew install node python\n", said)

    def test_fedora_gets_its_own_names(self):
        self.assertIn("sudo dnf install gcc-c++\n", set_up(missing=["c++", "apt-get"], dnf="")[1])

    def test_an_old_python_is_named(self):
        code, said, _ = set_up("--tests", python3='case "$2" in *version_info*) exit 1;; esac')
        self.assertEqual((code, "Python 3.11" in said), (1, True), said)
