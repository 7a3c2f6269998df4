"""launcher.py and with-dev.sh, with a stand-in for the binary."""

import json
import os
import select
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import launcher

WITH_DEV = Path(launcher.__file__).with_name("with-dev.sh")
# Its options choose how it misbehaves.
STAND_IN = """
import json, os, signal, sys, time
with open(os.path.join(os.path.dirname(sys.argv[0]), "started.json"), "w") as file:
    json.dump({"pid": os.getpid(), "arguments": sys.argv[1:], "env": dict(os.environ)}, file)
signal.signal(signal.SIGTERM, signal.SIG_IGN if "--stubborn" in sys.argv else lambda *_: os._exit(3 * ("--bad-exit" in sys.argv)))
print("first words" + "\\n" * 100 + "last words", file=sys.stderr, flush=True)
if "--early-exit" in sys.argv:
    sys.exit(5)
while "--busy" in sys.argv and time.process_time() < 0.3:
    pass
if "--silent" not in sys.argv:
    print("a banner")
    print(json.dumps({"mcp_url": "http://127.0.0.1:1/mcp", "admin_url": "http://127.0.0.1:2", "api_key": "key"}), flush=True)
if "--talkative" in sys.argv:
    print("more\\n" * 100_000, flush=True)
    sys.exit()
time.sleep(60)
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.binary = self.root / "waggle"
        self.binary.write_text(f"#!{sys.executable} -IS{STAND_IN}")
        self.binary.chmod(0o755)

    def tearDown(self):
        if (self.root / "started.json").exists():
            self.assert_reaped(self.started("pid"))

    def started(self, name):
        return json.loads((self.root / "started.json").read_text())[name]

    def assert_reaped(self, pid):
        self.assertRaises(ProcessLookupError, os.kill, pid, 0)


class Library(Case):
    def test_yields_the_ready_line(self):
        with launcher.dev(self.binary, "--limits", data=self.root, admin_listen="127.0.0.1:2") as server:
            self.assertEqual((server.url, server.api_key, server.pid), ("http://127.0.0.1:1", "key", self.started("pid")))
            self.assertEqual(server.operator_key_file, self.root / "secrets/operator-key")
            server.stop()
        expected = f"dev --json --listen 127.0.0.1:0 --admin-listen 127.0.0.1:2 --data {self.root} --limits"
        self.assertEqual(" ".join(self.started("arguments")), expected)

    def test_hides_the_configuration_but_not_the_models(self):
        user = {"HOME": "/user", "XDG_CONFIG_HOME": "/config", "WAGGLE_CONFIG_HOME": "/config", "HF_ENDPOINT": "mirror"}
        with mock.patch.dict(os.environ, user, clear=True), launcher.dev(self.binary) as server:
            env = self.started("env")
        self.assertEqual((env["HOME"], env["XDG_CACHE_HOME"], env["HF_ENDPOINT"]), (str(server.data.parent), "/user/.cache", "mirror"))
        self.assertNotIn("/config", env.values())
        self.assertFalse(Path(env["HOME"]).exists())

    def test_a_given_environment_is_complete(self):
        with launcher.dev(self.binary, env={"HOME": "/given"}):
            self.assertEqual((self.started("env")["HOME"], self.started("env").get("PATH")), ("/given", None))

    def test_drains_stdout(self):
        with launcher.dev(self.binary, "--talkative") as server:
            self.assertEqual(server.popen.wait(30), 0)

    def test_early_exit_shows_the_end_of_the_log(self):
        with self.assertRaises(launcher.ServerError) as raised, launcher.dev(self.binary, "--early-exit"):
            pass
        self.assertRegex(str(raised.exception), r"(?s)^waggle dev ended with 5 before it was ready.*last words$")
        self.assertNotIn("first words", str(raised.exception))

    def test_stop_kills_a_server_that_ignores_sigterm(self):
        with launcher.dev(self.binary, "--stubborn") as server:
            self.assertRaisesRegex(launcher.ServerError, "did not end within 0.1 s", server.stop, 0.1)
            self.assert_reaped(server.pid)

    def test_an_exception_ends_the_server_and_gets_its_log(self):
        with self.assertRaises(KeyError) as raised, launcher.dev(self.binary, grace_seconds=0) as server:
            raise KeyError
        self.assertIn("last words", raised.exception.__notes__[0])
        self.assertEqual(server.popen.returncode, -signal.SIGKILL)

    def test_a_group_ends_with_its_children(self):
        os.mkfifo(self.root / "pipe")
        command = ["sh", "-c", "sleep 60 > pipe & wait"]
        with launcher.process(command, self.root / "log", cwd=self.root, grace_seconds=0, group=True):
            pipe = self.enterContext((self.root / "pipe").open())
        self.assertTrue(select.select([pipe], [], [], 30)[0], "the child still holds the pipe open")


class Program(Case):
    def start(self, *arguments, **variables):
        env = {"PATH": os.environ["PATH"], "HOME": str(self.root), "TMPDIR": str(self.root), **variables}
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        return self.enterContext(subprocess.Popen([WITH_DEV, self.binary, *arguments], env=env, text=True, **pipes))

    def finish(self, *arguments, **variables):
        """The exit code, stdout and stderr."""
        program = self.start(*arguments, **variables)
        output, errors = program.communicate("input\n", timeout=30)
        return program.returncode, output, errors

    def assert_fails(self, code, message, *arguments, **variables):
        found, _, errors = self.finish(*arguments, **variables)
        self.assertEqual(found, code, errors)
        self.assertRegex(errors, message)

    def test_the_command_gets_stdin_and_the_variables(self):
        script = "cat; echo $HOME $WAGGLE_MCP_URL $WAGGLE_MCP_KEY $WAGGLE_ADMIN_URL $WAGGLE_OPERATOR_KEY_FILE $WAGGLE_PID"
        result = self.finish("--", "sh", "-c", script, WAGGLE_DATA="kept", WAGGLE_CONFIG_HOME="config")
        variables = f"{self.root} http://127.0.0.1:1/mcp key http://127.0.0.1:2 kept/secrets/operator-key {self.started('pid')}"
        self.assertEqual(result, (0, f"input\n{variables}\n", ""))
        self.assertNotEqual(self.started("env")["HOME"], str(self.root))
        self.assertEqual(self.started("env")["WAGGLE_CONFIG_HOME"], "config")

    def test_passes_on_the_exit_code(self):
        for code, command in {7: ["sh", "-c", "exit 7"], 127: ["no-such-command"], 137: ["sh", "-c", "kill -9 $$"]}.items():
            self.assert_fails(code, "last words", "--", *command)

    def test_needs_a_separator(self):
        self.assert_fails(1, "usage:", "true")

    def test_never_ready(self):
        self.assert_fails(1, "not ready within 1 s", "--silent", "--", "true", WAGGLE_READY_SECONDS="1")

    def test_non_zero_exit_after_sigterm(self):
        self.assert_fails(1, "(?s)ended with 3 after SIGTERM.*last words", "--bad-exit", "--", "true")

    def test_server_dies_while_the_command_runs(self):
        self.assert_fails(1, "(?s)with -9.*last words", "--", "sh", "-c", "kill -9 $WAGGLE_PID; sleep 0.2")

    def test_cpu_time_of_the_server_counts_to_the_parent(self):
        before = os.times()
        self.finish("--busy", "--", "true")
        after = os.times()
        self.assertGreater(after.children_user + after.children_system - before.children_user - before.children_system, 0.28)

    def test_a_signal_leaves_nothing_behind(self):
        for number in (signal.SIGTERM, signal.SIGINT):
            program = self.start("--", "sh", "-c", "sleep 0.2; echo $$; exec sleep 60")
            command = int(program.stdout.readline())
            program.send_signal(number)
            self.assertEqual(program.wait(30), -number)
            self.assert_reaped(command)
            self.assert_reaped(self.started("pid"))
            self.assertEqual(list(self.root.glob("waggle-*")), [])
