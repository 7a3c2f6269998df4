"""Tests against a real server; python/test.sh starts one."""

import asyncio
import json
import os
import socket
import unittest
import urllib.request
import uuid
from unittest import mock

from waggle_agent import Memory, WaggleError
from waggle_agent.gateway import Gateway

URL, KEY = os.environ["WAGGLE_MCP_URL"], os.environ["WAGGLE_MCP_KEY"]
DECISION = "We decided to use SQLite for the ferry service."


async def echo_context(_message, context):
    return context or "Understood."


class MemoryTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.project = str(uuid.uuid4())

    def memory(self, url=URL, key=KEY, **options):
        return Memory(url, key, project=self.project, **{"timeout": 60, **options})

    def stored_turns(self):
        url = f"{URL.removesuffix('/mcp')}/api/graph/export?project={self.project}"
        request = urllib.request.Request(url, headers={"Authorization": f"Bearer {KEY}"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return json.load(response)["counts"]["transcripts"]

    async def test_a_decision_reaches_the_next_conversation(self):
        async with self.memory() as memory:
            self.assertEqual(await memory.wrap(echo_context)(DECISION), "Understood.")
        async with self.memory() as memory:
            self.assertIn("SQLite for the ferry", await memory.build_context())
            self.assertIn("SQLite for the ferry", await memory.wrap(echo_context)("What does the ferry service use?"))

    async def test_context_fits_its_budget(self):
        async with self.memory() as memory:
            for name in ["ferry", "barge", "tram", "sled", "crane", "winch", "kiln", "forge", "loom", "wharf"]:
                await memory.on_assistant_turn(
                    DECISION.replace("ferry", f"{name} booking and scheduling"), "Understood."
                )
            await memory.flush()
            small, large = [await memory.build_context(token_budget=budget) for budget in (200, 4000)]
            self.assertIn("SQLite", small)
            self.assertLessEqual(len(small), 200 * 4)
            self.assertGreater(len(large), 200 * 4)
            with self.assertRaisesRegex(ValueError, "token_budget"):
                await memory.build_context(token_budget=199)

    async def test_a_turn_whose_response_was_lost_is_stored_once(self):
        post, calls = Gateway.post, []

        def lose_first_response(gateway, path, body):
            calls.append(post(gateway, path, body))
            if len(calls) == 1:
                raise WaggleError("lost", "unreachable", retryable=True)
            return calls[-1]

        with mock.patch.object(Gateway, "post", lose_first_response):
            async with self.memory() as memory:
                await memory.on_assistant_turn(DECISION, "Understood.")
        self.assertEqual((len(calls), memory.dropped, self.stored_turns()), (2, 0, 2))

    async def test_long_and_unusual_text_is_stored(self):
        async with self.memory() as memory:
            self.assertEqual(await memory.build_context("é" * 10_000), "")
            await memory.on_assistant_turn("a\0b \ud800", "🐝" * 300_000)
        self.assertEqual((memory.dropped, self.stored_turns()), (0, 3))

    async def test_the_chat_continues_without_a_gateway_and_the_queue_is_bounded(self):
        with socket.socket() as closed, self.assertLogs("waggle_agent", "WARNING"):
            closed.bind(("127.0.0.1", 0))
            async with self.memory(f"http://127.0.0.1:{closed.getsockname()[1]}", queue_size=2, timeout=0.2) as memory:
                self.assertEqual(await memory.wrap(echo_context)(DECISION), "Understood.")
                queued = [await memory.on_assistant_turn("a", "b") for _ in range(2)]
                self.assertEqual(queued, [True, False])
            self.assertEqual(memory.dropped, 3)
            await asyncio.wait_for(memory.flush(), 60)

    async def test_a_wrong_key_is_reported_and_not_retried(self):
        async with self.memory(key="wg_dev_wrong") as memory:
            with self.assertRaises(WaggleError) as raised:
                await memory.build_context()
            self.assertEqual(raised.exception.code, "authentication_failed")
            with self.assertLogs("waggle_agent", "WARNING"):
                await memory.on_assistant_turn("a", "b")
                await memory.flush()
        self.assertEqual(memory.dropped, 1)
