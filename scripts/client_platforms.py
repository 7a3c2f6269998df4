"""Tests the client's archives.

With --server, each client connects to a real gateway, records, spools through an outage and recalls.
Without it, the archive for this system is installed from a stand-in for the gateway, to which its hooks then deliver.
With --program, the same is done with an archive of that program, which may be a debug build.
"""

import argparse
import hashlib
import json
import platform
import shlex
import shutil
import struct
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import launcher
from client_laptop import AGENTS, Agent, Laptop, expect, laptop_for
from client_package import archive_name, program_name, write_archive
from client_site import page_command, serve

PROGRAM_BYTES_MAX = 20_000_000
DECISION = "We decided to use PostgreSQL for the ledger in Zürich."
OFFLINE_DECISION = "We decided to round invoices to whole cents."
MACH_O_PROCESSORS = {"x86_64": 0x01000007, "aarch64": 0x0100000C}
MH_MAGIC_64, MH_EXECUTE, LC_LOAD_DYLIB, LC_CODE_SIGNATURE = 0xFEEDFACF, 2, 0x0C, 0x1D
PT_INTERP = 3


def check_mach_o(program: bytes, processor: str) -> None:
    magic, cpu, _, kind, count = struct.unpack_from("<5I", program)
    expect((magic, cpu, kind) == (MH_MAGIC_64, MACH_O_PROCESSORS[processor], MH_EXECUTE), f"not a Mach-O program for {processor}")
    offset, is_signed = 32, False
    for _ in range(count):
        command, size, name_offset = struct.unpack_from("<3I", program, offset)
        if command == LC_LOAD_DYLIB:
            library = program[offset + name_offset : offset + size].rstrip(b"\0").decode()
            expect(library.startswith(("/usr/lib/", "/System/")), f"it needs {library}, which is not part of macOS")
        is_signed |= command == LC_CODE_SIGNATURE
        offset += size
    expect(is_signed or processor != "aarch64", "macOS on ARM runs no program without a signature")


def check_static_elf(program: bytes) -> None:
    magic, table, size, count = struct.unpack_from("<4s28xQ14xHH", program)
    expect(magic == b"\x7fELF", "not an ELF program")
    segments = [struct.unpack_from("<I", program, table + index * size)[0] for index in range(count)]
    expect(PT_INTERP not in segments, "it is linked dynamically")


def unpack_and_check(archives: Path, target: str, folder: Path) -> Path:
    archive = archives / archive_name(target)
    line = f"{hashlib.sha256(archive.read_bytes()).hexdigest()}  {archive.name}"
    expect(line in (archives / "SHA256SUMS").read_text().splitlines(), f"SHA256SUMS lacks {line}")
    shutil.unpack_archive(archive, folder)
    names = {file.name for file in folder.iterdir()}
    expect(names == {program_name(target), "LICENSE", "THIRD-PARTY-LICENSES"}, f"the archive holds {names}")
    program = folder / program_name(target)
    content = program.read_bytes()
    expect(len(content) <= PROGRAM_BYTES_MAX, f"the program has {len(content):,} bytes; the limit is {PROGRAM_BYTES_MAX:,}")
    if "apple" in target:
        check_mach_o(content, target.partition("-")[0])
    elif "musl" in target:
        check_static_elf(content)
    return program


def project(agent: Agent) -> str:
    return f"git.example.org/acme/{agent.name}"


def add_agents(laptop: Laptop) -> None:
    for agent in AGENTS:
        laptop.write(agent.settings, '{\n  "description": "mine"\n}\n')
        laptop.write(f"{agent.name}/.git/config", f'[remote "origin"]\n\turl = https://{project(agent)}.git\n')


def record_offline(laptop: Laptop) -> None:
    for agent in AGENTS:
        laptop.say(agent, "offline", OFFLINE_DECISION, "Noted.")
        expect(project(agent) in laptop.spooled(), f"nothing was spooled for {project(agent)}")


def deliver(laptop: Laptop) -> None:
    laptop.hook(AGENTS[0], AGENTS[0].start, "online")
    expect(not laptop.spooled(), "the spool was not delivered after the outage")


def check_recall(laptop: Laptop, agent: Agent) -> None:
    expect("Zürich" in laptop.hook(agent, agent.start, "later"), f"{agent.name} was not briefed with the decision")
    turns = json.loads(laptop.waggle("export", "--project", project(agent)))["transcripts"]
    said = sorted(turn["text"] for turn in turns if turn["role"] in ("user", "assistant"))
    expect(said == ["Noted.", "Understood.", OFFLINE_DECISION, DECISION], f"{agent.name} recorded {said}")
    if agent.name != "cursor":
        context = laptop.hook(agent, agent.prompt, "question", prompt="How do we round invoices?\r\nBe brief.")
        expect("whole cents" in context, f"{agent.name} recalled nothing for a prompt")


def check_disconnect(laptop: Laptop) -> None:
    laptop.waggle("disconnect", *(agent.name for agent in AGENTS))
    for agent in AGENTS:
        left = (laptop.home / agent.settings).read_bytes()
        expect(b"agent-hook" not in left and b'"mine"' in left, f"disconnect left {left!r} in {agent.settings}")


def roll_out(laptop: Laptop, program: Path, server: Path, root: Path) -> None:
    laptop.program.parent.mkdir(parents=True)
    shutil.copy(program, laptop.program)
    add_agents(laptop)
    with launcher.dev(server, env={}, data=root / "data") as gateway:
        key_file = laptop.write("my key.txt", f"{gateway.api_key}\n")
        # The second run must add no second hook.
        for _ in range(2):
            laptop.waggle("connect", gateway.url, "--yes", "--key-file", laptop.path(key_file))
        key_file.unlink()
        laptop.waggle("doctor")
        for agent in AGENTS:
            laptop.say(agent, "first", DECISION, "Understood.")
        expect(not laptop.spooled(), "messages stayed in the spool although the gateway was up")
    laptop.env["WAGGLE_HOOK_TIMEOUT_SECONDS"] = "2"
    record_offline(laptop)
    laptop.env["WAGGLE_HOOK_TIMEOUT_SECONDS"] = "30"
    with launcher.dev(server, env={}, data=gateway.data, listen=gateway.url.removeprefix("http://"), admin_listen="127.0.0.1:0"):
        deliver(laptop)
        for agent in AGENTS:
            check_recall(laptop, agent)
        check_disconnect(laptop)


def smoke_test(laptop: Laptop, archives: Path) -> None:
    add_agents(laptop)
    with serve(archives) as site:
        install = laptop.shell(page_command(site.url, "install.ps1" if laptop.is_windows else "install.sh"))
        laptop.run(*install)
        access = ("--url", site.url, "--key-file", str(laptop.write("my key.txt", "not-a-real-key\n")))
        with subprocess.Popen([laptop.program, "mcp", *access], env=laptop.env, stdin=subprocess.PIPE) as bridge:
            laptop.run(*install)
            expect(bridge.poll() is None, "the program did not keep running through an update")
        laptop.waggle("connect", *(agent.name for agent in AGENTS), "--hooks", *access)
        site.is_available = False
        record_offline(laptop)
        site.is_available = True
        deliver(laptop)
        expect("".join(site.handoffs).count(OFFLINE_DECISION) == len(AGENTS), f"the gateway got {site.handoffs}")
        check_disconnect(laptop)


@contextmanager
def reporting_laptop(target: str, root: Path) -> Iterator[Laptop]:
    """Shows its last commands after a failure."""
    with laptop_for(target, root) as laptop:
        try:
            yield laptop
        except Exception:
            print(*laptop.log[-4:], sep="\n", file=sys.stderr)
            raise


def check(target: str, archives: Path, server: Path | None, root: Path) -> str:
    """Returns what was tested."""
    program = unpack_and_check(archives, target, root / "archive")
    size = f"{program.stat().st_size / 1e6:.1f} MB"
    if "apple" in target and platform.system() != "Darwin":
        return f"{size}, Mach-O, not run"
    with reporting_laptop(target, root) as laptop:
        if server:
            roll_out(laptop, program, server, root)
        else:
            smoke_test(laptop, archives)
        return f"{size}, run {f'under {laptop.emulator[0]}' if laptop.emulator else 'natively'}"


def check_program(program: Path, root: Path) -> None:
    processor = platform.machine().replace("arm64", "aarch64")
    target = f"{processor}-{'apple-darwin' if platform.system() == 'Darwin' else 'unknown-linux-musl'}"
    archives = root / "archives"
    archives.mkdir()
    # A debug build is too large to be packed and unpacked in every run, so the archive has a script that starts it.
    write_archive(target, {"waggle": f'#!/bin/sh\nexec {shlex.quote(str(program.resolve()))} "$@"\n'.encode()}, archives)
    with reporting_laptop(target, root) as laptop:
        smoke_test(laptop, archives)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path)
    parser.add_argument("--program", type=Path)
    parser.add_argument("archives", type=Path, nargs="?")
    parser.add_argument("targets", nargs="*")
    args = parser.parse_args()
    if args.program:
        with tempfile.TemporaryDirectory() as root:
            check_program(args.program, Path(root).resolve())
        return 0
    if not args.targets:
        parser.error("name a folder of archives and their targets, or --program")
    failed = 0
    for target in args.targets:
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as root:
            try:
                print(f"ok     {target}: {check(target, args.archives, args.server, Path(root).resolve())}", flush=True)
            except (AssertionError, OSError, LookupError, ValueError, subprocess.SubprocessError, launcher.ServerError) as error:
                traceback.print_exc()
                print(f"FAILED {target}: {error}", flush=True)
                failed += 1
    print(f"{len(args.targets) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
