"""The lists in tests/compatibility, which may only grow."""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = "tests/compatibility"


def entries(text: str) -> set[str]:
    return {line for line in text.splitlines() if line and not line.startswith("#")}


def read(name: str) -> set[str]:
    return entries((ROOT / FOLDER / f"{name}.txt").read_text())


def git(*arguments: str) -> str:
    """The output, which is empty for a file or commit that this clone lacks."""
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False).stdout


def released(name: str) -> set[str]:
    """What a list had in any release. Its first version describes the releases that are older than the lists."""
    path = f"{FOLDER}/{name}.txt"
    commits = [*read("releases"), *git("log", "--diff-filter=A", "--format=%H", "--", path).split()]
    return {line for commit in commits for line in entries(git("show", f"{commit}:{path}"))}


def compare(name: str, current: set[str], advice: str = "is gone; keep it, if only as an alias") -> list[str]:
    """Returns the problems. UPDATE=1 adds new entries to the list, and never removes one."""
    listed = read(name)
    gone = (listed | released(name)) - current
    problems = [f"{name}: `{line}` {'must stay optional' if line.endswith('?') else advice}" for line in gone]
    if problems:
        return problems
    if os.environ.get("UPDATE"):
        (ROOT / FOLDER / f"{name}.txt").write_text("".join(f"{line}\n" for line in sorted(listed | current)))
    else:
        problems += [f"{name}: `{line}` is new; run this with UPDATE=1 to list it" for line in current - listed]
    print(f"{name}: {len(current)} entries")
    return problems


def finish(problems: list[str]) -> None:
    sys.exit("\n".join(sorted(problems)) or 0)
