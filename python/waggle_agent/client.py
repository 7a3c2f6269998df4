"""Clients for one project, or one end user of it."""

import asyncio
import copy
import os
import time
import uuid
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from .arguments import (
    Default,
    check_budget,
    label_of,
    messages_of,
    project_of,
    query_of,
)
from .errors import NotFoundError, WaggleError
from .gateway import RETRY_SECONDS_MAX, RETRY_SECONDS_MIN, Gateway

Json = dict[str, Any]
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
        user_id: str | Default = Default.NO_USER,
        agent_id: str = "",
        timeout: float = 10.0,
        retries: int = 3,
    ) -> None:
        url, key = url or os.environ.get("WAGGLE_URL", ""), key or os.environ.get("WAGGLE_KEY", "")
        self._gateway = Gateway(url, key, timeout)
        self._base, self._user_id, self._agent_id, self._retries = project, user_id, agent_id, retries
        self.project = project_of(project, user_id)

    def for_user(self, user_id: str) -> Self:
        """A client that stores and finds only this user's memories, and those without a project."""
        other = copy.copy(self)
        other._user_id, other.project = user_id, project_of(self._base, user_id)
        return other

    def add(self, content: str, *, kind: str = "fact", tags: Sequence[str] = ()) -> Json:
        """Stores a memory and returns it. A duplicate is merged into the existing one."""
        memory = {"label": label_of(content), "content": content, "node_type": kind, "tags": list(tags)}
        return self._tool("store_node", {**memory, "project": self.project, "agent_id": self._agent_id})

    def search(self, query: str, *, limit: int = 10) -> list[Json]:
        """The best memories first. `context` also searches conversations."""
        arguments = {"query": query_of(query), "max_nodes": limit, "retrieval_mode": "graph", "project": self.project}
        return list(self._call("/api/graph/query", arguments)["nodes"])

    def get(self, memory_id: str) -> Json:
        try:
            path = f"/api/graph/nodes/{uuid.UUID(memory_id)}"
        except ValueError:
            raise NotFoundError(f"{memory_id!r} is not the ID of a memory", "not_found") from None
        memory = self._call(path, None)
        if self._user_id is not Default.NO_USER and memory.get("project", "").casefold() != self.project.casefold():
            raise NotFoundError(f"no memory {memory_id!r}", "not_found")
        return memory

    def update(self, memory_id: str, content: str, *, expected_version: int | None = None) -> Json:
        change: Json = {"node_id": self._own(memory_id), "label": label_of(content), "content": content}
        if expected_version is not None:
            change["expected_version"] = expected_version
        return self._tool("update_node", change)

    def delete(self, memory_id: str) -> None:
        self._tool("delete_node", {"node_id": self._own(memory_id)})

    def history(self, memory_id: str) -> list[Json]:
        """The versions of a memory, newest first."""
        arguments = {"node_id": self._own(memory_id)}
        page = self._tool("get_node_history", arguments)
        versions = list(page.get("versions", []))
        while cursor := page.get("next_cursor"):
            page = self._tool("get_node_history", {**arguments, "cursor": cursor})
            versions += page.get("versions", [])
        return versions

    def context(self, query: str = "", *, token_budget: int = 1000) -> str:
        """Text for a prompt: what relates to `query`, or a briefing without one; "" if there is nothing."""
        check_budget(token_budget)
        arguments = {"project": self.project, "token_budget": token_budget, "format": "text"}
        if query := query_of(query):
            found = self._tool("query_graph", {**arguments, "query": query})
        else:
            found = self._tool("prime_context", arguments)
        # The hint of an empty result may name other users' projects.
        return "" if "empty_reason" in found else str(found.get("text", ""))

    def record(self, user_message: str, assistant_response: str, *, session_id: str, turn_id: str | None = None) -> None:
        """Stores a turn of a conversation and extracts its memories. A text is stored once per `turn_id`."""
        if messages := messages_of(user_message, assistant_response, turn_id):
            scope = {"project": self.project, "agent_id": self._agent_id, "session_id": session_id}
            self._call("/api/transcripts/handoff", {**scope, "messages": messages})

    def _own(self, memory_id: str) -> str:
        return memory_id if self._user_id is Default.NO_USER else str(self.get(memory_id)["id"])

    def _tool(self, name: str, arguments: Json) -> Json:
        return self._call(f"/api/tools/{name}", arguments)

    def _call(self, path: str, body: Json | None) -> Json:
        request_id, attempt = str(uuid.uuid4()), 0
        while True:
            try:
                return self._gateway.request(path, body, request_id)
            except WaggleError as error:
                if not error.retryable or attempt >= self._retries or error.retry_after > RETRY_SECONDS_MAX:
                    raise
                time.sleep(min(max(RETRY_SECONDS_MIN * 2**attempt, error.retry_after), RETRY_SECONDS_MAX))
                attempt += 1


def _in_thread(
    method: Callable[Concatenate[Client, P], T],
) -> Callable[Concatenate["AsyncClient", P], Coroutine[Any, Any, T]]:
    async def call(self: "AsyncClient", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await asyncio.to_thread(method, self.blocking, *args, **kwargs)

    call.__doc__ = method.__doc__
    return call


class AsyncClient:
    """Takes the arguments of Client, and has its methods as coroutines. It is bound to no event loop."""

    def __init__(self, url: str | None = None, key: str | None = None, **options: Any) -> None:
        self.blocking = Client(url, key, **options)

    def for_user(self, user_id: str) -> Self:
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
