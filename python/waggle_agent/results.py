"""Gives memories from every route the fields of a search result."""

from .arguments import Json


def described(memory: Json) -> Json:
    added = {"source": "memory", "said_at": memory.get("valid_from") or memory.get("updated_at")}
    for speaker in ("assistant", "user"):
        if f"speaker:{speaker}" in memory.get("tags", ()):
            added["speaker"] = speaker
    return added | memory
