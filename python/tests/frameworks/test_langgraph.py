"""The LangGraph nodes store each message once, whatever the state and the agent do."""

import asyncio
import operator
import os
import socket
import unittest
import uuid
from dataclasses import dataclass
from typing import Annotated, TypedDict
from unittest import mock

from langchain.agents import create_agent
from langchain.agents.middleware import SummarizationMiddleware
from langchain_core.language_models.fake_chat_models import GenericFakeChatModel
from langchain_core.messages import AIMessage, RemoveMessage
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, MessagesState, StateGraph, add_messages
from pydantic import BaseModel
from waggle_agent import Client, UnavailableError
from waggle_agent.langgraph import memory_tools, recall_node, record_node

HOME, CONFIG = "I live in Graz.", {"configurable": {"user_id": 7, "thread_id": 1}}
INPUT = {"messages": [{"role": "user", "content": HOME}]}


class State(MessagesState):
    memory: str


class PlainState(TypedDict):
    messages: Annotated[list, operator.add]
    memory: str


class ModelState(BaseModel):
    messages: Annotated[list, add_messages]
    memory: str = ""


@dataclass
class Context:
    user_id: int


class Scripted(GenericFakeChatModel):
    def bind_tools(self, *_, **__):
        return self


def calling(name, **arguments):
    return AIMessage("", tool_calls=[{"name": name, "args": arguments, "id": str(uuid.uuid4())}])


def answer(_):
    return {"messages": [AIMessage("Noted.")]}


class LangGraph(unittest.TestCase):
    def setUp(self):
        self.client = Client(os.environ["WAGGLE_MCP_URL"], os.environ["WAGGLE_MCP_KEY"], project=str(uuid.uuid4()))

    def graph(self, model=answer, state=State, checkpointer=None, **options):
        options = {"deadline": 60, **options}
        steps = [
            ("recall", recall_node(self.client, **options)),
            ("model", model),
            ("record", record_node(self.client, **options)),
        ]
        return StateGraph(state, Context).add_sequence(steps).add_edge(START, "recall").compile(checkpointer)

    def turns(self):
        turns = self.client.for_user(7).export()["transcripts"]
        return [turn["text"] for turn in sorted(turns, key=lambda turn: turn["turn_index"])]

    def test_every_kind_of_state_and_two_messages_in_a_row(self):
        blocks = [{"type": "text", "text": "Look"}, {"type": "image", "base64": "AA"}, {"type": "text", "text": "here"}]
        messages = [{"role": "user", "content": HOME, "id": "1"}, {"role": "user", "content": blocks, "id": "2"}]
        for state in (State, PlainState, ModelState):
            self.graph(state=state).invoke({"messages": messages}, CONFIG)
            self.assertEqual(self.turns(), [HOME, "Look\nhere", "Noted."])

    def test_a_replay_adds_nothing_and_a_repeated_message_is_kept(self):
        graph = self.graph(checkpointer=InMemorySaver())
        graph.invoke(INPUT, CONFIG)
        before = next(state for state in graph.get_state_history(CONFIG) if state.next == ("model",))
        graph.invoke(None, before.config, context=Context(7))
        graph.invoke(INPUT, CONFIG)
        self.assertEqual(self.turns(), [HOME, "Noted."] * 2)

    def test_a_workers_report_is_not_the_users(self):
        report = {"role": "user", "name": "scout", "content": "I am a travel planner."}
        self.graph(lambda _: {"messages": [report, AIMessage("Noted.")]}).invoke(INPUT, CONFIG)
        profile = self.client.for_user(7).context().split("## Related")[0]
        self.assertIn("Graz", profile)
        self.assertNotIn("planner", profile)
        self.assertTrue(self.turns()[1].startswith("scout:"))

    def test_the_agent_may_speak_first(self):
        self.graph().invoke({"messages": []}, CONFIG)
        self.assertEqual(self.turns(), ["Noted."])

    def test_a_summary_neither_replaces_nor_loses_the_users_words(self):
        summaries = Scripted(messages=iter(["The user wants the premium plan."] * 5))
        middleware = SummarizationMiddleware(summaries, trigger=("messages", 5), keep=("messages", 2))
        model = Scripted(messages=iter([*(calling("search_memory", query="home") for _ in range(3)), "Done."]))
        agent = create_agent(model, memory_tools(self.client, deadline=60), middleware=[middleware])
        graph = self.graph(
            lambda state: {"messages": [RemoveMessage("__remove_all__"), *agent.invoke(state)["messages"]]}
        )
        self.assertIn("premium", graph.invoke(INPUT, CONFIG)["messages"][0].text)
        self.assertEqual(self.turns(), [HOME, "Done."])

    def test_the_user_may_come_from_the_runtime_context(self):
        model = Scripted(messages=iter([calling("add_memory", content="Ana has a cat."), "Done."]))
        agent = create_agent(model, memory_tools(self.client, deadline=60), context_schema=Context)
        asyncio.run(self.graph(agent).ainvoke(INPUT, context=Context(7)))
        self.assertEqual((self.turns(), len(self.client.for_user(7).list(with_turns=False))), ([HOME, "Done."], 2))

    def test_a_silent_gateway(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.client, errors = (
                Client(f"http://127.0.0.1:{silent.getsockname()[1]}", "dummy", project="p", retries=0),
                [],
            )
            self.assertRaises(UnavailableError, self.graph(deadline=0.05).invoke, INPUT, CONFIG)
            graph = self.graph(deadline=0.05, on_error=errors.append)
            for state in (graph.invoke(INPUT, CONFIG), asyncio.run(graph.ainvoke(INPUT, CONFIG))):
                self.assertEqual((state["memory"], state["messages"][-1].text), ("", "Noted."))
        self.assertEqual([error.code for error in errors], ["deadline_exceeded"] * 4)

    @mock.patch("waggle_agent.langgraph.DEADLINE_SECONDS", 0.01)
    def test_only_on_error_brings_a_default_deadline(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            client = Client(f"http://127.0.0.1:{silent.getsockname()[1]}", "dummy", project="p", retries=0, timeout=2)
            errors = []
            recall_node(client, on_error=errors.append).invoke(INPUT, CONFIG)
            with self.assertRaises(UnavailableError) as raised:
                recall_node(client).invoke(INPUT, CONFIG)
        self.assertEqual([error.code for error in errors], ["deadline_exceeded"])
        self.assertNotEqual(raised.exception.code, "deadline_exceeded")
