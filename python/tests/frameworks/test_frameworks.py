"""The installed package inside real frameworks, with a scripted model on loopback."""

import asyncio
import json
import os
import re
import subprocess
import sys
import threading
import unittest
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import agents
import openai
from langchain_openai import ChatOpenAI
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode
from pydantic import BaseModel
from waggle_agent import Client
from waggle_agent.langgraph import memory_tools, recall_node, record_node

os.environ.update(WAGGLE_URL=os.environ["WAGGLE_MCP_URL"], WAGGLE_KEY=os.environ["WAGGLE_MCP_KEY"])
FACT, QUESTION = "My delivery address is 14 Quince Lane.", "What is my delivery address?"
GUIDE = Path(__file__).parents[3] / "docs/guide/python.md"


class Model(BaseHTTPRequestHandler):
    """Calls search_memory once if it is offered. Keeps the messages of the last request."""

    seen = ""

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        Model.seen = json.dumps(request["messages"])
        message = {"role": "assistant", "content": "Understood."}
        if "response_format" in request:
            message["content"] = '{"total": 3}'
        if request.get("tools") and request["messages"][-1]["role"] == "user":
            function = {"name": "search_memory", "arguments": json.dumps({"query": QUESTION})}
            message["tool_calls"] = [{"id": "1", "type": "function", "function": function}]
        choice = {"index": 0, "message": message, "finish_reason": "stop"}
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps({"id": "1", "model": "scripted", "choices": [choice]}).encode())

    def log_message(self, *_):
        pass


class Answer(BaseModel):
    total: int


class State(MessagesState):
    memory: str


class Frameworks(unittest.TestCase):
    def setUp(self):
        server = ThreadingHTTPServer(("127.0.0.1", 0), Model)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.endpoint = {"base_url": f"http://127.0.0.1:{server.server_port}/v1", "api_key": "dummy"}
        self.client = Client(project=str(uuid.uuid4()))

    def check(self, chat):
        chat("alice", FACT)
        chat("alice", QUESTION)
        self.assertIn("Quince", Model.seen)
        chat("bob", QUESTION)
        self.assertNotRegex(Model.seen, "Quince|alice")

    def check_graph(self, *nodes):
        graph = StateGraph(State).add_sequence([(str(at), node) for at, node in enumerate(nodes)]).add_edge(START, "0")

        def chat(user, text):
            config = {"configurable": {"user_id": user, "thread_id": str(uuid.uuid4())}}
            graph.compile().invoke({"messages": [("user", text)]}, config)

        self.check(chat)
        self.assertRaisesRegex(ValueError, "user_id", chat, "", QUESTION)

    def test_langgraph_nodes(self):
        model = ChatOpenAI(model="scripted", **self.endpoint)

        def answer(state):
            return {"messages": [model.invoke([("system", state["memory"]), *state["messages"]])]}

        self.check_graph(recall_node(self.client, deadline=60), answer, record_node(self.client, deadline=60))

    def test_langgraph_tools(self):
        tools = memory_tools(self.client, deadline=60)
        model = ChatOpenAI(model="scripted", **self.endpoint).bind_tools(tools)

        def answer(state):
            return {"messages": [model.invoke(state["messages"])]}

        self.check_graph(
            answer, ToolNode(tools, handle_tool_errors=False), answer, record_node(self.client, deadline=60)
        )

    def test_objects_of_the_openai_package(self):
        with openai.OpenAI(**self.endpoint) as model:
            response = model.chat.completions.create(model="scripted", messages=[])
        for reply in (response, response.choices[0].message, Answer(total=3)):
            self.client.record(FACT, reply, session_id=1, turn_id=1)
        texts = [turn["text"] for turn in self.client.export()["transcripts"]]
        self.assertCountEqual(texts, [FACT, "Understood.", '{"total":3}'])

    def test_the_example(self):
        env = os.environ | {"MODEL_URL": self.endpoint["base_url"], "MODEL": "scripted", "MODEL_KEY": "dummy"}

        def chat(user, text):
            command = [sys.executable, GUIDE.parents[2] / "docs/examples/chat.py", user]
            self.assertEqual(
                subprocess.check_output(command, input=f"Hello\n{text}\n", env=env, text=True), "Understood.\n" * 2
            )

        self.check(chat)

    def test_the_guides_recipe_for_openai_agents(self):
        agents.set_tracing_disabled(True)
        recipe = {}
        exec(re.search(r"```python\n(from agents .*?)```", GUIDE.read_text(), re.DOTALL)[1], recipe)  # noqa: S102

        def chat(user, text):
            model = agents.OpenAIChatCompletionsModel("scripted", openai.AsyncOpenAI(**self.endpoint))
            asyncio.run(
                recipe["chat"](
                    agents.Agent(name="shop", model=model, output_type=Answer), user, str(uuid.uuid4()), text
                )
            )

        self.check(chat)
