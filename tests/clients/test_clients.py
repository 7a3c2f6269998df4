"""In each real client, a decision reaches the model in the next conversation, from a worktree. Run with `make test-clients`."""

import json
import os
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from scripted_model import (
    ANSWER,
    COMMAND,
    CORRECTION,
    FILL,
    LOOKUP,
    RULE,
    WORK,
    ScriptedModel,
    is_curation,
    tool_results,
)

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import launcher

WAGGLE = os.environ["WAGGLE_BIN"]
MODULES = Path(os.environ["CLIENT_MODULES"])
DECISION = "We decided to use PostgreSQL for orders."
QUESTION = "Which database do orders use?"


def native(pattern):
    """The program in a package for this platform, which an install script would have linked."""
    return min(MODULES.glob(pattern), key=lambda path: len(str(path)))


class Clients(unittest.TestCase):
    def setUp(self):
        self.assertEqual([name for _, name in socket.if_nameindex()], ["lo"], "a client could reach other hosts")
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        self.home = self.root / "home"
        self.home.mkdir()
        self.env = {"HOME": str(self.home), "TMPDIR": str(self.root), "PATH": f"{os.environ['NODE_DIR']}:/usr/bin:/bin"}
        self.model = ScriptedModel()
        self.addCleanup(self.model.server.server_close)
        server = self.enterContext(launcher.dev(WAGGLE, env=self.env, data=self.root / "data"))
        self.env |= {"WAGGLE_KEY": server.api_key, "WAGGLE_URL": server.mcp_url, "WAGGLE_PROMPT_AUTHOR": "person"}

    def call(self, *command, cwd=None):
        cwd = cwd or self.home
        done = subprocess.run(
            command, cwd=cwd, env=self.env | {"PWD": str(cwd)}, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            timeout=180, check=False,
        )
        self.assertEqual(done.returncode, 0, f"{command}: {done.stdout}{done.stderr}")
        return done.stdout

    def configure(self, name, content):
        file = self.home / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content if isinstance(content, str) else json.dumps(content))

    def assert_remembers(self, client, *command):
        self.model.client = client
        self.call(WAGGLE, "connect", client, "--hooks", "--key-file", self.root / "data/dev-key")
        main, worktree = self.root / "shop", self.root / "hotfix"
        self.call("git", "init", main)
        self.call("git", "remote", "add", "origin", "git@git.example.org:acme/shop.git", cwd=main)
        self.call("git", "-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--allow-empty", "-m", "start", cwd=main)
        self.call("git", "worktree", "add", worktree, cwd=main)

        self.call(*command, DECISION, cwd=main)
        self.model.received.clear()
        self.call(*command, QUESTION, cwd=worktree)
        self.assertTrue(any("PostgreSQL for orders" in body and "git.example.org/acme/shop" in body for body in self.model.received))
        turns = json.loads(self.call(WAGGLE, "export", "--project", "git.example.org/acme/shop"))["transcripts"]
        said = sorted((turn["role"], turn["text"].strip('"\n')) for turn in turns if turn["role"] != "tool")
        self.assertIn("Activity:\nbranch: hotfix", [turn["text"].partition("\nrecalled: ")[0] for turn in turns])
        self.assertEqual(said, [("assistant", ANSWER), ("assistant", ANSWER), ("user", DECISION), ("user", QUESTION)])

        if client != "opencode":
            self.call(WAGGLE, "import", "--find-logs", "--yes", "--project", "git.example.org/acme/shop")
            turns = json.loads(self.call(WAGGLE, "export"))["transcripts"]
            self.assertEqual(sorted((turn["role"], turn["text"]) for turn in turns if turn["role"] in ("user", "assistant")), said)

        self.assert_records_work(client, command, main)
        if client in ("claude-code", "codex", "copilot", "gemini"):
            self.assert_gets_plain_lines(client, command, main)
        if client in ("claude-code", "codex", "gemini"):
            self.assert_learns(client, command, main)

    def assert_records_work(self, client, command, repository):
        """Without the switch, the prompt of this headless run is stored as a program's."""
        allowed = {
            "claude-code": ["--allowedTools=Bash,Write", "--permission-mode=acceptEdits"],
            "codex": ["--sandbox=danger-full-access"],
            "gemini": ["--approval-mode=yolo"],
        }
        del self.env["WAGGLE_PROMPT_AUTHOR"]
        self.call(*command, WORK, *allowed.get(client, []), cwd=repository)
        self.env["WAGGLE_PROMPT_AUTHOR"] = "person"
        turns = json.loads(self.call(WAGGLE, "export"))["transcripts"]
        self.assertEqual([turn["role"] for turn in turns if WORK in turn["text"]], ["system"])
        activity = "\n".join(turn["text"] for turn in turns if turn["role"] == "tool")
        self.assertRegex(activity, f"failed command: {COMMAND}\nerror: .*No such file.*\nthen: {ANSWER}")
        self.assertIn("edited: gauge.toml", activity)

    def assert_gets_plain_lines(self, client, command, repository):
        allowed = {"claude-code": ["--allowedTools=mcp__waggle"], "gemini": ["--approval-mode=yolo"]}.get(client, [])
        self.call(*command, LOOKUP, *allowed, cwd=repository)
        [result] = tool_results(json.loads(self.model.received[-1]))
        text = json.dumps(result)
        self.assertRegex(text, rf"#\w{{8}} [\d-]{{10}} (\[[^]]*\] )?{DECISION}")
        self.assertEqual(text.count("PostgreSQL"), 1, text)
        self.assertNotRegex(text, "score|node_type|retrieval_mode")

    def assert_learns(self, client, command, repository):
        """The client is its own curator, and nobody types a command between the two conversations."""
        self.env["PATH"] = f"{command[0].parent}:{self.env['PATH']}"
        self.call(WAGGLE, "connect", client, "--hooks", "--curator", client, "--key-file", self.root / "data/dev-key")
        self.call(*command, CORRECTION, cwd=repository)
        deadline = time.monotonic() + 120
        while RULE not in self.call(WAGGLE, "page", "export", cwd=repository):
            self.assertLess(time.monotonic(), deadline, [job.read_text() for job in self.home.rglob("*.job")])
            time.sleep(0.5)
        for request in map(json.loads, filter(is_curation, self.model.received)):
            self.assertEqual([tool for tool in request.get("tools", []) if tool != {"functionDeclarations": []}], [])
        self.assertEqual([file for file in self.home.rglob("*") if file.is_file() and b"page_bytes_left" in file.read_bytes()], [])
        self.assertNotIn("page_bytes_left", self.call(WAGGLE, "export"))

        self.model.received.clear()
        self.call(*command, "Hello", cwd=repository)
        self.assertTrue(any(RULE in body and not is_curation(body) for body in self.model.received))

    def assert_keeps_rules(self, client, command, resume, compact):
        """`resume` goes on with the last conversation. `compact` is the prompt that makes the client compact it."""
        self.model.client = client
        self.call(WAGGLE, "connect", client, "--hooks", "--key-file", self.root / "data/dev-key")
        repository = self.root / "shop"
        self.call("git", "init", repository)
        self.call("git", "remote", "add", "origin", "git@git.example.org:acme/shop.git", cwd=repository)
        self.call(WAGGLE, "memory", "add", RULE, "--kind", "rule", cwd=repository)

        def last_request(start, prompt):
            self.call(*start, prompt, cwd=repository)
            return [body for body in self.model.received if prompt in body][-1]

        self.assertIn(RULE, last_request(command, "Hoist the sails."))
        resumed = last_request(resume, "Reef the sails.")
        self.assertIn(ANSWER, resumed, "the client has not resumed")
        self.assertIn(RULE, resumed)
        if compact:
            self.model.fills_context = True
            self.call(*resume, compact, cwd=repository)
            compacted = last_request(resume, "Drop the anchor.")
            # Codex keeps the prompts, and Pi has the scripted answer in its summaries.
            self.assertTrue(compacted.count(ANSWER) < 3 or "Reef the sails." not in compacted, "the client has not compacted")
            self.assertIn(RULE, compacted)
        # The line with which a conversation starts is for the person alone.
        if client != "opencode":
            self.call(WAGGLE, "import", "--find-logs", "--yes")
        self.assertNotIn("Waggle: 1 rule", "".join(self.model.received) + self.call(WAGGLE, "export"))

    def use_claude_code(self):
        self.env |= {"ANTHROPIC_BASE_URL": self.model.url, "ANTHROPIC_API_KEY": "dummy", "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC": "1"}
        return native("@anthropic-ai/claude-code-linux-*/claude"), "--print"

    def test_claude_code(self):
        self.assert_remembers("claude-code", *self.use_claude_code())

    def test_claude_code_keeps_the_rules(self):
        command = self.use_claude_code()
        self.assert_keeps_rules("claude-code", command, [*command, "--continue"], "/compact")

    def use_codex(self):
        provider = f'name = "scripted"\nbase_url = "{self.model.url}/v1"\nwire_api = "responses"\n'
        self.configure(".codex/config.toml", f'model_provider = "scripted"\n[model_providers.scripted]\n{provider}')
        # A user would trust the hooks in `/hooks` instead.
        return MODULES / ".bin/codex", "exec", "--dangerously-bypass-hook-trust"

    def test_codex(self):
        self.assert_remembers("codex", *self.use_codex())

    def test_codex_keeps_the_rules(self):
        command = self.use_codex()
        self.assert_keeps_rules("codex", command, [*command, "resume", "--last"], FILL)

    def test_two_homes_of_codex_are_both_curated(self):
        self.model.client = "codex"
        self.env["PATH"] = f"{MODULES / '.bin'}:{self.env['PATH']}"
        provider = f'name = "scripted"\nbase_url = "{self.model.url}/v1"\nwire_api = "responses"\n'
        repository, runs = self.root / "shop", []
        self.call("git", "init", repository)
        self.call("git", "remote", "add", "origin", "git@git.example.org:acme/shop.git", cwd=repository)
        for name in ("work", "private"):
            self.configure(f"{name}/config.toml", f'model_provider = "scripted"\n[model_providers.scripted]\n{provider}')
            self.env["CODEX_HOME"] = str(self.home / name)
            self.call(WAGGLE, "connect", "codex", "--hooks", "--curator", "codex", "--key-file", self.root / "data/dev-key")
            runs.append((f"In the {name} account: {CORRECTION}", dict(self.env)))
        command, quiet = [MODULES / ".bin/codex", "exec", "--dangerously-bypass-hook-trust"], subprocess.DEVNULL
        started = [subprocess.Popen([*command, prompt], cwd=repository, env=env, stdin=quiet, stdout=quiet, stderr=quiet) for prompt, env in runs]
        self.assertEqual([run.wait(180) for run in started], [0, 0])
        deadline = time.monotonic() + 60
        while list(self.home.rglob("*.job")):
            self.assertLess(time.monotonic(), deadline, [job.read_text() for job in self.home.rglob("*.job")])
            time.sleep(0.5)
        for prompt, _ in runs:
            self.assertTrue(any(prompt in body for body in filter(is_curation, self.model.received)), prompt)

    def use_copilot(self):
        self.env |= {"COPILOT_OFFLINE": "true", "COPILOT_AUTO_UPDATE": "false", "COPILOT_ALLOW_ALL": "true", "COPILOT_MODEL": "scripted"}
        self.env |= {"COPILOT_PROVIDER_TYPE": "anthropic", "COPILOT_PROVIDER_BASE_URL": self.model.url, "COPILOT_PROVIDER_API_KEY": "dummy"}
        return native("@github/copilot-linux-*/copilot"), "--prompt"

    def test_copilot(self):
        self.assert_remembers("copilot", *self.use_copilot())

    def test_copilot_keeps_the_rules(self):
        program, flag = self.use_copilot()
        self.assert_keeps_rules("copilot", [program, flag], [program, "--continue", flag], "/compact")

    def test_copilot_runs_only_its_own_hooks_of_a_project(self):
        command, repository, self.model.client = self.use_copilot(), self.root / "shop", "copilot"
        self.call("git", "init", repository)
        self.call("git", "remote", "add", "origin", "git@git.example.org:acme/shop.git", cwd=repository)
        for client, agents in (("claude-code", []), ("copilot", ["copilot"] * 3)):
            self.call(WAGGLE, "connect", client, "--hooks", "--project-dir", repository, "--key-file", self.root / "data/dev-key")
            self.call(*command, DECISION, cwd=repository)
            self.assertEqual([turn["agent_id"] for turn in json.loads(self.call(WAGGLE, "export"))["transcripts"]], agents)
        self.call(WAGGLE, "connect", "copilot", "--hooks", "--key-file", self.root / "data/dev-key")
        self.call(*command, DECISION, cwd=repository)
        self.assertEqual(self.model.received[-1].count("colleagues can read it"), 1)

    def use_gemini(self):
        self.env |= {"GOOGLE_GEMINI_BASE_URL": self.model.url, "GEMINI_API_KEY": "dummy", "GEMINI_CLI_TRUST_WORKSPACE": "true"}
        settings = {"security": {"auth": {"selectedType": "gemini-api-key"}}, "privacy": {"usageStatisticsEnabled": False}}
        self.configure(".gemini/settings.json", settings)
        return MODULES / ".bin/gemini", "--prompt"

    def test_gemini(self):
        self.assert_remembers("gemini", *self.use_gemini())

    def test_gemini_keeps_the_rules(self):
        """It does not report that it has compacted."""
        program, flag = self.use_gemini()
        self.assert_keeps_rules("gemini", [program, flag], [program, "--resume=latest", flag], None)

    def use_opencode(self):
        self.env |= {"OPENCODE_DISABLE_MODELS_FETCH": "1", "OPENCODE_DISABLE_DEFAULT_PLUGINS": "1", "npm_config_fetch_retries": "0"}
        provider = {"options": {"apiKey": "dummy", "baseURL": f"{self.model.url}/v1"}}
        self.configure(".config/opencode/opencode.json", {"provider": {"anthropic": provider}})
        return native("opencode-linux-*/bin/opencode"), "run"

    def test_opencode(self):
        self.assert_remembers("opencode", *self.use_opencode())

    def test_opencode_keeps_the_rules(self):
        command = self.use_opencode()
        self.assert_keeps_rules("opencode", command, [*command, "--continue"], FILL)

    def use_pi(self):
        self.env |= {"PI_OFFLINE": "1"}
        provider = {"apiKey": "dummy", "baseUrl": self.model.url}
        self.configure(".pi/agent/models.json", {"providers": {"anthropic": provider}})
        return MODULES / ".bin/pi", "--print"

    def test_pi(self):
        self.assert_remembers("pi", *self.use_pi())

    def test_pi_keeps_the_rules(self):
        command = self.use_pi()
        self.configure(".pi/agent/settings.json", {"compaction": {"keepRecentTokens": 1}})
        self.assert_keeps_rules("pi", command, [*command, "--continue"], FILL)
