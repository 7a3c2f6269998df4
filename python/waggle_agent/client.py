"""Clients for one project, or one end user of it."""

import builtins
import collections
import copy
import os
import re
import uuid
from collections.abc import Callable, Coroutine, Iterable, Mapping
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from . import turns
from .api import PAGE_MAX, Api, with_query
from .arguments import (
    Default,
    Id,
    Json,
    ListedId,
    Names,
    Time,
    check_budget,
    id_of,
    label_of,
    messages_of,
    metadata_of,
    names_of,
    project_of,
    query_of,
    time_of,
)
from .content import text_of
from .conversation import handoff_of, read_messages
from .errors import (
    ConflictError,
    InvalidRequestError,
    NotFoundError,
    PermissionDeniedError,
)
from .gateway import HANDOFF, Gateway
from .results import described
from .workers import Workers

DELETED_AT_ONCE = 50
DELETED_ALONG_MAX = 1000
RECORDED_COUNTS = ("transcript_records_written", "transcript_records_skipped", "nodes_created", "nodes_reused")
ERASED_COUNTS = ("memories", "evidence", "turns", "links", "sessions")

P = ParamSpec("P")
T = TypeVar("T")


class Client:
    """Blocking and thread-safe. A call returns once the gateway has confirmed it, or raises a WaggleError."""

    def __init__(
        self,
        url: str | None = None,
        key: str | None = None,
        *,
        project: str = "",
        user_id: Id | Default = Default.NO_USER,
        agent_id: Id = "",
        timeout: float = 10.0,
        retries: int = 3,
    ) -> None:
        url, key = url or os.environ.get("WAGGLE_URL", ""), key or os.environ.get("WAGGLE_KEY", "")
        self.project = project_of(project, user_id)
        self._base, self._agent_id = project, id_of(agent_id, "agent_id")
        gateway = Gateway(url, key, timeout)
        self._api = Api(gateway if user_id is Default.NO_USER else gateway.for_user(self.project), retries)
        self._workers = Workers()
        # Deleting one search result can delete a later one. A loop over the results must not fail for that.
        self._deleted_along = collections.deque[tuple[str, str]](maxlen=DELETED_ALONG_MAX)

    def for_user(self, user_id: Id) -> Self:
        """A client that stores and finds only this user's memories, and also finds those of `PROJECT/users`."""
        other = copy.copy(self)
        other.project = project_of(self._base, user_id)
        other._api = Api(self._api.gateway.for_user(other.project), self._api.retries)
        return other

    def add(
        self,
        content: object,
        *,
        kind: str = "fact",
        tags: Names | None = (),
        metadata: Mapping[str, Any] | None = None,
        said_at: Time | None = None,
        expires_at: Time | None = None,
    ) -> Json:
        """Stores a memory and returns it. A duplicate is merged into the existing one."""
        if content is None:
            raise TypeError("content must be text, not None")
        return self._store(self.project, kind, _fields(content, tags, metadata, said_at, expires_at))

    def search(
        self,
        query: object,
        *,
        limit: int = 10,
        tags: Names | None = None,
        metadata: Mapping[str, Any] | None = None,
        kinds: Names | None = None,
        filters: Mapping[str, Any] | None = None,
        agent_id: Id | None = None,
    ) -> builtins.list[Json]:
        """The best results first. Without a filter, they include what only a turn of a conversation says."""
        request = {
            "project": self.project,
            "query": query_of(query),
            "limit": limit,
            "tags": names_of(tags, "tags") or None,
            "metadata": metadata_of(metadata) or None,
            "node_types": names_of(kinds, "kinds") or None,
            "filters": metadata_of(filters, "filters") or None,
            "agent_id": id_of(agent_id, "agent_id") or None,
        }
        found = self._api.call_route("searching", "/api/search", request)
        return [described(hit) for hit in found["results"]]

    def list(
        self,
        *,
        tags: Names | None = None,
        metadata: Mapping[str, Any] | None = None,
        kinds: Names | None = None,
        filters: Mapping[str, Any] | None = None,
        agent_id: Id | None = None,
        include_expired: bool = False,
        with_turns: bool | None = None,
    ) -> builtins.list[Json]:
        """All memories, newest first. Without a filter, a user's list also has the messages that `context` can quote."""
        if with_turns is None:
            with_turns = bool(self._api.gateway.user)
        tags, kinds = names_of(tags, "tags"), names_of(kinds, "kinds")
        memories, cursor = [], None
        while True:
            page = self.list_page(
                limit=PAGE_MAX,
                cursor=cursor,
                tags=tags,
                metadata=metadata,
                kinds=kinds,
                filters=filters,
                agent_id=agent_id,
                include_expired=include_expired,
            )
            memories += page["memories"]
            if not (cursor := page["next_cursor"]):
                break
        if with_turns and not (tags or metadata or kinds or filters or agent_id):
            memories += turns.quotable(self._api, self.project)
            memories.sort(key=lambda entry: entry.get("said_at") or "", reverse=True)
        return memories

    def list_page(
        self,
        *,
        limit: int = 100,
        cursor: str | None = None,
        tags: Names | None = None,
        metadata: Mapping[str, Any] | None = None,
        kinds: Names | None = None,
        filters: Mapping[str, Any] | None = None,
        agent_id: Id | None = None,
        include_expired: bool = False,
    ) -> Json:
        """`memories`, and a `next_cursor` that is None on the last page. An earlier page can be short or empty."""
        wanted = {
            "tags": names_of(tags, "tags"),
            "metadata": metadata_of(metadata),
            "filters": metadata_of(filters, "filters"),
        }
        request = {
            "project": self.project or None,
            "agent_id": id_of(agent_id, "agent_id") or None,
            "order": "newest",
            "limit": limit,
            "cursor": cursor or None,
            "node_type": ",".join(names_of(kinds, "kinds")) or None,
            "include_invalidated": "true" if include_expired else None,
        }
        if any(wanted.values()):
            page = self._api.call_route("filtered lists", "/api/list", request | wanted)
        else:
            page = self._api.call(with_query("/api/graph/nodes", **request))
        return {"memories": [described(memory) for memory in page["nodes"]], "next_cursor": page.get("next_cursor")}

    def get(self, memory_id: Id) -> Json:
        """A memory, or a turn that `search` returned."""
        given, user = id_of(memory_id, "memory_id"), self._api.gateway.user
        if not (identity := _uuid_of(given)):
            raise NotFoundError(f"memory_id {memory_id!r} is not the ID of a memory", "not_found")
        try:
            memory = self._api.call(f"/api/graph/nodes/{identity}")
        except NotFoundError:
            if turn := turns.get(self._api, identity, user):
                return turn
            raise
        if user and memory.get("project", "").casefold() != user.casefold():
            raise NotFoundError(f"no memory {memory_id!r}", "not_found")
        return described(memory)

    def update(
        self,
        memory_id: Id,
        content: object = None,
        *,
        expected_version: int | None = None,
        tags: Names | None = None,
        metadata: Mapping[str, Any] | None = None,
        said_at: Time | None = None,
        expires_at: Time | None = None,
        remove_expiry: bool = False,
    ) -> Json:
        """Replaces what is given. A turn cannot change, so a memory with a new ID takes its place."""
        if remove_expiry and expires_at is not None:
            raise ValueError("give either expires_at or remove_expiry")
        change = _fields(content, tags, metadata, said_at, expires_at)
        target = self._target(memory_id)
        if target.get("source") != "turn":
            change |= {"node_id": target["id"], "expected_version": expected_version, "reopen": remove_expiry or None}
            return described(self._api.tool("update_node", change))
        if expected_version not in (None, 1):
            raise ConflictError(f"expected_version is {expected_version}, but a turn has version 1", "version_conflict")
        if content is None:
            raise ValueError("content is needed to replace a turn by a memory")
        memory = self._store(target["project"], "fact", change)
        turns.delete_alone(self._api, target["id"])
        return memory

    def delete(self, memory_id: Id, *, with_turns: bool = False) -> None:
        """Deletes a memory, or a turn with what came only from it. With `with_turns`, a memory's source turns go too."""
        if (self.project, str(memory_id)) in self._deleted_along:
            return
        try:
            target = self._target(memory_id)
        except NotFoundError:
            # A listed message cannot be read once its only memory is deleted, and its answer is still there.
            turn_id = _uuid_of(str(memory_id))
            if not turn_id or not turns.is_in(self._api, turn_id, self.project):
                raise
            self._api.call(f"/api/transcripts/{turn_id}", method="DELETE")
            return
        related = turns.behind(self._api, target) if with_turns and "source" in target else []
        others = [turn_id for turn_id in related if turn_id != target["id"]]
        # The target is in every call: if a policy refuses that, the conversation stays whole.
        for start in range(0, max(len(others), 1), DELETED_AT_ONCE):
            also = others[start : start + DELETED_AT_ONCE] or None
            reply = self._api.tool("delete_node", {"node_id": target["id"], "also": also})
            # A caller who deletes each item of a list will come to these too.
            self._deleted_along.extend((self.project, gone) for gone in reply.get("also_deleted", []))

    def history(self, memory_id: Id) -> builtins.list[Json]:
        """The versions of a memory, newest first. A turn has one."""
        target = self._target(memory_id)
        return [target] if target.get("source") == "turn" else list(self._api.history(target["id"], "versions"))

    def context(self, query: object = "", *, token_budget: int = 1000) -> str:
        """Text for a prompt: the standing profile, then what relates to `query`; "" if nothing is known."""
        check_budget(token_budget)
        request = {"project": self.project, "query": query_of(query) or None, "token_budget": token_budget}
        found = self._api.call_route("contexts", "/api/context", request)
        return str(found.get("text", ""))

    def record(
        self,
        user_message: object,
        assistant_response: object = None,
        *,
        session_id: Id,
        turn_id: Id | None = None,
        said_at: Time | None = None,
    ) -> Json:
        """Stores an exchange, extracts its memories, and returns a report. A text is stored once per `turn_id`."""
        return self._hand_off(messages_of(user_message, assistant_response, turn_id, said_at), session_id)

    def record_messages(self, messages: Iterable[object], *, session_id: Id, said_at: Time | None = None) -> Json:
        """Stores the messages that are not stored yet, extracts their memories, and returns a report."""
        return self._hand_off(handoff_of(read_messages(messages), said_at), session_id)

    def delete_session(self, session_id: Id) -> Json:
        """Deletes one conversation with the memories that rest on it alone, and returns the counts."""
        if not self.project.strip():  # The server would delete that session in every project.
            raise ValueError("delete_session needs a client with a project")
        request = {"project": self.project, "session_id": id_of(session_id, "session_id"), "confirm": True}
        return self._api.tool("clear_session", request)

    def users(self) -> builtins.list[Json]:
        """The project's end users who have memories or turns."""
        if self._api.gateway.user or not self.project:
            raise ValueError("users needs a client with a project and without a user_id")
        users, after = [], None
        while True:
            path = with_query("/api/users", project=self.project, limit=PAGE_MAX, after=after)
            page = self._api.call_route("listing users", path)
            users += [user | {"id": ListedId(user["id"])} for user in page["users"]]
            if not (after := page.get("next")):
                return users

    def export(self, *, secrets: str = "redact") -> Json:
        """All memories and conversations."""
        return self._api.call(with_query("/api/graph/export", project=self.project, secrets=secrets))

    def delete_user(self) -> Json:
        """Deletes this user's memories and conversations, and returns the counts."""
        return self._remove_user("delete")

    def erase_user(self) -> Json:
        """Like `delete_user`, but the servers also remove the data from their files. Needs `admin:write`."""
        pages = [self._remove_user("erase")]
        while after := pages[-1].get("next"):
            pages.append(self._remove_user("erase", after))
        residue = collections.Counter[str]()
        for page in pages:
            residue.update(page.get("residue") or {})
        return {**{name: sum(page[name] for page in pages) for name in ERASED_COUNTS}, "residue": dict(residue)}

    def _remove_user(self, action: str, after: str | None = None) -> Json:
        if not re.search(r"./users/[^/]+$", self.project):
            raise ValueError(f"{action}_user needs a client with a user_id; call for_user first")
        return self._api.call_route(f"{action}_user", f"/api/users/{action}", {"project": self.project, "after": after})

    def _store(self, project: str, kind: str, fields: Json) -> Json:
        memory = {**fields, "node_type": kind, "project": project, "agent_id": self._agent_id}
        return described(self._api.tool("store_node", memory))

    def _hand_off(self, messages: builtins.list[dict[str, str]], session_id: Id) -> Json:
        scope = {"project": self.project, "agent_id": self._agent_id, "session_id": id_of(session_id, "session_id")}
        if not messages:
            return {**dict.fromkeys(RECORDED_COUNTS, 0), "warnings": ["no message has text"]}
        return self._api.call(HANDOFF, {**scope, "messages": messages})

    def _target(self, memory_id: Id) -> Json:
        """Without a user, the server decides on what cannot be read: a handle, a deleted memory, a write-only key."""
        try:
            return self.get(memory_id)
        except (NotFoundError, PermissionDeniedError):
            if self._api.gateway.user:
                raise
            return {"id": id_of(memory_id, "memory_id")}


def _uuid_of(text: str) -> str | None:
    try:
        return str(uuid.UUID(text))
    except ValueError:
        return None


def _fields(
    content: object,
    tags: Names | None,
    metadata: Mapping[str, Any] | None,
    said_at: Time | None,
    expires_at: Time | None,
) -> Json:
    text = None if content is None else text_of(content, "content")
    if text is not None and not text.strip():
        raise InvalidRequestError("content has no text", "validation_failed")
    return {
        "label": text and label_of(text),
        "content": text,
        "tags": None if tags is None else names_of(tags, "tags"),
        "metadata": metadata_of(metadata),
        "valid_from": time_of(said_at, "said_at"),
        "valid_to": time_of(expires_at, "expires_at"),
    }


def _in_thread(
    method: Callable[Concatenate[Client, P], T],
) -> Callable[Concatenate["AsyncClient", P], Coroutine[Any, Any, T]]:
    async def call(self: "AsyncClient", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self.blocking._workers.arun(lambda: method(self.blocking, *args, **kwargs))

    call.__doc__ = method.__doc__
    return call


class AsyncClient:
    """Takes the arguments of Client, and has its methods as coroutines. It is bound to no event loop."""

    def __init__(self, url: str | None = None, key: str | None = None, **options: Any) -> None:
        self.blocking = Client(url, key, **options)

    @property
    def project(self) -> str:
        return self.blocking.project

    def for_user(self, user_id: Id) -> Self:
        other = copy.copy(self)
        other.blocking = self.blocking.for_user(user_id)
        return other

    add = _in_thread(Client.add)
    search = _in_thread(Client.search)
    get = _in_thread(Client.get)
    update = _in_thread(Client.update)
    delete = _in_thread(Client.delete)
    history = _in_thread(Client.history)
    context = _in_thread(Client.context)
    record = _in_thread(Client.record)
    record_messages = _in_thread(Client.record_messages)
    list = _in_thread(Client.list)
    list_page = _in_thread(Client.list_page)
    users = _in_thread(Client.users)
    export = _in_thread(Client.export)
    delete_session = _in_thread(Client.delete_session)
    delete_user = _in_thread(Client.delete_user)
    erase_user = _in_thread(Client.erase_user)
