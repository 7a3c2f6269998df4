"""The lists in tests/compatibility, which are snapshots of the product's interfaces."""

import os
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "tests/compatibility"


def read(name: str) -> set[str]:
    return {line for line in (FOLDER / f"{name}.txt").read_text().splitlines() if line and not line.startswith("#")}


def compare(name: str, current: set[str]) -> list[str]:
    """Returns the differences. UPDATE=1 rewrites the list instead."""
    if os.environ.get("UPDATE"):
        (FOLDER / f"{name}.txt").write_text("".join(f"{line}\n" for line in sorted(current)))
    listed = read(name)
    print(f"{name}: {len(current)} entries")
    gone = [f"{name}: `{line}` is gone; see docs/develop/compatibility.md before you run `make generate`" for line in listed - current]
    return gone + [f"{name}: `{line}` is new; run `make generate` to list it" for line in current - listed]


def finish(problems: list[str]) -> None:
    sys.exit("\n".join(sorted(problems)) or 0)
