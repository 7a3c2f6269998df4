"""The curator and embeddings against real servers with their default limits. Run with `make test-model-servers`."""

import json
import unittest

from servers import WAGGLE, Home, Node, recorded
from tiny_models import write_chat, write_encoder

CONTEXT = 4096
INCOMPLETE, CHECK_FAILED = 8, 9
# The rule in the conversations of `waggle model check`.
RULE = "From now on, ferry tickets are refundable for nine days."
MEMORY = {"id": "n1", "kind": "rule", "content": "Ferry tickets can be refunded for nine days.", "turn": 0, "quote": RULE}
REPLIES = {"keeps-nothing": {"add": []}, "keeps-rule": {"add": [MEMORY]}}
TRACE = "Fatal: deadlock\n" + "\n".join(f"  at org.shop.Queue{n}.take(Queue{n}.java:{n * 37})" for n in range(45))
LONG = [f"Step {n} is to read the next page of the report and look at how its columns add up. " * 9 + "Go on." for n in range(24)]
# Each digit is a token, so this turn and the instructions exceed the context.
OVERSIZED = " ".join(str(10**8 + n * 7919) for n in range(390))


class Checks:
    """What holds for both servers. `serve` gives the URL of a server that has the named model."""

    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(Home())
        write_encoder(cls.servers.root / "encoder.gguf")
        for name, reply in REPLIES.items():
            write_chat(cls.servers.root / f"{name}.gguf", json.dumps(reply), cls.trained_context)

    def setUp(self):
        self.home = self.enterContext(Home())

    def chat_options(self, model):
        url, self.exchanges = self.home.enter_context(recorded(self.serve(model)))
        return "--endpoint", url, "--model", model

    def embed_with(self, model):
        url, self.exchanges = self.home.enter_context(recorded(self.serve(model)))
        self.home.env |= {"WAGGLE__EMBEDDING__URL": url, "WAGGLE__EMBEDDING__MODEL": model}

    def waggle(self, *arguments, code=0):
        done = self.home.run(WAGGLE, *arguments, code=code)
        return done.stdout + done.stderr

    def check(self, *options, code=0):
        report = json.loads(self.home.run(WAGGLE, "model", "check", "--json", *options, code=code).stdout)
        return {row["check"]: f"{row['status']}: {row['detail']}" for row in report["checks"]}

    def server_message(self):
        return next(exchange.response["error"]["message"] for exchange in reversed(self.exchanges) if exchange.status != 200)

    def fitting(self, context):
        """The requests that the server neither refused nor cut."""
        return [request for request, status, response in self.exchanges if status == 200 and response["usage"]["total_tokens"] < context]

    def assert_finds(self, node, query, label, key=None):
        answer = node.recall(query, key)
        self.assertNotIn("embedding_failed", json.dumps(answer))
        self.assertEqual([found["label"] for found in answer["nodes"]][:1], [label], answer)

    def assert_curates_long(self, *options):
        node = Node(self.home)
        node.converse("long", LONG)
        self.waggle("curate", *self.chat_options("keeps-nothing"), *options)
        self.assertEqual(node.uncurated(), [])
        inputs = [json.loads(request["messages"][-1]["content"]) for request in self.fitting(CONTEXT)]
        self.assertGreater(len(inputs), 1)
        self.assertEqual([turn["text"] for sent in inputs for turn in sent["turns"]], LONG)

    def assert_chat_error_is_shown(self, model):
        options = self.chat_options(model)
        checks = self.check(*options, code=CHECK_FAILED)
        self.assertIn(self.server_message(), checks["short conversation"])
        node = Node(self.home)
        node.converse("short", [RULE, "Understood."])
        self.assertIn(self.server_message(), self.waggle("curate", *options, code=INCOMPLETE))
        self.assertEqual(node.uncurated(), ["short"])

    def test_stack_trace_gets_a_vector_and_holds_up_nothing(self):
        self.embed_with("encoder")
        node = Node(self.home)
        other = node.add_tenant()
        node.store("Crash", TRACE)
        node.store("Depot", "Parcels leave at noon")
        node.store("Band", "A jazz trio plays on Friday", other)
        self.home.wait_for("vectors", lambda: node.awaited() + node.awaited(other) == 0)
        # No query shares a word with its text.
        self.assert_finds(node, "stuck", "Crash")
        self.assert_finds(node, "shipments", "Depot")
        self.assert_finds(node, "music", "Band", other)
        self.assertLess(len(self.fitting(512)), len(self.exchanges), "the trace did not reach the server's limit")
        self.assertNotIn("ERROR", self.home.log.read_text())

    def test_long_conversation_is_curated_in_requests_that_fit(self):
        self.assert_curates_long()
        self.assertIn(len(self.exchanges) - len(self.fitting(CONTEXT)), (1, 2), "requests spent on learning the context")

    def test_configured_context_wastes_no_request(self):
        self.assert_curates_long(f"--context-tokens={CONTEXT}")
        self.assertEqual(len(self.fitting(CONTEXT)), len(self.exchanges))

    def test_oversized_turns_are_reported_and_hold_up_nothing(self):
        node = Node(self.home)
        oversized = ["first", "second", "third"]
        for session in oversized:
            node.converse(session, [OVERSIZED])
        node.converse("later", [RULE, "Understood."], day=2)
        said = self.waggle("curate", *self.chat_options("keeps-rule"), code=INCOMPLETE)
        self.assertIn(self.too_long, said)
        self.assertEqual(node.uncurated(), oversized)
        self.assertIn(MEMORY["content"], self.waggle("memory", "list", "--project", "later", "--json"))

    def test_chat_with_an_encoder_shows_the_servers_message(self):
        self.assert_chat_error_is_shown("encoder")

    def test_check_shows_why_embedding_fails(self):
        self.embed_with(self.cannot_embed)
        checks = self.check(code=CHECK_FAILED)
        self.assertIn(self.server_message(), checks["short text"])

    def test_doctor_shows_why_embedding_fails(self):
        self.embed_with(self.cannot_embed)
        node = Node(self.home)
        node.store("Depot", "Parcels leave at noon")
        answer = node.recall("parcels")
        self.assertEqual([found["label"] for found in answer["nodes"]], ["Depot"])
        self.assertIn("embedding_failed", json.dumps(answer))
        self.assertIn(self.server_message(), self.waggle("doctor", code=None))

    def test_check_accepts_an_encoder(self):
        self.embed_with("encoder")
        checks = self.check()
        self.assertRegex(checks["short text"], "^ok: related texts")
        self.assertEqual(checks["long text"], "ok: embedded")

    def test_check_finds_the_context_of_a_curator(self):
        checks = self.check(*self.chat_options("keeps-rule"))
        self.assertEqual(checks["short conversation"], "ok: works")
        self.assertRegex(checks["long conversation"], r"^ok: works in requests of at most [23]\d{3} tokens")

    def test_check_rejects_a_curator_that_keeps_nothing(self):
        checks = self.check(*self.chat_options("keeps-nothing"), code=CHECK_FAILED)
        self.assertRegex(checks["short conversation"], "^fail: it kept nothing")


class LlamaCpp(Checks, unittest.TestCase):
    """It takes the context from the model, refuses what is too long, and ignores the name of the model."""

    trained_context = CONTEXT
    too_long = f"exceeds the available context size ({CONTEXT} tokens)"
    cannot_embed = "keeps-nothing"

    def serve(self, model):
        options = ["--embeddings"] if model == "encoder" else []
        return self.enterContext(Home()).start_llama(self.servers.root / f"{model}.gguf", *options)


class Ollama(Checks, unittest.TestCase):
    """It uses less context than the model has, and silently cuts what is too long."""

    trained_context = 8 * CONTEXT
    too_long = f"the server read only {CONTEXT} tokens"
    cannot_embed = "unknown"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.url = cls.servers.start_ollama()

    def serve(self, _):
        return self.url

    def test_unknown_chat_model_shows_the_servers_message(self):
        self.assert_chat_error_is_shown("unknown")

    def test_check_rejects_the_vectors_of_a_chat_model(self):
        self.embed_with("keeps-nothing")
        self.assertIn("is this an embedding model?", self.check(code=CHECK_FAILED)["short text"])
