"""Nodes and tools for LangGraph. Needs the extra `langgraph`.

They act for `config["configurable"]["user_id"]`, which is required unless `per_user` is False.
"""

from collections.abc import Mapping
from typing import Any

from langchain_core.messages import AIMessage, BaseMessage, HumanMessage
from langchain_core.runnables import Runnable, RunnableConfig, RunnableLambda
from langchain_core.tools import BaseTool, tool

from .client import Client

State = Mapping[str, Any]


def recall_node(client: Client, *, per_user: bool = True, token_budget: int = 1000) -> Runnable[State, State]:
    """Sets the state's `memory` to what relates to the last message of the user."""

    def recall(state: State, config: RunnableConfig) -> State:
        asked, _ = _last_turn(state["messages"])
        return {"memory": _scoped(client, config, per_user).context(asked.text, token_budget=token_budget)}

    return RunnableLambda(recall)


def record_node(client: Client, *, per_user: bool = True) -> Runnable[State, State]:
    """Stores the last message of the user and the final reply, in the session `thread_id`."""

    def record(state: State, config: RunnableConfig) -> State:
        asked, reply = _last_turn(state["messages"])
        session = config.get("configurable", {}).get("thread_id") or state["messages"][0].id
        _scoped(client, config, per_user).record(asked.text, reply, session_id=str(session), turn_id=asked.id)
        return {}

    return RunnableLambda(record)


def memory_tools(client: Client, *, per_user: bool = True) -> list[BaseTool]:
    """The model cannot choose the user."""

    @tool
    def search_memory(query: str, config: RunnableConfig) -> str:
        """Search what is remembered from earlier conversations."""
        return _scoped(client, config, per_user).context(query) or "Nothing is remembered about this."

    @tool
    def add_memory(content: str, config: RunnableConfig) -> str:
        """Remember one self-contained fact for later conversations."""
        _scoped(client, config, per_user).add(content)
        return "Stored."

    return [search_memory, add_memory]


def _scoped(client: Client, config: RunnableConfig, per_user: bool) -> Client:
    return client.for_user(config.get("configurable", {}).get("user_id", "")) if per_user else client


def _last_turn(messages: list[BaseMessage]) -> tuple[HumanMessage, str]:
    reply = ""
    for message in reversed(messages):
        if isinstance(message, HumanMessage):
            return message, reply
        if isinstance(message, AIMessage):
            reply = reply or message.text
    raise ValueError("the state has no message of the user")
