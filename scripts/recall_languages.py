"""Checks recall across languages on a temporary `waggle dev`. Exits with 1 if fewer than 90 % of the cases pass."""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import launcher

MODEL = "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2"
# The first start downloads the model.
START_SECONDS_MAX = 3600
FACTS = ["The train to the airport leaves every hour", "Our cat is afraid of dogs", "The soup needs more salt"]


@dataclass
class Case:
    name: str
    memories: list[str]
    query: str
    first_hit: str | None


CASES = [
    Case("german", FACTS, "Wie oft fährt der Zug zum Flughafen?", FACTS[0]),
    Case("russian", FACTS, "Кого боится наша кошка?", FACTS[1]),
    Case("chinese", FACTS, "汤里需要加什么", FACTS[2]),
    Case("unrelated", FACTS, "declaración de impuestos", None),
]


def read_cases(path: Path) -> list[Case]:
    """Each line has an id, steps (store_node calls, then one query_graph) and the expected first hit, if any."""
    cases = []
    for line in filter(str.strip, path.read_text(encoding="utf-8-sig").split("\n")):
        case = json.loads(line)
        *stores, query = (step["arguments"] for step in case["steps"])
        memories = [store["content"] for store in stores]
        cases.append(Case(case["id"], memories, query["query"], case["expect"][0].get("some")))
    return cases


def first_hit(waggle: str, env: dict[str, str], case: Case) -> str | None:
    def memory(*words: str) -> Any:
        command = [waggle, "memory", *words, "--project", case.name, "--json"]
        return json.loads(subprocess.check_output(command, env=env, timeout=60))

    for content in case.memories:
        memory("add", content)
    deadline = time.monotonic() + 30
    # A warning says that vectors are still being computed, or that the model failed.
    while (found := memory("search", case.query)).get("warnings"):
        if time.monotonic() > deadline:
            sys.exit(f"{case.name}: {found['warnings']}")
        time.sleep(0.1)
    return str(found["nodes"][0]["content"]) if found["nodes"] else None


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("waggle", help="the binary")
    parser.add_argument("cases", nargs="?", type=Path, help="a JSONL file to use instead of the included cases")
    parser.add_argument("--model", default=MODEL, help="empty for the built-in model")
    args = parser.parse_args()
    cases = read_cases(args.cases) if args.cases else CASES
    passed = 0
    with tempfile.TemporaryDirectory() as home:
        env = {name: value for name, value in os.environ.items() if not name.startswith("WAGGLE")}
        env["XDG_CONFIG_HOME"] = home
        env["WAGGLE_MODELS_DIR"] = os.environ.get("WAGGLE_MODELS_DIR", "")
        options = ["--model", args.model] if args.model else []
        with launcher.dev(args.waggle, *options, env=env, show_log=True, ready_seconds=START_SECONDS_MAX):
            for case in cases:
                hit = first_hit(args.waggle, env, case)
                passed += hit == case.first_hit
                print(f"ok    {case.name}" if hit == case.first_hit else f"FAIL  {case.name}: found {hit!r}")
    print(f"{passed} of {len(cases)} passed")
    return 0 if cases and passed * 10 >= len(cases) * 9 else 1


if __name__ == "__main__":
    sys.exit(main())
