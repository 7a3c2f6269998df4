"""`cargo install --git` of the last commit works without protoc. It reuses the cached RocksDB library."""

import os

from support import ROOT, Case, run


class Git(Case):
    def test_cargo_install(self) -> None:
        command = ["cargo", "install", "--locked", "--git", ROOT.as_uri(), "--root", self.dir, "waggle"]
        run(*command, cwd=self.dir, env=os.environ | {"PROTOC": "false"})
        self.assert_stores_and_recalls(self.dir / "bin/waggle")
        self.assertIn(".symtab", run("readelf", "--sections", self.dir / "bin/waggle"))
