"""Runs cargo-semver-checks on each released crate, without the variants and fields that rust-additions.txt allows.

usage: semver.py BASELINE_FOLDER CURRENT_FOLDER [CRATE...]
"""

import json
import subprocess
import sys
from pathlib import Path

import lists
from rust_api import Item, Workspace


def hide_additions(baseline: Workspace, current: Workspace) -> None:
    """The tool can only allow a whole lint, which would also hide the additions that are not listed."""
    for line in lists.read("rust-additions"):
        *owner, name = line.split("::")
        for kind in ("enum", "struct"):
            old, new = baseline.defined.get((kind, *owner)), current.defined.get((kind, *owner))
            if old and new and not named(old, name) and (kind == "enum" or new.is_generated):
                members = new.inner["variants"] if kind == "enum" else new.inner["kind"]["plain"]["fields"]
                for number in named(new, name):
                    members.remove(number)


def named(item: Item, name: str) -> list[int]:
    return [number for number in item.members() if number is not None and Item(item.crate, number).json["name"] == name]


def main() -> None:
    old, new = map(Path, sys.argv[1:3])
    baseline, current = Workspace(old), Workspace(new)
    hide_additions(baseline, current)
    problems = []
    for crate in [name.replace("-", "_") for name in sys.argv[3:]] or sorted(baseline.crates):
        if crate not in current.crates:
            problems.append(f"this tree has no crate {crate}")
            continue
        print(crate, flush=True)
        file = f"{crate}.json"
        (new / file).write_text(json.dumps(current.crates[crate]))
        files = ["--baseline-rustdoc", str(old / file), "--current-rustdoc", str(new / file)]
        if subprocess.run(["cargo", "semver-checks", "--release-type", "minor", *files], check=False).returncode:
            problems.append(f"{crate} breaks programs of the last release")
    lists.finish(problems)


if __name__ == "__main__":
    main()
