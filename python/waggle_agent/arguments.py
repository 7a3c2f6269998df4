"""Turns a caller's values into those of a request."""

import enum
import hashlib
import re
import uuid
from datetime import UTC, datetime

QUERY_BYTES_MAX = 8 * 1024
MESSAGE_BYTES_MAX = 1024 * 1024
LABEL_CHARS_MAX = 80
TOKEN_BUDGETS = range(200, 20_001)


class Default(enum.Enum):
    """Not None, so that a missing ID is an error instead of a memory that all such users share."""

    NO_USER = enum.auto()


def project_of(project: str, user_id: str | Default) -> str:
    """Project names ignore case and allow few characters, so other user IDs are hashed, as `waggle import` does it."""
    if user_id is Default.NO_USER:
        return project
    if not isinstance(user_id, str) or not user_id or not project.strip():
        raise ValueError("user_id must be a non-empty string, and needs a project")
    if not re.fullmatch(r"[a-z0-9_-]{1,48}", user_id):
        user_id = f"h.{_digest(user_id)}"
    return f"{project.strip()}/users/{user_id}"


def query_of(text: str) -> str:
    return text.strip().encode(errors="replace")[:QUERY_BYTES_MAX].decode(errors="ignore")


def label_of(content: str) -> str:
    return " ".join(content.split())[:LABEL_CHARS_MAX]


def check_budget(token_budget: int) -> None:
    if token_budget not in TOKEN_BUDGETS:
        raise ValueError(f"token_budget must be {TOKEN_BUDGETS[0]} to {TOKEN_BUDGETS[-1]}")


def messages_of(user_message: str, assistant_response: str, turn_id: str | None = None) -> list[dict[str, str]]:
    """A turn as hand-off messages: none for a blank text, several for one that is too long."""
    turn = turn_id or str(uuid.uuid4())
    step = MESSAGE_BYTES_MAX // 4  # A character has at most four bytes.
    now = datetime.now(UTC).isoformat()
    return [
        {"role": role, "content": piece, "timestamp": now, "message_id": _digest(ascii((turn, role, start, piece)))}
        for role, text in (("user", user_message), ("assistant", assistant_response))
        for start in range(0, len(text), step)
        if (piece := text[start : start + step].replace("\0", "\ufffd")).strip()
    ]


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
