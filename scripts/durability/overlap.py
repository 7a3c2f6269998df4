#!/usr/bin/env python3
"""List the training examples that occur in evaluation cases: overlap.py PATH...

A path is a text file, a gzipped one, or a folder of them. Exits with 1 if an example of at least four words occurs in one,
whatever its case and punctuation.
"""

import gzip
import re
import sys
from collections import defaultdict
from pathlib import Path

# Shorter sentences, such as "Thanks!", are in every conversation.
WORDS_MIN = 4


def words(text: str) -> tuple[str, ...]:
    """Escaped line breaks count as spaces, because cases are mostly JSON."""
    return tuple(re.findall(r"[^\W_]+", re.sub(r"\\[nrt]", " ", text).lower()))


def main() -> int:
    given = [Path(name) for name in sys.argv[1:]]
    if not given or not all(path.exists() for path in given):
        print(__doc__, *(f"{path} does not exist" for path in given if not path.exists()), sep="\n", file=sys.stderr)
        return 2
    by_start: dict[tuple[str, ...], dict[tuple[str, ...], str]] = defaultdict(dict)
    for file in sorted(Path(__file__).parent.glob("*.txt")):
        for number, line in enumerate(file.read_text().splitlines(), 1):
            if len(example := words(line)) >= WORDS_MIN:
                by_start[example[:WORDS_MIN]][example] = f"{file.name}:{number}: {line}"
    found = set()
    for file in (file for path in given for file in [path, *path.rglob("*")] if file.is_file()):
        content = gzip.decompress(file.read_bytes()) if file.suffix == ".gz" else file.read_bytes()
        text = words(content.decode(errors="replace"))
        for at in range(len(text)):
            for example, place in by_start.get(text[at : at + WORDS_MIN], {}).items():
                if text[at : at + len(example)] == example:
                    found.add(f"{place} (in {file.name})")
    print(*sorted(found), f"{len(found)} training examples occur in the cases", sep="\n")
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
