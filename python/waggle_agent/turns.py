"""Reads and deletes the stored turns of conversations."""

import contextlib
import logging

from .api import PAGE_MAX, Api, with_query
from .arguments import Json, label_of
from .errors import NotFoundError

REPLAY_TOKENS_MAX = 1024 * 1024


def get(api: Api, turn_id: str, project: str) -> Json | None:
    """A turn in the shape of a memory. It must be in `project`, unless that is empty."""
    arguments = {"memory_id": turn_id, "full": True, "verbose": True, "token_budget": REPLAY_TOKENS_MAX}
    entry = next(iter(api.tool("memory_replay", arguments)["entries"]), None)
    if not entry or entry["transcript_id"] != turn_id or not entry.get("content"):
        return None
    # Only the list tells a turn's project.
    if not (turn := _session(api, project, entry["session"]).get(turn_id)):
        return None
    return {
        "id": turn_id,
        "source": "turn",
        "label": label_of(entry["content"]),
        "content": entry["content"],
        "node_type": "note",
        "version": 1,
        "speaker": turn["role"],
        "said_at": turn["observed_at"],
        "valid_from": turn["observed_at"],
        "recorded_at": turn["recorded_at"],
        "project": turn.get("project", ""),
        "session_id": entry["session"],
    }


def quotable(api: Api, project: str) -> list[Json]:
    """The user's messages that a context can quote, in the shape of search results."""
    found = api.call_route("listing turns", with_query("/api/context/turns", project=project or None))
    if omitted := found.get("omitted"):
        logging.getLogger("waggle_agent").warning(
            "up to %d older messages are not listed; they follow once newer ones are deleted", omitted
        )
    return list(found["results"])


def behind(api: Api, memory: Json) -> list[str]:
    """The turns that say what a memory or turn says, and the replies to them, which tend to repeat it."""
    if memory["source"] == "turn":
        sources = {memory["id"]: memory["session_id"]}
    else:
        evidence = api.history(memory["id"], "evidence_records")
        sources = {record["turn_id"]: record.get("session_id", "") for record in evidence if record.get("turn_id")}
    project, found = memory.get("project", ""), []
    for session in set(sources.values()):
        turns = _session(api, project, session).values()
        own = (turn for turn in turns if turn.get("project", "").casefold() == project.casefold())
        reply_at = None
        for turn in sorted(own, key=lambda turn: turn["turn_index"]):
            is_reply = turn["role"] == "assistant" and turn["turn_index"] == reply_at
            if is_reply or turn["transcript_id"] in sources:
                found.append(turn["transcript_id"])
                reply_at = turn["turn_index"] + 1 if is_reply or turn["role"] == "user" else None
    return found


def is_in(api: Api, turn_id: str, project: str) -> bool:
    """Also finds a turn whose words are hidden."""
    return turn_id in _session(api, project, None)


def delete_alone(api: Api, turn_id: str) -> None:
    """Leaves the turn's answer, and the memories that were extracted from either."""
    with contextlib.suppress(NotFoundError):
        api.call(f"/api/transcripts/{turn_id}?alone=true", method="DELETE")


def _session(api: Api, project: str, session: str | None) -> dict[str, Json]:
    """The turns of a session, or of all sessions, by ID and without their text."""
    turns, cursor = {}, None
    while True:
        path = with_query("/api/graph/transcripts", project=project, session_id=session, limit=PAGE_MAX, cursor=cursor)
        page = api.call(path)
        for turn in page["transcripts"]:
            if session is None or turn.get("session_id", "") == session:
                turns[turn["transcript_id"]] = {**turn, "text": None}
        if not (cursor := page.get("next_cursor")):
            return turns
