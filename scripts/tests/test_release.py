"""The release scripts, in a copy of the repository's versioned files. A stand-in for `gh` records what would be published."""

import hashlib
import os
import re
import shutil
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
COPIED = [
    "Cargo.toml", "Cargo.lock", "CHANGELOG.md", "server.json", "python/pyproject.toml", "typescript/package.json",
    "typescript/package-lock.json",
    "deploy/helm/waggle/Chart.yaml", "scripts/env.sh", "scripts/steps.sh", "scripts/dist-client.sh", "scripts/install-release.sh",
]
SERVER = [f"waggle-{VERSION}-linux-{processor}.tar.gz" for processor in ("x86_64", "aarch64")]
SERVER += [f"waggle_{VERSION}_{architecture}.deb" for architecture in ("amd64", "arm64")]
PACKAGES = [f"waggle_agent-{VERSION}-py3-none-any.whl", f"waggle-agent-{VERSION}.tgz", f"waggle-{VERSION}.tgz"]
CLIENTS = ["waggle-client-x86_64-unknown-linux-musl.tar.gz", "waggle-client-x86_64-pc-windows-msvc.zip"]


class Release(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "scripts/ci", self.root / "scripts/ci")
        for name in COPIED:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        self.edit("CHANGELOG.md", ", not yet released", "")
        self.out = self.root / "the packages"
        self.out.mkdir()
        for name in SERVER + PACKAGES + CLIENTS:
            (self.out / name).write_text(name)
        self.stand_in("rustc", 'case $1 in -vV) echo "host: x86_64-pc-windows-msvc" ;; -V) echo "rustc 1.95.0" ;; *) echo "$HOME" ;; esac')
        self.stand_in("gh", 'printf "%s\\n" "$@" > "$HOME/published"')

    def edit(self, name, old, new):
        file = self.root / name
        file.write_text(file.read_text().replace(old, new, 1))

    def stand_in(self, name, script):
        program = self.root / "bin" / name
        program.parent.mkdir(exist_ok=True)
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)

    def run_script(self, name, *arguments, **env):
        env |= {"PATH": f"{self.root / 'bin'}:{os.defpath}", "HOME": str(self.root)}
        command = ["bash", self.root / "scripts" / name, *arguments]
        return subprocess.run(command, env=env, capture_output=True, text=True, check=False)

    def published(self):
        record = self.root / "published"
        return {Path(line).name for line in record.read_text().splitlines()} if record.exists() else set()

    def test_a_tag_attaches_every_file_with_its_checksum_and_names_the_missing_clients(self):
        done = self.run_script("ci/publish.sh", self.out, RELEASE_TAG=f"v{VERSION}")
        self.assertEqual(done.returncode, 0, done.stderr)
        files = {*SERVER, *PACKAGES, *CLIENTS, "install-release.sh"}
        self.assertLessEqual(files | {"SHA256SUMS", f"v{VERSION}"}, self.published())
        sums = {f"{hashlib.sha256((self.out / name).read_bytes()).hexdigest()}  {name}" for name in files}
        self.assertEqual(set((self.out / "SHA256SUMS").read_text().splitlines()), sums)
        missing = re.findall(r"no client for (\S+)\.\*", done.stdout)
        self.assertEqual(missing, ["aarch64-apple-darwin", "x86_64-apple-darwin", "aarch64-unknown-linux-musl"])

    def test_nothing_is_published_without_a_tag_or_without_a_package(self):
        self.assertEqual(self.run_script("ci/publish.sh", self.out).returncode, 0)
        for name in SERVER + PACKAGES:
            (self.out / name).unlink()
            self.assertIn("must have exactly one file", self.run_script("ci/publish.sh", self.out, RELEASE_TAG=f"v{VERSION}").stderr)
            (self.out / name).write_text(name)
        self.assertEqual(self.published(), set())

    def test_the_versions_must_agree(self):
        self.assertEqual(self.run_script("ci/version.sh").stdout, f"{VERSION}\n")
        self.assertIn("the tag is v0.0.1", self.run_script("ci/version.sh", RELEASE_TAG="v0.0.1").stderr)
        self.edit("CHANGELOG.md", f"## {VERSION},", f"## {VERSION}, not yet released,")
        self.assertIn("not yet released", self.run_script("ci/version.sh", RELEASE_TAG=f"v{VERSION}").stderr)
        self.assertIn(f"needs the tag v{VERSION}", self.run_script("ci/version.sh", RELEASE_TAG=VERSION).stderr)
        self.edit("Cargo.lock", f'"waggle"\nversion = "{VERSION}"', '"waggle"\nversion = "0.0.1"')
        self.assertIn("Cargo.lock", self.run_script("ci/version.sh").stderr)
        self.edit("typescript/package-lock.json", VERSION, "0.0.1")
        self.assertIn("typescript/package-lock.json", self.run_script("ci/version.sh").stderr)
        self.edit("typescript/package.json", VERSION, "0.0.1")
        self.assertIn("typescript/package.json", self.run_script("ci/version.sh").stderr)

    def test_a_registry_needs_a_tag_and_its_own_credential(self):
        credentials = {"pypi": "PYPI_TOKEN", "npm": "NPM_TOKEN", "helm": "HELM_PASSWORD", "image": "IMAGE_PASSWORD"}
        for registry, credential in credentials.items():
            others = {name: "dummy" for name in credentials.values() if name != credential}
            for missing, env in ((credential, others | {"RELEASE_TAG": f"v{VERSION}"}), ("RELEASE_TAG", {credential: "dummy"})):
                # The folder is missing, so a broken guard still uploads nothing.
                done = self.run_script("ci/registry.sh", registry, "nowhere", **env)
                self.assertEqual((done.returncode, done.stdout), (0, f"Nothing is uploaded for {registry}, because {missing} is not set.\n"))

    def test_a_trusted_publisher_gives_npm_no_token(self):
        self.stand_in("npm", 'echo "$*" > "$HOME/seen"; while [ "$1" != --userconfig ]; do shift; done; cat "$2" >> "$HOME/seen"')
        self.stand_in("node", "echo v22.19.0")
        shutil.copy(ROOT / "scripts/node22.sh", self.root / "scripts")
        (self.out / f"waggle-agent-{VERSION}.tgz").touch()
        env = {"RELEASE_TAG": f"v{VERSION}", "NPM_URL": "http://127.0.0.1:9", "NPM_TRUSTED_PUBLISHER": "true"}
        done = self.run_script("ci/registry.sh", "npm", self.out, **env)
        self.assertIn("ACTIONS_ID_TOKEN_REQUEST_TOKEN is not set", done.stdout)
        done = self.run_script("ci/registry.sh", "npm", self.out, ACTIONS_ID_TOKEN_REQUEST_TOKEN="dummy", **env)
        self.assertEqual(done.returncode, 0, done.stderr)
        seen = (self.root / "seen").read_text()
        self.assertRegex(seen, r"--package npm@11\S* -- npm publish ")
        self.assertIn("127.0.0.1:9/", seen)
        self.assertNotIn("authToken", seen)

    def test_cargo_is_given_no_shell_script_for_the_client(self):
        self.stand_in("cargo", 'env > "$HOME/seen"')
        done = self.run_script("dist-client.sh", TARGETS="x86_64-pc-windows-msvc", PYTHON="true")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotRegex((self.root / "seen").read_text(), r"(?m)^\w*RUST\w*=.*\.sh$")


class Workflows(unittest.TestCase):
    def test_each_job_runs_one_script(self):
        workflows = sorted((ROOT / ".github/workflows").iterdir())
        self.assertTrue(workflows)
        for workflow in workflows:
            text = workflow.read_text().split("\njobs:\n")[1]
            commands = re.findall(r"(?m)^[ -]+run: (.*)", text)
            self.assertEqual(len(commands), text.count("runs-on:"), workflow.name)
            for command in commands:
                self.assertRegex(command, r'^scripts/ci/[a-z-]+\.sh( [\w"$-]+)*$')
                self.assertTrue(os.access(ROOT / command.split()[0], os.X_OK), command)

    def test_no_job_is_skipped_because_a_client_failed(self):
        later_jobs = (ROOT / ".github/workflows/release.yaml").read_text().split("\n  server:\n")[1]
        conditions = re.findall(r"(?m)^    if: (.*)", later_jobs)
        self.assertEqual(len(conditions), later_jobs.count("runs-on:"))
        for condition in conditions:
            self.assertIn("!cancelled()", condition)
            self.assertNotIn("needs.client", condition)
