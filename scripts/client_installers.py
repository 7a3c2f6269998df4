"""Runs the root page's install commands, with shell scripts as the programs. Run with `make test-installers`."""

import shutil
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path

from client_laptop import POWERSHELL, POWERSHELL_COMMAND, POWERSHELL_ENV, USER
from client_package import TARGETS, program_name, write_archive
from client_site import Site, page_command, serve


class Installer(unittest.TestCase):
    """What holds for both installers."""

    shell: tuple[str, ...]
    script: str
    name: str

    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        home, self.downloads = self.root / USER, self.root / "downloads"
        home.mkdir()
        self.downloads.mkdir()
        self.program = home / ".local/bin" / self.name
        self.site = self.enterContext(serve(self.downloads))
        self.env = POWERSHELL_ENV | {"HOME": str(home), "USERPROFILE": str(home), "PATH": f"{self.root}:/usr/bin:/bin"}
        self.publish('echo "first $*"')

    def publish(self, code: str, targets: tuple[str, ...] = TARGETS) -> None:
        for target in targets:
            write_archive(target, {program_name(target): f"#!/bin/sh\n{code}\n".encode()}, self.downloads)

    def https_site(self) -> Site:
        key, certificate = self.root / "key.pem", self.root / "certificate.pem"
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
        subprocess.run(["openssl", *request.split(), "-keyout", key, "-out", certificate], capture_output=True, check=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        self.env["SSL_CERT_FILE"] = str(certificate)
        return self.enterContext(serve(self.downloads, tls))

    def enter(self, part: str, succeeds: bool = True) -> str:
        line = page_command(self.site.url, part)
        done = subprocess.run([*self.shell, line], env=self.env, input="", capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def installed(self) -> dict[Path, bytes]:
        return {file: file.read_bytes() for file in self.program.parent.glob("*")}

    def assert_installs(self, version: str) -> None:
        self.assertIn(f"Installed {version}", self.enter(self.script))
        self.assertEqual(list(self.installed()), [self.program])

    def assert_refuses(self, word: str) -> None:
        before = self.installed()
        self.assertIn(word, self.enter(self.script, succeeds=False))
        self.assertEqual(self.installed(), before)

    def test_both_commands_work_without_a_change_of_path(self) -> None:
        self.assert_installs("first")
        self.assertEqual(self.enter(self.name if "." in self.name else "bin/waggle"), f"first connect {self.site.url}\n")

    def test_a_running_program_is_replaced(self) -> None:
        self.program.parent.mkdir(parents=True)
        shutil.copy("/bin/sh", self.program)
        with subprocess.Popen([self.program], stdin=subprocess.PIPE) as running:
            self.assert_installs("first")
            self.assertIsNone(running.poll())

    def test_a_wrong_checksum_keeps_the_old_program(self) -> None:
        self.assert_installs("first")
        sums = (self.downloads / "SHA256SUMS").read_bytes()
        self.publish("echo second")
        (self.downloads / "SHA256SUMS").write_bytes(sums)
        self.assert_refuses("checksum")

    def test_checksums_may_be_written_on_windows(self) -> None:
        sums = self.downloads / "SHA256SUMS"
        sums.write_text("".join(f"{line[:64].upper()} *{line[66:]}\r\n" for line in sums.read_text().splitlines()))
        self.assert_installs("first")

    def test_an_archive_without_a_checksum_is_refused(self) -> None:
        (self.downloads / "SHA256SUMS").write_text("")
        self.assert_refuses("administrator")
        (self.downloads / "SHA256SUMS").unlink()
        self.assert_refuses("404")

    def test_a_program_that_does_not_run_is_refused(self) -> None:
        self.publish("exit 1")
        self.assert_refuses("machine")

    def test_plain_http_is_refused_before_any_connection(self) -> None:
        # A request that the installer should not have made ends at this proxy.
        proxy = self.enterContext(serve(self.downloads))
        self.env |= {"http_proxy": proxy.url, "no_proxy": "127.0.0.1"}
        for host in ("memory.invalid", "localhost.invalid", "127.0.0.1.invalid"):
            self.site.origin_in_installers = f"http://{host}"
            self.assert_refuses("HTTPS")
        self.assertEqual(proxy.requested, [])

    def test_a_redirect_to_https_needs_a_trusted_certificate(self) -> None:
        self.site.redirect_to = self.https_site().url
        self.assert_installs("first")
        del self.env["SSL_CERT_FILE"]
        self.assert_refuses("certificate")

    def test_a_redirect_to_plain_http_is_not_followed(self) -> None:
        plain, self.site = self.site, self.https_site()
        self.site.redirect_to = plain.url
        self.assert_refuses("cannot download")
        self.assertEqual(plain.requested, [])


class Posix(Installer):
    shell, script, name = ("sh", "-c"), "install.sh", "waggle"

    def test_the_server_is_not_replaced(self) -> None:
        self.publish("echo server --admin-listen")
        self.assert_installs("server")
        self.publish("echo client")
        self.assertIn("Kept", self.enter(self.script))
        self.assertIn("server", self.program.read_text())

    def pretend(self, system: str, processor: str) -> None:
        uname = self.root / "uname"
        uname.write_text(f'#!/bin/sh\nif [ "$1" = -s ]; then echo {system}; else echo {processor}; fi\n')
        uname.chmod(0o755)

    def test_each_system_gets_its_archive(self) -> None:
        for system, processor, target in (
            ("Darwin", "arm64", "aarch64-apple-darwin"),
            ("Darwin", "x86_64", "x86_64-apple-darwin"),
            ("Linux", "aarch64", "aarch64-unknown-linux-musl"),
        ):
            self.pretend(system, processor)
            self.publish(f"echo {target}", (target,))
            self.assert_installs(target)
        self.pretend("MINGW64_NT", "x86_64")
        self.assert_refuses("PowerShell")


@unittest.skipUnless(POWERSHELL, "needs pwsh or micromamba")
class PowerShell(Installer):
    shell, script, name = POWERSHELL_COMMAND, "install.ps1", "waggle.exe"

    def test_the_native_build_is_preferred(self) -> None:
        self.publish("echo native", ("x86_64-pc-windows-msvc",))
        self.assert_installs("native")


if __name__ == "__main__":
    unittest.main(defaultTest=["Posix", "PowerShell"], verbosity=2)
