"""Gives memories from every route the fields of a search result."""

from .arguments import Json


def described(memory: Json) -> Json:
    added = {"source": "memory", "said_at": memory.get("valid_from") or memory.get("updated_at")}
    for speaker in ("assistant", "user"):
        if f"speaker:{speaker}" in memory.get("tags", ()):
            added["speaker"] = speaker
    return added | memory


def matches(memory: Json, tags: list[str], metadata: Json) -> bool:
    held = memory.get("metadata") or {}
    has_tags = {tag.strip().lower() for tag in tags} <= {tag.lower() for tag in memory.get("tags", ())}
    return has_tags and all(key in held and _equal(held[key], value) for key, value in metadata.items())


def _equal(left: object, right: object) -> bool:
    """In JSON, true is not 1."""
    return left == right and isinstance(left, bool) == isinstance(right, bool)
