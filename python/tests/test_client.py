"""The clients, against the server of python/test.sh."""

import asyncio
import os
import subprocess
import sys
import unittest
import uuid
from unittest import mock

import waggle_agent
from waggle_agent import AsyncClient, Client, Memory
from waggle_agent.gateway import Gateway

URL, KEY = os.environ["WAGGLE_MCP_URL"], os.environ["WAGGLE_MCP_KEY"]
ADDRESS = "My delivery address is 14 Quince Lane."


class ClientTest(unittest.TestCase):
    def setUp(self):
        self.project = str(uuid.uuid4())
        self.client = Client(URL, KEY, project=self.project, timeout=60)

    def test_the_life_of_a_memory(self):
        id_ = self.client.add("The ferry leaves at nine", tags=["times"])["id"]
        self.assertEqual([hit["id"] for hit in self.client.search("When does the ferry leave?")], [id_])
        self.client.update(id_, "The ferry leaves at ten", expected_version=1)
        with self.assertRaises(waggle_agent.ConflictError):
            self.client.update(id_, "The ferry leaves at noon", expected_version=1)
        self.assertEqual(self.client.get(id_)["label"], "The ferry leaves at ten")
        self.assertEqual([version["content"][-4:] for version in self.client.history(id_)], [" ten", "nine"])
        self.client.delete(id_)
        self.assertRaises(waggle_agent.NotFoundError, self.client.get, id_)
        self.assertRaises(waggle_agent.InvalidRequestError, self.client.add, "x", kind="rumour")
        self.assertRaises(waggle_agent.AuthenticationError, Client(URL, "wg_dev_wrong").search, "ferry")

    def test_a_project_whose_users_share_a_namespace_is_reported_once(self):
        with self.assertLogs("waggle_agent") as logs:
            for name in ("acme/Café", "Help Desk", "Help Desk"):
                self.assertEqual(Client(URL, "unused", project=name).for_user("ana").project, f"{name}/users/ana")
        self.assertEqual(len(logs.output), 1)
        self.assertIn("'Help Desk' share the namespace", logs.output[0])

    def test_a_user_reaches_nothing_of_another(self):
        alice = self.client.for_user("alice")
        for reply in ("Noted.", "A regenerated reply."):
            alice.record(ADDRESS, reply, session_id="s", turn_id="1")
        id_ = alice.add("The parcel goes to Quince Lane")["id"]
        self.assertIn("14 Quince", alice.context("What is my delivery address?"))
        for name in ("bob", "Alice", "alice ", "alice/../alice", "alice\n"):
            other = self.client.for_user(name)
            self.assertEqual((other.context("delivery address"), other.context(), other.search("parcel")), ("", "", []))
            for call in (other.get, other.delete, other.history, lambda id_, other=other: other.update(id_, "x")):
                self.assertRaises(waggle_agent.NotFoundError, call, id_)
        self.assertEqual(self.client.search("parcel"), [])
        for missing in ("", None):
            self.assertRaises(ValueError, self.client.for_user, missing)
            self.assertRaises(ValueError, Memory, URL, KEY, project="p", user_id=missing)
        self.assertEqual(self.client.for_user("Bob").project, f"{self.project}/users/h.cd9fb1e148ccd8442e5aa74904cc73bf")

    def test_a_write_whose_response_was_lost_happens_once(self):
        id_, request, responses = self.client.add("The fare is four pounds")["id"], Gateway.request, []

        def lose_first_response(*arguments):
            responses.append(request(*arguments))
            if len(responses) == 1:
                raise waggle_agent.UnavailableError("lost", "unreachable", retryable=True)
            return responses[-1]

        with mock.patch.object(Gateway, "request", lose_first_response):
            self.assertEqual(self.client.update(id_, "The fare is five pounds")["version"], 2)

    def test_every_event_loop_and_the_end_of_a_program_deliver(self):
        memory = Memory(URL, KEY, project=self.project, user_id="u", timeout=60)
        for tool in ("Redis for sessions", "Kafka for events"):
            asyncio.run(memory.on_assistant_turn(f"We decided to use {tool}.", "Noted."))
        asyncio.run(memory.aclose())
        program = f"""import asyncio, multiprocessing, sys, waggle_agent
def say(text):
    asyncio.run(waggle_agent.Memory(project=sys.argv[1], user_id="u", timeout=60).on_assistant_turn(text, "Noted."))
multiprocessing.get_context("fork").Process(target=say, args=["We decided to use Consul for discovery."]).start()
say({ADDRESS!r})"""
        env = os.environ | {"WAGGLE_URL": URL, "WAGGLE_KEY": KEY}
        subprocess.run([sys.executable, "-c", program, self.project], env=env, check=True)
        client = AsyncClient(URL, KEY, project=self.project).for_user("u")
        for word in ("Redis", "Kafka", "Quince", "Consul"):
            self.assertIn(word, asyncio.run(client.context(word)))
