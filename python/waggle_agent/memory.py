"""Recall before a model call, and recording after it."""

import asyncio
import logging
import uuid
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Self, TypeVar

from .arguments import (
    Default,
    Id,
    Time,
    check_budget,
    check_timeout,
    id_of,
    messages_of,
)
from .client import Client
from .delivery import Delivery
from .errors import WaggleError
from .workers import Workers

# A cancelled `flush` keeps a thread for this long.
WAIT_SECONDS = 0.5

Asked = TypeVar("Asked")
Reply = TypeVar("Reply")

log = logging.getLogger("waggle_agent")


class Memory:
    """The memory of one conversation, which records in the background. It works across event loops."""

    def __init__(
        self,
        url: str | None = None,
        key: str | None = None,
        *,
        project: str = "",
        user_id: Id | Default = Default.NO_USER,
        agent_id: Id = "",
        session_id: Id | None = None,
        queue_size: int = 256,
        timeout: float = 10.0,
    ) -> None:
        if queue_size < 1:
            raise ValueError("queue_size must be at least 1")
        self._client = Client(url, key, project=project, user_id=user_id, timeout=timeout, retries=0)
        self._scope = {
            "project": self._client.project,
            "agent_id": id_of(agent_id, "agent_id"),
            "session_id": id_of(session_id, "session_id") or str(uuid.uuid4()),
        }
        self._delivery = Delivery(self._client._api.gateway, queue_size, timeout)
        self._workers = Workers()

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

    async def build_context(self, query: object = "", *, token_budget: int = 1000) -> str:
        """Returns the standing profile and what relates to `query`; "" if nothing is known. Raises WaggleError."""
        return await self._workers.arun(lambda: self._client.context(query, token_budget=token_budget))

    async def on_assistant_turn(
        self,
        user_message: object,
        assistant_response: object,
        *,
        turn_id: Id | None = None,
        said_at: Time | None = None,
    ) -> bool:
        """Queues a turn without waiting for the gateway. Returns False if the queue is full and the turn is dropped."""
        messages = messages_of(user_message, assistant_response, turn_id, said_at)
        return not messages or self._delivery.put({**self._scope, "messages": messages})

    def wrap(
        self,
        model: Callable[[Asked, str], Awaitable[Reply]],
        *,
        token_budget: int = 1000,
        deadline: float | None = None,
    ) -> Callable[[Asked], Coroutine[Any, Any, Reply]]:
        """Turns `model(user_message, context)` into `chat(user_message)`, which works even if the gateway does not."""
        check_budget(token_budget)
        if deadline is not None:
            check_timeout(deadline, "deadline")

        async def chat(user_message: Asked) -> Reply:
            try:
                async with asyncio.timeout(deadline):
                    context = await self.build_context(user_message, token_budget=token_budget)
            except (WaggleError, TimeoutError) as error:
                log.warning("continuing without memory: %s", str(error) or f"no answer within {deadline} s")
                context = ""
            response = await model(user_message, context)
            await self.on_assistant_turn(user_message, response)
            return response

        return chat

    async def flush(self) -> None:
        """Waits until every queued turn is stored or rejected."""
        while not await self._workers.arun(lambda: self._delivery.wait(WAIT_SECONDS)):
            pass

    async def aclose(self) -> None:
        """Waits up to `timeout` for queued turns, and drops the rest. So does the end of the program."""
        await self._workers.arun(self._delivery.close)
