"""Turns a caller's values into those of a request."""

import enum
import functools
import hashlib
import json
import logging
import numbers
import re
import uuid
from collections.abc import Iterable, Mapping
from datetime import UTC, date, datetime
from typing import Any

from .content import field, role_of, speaker_of, text_of

Json = dict[str, Any]
Id = str | int | uuid.UUID
Time = datetime | date | str
Names = str | Iterable[str]

QUERY_BYTES_MAX = 8 * 1024
MESSAGE_BYTES_MAX = 1024 * 1024
LABEL_CHARS_MAX = 80
TOKEN_BUDGETS = range(200, 20_001)


class Default(enum.Enum):
    """Not None, so that a missing ID is an error instead of a memory that all such users share."""

    NO_USER = enum.auto()


class ListedId(str):
    """A user's ID as `users` lists it, which may be a hash already. The same text from elsewhere is another user's ID."""


def project_of(project: str, user_id: Id | Default) -> str:
    """Project names ignore case and allow few characters, so other user IDs are hashed, as `waggle import` does it."""
    if user_id is Default.NO_USER:
        return project
    if not (user_id := id_of(user_id, "user_id")) or not project.strip():
        raise ValueError("user_id must be a non-empty string, an integer or a UUID, and needs a project")
    if not isinstance(user_id, ListedId) and not re.fullmatch(r"[a-z0-9_-]{1,48}", user_id):
        user_id = f"h.{digest(user_id)}"
    _warn_of_shared_namespace(project.strip())
    return f"{project.strip()}/users/{user_id}"


@functools.lru_cache(maxsize=256)
def _warn_of_shared_namespace(project: str) -> None:
    """Once for each name. It is no error, because programs for release 0.1 use such names."""
    segments = project.split("/")
    if len(segments) > 6 or not all(re.fullmatch(r"(?!\.\.?$)[\w.-]+", segment) for segment in segments):
        logging.getLogger("waggle_agent").warning(
            "the users of the project %r share the namespace 'default', so they cannot have separate permissions or quotas; "
            "name a new project with letters, digits, '-', '_' and '.'",
            project,
        )


def id_of(value: object, name: str) -> str:
    """An ID as text; "" for None."""
    if value is None or isinstance(value, str):
        return value or ""
    if isinstance(value, numbers.Integral | uuid.UUID) and not isinstance(value, bool):
        return str(value)
    raise ValueError(f"{name} must be a string, an integer or a UUID, not {type(value).__name__}")


def names_of(value: Names | None, name: str) -> list[str]:
    if value is None or isinstance(value, str):
        return [value] if value else []
    if isinstance(value, Iterable) and not isinstance(value, Mapping):
        names = list(value)
        if all(isinstance(one, str) for one in names):
            return names
    raise TypeError(f"{name} must be a string or a list of strings")


def metadata_of(metadata: Mapping[str, Any] | None, name: str = "metadata") -> Json | None:
    def as_text(value: object) -> str:
        if not isinstance(value, uuid.UUID | date):
            raise TypeError(f"found {type(value).__name__}")
        return value.isoformat() if isinstance(value, date) else str(value)

    if metadata is None:
        return None
    if not isinstance(metadata, Mapping):
        raise TypeError(f"{name} must be a dictionary, not {type(metadata).__name__}")
    try:
        return dict(json.loads(json.dumps(dict(metadata), allow_nan=False, default=as_text)))
    except (TypeError, ValueError) as error:
        raise TypeError(f"{name} must hold JSON values: {error}") from None


def time_of(value: Time | None, name: str) -> str | None:
    """RFC 3339. A time without an offset is local, and a date starts at midnight UTC."""
    if value is None:
        return None
    if isinstance(value, str):
        try:
            value = (date if len(value) <= len("YYYY-MM-DD") else datetime).fromisoformat(value)
        except ValueError:
            raise ValueError(f"{name} must be a time such as 2026-07-28T09:30:00+02:00") from None
    if isinstance(value, datetime):
        return (value if value.tzinfo else value.astimezone()).isoformat()
    if isinstance(value, date):
        return f"{value.isoformat()}T00:00:00Z"
    raise TypeError(f"{name} must be a datetime, a date or ISO 8601 text, not {type(value).__name__}")


def query_of(query: object) -> str:
    """Of a conversation, the query is the last thing that the user said."""
    if isinstance(query, list) and any(map(role_of, query)):
        said = (text_of(message, "query") for message in reversed(query) if role_of(message) == "user")
        query = next(filter(None, said), "")
    text = text_of(query, "query")
    return text.strip().encode(errors="replace")[:QUERY_BYTES_MAX].decode(errors="ignore")


def label_of(content: str) -> str:
    return " ".join(content.split())[:LABEL_CHARS_MAX]


def check_budget(token_budget: int) -> None:
    if token_budget not in TOKEN_BUDGETS:
        raise ValueError(f"token_budget must be {TOKEN_BUDGETS[0]} to {TOKEN_BUDGETS[-1]}")


def check_timeout(seconds: float, name: str) -> None:
    if not isinstance(seconds, int | float) or not 0 < seconds < float("inf"):
        raise ValueError(f"{name} must be a positive number of seconds")


def messages_of(
    user_message: object, assistant_response: object, turn_id: Id | None = None, said_at: Time | None = None
) -> list[dict[str, str]]:
    """An exchange as hand-off messages."""
    asked = text_of(user_message, "user_message", "user")
    reply = text_of(assistant_response, "assistant_response", "assistant")
    turn = id_of(turn_id, "turn_id") or id_of(field(user_message, "id"), "user_message.id") or str(uuid.uuid4())
    time = time_of(said_at, "said_at")
    pieces = pieces_of("user", asked, turn, time, speaker_of(user_message))
    return pieces + pieces_of("assistant", reply, turn, time, speaker_of(assistant_response))


def pieces_of(role: str, text: str, turn: str, time: str | None, speaker: str = "") -> list[dict[str, str]]:
    """A text as hand-off messages: none if it is blank, several if it is too long. Stored IDs depend on this hash."""
    step = MESSAGE_BYTES_MAX // 4  # A character has at most four bytes.
    time = time or datetime.now(UTC).astimezone().isoformat()
    shared = {"role": role, "timestamp": time, **({"name": speaker} if speaker else {})}
    return [
        {**shared, "content": piece, "message_id": digest(ascii((turn, role, start, piece)))}
        for start in range(0, len(text), step)
        if (piece := text[start : start + step].replace("\0", "\ufffd")).strip()
    ]


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
