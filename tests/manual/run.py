"""usage: WAGGLE_BIN=path tests/manual/run.py [--show] [PAGE...]

Runs the `console` blocks of the manual, and compares what the commands print with what the page shows. PAGE is a file's name without
`.md`. By default, every page runs whose set-up is not marked as slow. `--show` prints the real output.

All commands of a page run in one shell, in an empty home directory, after the page's set-up in this folder, `PAGE.sh`. If the set-up
defines the function `before`, that gets each command's text first. It stands for what a reader does beside typing, such as waiting.
"""

import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from random import sample
from shlex import quote

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
SECONDS_MAX = 600
SLOW = "# slow: "
# The manual's ports are these two digits and two more.
PORTS = "127.0.0.1:77"
HOME = "/home/ana"
# What differs between two runs: UUIDs, keys, digests, handles, the IDs of backups, dates, times of day and durations.
VARYING = re.compile(
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
    r"|\b(?=[\w-]*\d)[\w-]{24,}"
    r"|\b[0-9a-f]{8,}\b"
    r"|\b\d{8}T\d{6}[\w.-]*"
    r"|\b\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?Z?)?"
    r"|\b\d\d:\d\d(:\d\d)?\b"
    r"|\b\d+(\.\d+)? ?(ms|s|seconds?)\b"
)


@dataclass
class Step:
    line: int
    command: str
    shown: list[str]


def steps_of(page: Path) -> list[Step]:
    steps: list[Step] = []
    indent: int | None = None
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if line.strip().startswith("```"):
            indent = line.index("`") if line.strip() == "```console" else None
            continue
        if indent is None:
            continue
        text = line[indent:]
        if text.startswith("$ "):
            steps.append(Step(number, text[2:], []))
        elif steps[-1].command.endswith(("\\", "|")):
            steps[-1].command += "\n" + text
        else:
            steps[-1].shown.append(text)
    return steps


def words_of(text: str) -> str:
    """The width of a table's column depends on its values, and a page may wrap a long line, so only the words are compared."""
    return " ".join(VARYING.sub("#", text).split())


def is_shown(step: Step, printed: str) -> bool:
    """In a page, `...` stands for any text that it leaves out."""
    parts = words_of("\n".join(step.shown)).split("...")
    pattern = ".*".join(re.escape(part.strip()) for part in parts)
    # On a busy machine a command shows its progress, in lines that a terminal overwrites.
    printed = re.sub(r"\x1b\[K[^\n]*\n(?=\x1b\[K)|\x1b\[K", "", printed)
    return re.fullmatch(pattern, words_of(printed)) is not None


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) != 0


def free_ports() -> str:
    for hundreds in sample(range(100, 150), 50):
        if all(is_free(hundreds * 100 + port) for port in range(100)):
            return f"127.0.0.1:{hundreds}"
    sys.exit("no hundred ports in a row are free")


def script_of(name: str, steps: list[Step], results: Path) -> str:
    lines = ["set -eo pipefail", "before() { :; }", (HERE / "common.sh").read_text(), (HERE / f"{name}.sh").read_text()]
    for number, step in enumerate(steps):
        lines.append(f"before {quote(step.command)}")
        lines.append(f"shown_status=0; {{ {step.command}\n}} > {results}/{number}.out 2>&1 || shown_status=$?")
        lines.append(f"echo $shown_status > {results}/{number}.status")
    # A set-up can check the outcome of a whole procedure.
    lines.append("if declare -F afterwards > /dev/null; then afterwards; fi")
    return "\n".join(lines)


def run_shell(script: Path, home: Path, log: Path) -> int:
    binary = Path(os.environ["WAGGLE_BIN"]).resolve()
    env = {"PATH": f"{binary.parent}:{os.environ['PATH']}:/usr/sbin", "HOME": str(home), "CHECKOUT": str(ROOT), "LANG": "C.UTF-8"}
    env["WAGGLE_OLD_BIN"] = os.environ.get("WAGGLE_OLD_BIN", "")
    with log.open("w") as output:
        shell = subprocess.Popen(["bash", script], cwd=home, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0)
    try:
        # The shell is not reaped yet, so its group's ID cannot belong to anybody else when the servers are killed.
        signal.alarm(SECONDS_MAX)
        os.waitid(os.P_PID, shell.pid, os.WEXITED | os.WNOWAIT)
    finally:
        signal.alarm(0)
        os.killpg(shell.pid, signal.SIGKILL)
    return shell.wait()


def faults_of(page: Path, shows: bool) -> list[str]:
    steps = steps_of(page)
    ports = free_ports()
    faults: list[str] = []
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        results = Path(folder).resolve()
        home = results / "home"
        home.mkdir()
        script = results / "steps.sh"
        script.write_text(script_of(page.stem, steps, results).replace(PORTS, ports))
        status = run_shell(script, home, results / "log")
        for number, step in enumerate(steps):
            if not (results / f"{number}.status").exists():
                break
            printed = (results / f"{number}.out").read_text().replace(ports, PORTS).replace(str(home), HOME)
            if shows:
                print(f"$ {step.command}\n{printed}", end="")
            has_failed = int((results / f"{number}.status").read_text()) != 0
            shows_an_error = any(line.lower().startswith("error") for line in step.shown)
            place = f"{page.relative_to(ROOT)}:{step.line}: `{step.command}`"
            if has_failed and not shows_an_error:
                faults.append(f"{place} failed:\n{printed}")
            elif not is_shown(step, printed):
                faults.append(f"{place} printed:\n{printed}")
        if status != 0:
            faults.append(f"{page.stem}.sh ended with {status}:\n{(results / 'log').read_text()[-4000:]}")
    return faults


def main() -> None:
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"a page took over {SECONDS_MAX} s"))
    names = [word for word in sys.argv[1:] if word != "--show"]
    pages = [page for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/*/*.md"))] if steps_of(page)]
    unknown = set(names) - {page.stem for page in pages}
    if unknown:
        sys.exit(f"no page with `console` blocks is named {', '.join(sorted(unknown))}")
    faults: list[str] = []
    for page in pages:
        is_wanted = page.stem in names if names else SLOW not in (HERE / f"{page.stem}.sh").read_text()
        if is_wanted:
            found = faults_of(page, "--show" in sys.argv)
            print(f"{page.relative_to(ROOT)}: {len(steps_of(page))} commands, {len(found)} faults", flush=True)
            faults += found
    if faults:
        sys.exit("\n".join(faults))


if __name__ == "__main__":
    main()
