"""Recall before a model call, and recording after it."""

import asyncio
import logging
import os
import uuid
from collections.abc import Awaitable, Callable
from typing import Any, Self

from .arguments import Default, check_budget, messages_of, project_of, query_of
from .delivery import Delivery
from .errors import WaggleError
from .gateway import Gateway

# A cancelled `flush` keeps a thread for this long.
WAIT_SECONDS = 0.5

log = logging.getLogger("waggle_agent")


class Memory:
    """The memory of one conversation, which records in the background. It works across event loops."""

    def __init__(
        self,
        url: str | None = None,
        key: str | None = None,
        *,
        project: str = "",
        user_id: str | Default = Default.NO_USER,
        agent_id: str = "",
        session_id: str | None = None,
        queue_size: int = 256,
        timeout: float = 10.0,
    ) -> None:
        if queue_size < 1:
            raise ValueError("queue_size must be at least 1")
        url, key = url or os.environ.get("WAGGLE_URL", ""), key or os.environ.get("WAGGLE_KEY", "")
        self._gateway = Gateway(url, key, timeout)
        project = project_of(project, user_id)
        self._scope = {"project": project, "agent_id": agent_id, "session_id": session_id or str(uuid.uuid4())}
        self._delivery = Delivery(self._gateway, queue_size, timeout)

    @property
    def dropped(self) -> int:
        """The turns that were not confirmed as stored. Each is also logged."""
        return self._delivery.dropped

    @dropped.setter
    def dropped(self, count: int) -> None:
        self._delivery.dropped = count

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def build_context(self, query: str = "", *, token_budget: int = 1000) -> str:
        """Returns memories related to `query`, or a briefing without one; "" if there are none. Raises WaggleError."""
        check_budget(token_budget)
        arguments: dict[str, Any] = {"project": self._scope["project"], "token_budget": token_budget}
        tool = "prime_context"
        if query := query_of(query):
            tool, arguments["query"] = "query_graph", query
        found, text = await asyncio.to_thread(self._gateway.tool, tool, arguments)
        return text if any(found.get(name) for name in ("sections", "nodes", "replay_hits")) else ""

    async def on_assistant_turn(self, user_message: str, assistant_response: str) -> bool:
        """Queues a turn without waiting for the gateway. Returns False if the queue is full and the turn is dropped."""
        messages = messages_of(user_message, assistant_response)
        return not messages or self._delivery.put({**self._scope, "messages": messages})

    def wrap(
        self, model: Callable[[str, str], Awaitable[str]], *, token_budget: int = 1000
    ) -> Callable[[str], Awaitable[str]]:
        """Turns `model(user_message, context)` into `chat(user_message)`, which works even if the gateway does not."""
        check_budget(token_budget)

        async def chat(user_message: str) -> str:
            try:
                context = await self.build_context(user_message, token_budget=token_budget)
            except WaggleError as error:
                log.warning("continuing without memory: %s", error)
                context = ""
            response = await model(user_message, context)
            await self.on_assistant_turn(user_message, response)
            return response

        return chat

    async def flush(self) -> None:
        """Waits until every queued turn is stored or rejected."""
        while not await asyncio.to_thread(self._delivery.wait, WAIT_SECONDS):
            pass

    async def aclose(self) -> None:
        """Waits up to `timeout` for queued turns, and drops the rest. So does the end of the program."""
        await asyncio.to_thread(self._delivery.close)
