"""Reads the conversation benchmarks in a folder. docs/reference/benchmarks.md describes their format."""

import gzip
import json
from dataclasses import dataclass
from datetime import timedelta
from itertools import groupby
from pathlib import Path
from typing import Any

import locomo
import locomo_data

Record = dict[str, Any]


@dataclass
class Conversation:
    name: str
    turns: list[Record]
    questions: list[Record]

    def exchanges(self) -> list[list[Record]]:
        """A user's message with the reply that follows it; any other message alone."""
        found: list[list[Record]] = []
        for previous, turn in zip([None, *self.turns], self.turns):
            if previous and (previous["role"], turn["role"]) == ("user", "assistant"):
                found[-1].append(turn)
            else:
                found.append([turn])
        return found


def find(folder: Path) -> dict[str, list[Conversation]]:
    """Every set at or below `folder`, by name."""
    sets = {path.name.removesuffix(".jsonl.gz"): read(path) for path in sorted(folder.rglob("*.jsonl.gz"))}
    for path in [*folder.rglob("memories.jsonl"), *folder.rglob(locomo_data.PUBLIC_FILE)][:1]:
        sets["locomo"] = read_locomo(path.parent)
    if not sets:
        raise ValueError(f"{folder} has no *.jsonl.gz file and no LoCoMo; see docs/reference/benchmarks.md")
    return sets


def read(path: Path) -> list[Conversation]:
    try:
        with gzip.open(path, "rt", encoding="utf-8-sig") as file:
            records = [json.loads(line) for line in file if line.strip()]
        return [Conversation(record["conv"], record["turns"], record["questions"]) for record in records]
    except KeyError as error:
        raise ValueError(f"{path}: a conversation lacks the field {error}") from error
    except (OSError, EOFError, ValueError, TypeError) as error:
        raise ValueError(f"cannot read {path}: {error}") from error


def read_locomo(folder: Path) -> list[Conversation]:
    """Categories 1 to 4, with each turn stored as locomo.py stores it."""
    rows, questions = locomo_data.load(folder)
    conversations: dict[str, Conversation] = {}
    for (name, session), said in groupby(rows, lambda row: (row["conv"], row["session"])):
        turns = conversations.setdefault(name, Conversation(name, [], [])).turns
        for second, row in enumerate(said):
            caption = f" [{row['caption']}]" if row.get("caption") else ""
            at = locomo.session_start(row["date"]) + timedelta(seconds=second)
            text = f"{row['speaker']}: {row['text']}{caption}"
            turns.append({"id": row["id"], "session": session, "at": at.isoformat(), "role": "user", "text": text})
    for question in questions:
        if question["gold"] and question["category"] <= 4:
            conversations[question["conv"]].questions.append(question)
    return list(conversations.values())
