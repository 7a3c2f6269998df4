"""The steps of dist-client.sh that read cargo's metadata or write archives.

usage: client_package.py targets | frameworks TARGET OUT | archive TARGET BUILD_DIRECTORY OUT
"""

import hashlib
import io
import json
import re
import subprocess
import sys
import tarfile
import time
import zipfile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
TARGETS = (
    "x86_64-pc-windows-gnu",
    "aarch64-apple-darwin",
    "x86_64-apple-darwin",
    "aarch64-unknown-linux-musl",
    "x86_64-unknown-linux-musl",
)
FRAMEWORKS = {"core-foundation-sys": "CoreFoundation", "security-framework-sys": "Security", "system-configuration-sys": "SystemConfiguration"}
LICENCE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)(?!.*\.rs$)", re.IGNORECASE)


def archive_name(target: str) -> str:
    return f"waggle-client-{target}.{'zip' if 'windows' in target else 'tar.gz'}"


def program_name(target: str, stem: str = "waggle") -> str:
    return f"{stem}.exe" if "windows" in target else stem


def cargo(*arguments: str) -> str:
    return subprocess.check_output(["cargo", *arguments, "--locked", "--quiet"], cwd=ROOT, encoding="utf-8")


def linked_crates(target: str) -> list[dict[str, Any]]:
    """The metadata of the third-party crates in the client."""
    selection = ("-p", "waggle-client", "--no-default-features", "--target", target)
    tree = cargo("tree", *selection, "--edges", "normal,no-proc-macro", "--prefix", "none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    crates = json.loads(cargo("metadata", "--format-version", "1", "--filter-platform", target))["packages"]
    return [crate for crate in crates if crate["source"] and (crate["name"], f"v{crate['version']}") in linked]


def third_party_licences(target: str) -> str:
    """Lists the crates, then each distinct licence text once."""
    libc = ", musl (MIT)" if "musl" in target else ""
    lines = [f"This program contains the Rust standard library (MIT OR Apache-2.0){libc} and these crates:", ""]
    users: dict[str, list[str]] = {}
    for crate in linked_crates(target):
        lines.append(f"{crate['name']} {crate['version']}: {crate['license']}")
        folder = Path(crate["manifest_path"]).parent
        for path in sorted(folder.rglob("*")):
            if LICENCE_FILE.match(path.name) and path.is_file():
                text = path.read_text(encoding="utf-8", errors="replace").strip()
                users.setdefault(text, []).append(path.relative_to(folder.parent).as_posix())
    for text, paths in users.items():
        lines += ["", "=" * 79, *paths, "", text]
    return "\n".join(lines) + "\n"


def write_frameworks(target: str, out: Path) -> None:
    """Stands in for Apple's SDK: the linker needs only a framework's path and the names that its bindings declare."""
    for crate in linked_crates(target):
        if name := FRAMEWORKS.get(crate["name"]):
            source = "".join(path.read_text(encoding="utf-8") for path in Path(crate["manifest_path"]).parent.rglob("*.rs"))
            symbols = sorted({f"_{symbol}" for symbol in re.findall(r"pub (?:fn|static mut|static) (\w+)", source)})
            targets = "targets: [ arm64-macos, x86_64-macos ]"
            stub = out / f"{name}.framework/{name}.tbd"
            stub.parent.mkdir(parents=True, exist_ok=True)
            stub.write_text(
                f"--- !tapi-tbd\ntbd-version: 4\n{targets}\n"
                f"install-name: '/System/Library/Frameworks/{name}.framework/Versions/A/{name}'\n"
                f"exports:\n  - {targets}\n    symbols: [ {', '.join(symbols)} ]\n...\n"
            )


def write_archive(target: str, files: dict[str, bytes], out: Path) -> None:
    """Writes an archive without folders, and the checksums of all archives in `out`."""
    modes = {name: 0o100755 if name == program_name(target) else 0o100644 for name in files}
    packed = io.BytesIO()
    if "windows" in target:
        with zipfile.ZipFile(packed, "w") as zipped:
            for name, content in files.items():
                entry = zipfile.ZipInfo(name, time.localtime()[:6])
                entry.external_attr = modes[name] << 16
                zipped.writestr(entry, content, zipfile.ZIP_DEFLATED)
    else:
        with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=6) as tar:
            for name, content in files.items():
                member = tarfile.TarInfo(name)
                member.size, member.mode, member.mtime = len(content), modes[name], int(time.time())
                tar.addfile(member, io.BytesIO(content))
    (out / archive_name(target)).write_bytes(packed.getvalue())
    sums = (f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(out.glob("waggle-client-*")))
    (out / "SHA256SUMS").write_bytes("".join(sums).encode())


def package(target: str, built: Path, out: Path) -> None:
    program = (built / program_name(target, "waggle-client")).read_bytes()
    files = {
        program_name(target): program,
        "LICENSE": (ROOT / "LICENSE").read_bytes(),
        "THIRD-PARTY-LICENSES": third_party_licences(target).encode(),
    }
    write_archive(target, files, out)
    print(f"{archive_name(target)}: the program has {len(program) / 1e6:.1f} MB")


def main(step: str = "", *arguments: str) -> None:
    if step == "targets":
        print(*TARGETS, end="")
    elif step == "frameworks" and len(arguments) == 2:
        write_frameworks(arguments[0], Path(arguments[1]))
    elif step == "archive" and len(arguments) == 3:
        package(arguments[0], Path(arguments[1]), Path(arguments[2]))
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main(*sys.argv[1:])
