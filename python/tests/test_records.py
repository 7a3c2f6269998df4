"""Records, speakers and filters, against the server of python/test.sh."""

import os
import unittest
import uuid

from waggle_agent import Client, InvalidRequestError

URL = os.environ["WAGGLE_MCP_URL"]
KEY = os.environ["WAGGLE_MCP_KEY"]
NOTED = {"role": "assistant", "content": "Noted."}


def texts(memories):
    return sorted(" ".join(memory["content"].split()).rstrip(".") for memory in memories)


class Records(unittest.TestCase):
    def setUp(self):
        self.shop = Client(URL, KEY, project=str(uuid.uuid4()), timeout=60)
        self.ana = self.shop.for_user("ana")

    def test_a_merge_loses_neither_metadata_nor_permanence(self):
        writes = [
            {"metadata": {"seat": 1}},
            {"metadata": {"seat": 2}},
            {"metadata": {"row": 1}},
            {"expires_at": "2999-01-01"},
        ]
        ids = [self.ana.add("The team uses Redis.", **options)["id"] for options in writes * 2]
        self.assertEqual(len(set(ids)), 4)
        self.assertEqual(self.ana.context("Redis").count("Redis"), 1)
        self.assertNotIn("valid_to", self.ana.update(ids[3], remove_expiry=True))
        self.ana.add("The team no longer uses Redis.", metadata={"seat": 2})
        self.assertEqual(
            texts(self.ana.list(filters={"seat": "*"})), ["The team no longer uses Redis", "The team uses Redis"]
        )

    def test_speakers_are_named_and_close_only_their_own_statements(self):
        said = [("Ada", "I use Redis."), ("ben_2", "I use Redis."), ("ben_2", "I no longer use Redis.")]
        messages = [{"role": "user", "name": name, "content": text} for name, text in said]
        self.ana.record_messages([*messages, NOTED], session_id=1)
        current = [memory for memory in self.ana.list(with_turns=False) if memory["node_type"] != "entity"]
        self.assertEqual(texts(current), ["Ada: I use Redis", "ben_2: I no longer use Redis"])
        self.assertEqual({hit["speaker_name"] for hit in self.ana.search("Redis")}, {"Ada", "ben_2"})
        self.assertIn("Ada: I use Redis", self.ana.context("Redis"))
        self.ana.delete(current[-1]["id"])
        self.assertNotIn("Ada", self.ana.context("Redis"))

    def test_the_profile_has_each_fact_under_the_speakers_date(self):
        self.ana.add("Plays chess", said_at="2026-03-01T01:00:00+09:00")
        self.ana.add("Brother plays chess")
        self.assertIn("2026-03-01 Plays chess", self.ana.context())

    def test_filters(self):
        for number in range(4):
            self.ana.add(f"Refund {number}", metadata={"rank": number})
        wanted = {"OR": [{"rank": {"gt": 2}}, {"rank": {"in": [0, 1], "ne": 1}}]}
        for call in (self.ana.list, lambda **options: self.ana.search("refund", **options)):
            self.assertEqual(texts(call(filters=wanted)), ["Refund 0", "Refund 3"])
            with self.assertRaisesRegex(InvalidRequestError, "filters"):
                call(metadata=wanted["OR"][0])
        self.assertEqual(texts(self.ana.list_page(limit=1, metadata={"rank": 0})["memories"]), ["Refund 0"])
        self.assertEqual(self.shop.for_user("ben").list(filters=wanted), [])

    def test_one_agents_memories(self):
        for agent in ("billing", "travel"):
            Client(URL, KEY, project=self.shop.project, user_id="ana", agent_id=agent).add(f"Asked {agent} for help")
        for found in (self.ana.list(agent_id="travel"), self.ana.search("help", agent_id="travel")):
            self.assertEqual(texts(found), ["Asked travel for help"])

    def test_a_deleted_conversation_is_one_users_and_its_return_is_reported(self):
        ben = self.shop.for_user("ben")
        messages = [{"role": "user", "blocks": [{"block_type": "text", "text": "It is password=Sloe4Rowan77"}]}, NOTED]
        for user in (self.ana, ben):
            self.assertEqual(user.record_messages(messages, session_id=1)["transcript_records_written"], 2)
        self.assertEqual(self.ana.delete_session(1)["deleted_transcripts"], 2)
        self.assertIn("cleared", str(self.ana.record_messages(messages, session_id=1)["warnings"]))
        self.assertEqual(len(ben.export()["transcripts"]), 2)
        self.assertNotIn("Sloe4", str(ben.export()))

    def test_a_message_of_an_unknown_shape_is_refused(self):
        with self.assertRaisesRegex(TypeError, r"messages\[0\]"):
            self.ana.record_messages([{"role": "user", "body": "I row."}], session_id=1)
