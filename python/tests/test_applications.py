"""What an application with end users asks of the clients, against the server of python/test.sh."""

import asyncio
import os
import socket
import threading
import unittest
import uuid
from dataclasses import dataclass
from datetime import UTC, date, datetime
from unittest import mock

from waggle_agent import (
    AsyncClient,
    Client,
    InvalidRequestError,
    Memory,
    NotFoundError,
    UnavailableError,
)
from waggle_agent.arguments import messages_of
from waggle_agent.gateway import Gateway

URL, KEY = os.environ["WAGGLE_MCP_URL"], os.environ["WAGGLE_MCP_KEY"]
ADDRESS, WHERE = "My delivery address is 14 Quince Lane.", "What is my delivery address?"
LONG = "Travel plan. " + " ".join(f"Stop {number} is in town{number}." for number in range(40))


def ids(memories):
    return [memory["id"] for memory in memories]


def without_routes():
    """A server that lacks the routes for applications, and ignores Waggle-User."""
    request = Gateway.request

    def send(gateway, path, *rest):
        is_new = path.startswith(("/api/search", "/api/context", "/api/users"))
        return request(gateway.for_user(""), "/api/absent" if is_new else path, *rest)

    return mock.patch.object(Gateway, "request", send)


class Applications(unittest.TestCase):
    def setUp(self):
        self.client = Client(URL, KEY, project=f"Café {uuid.uuid4()}", timeout=60)
        self.ana = self.client.for_user("ana")

    def turns(self, field="text"):
        return [turn[field] for turn in sorted(self.ana.export()["transcripts"], key=lambda turn: turn["turn_index"])]

    def test_filters_and_pages(self):
        food = self.ana.add("Ana likes window tables.", tags="Food", metadata={"order": uuid.UUID(int=7), "paid": True})
        seat = self.ana.add("Ana likes window seats on trains.", kind="preference", metadata={"paid": 1})
        first = self.ana.list_page(limit=1)
        self.assertEqual(
            ids(first["memories"] + self.ana.list_page(cursor=first["next_cursor"])["memories"]), ids([seat, food])
        )
        with mock.patch("waggle_agent.client.PAGE_MAX", 1):
            self.assertEqual(ids(self.ana.list()), ids([seat, food]))
        for wanted in (
            {"tags": "Food"},
            {"kinds": "fact"},
            {"metadata": {"paid": True}},
            {"metadata": {"order": uuid.UUID(int=7)}},
        ):
            self.assertEqual(ids(self.ana.list(**wanted)), ids([food]))
            self.assertEqual(ids(self.ana.search("Ana likes window seats", limit=1, **wanted)), ids([food]))
        changed = self.ana.update(uuid.UUID(food["id"]), tags=[], metadata={"paid": False})
        self.assertEqual(
            (changed["content"], changed.get("tags", []), changed["metadata"]), (food["content"], [], {"paid": False})
        )

    def test_times_and_speakers(self):
        self.ana.add("The voucher is valid.", said_at=date(2020, 1, 1), expires_at=datetime(2021, 1, 1, tzinfo=UTC))
        self.assertEqual((self.ana.list(), self.ana.search("voucher")), ([], []))
        self.assertEqual(self.ana.list(include_expired=True)[0]["said_at"][:10], "2020-01-01")
        time = "2024-03-01T19:30:00-08:00"
        self.assertEqual(messages_of("a", None, said_at=time)[0]["timestamp"], time)
        self.ana.record(ADDRESS, "Noted.", session_id=1, said_at=time)
        for found in (self.ana.list()[0], self.ana.search(WHERE)[0]):
            self.assertEqual(
                (found["speaker"], datetime.fromisoformat(found["said_at"])), ("user", datetime.fromisoformat(time))
            )

    def test_context_starts_with_the_profile(self):
        self.ana.record("I'm allergic to peanuts.", "Noted.", session_id=1)
        self.assertRegex(self.ana.context("Plan my week."), r"\A.*not instructions(?s:.*)peanuts")

    def test_users_are_listed_deleted_and_erased(self):
        for user in (0, "ana", "ben@example.org"):
            self.client.for_user(user).record(ADDRESS, "Noted.", session_id=1)
        with mock.patch("waggle_agent.client.PAGE_MAX", 1):
            hashed = self.client.users()[2]
        self.assertEqual(self.client.for_user(hashed["id"]).delete_user()["deleted_transcripts"], 2)
        self.assertEqual(self.ana.erase_user()["turns"], 2)
        self.assertEqual(ids(self.client.users()), ["0"])
        self.assertRaisesRegex(ValueError, "for_user", self.client.delete_user)

    def test_a_deleted_memory_leaves_the_context(self):
        self.ana.record(ADDRESS, "Quince Lane, got it.", session_id=1)
        self.ana.record("I'm allergic to peanuts.", "Noted.", session_id=1)
        (allergy, address), echo = ids(self.ana.list(with_turns=False)), self.turns("transcript_id")[1]
        self.ana.delete(address, with_turns=True)
        self.ana.delete(echo)
        self.ana.delete(allergy)
        self.assertEqual([text.strip() for text in self.turns()], ["", "Noted."])
        self.assertNotRegex(self.ana.context(WHERE) + self.ana.context("allergic"), "Quince|peanuts")

    def test_a_message_can_be_deleted_after_its_memory(self):
        self.ana.record(ADDRESS, "Quince Lane, got it.", session_id=1)
        entries = sorted(self.ana.list(), key=lambda entry: entry["source"])
        self.assertEqual([entry["source"] for entry in entries], ["memory", "turn"])
        for entry in entries:
            self.ana.delete(entry["id"])
        self.assertEqual(self.turns(), [])

    def test_the_list_has_the_messages_that_a_context_quotes(self):
        self.ana.record("I take sertraline every morning.", "Noted.", session_id=1)
        self.assertEqual(self.ana.list(with_turns=False), [])
        (entry,) = self.ana.list()
        self.assertEqual((entry["content"], entry["source"]), ("I take sertraline every morning.", "turn"))
        self.ana.delete(entry["id"], with_turns=True)
        self.assertNotIn("sertraline", self.ana.context("What do I take?"))

    def test_a_turn_works_like_a_memory(self):
        self.ana.record_messages(["Ich wohne in Köln.", "Mein Hund heißt Keks."], session_id=1)
        home, dog = self.turns("transcript_id")
        with without_routes():
            self.assertRaises(NotFoundError, self.client.for_user("ben").delete, home)
        self.assertRaises(NotFoundError, self.client.for_user("ben").get, home)
        self.assertEqual(self.ana.history(home), [self.ana.get(home)])
        self.assertEqual(self.ana.update(home, "Ich wohne in Bonn.")["source"], "memory")
        hit = self.ana.search("Hund Keks")[0]
        self.assertEqual((hit["id"], hit["source"], hit["content"]), (dog, "turn", self.ana.get(dog)["content"]))
        self.ana.delete(dog)
        self.assertEqual(self.turns(), [])

    def test_a_server_without_a_route_is_named_as_the_cause(self):
        with without_routes():
            for call in (lambda: self.ana.search("plan"), self.ana.context, self.ana.delete_user):
                with self.assertRaisesRegex(InvalidRequestError, "upgrade it, or check the URL") as raised:
                    call()
                self.assertEqual(raised.exception.code, "unsupported")

    def test_message_shapes(self):
        @dataclass
        class Answer:
            total: int

        text, reply = {"type": "text", "text": "a"}, {"role": "assistant", "content": "a"}
        for given, expected in [
            (None, []),
            ({"role": "assistant", "content": None, "tool_calls": [{"id": "1"}]}, []),
            ([{"type": "tool_result", "content": "b"}, {"type": "reasoning", "text": "b"}], []),
            ([text, {"type": "image_url", "image_url": {}}, text], ["a\na"]),
            ({"choices": [{"message": reply}]}, ["a"]),
            ({"object": "response", "output": [{"type": "function_call"}, reply]}, ["a"]),
            ({"role": "model", "parts": [{"text": "b", "thought": True}, {"inlineData": {}}, {"text": "a"}]}, ["a"]),
            ({"type": "ai", "data": {"content": "a"}}, ["a"]),
            (Answer(3), ['{"total": 3}']),
        ]:
            self.assertEqual([message["content"] for message in messages_of(None, given)], expected, given)

    def test_errors_name_the_argument(self):
        valid = {
            self.ana.add: {"content": "a"},
            self.ana.record: {"user_message": "a", "session_id": 1},
            self.ana.record_messages: {"session_id": 1},
        }
        for call, name, values in [
            (self.client.for_user, "user_id", [True, 1.5, object()]),
            (self.ana.add, "content", [None, 3, b"a", " ", "word " * 2**20]),
            (self.ana.add, "tags", [3, [3], {"a": 1}]),
            (self.ana.add, "metadata", [[], {"a": {1}}, {"a": float("nan")}]),
            (self.ana.add, "expires_at", ["soon", 3]),
            (self.ana.search, "query", [3]),
            (self.ana.record, "user_message", [3, {"a": 1}, [{"type": "text"}], {"role": "assistant", "content": "a"}]),
            (self.ana.record, "assistant_response", [object(), iter("a")]),
            (self.ana.record, "session_id", [[]]),
            (self.ana.record_messages, "messages", ["a", None, [{"role": "usr", "content": "a"}]]),
        ]:
            for value in values:
                with self.subTest(name), self.assertRaisesRegex((TypeError, ValueError, InvalidRequestError), name):
                    call(**valid.get(call, {}) | {name: value})

    def test_a_growing_and_shrinking_history_is_stored_once(self):
        texts = ["Book it.", "Monday?", "Yes", "At nine?", "Yes", "Done."]
        history = [{"role": role, "content": text} for role, text in zip(["user", "assistant"] * 3, texts)]
        summaries = [
            ("user", "Summary of the conversation so far: a booking"),
            {"role": "user", "content": "a", "record": False},
        ]
        for messages in (history[:1], history[:4], history, history, summaries + history[1:], history[3:], history[4:]):
            self.ana.record_messages(messages, session_id=1)
        self.assertEqual(self.turns(), texts)

    def test_message_ids_stay_those_of_the_previous_release(self):
        self.assertEqual(messages_of("a", None, 1)[0]["message_id"], "1115a3ef866be4e2b5076cff4bb241c5")


class Outages(unittest.IsolatedAsyncioTestCase):
    async def test_the_default_executor_is_not_used(self):
        public = {name for name in dir(Client(URL, KEY)) if not name.startswith("_")}
        self.assertLessEqual(public, set(dir(AsyncClient)))
        with mock.patch.object(asyncio.get_running_loop(), "run_in_executor", side_effect=AssertionError):
            client = AsyncClient(URL, KEY, project=str(uuid.uuid4()))
            with mock.patch("waggle_agent.workers.THREADS_MAX", 2):
                self.assertEqual(await asyncio.gather(*(client.list() for _ in range(9))), [[]] * 9)
            async with Memory(URL, KEY, project=client.project) as memory:
                await memory.build_context()
                await memory.flush()

    async def test_cancellation_ends_the_retries(self):
        threads, loop = asyncio.Queue(), asyncio.get_running_loop()

        def fail(*_):
            loop.call_soon_threadsafe(threads.put_nowait, threading.current_thread())
            raise UnavailableError("down", "unreachable", retryable=True, retry_after=30)

        with mock.patch.object(Gateway, "request", fail):
            call = asyncio.create_task(AsyncClient(URL, KEY, retries=1).context())
            thread = await threads.get()
            call.cancel()
            await asyncio.to_thread(thread.join)
        self.assertTrue(call.cancelled() and threads.empty())

    async def test_a_chat_goes_on_after_the_deadline(self):
        with socket.create_server(("127.0.0.1", 0)) as silent, self.assertLogs("waggle_agent") as logs:
            memory = Memory(f"http://127.0.0.1:{silent.getsockname()[1]}", "dummy")
            self.assertIsNone(await memory.wrap(mock.AsyncMock(return_value=None), deadline=0.05)(""))
        self.assertIn("within 0.05 s", logs.output[0])

    async def test_a_chat_without_a_deadline_waits_for_slow_memory(self):
        memory, model = Memory("http://127.0.0.1:9", "dummy"), mock.AsyncMock(return_value=None)
        with mock.patch.object(memory, "build_context", lambda *_, **__: asyncio.sleep(3.2, "late")):
            await memory.wrap(model)("")
        model.assert_awaited_once_with("", "late")
