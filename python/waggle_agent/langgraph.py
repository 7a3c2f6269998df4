"""Nodes and tools for LangGraph. Needs the extra `langgraph`.

They act for the `user_id` of `configurable` or of the runtime context, which is required unless `per_user` is False.
A failed request is raised, or passed to `on_error` if the graph is to go on. Each waits for `deadline` seconds at most:
by default 3 with `on_error`, and otherwise as long as the client's timeout and retries allow.
"""

import collections
import contextlib
import importlib
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar

from langchain_core.runnables import Runnable, RunnableConfig, RunnableLambda
from langchain_core.tools import BaseTool, StructuredTool

from .arguments import Names, check_budget, check_timeout, names_of
from .client import AsyncClient, Client
from .content import field
from .conversation import Message, handoff_of, last_exchange, read_messages
from .errors import WaggleError
from .workers import DEADLINE_SECONDS

OPEN_THREADS_MAX = 1000
UNAVAILABLE = "Memory is unavailable."

State = Mapping[str, Any]
OnError = Callable[[WaggleError], object]
T = TypeVar("T")


def recall_node(
    client: Client | AsyncClient,
    *,
    per_user: bool = True,
    token_budget: int = 1000,
    deadline: float | None = None,
    on_error: OnError | None = None,
    agents: Names | None = None,
) -> Runnable[Any, State]:
    """Sets the state's `memory` to the user's profile and what relates to their last messages."""
    check_budget(token_budget)
    names = None if agents is None else names_of(agents, "agents")

    def recall(user: Client, state: object, config: RunnableConfig) -> Callable[[], State]:
        asked = _of_user(last_exchange(_read(field(state, "messages"), names)))
        if thread := _thread(config):
            asked = _unrecorded.hold(user, thread, asked)
        query = "\n".join(message.text for message in reversed(asked))
        return lambda: {"memory": user.context(query, token_budget=token_budget)}

    return _Caller(client, per_user, deadline, on_error).node(recall, {"memory": ""})


def record_node(
    client: Client | AsyncClient,
    *,
    per_user: bool = True,
    deadline: float | None = None,
    on_error: OnError | None = None,
    agents: Names | None = None,
) -> Runnable[Any, State]:
    """Stores the user's last messages and the replies, in the session `thread_id`. It may run any number of times."""
    names = None if agents is None else names_of(agents, "agents")

    def record(user: Client, state: object, config: RunnableConfig) -> Callable[[], State]:
        given, thread = field(state, "messages"), _thread(config)
        messages = _read(given, names)
        held = _unrecorded.hold(user, thread, [])
        exchange = _restored(last_exchange(messages), held)

        def store() -> State:
            if exchange:
                user._hand_off(handoff_of(exchange), thread or field(given[0], "id") or messages[0].id)
            _unrecorded.release(user, thread, held)
            return {}

        return store

    return _Caller(client, per_user, deadline, on_error, finish=True).node(record, {})


def memory_tools(
    client: Client | AsyncClient,
    *,
    per_user: bool = True,
    deadline: float | None = None,
    on_error: OnError | None = None,
) -> list[BaseTool]:
    """The model cannot choose the user."""
    caller = _Caller(client, per_user, deadline, on_error)

    def search(user: Client, query: str) -> Callable[[], str]:
        return lambda: user.context(query) or "Nothing is remembered about this."

    def add(user: Client, content: str) -> Callable[[], str]:
        def store() -> str:
            user.add(content)
            return "Stored."

        return store

    def search_memory(query: str, config: RunnableConfig) -> str:
        """Search what is remembered from earlier conversations."""
        return caller.run(search(caller.user(config), query), UNAVAILABLE)

    async def asearch_memory(query: str, config: RunnableConfig) -> str:
        return await caller.arun(search(caller.user(config), query), UNAVAILABLE)

    def add_memory(content: str, config: RunnableConfig) -> str:
        """Remember one self-contained fact for later conversations."""
        return caller.run(add(caller.user(config), content), UNAVAILABLE)

    async def aadd_memory(content: str, config: RunnableConfig) -> str:
        return await caller.arun(add(caller.user(config), content), UNAVAILABLE)

    return [
        StructuredTool.from_function(search_memory, asearch_memory),
        StructuredTool.from_function(add_memory, aadd_memory),
    ]


class _Caller:
    """Runs requests under the deadline. Without a coroutine, LangChain would use the default executor."""

    def __init__(
        self,
        client: Client | AsyncClient,
        per_user: bool,
        deadline: float | None,
        on_error: OnError | None,
        *,
        finish: bool = False,
    ) -> None:
        if deadline is not None:
            check_timeout(deadline, "deadline")
        elif on_error:
            deadline = DEADLINE_SECONDS
        self._client = client.blocking if isinstance(client, AsyncClient) else client
        self._per_user, self._deadline, self._on_error, self._finish = per_user, deadline, on_error, finish

    def user(self, config: RunnableConfig) -> Client:
        return self._client.for_user(_setting(config, "user_id")) if self._per_user else self._client

    def node(
        self, prepare: Callable[[Client, object, RunnableConfig], Callable[[], State]], otherwise: State
    ) -> Runnable[Any, State]:
        def run(state: Any, config: RunnableConfig) -> State:
            return self.run(prepare(self.user(config), state, config), otherwise)

        async def arun(state: Any, config: RunnableConfig) -> State:
            return await self.arun(prepare(self.user(config), state, config), otherwise)

        return RunnableLambda(run, arun, name=prepare.__name__)

    def run(self, call: Callable[[], T], otherwise: T) -> T:
        with self._reporting():
            return self._client._workers.run(call, self._deadline, finish=self._finish)
        return otherwise

    async def arun(self, call: Callable[[], T], otherwise: T) -> T:
        with self._reporting():
            return await self._client._workers.arun(call, self._deadline, finish=self._finish)
        return otherwise

    @contextlib.contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            yield
        except WaggleError as error:
            if not self._on_error:
                raise
            self._on_error(error)


class _Unrecorded:
    """The user's messages between the two nodes, where summarisation can remove them from the state."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._by_thread = collections.OrderedDict[object, list[Message]]()

    def hold(self, user: Client, thread: str, asked: list[Message]) -> list[Message]:
        """Keeps `asked` unless it is empty, and returns what is kept."""
        key = (user._api.gateway.account, user.project, thread)
        with self._lock:
            if asked:
                self._by_thread[key] = _restored(asked, self._by_thread.pop(key, []))
            if len(self._by_thread) > OPEN_THREADS_MAX:
                self._by_thread.popitem(last=False)
            return self._by_thread.get(key, [])

    def release(self, user: Client, thread: str, held: list[Message]) -> None:
        key = (user._api.gateway.account, user.project, thread)
        with self._lock:
            if self._by_thread.get(key) is held:
                del self._by_thread[key]


_unrecorded = _Unrecorded()


def _read(given: Iterable[object], agents: list[str] | None) -> list[Message]:
    """Workers often report as a human message with their name, which must not become the user's words.

    Without a list of `agents`, a name is a worker's if a message without one still awaits its final reply.
    """
    messages = read_messages(given)
    has_unnamed_user = False
    for at, message in enumerate(messages):
        if message.role != "user":
            has_unnamed_user &= message.calls_tools or bool(message.speaker)
        elif not message.speaker:
            has_unnamed_user = True
        elif has_unnamed_user if agents is None else message.speaker in agents:
            messages[at] = message._replace(role="assistant")
    return messages


def _restored(exchange: list[Message], held: list[Message]) -> list[Message]:
    """Puts back the first messages of an exchange. What was held for another exchange is ignored."""
    if not (asked := _of_user(exchange)):
        return held + [reply._replace(id=held[-1].id) if held else reply for reply in exchange]
    return held[: held.index(asked[0])] + exchange if asked[0] in held else exchange


def _of_user(messages: list[Message]) -> list[Message]:
    return [message for message in messages if message.role == "user"]


def _thread(config: RunnableConfig) -> str:
    thread = _setting(config, "thread_id")
    return "" if thread is None else str(thread)


def _setting(config: RunnableConfig, name: str) -> Any:
    if (value := config.get("configurable", {}).get(name)) is not None:
        return value
    try:
        runtime = importlib.import_module("langgraph.runtime").get_runtime()
    except (ImportError, KeyError, RuntimeError):  # The tools also work in LangChain without a graph.
        return None
    return field(field(runtime, "context"), name)
