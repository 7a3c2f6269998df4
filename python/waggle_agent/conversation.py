"""Gives the messages of a conversation identities that survive retries, regeneration and a shortened history."""

import collections
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from .arguments import Time, digest, id_of, pieces_of, time_of
from .content import field, is_textless_block, role_of, speaker_of, text_of


class Message(NamedTuple):
    role: str
    text: str
    # Its own ID, or else one from its text and the number of equal messages before it.
    # For a reply, it comes from the message that it answers.
    id: str
    said_at: str | None
    calls_tools: bool
    speaker: str = ""


def read_messages(messages: Iterable[object]) -> list[Message]:
    """What the user and the assistant said. Messages without text and summaries are left out."""
    if isinstance(messages, str | bytes | Mapping) or role_of(messages) or not isinstance(messages, Iterable):
        raise TypeError(f"messages must be a list of messages, not {type(messages).__name__}")
    seen: collections.Counter[tuple[object, str]] = collections.Counter()
    found, answered = [], None
    for at, given in enumerate(messages):
        name = f"messages[{at}]"
        role = "user" if isinstance(given, str) else role_of(given)
        if not role and not is_textless_block(given):
            raise TypeError(f"{name} must be a message with the role user, assistant, system, developer or tool")
        if role and (text := text_of(given, name)).strip():
            seen[role, text] += 1
            own = id_of(field(given, "id"), f"{name}.id")
            identity = own or digest(ascii((text, seen[role, text])))
            if role == "user":
                answered = own, text
            elif answered:
                # A replay gives a reply a new ID, and a shorter history gives the user's message a lower count.
                seen[answered, text] += 1
                identity = answered[0] or digest(ascii((answered[1], seen[answered, text])))
            said_at = time_of(field(given, "said_at"), f"{name}.said_at")
            found.append(Message(role, text, identity, said_at, bool(field(given, "tool_calls")), speaker_of(given)))
    return found


def last_exchange(messages: list[Message]) -> list[Message]:
    """The user's messages since the previous final reply, and what follows them. Without any, the last reply."""
    start = None
    for at, message in reversed(list(enumerate(messages))):
        if message.role == "user":
            start = at
        elif start is not None and not message.calls_tools:
            break
    return messages[-1:] if start is None else messages[start:]


def handoff_of(messages: list[Message], said_at: Time | None = None) -> list[dict[str, str]]:
    time, pieces = time_of(said_at, "said_at"), []
    # Replies before the user's first message may be the end of an exchange that is stored already.
    start = next((at for at, message in enumerate(messages) if message.role == "user"), 0)
    for message in messages[start:]:
        pieces += pieces_of(message.role, message.text, message.id, message.said_at or time, message.speaker)
    return pieces
