"""The tarball, the .deb and `make install` give a working binary."""

from pathlib import Path

from support import ROOT, WAGGLE, Case, run


class Packages(Case):
    def test_tarball_and_deb(self) -> None:
        tarball, deb = run(ROOT / "scripts/package.sh", WAGGLE, self.dir).splitlines()
        run("sha256sum", "--check", "SHA256SUMS", cwd=self.dir)

        (self.dir / "tar").mkdir()
        run("tar", "-xf", tarball, "--strip-components=1", "-C", self.dir / "tar")
        self.assert_stores_and_recalls(self.dir / "tar/bin/waggle")
        self.assertIn(".symtab", run("readelf", "--sections", self.dir / "tar/bin/waggle"))

        root = self.dir / "deb"
        run("dpkg-deb", "--extract", deb, root)
        run("apt-get", "install", "--simulate", deb)
        for path in (
            "lib/systemd/system/waggle-node.service",
            "lib/systemd/system/waggle-gateway.service",
            "usr/bin/waggle-mcp",
            "usr/bin/transcript-extractor",
            "usr/share/man/man1/waggle-node.1.gz",
            "usr/share/zsh/vendor-completions/_waggle",
        ):
            self.assertGreater((root / path).stat().st_size, 0, path)
        run("bash", "-n", root / "usr/share/bash-completion/completions/waggle")
        self.assert_stores_and_recalls(root / "usr/bin/waggle")

    def test_install(self) -> None:
        prefix = self.dir / "a prefix"
        run(ROOT / "scripts/install.sh", WAGGLE, prefix)
        self.assert_stores_and_recalls(prefix / "bin/waggle")

        run(prefix / "bin/transcript-extractor", "--help")
        link = prefix / "bin/waggle-mcp"
        self.assertTrue(link.samefile(prefix / "bin/waggle"))
        link.unlink()
        link.write_text("the older product")
        run(ROOT / "scripts/install.sh", WAGGLE, prefix)
        self.assertEqual(link.read_text(), "the older product")

    def test_the_install_script_verifies_the_checksum(self) -> None:
        release, prefix = self.dir / "release", self.dir / "a prefix"
        tarball = Path(run(ROOT / "scripts/package.sh", WAGGLE, release).splitlines()[0])
        install = ["env", f"PREFIX={prefix}", f"WAGGLE_RELEASE_URL=file://{release}", ROOT / "scripts/install-release.sh"]
        intact = tarball.read_bytes()
        tarball.write_bytes(intact + b"\0")
        with self.assertRaisesRegex(AssertionError, "does not match its checksum"):
            run(*install)
        self.assertFalse(prefix.exists())

        tarball.write_bytes(intact)
        for _ in range(2):
            run(*install)
        self.assert_stores_and_recalls(prefix / "bin/waggle")
        self.assertTrue((prefix / "bin/waggle-mcp").is_symlink())
        self.assertIn(" main\n", run("sh", "-c", 'nm "$0" | grep " main$"', prefix / "bin/waggle"))
