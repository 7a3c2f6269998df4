"""`cargo install --git` of the last commit works without protoc. It reuses the cached RocksDB library."""

import json
import os

from support import ROOT, Case, run


class Git(Case):
    def test_cargo_install(self) -> None:
        # In a shared target directory, Cargo takes the crates of another checkout for these, however old they are.
        packages = json.loads(run("cargo", "metadata", "--no-deps", "--format-version=1", cwd=ROOT))["packages"]
        clean = ["cargo", "clean", "--release", *(f"--package={package['name']}" for package in packages)]
        run(*clean, cwd=ROOT)
        self.addCleanup(run, *clean, cwd=ROOT)
        command = ["cargo", "install", "--locked", "--git", ROOT.as_uri(), "--root", self.dir, "waggle"]
        run(*command, cwd=self.dir, env=os.environ | {"PROTOC": "false"})
        self.assert_stores_and_recalls(self.dir / "bin/waggle")
        self.assertIn(".symtab", run("readelf", "--sections", self.dir / "bin/waggle"))
