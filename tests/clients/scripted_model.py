"""A model that answers a user with one sentence and a curator with one rule, in the streaming form of the API that was called."""

import json
import re
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

ANSWER = "Understood."
CORRECTION = "no, depths in fathoms here, not metres"
RULE = "Give depths in fathoms, not metres."
NOTES = json.dumps({"add": [{"kind": "rule", "content": RULE, "quote": CORRECTION}]})
Event = dict[str, Any]
LOOKUP = "Look it up."
ARGUMENTS = {"query": "Which database do orders use?"}
WORK = "Add the gauge."
FILL = "Read all the charts."
FULL_TOKENS = 2_000_000
COMMAND = "ls missing-gauge"
PATCH = "*** Begin Patch\n*** Add File: gauge.toml\n+depth = 2\n*** End Patch\n"
FILE = {"file_path": "gauge.toml", "content": "depth = 2\n"}
# How each client writes a file and runs a command. Codex's default model calls its tools from a script.
STEPS: dict[str, list[tuple[str, Any]]] = {
    "claude-code": [("Write", FILE), ("Bash", {"command": COMMAND})],
    "codex": [
        ("exec", f"await tools.apply_patch({json.dumps(PATCH)})"),
        ("exec", f"text(await tools.exec_command({json.dumps({'cmd': COMMAND})}))"),
    ],
    "copilot": [("create", {"path": "gauge.toml", "file_text": FILE["content"]}), ("bash", {"command": COMMAND, "description": "List"})],
    "gemini": [("write_file", FILE), ("run_shell_command", {"command": COMMAND})],
    "opencode": [("write", {"filePath": "gauge.toml", "content": FILE["content"]}), ("bash", {"command": COMMAND, "description": "List"})],
    "pi": [("write", {"path": "gauge.toml", "content": FILE["content"]}), ("bash", {"command": COMMAND})],
}


def is_curation(body: str) -> bool:
    return "page_bytes_left" in body


def anthropic_events(text: str, input_tokens: int = 1) -> list[Event]:
    tokens = {"input_tokens": input_tokens, "output_tokens": 1}
    return [
        {"type": "message_start", "message": {"id": "msg_1", "role": "assistant", "model": "scripted", "content": [], "usage": tokens}},
        {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
        {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": text}},
        {"type": "content_block_stop", "index": 0},
        {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": tokens},
        {"type": "message_stop"},
    ]


def openai_events(text: str, input_tokens: int = 1) -> list[Event]:
    message = {"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": text}]}
    response = {"id": "resp_1", "usage": {"input_tokens": input_tokens, "output_tokens": 1, "total_tokens": input_tokens + 1}}
    return [{"type": "response.output_item.done", "item": message}, {"type": "response.completed", "response": response}]


def gemini_events(text: str, input_tokens: int = 1) -> list[Event]:
    candidate = {"finishReason": "STOP", "content": {"role": "model", "parts": [{"text": text}]}}
    return [{"candidates": [candidate], "usageMetadata": {"promptTokenCount": input_tokens}}]


def tool_results(value: Any) -> list[Any]:
    """The results of tool calls anywhere in a request."""
    if isinstance(value, dict):
        is_result = value.get("type") in ("tool_result", "function_call_output", "custom_tool_call_output") or "functionResponse" in value
        return [value] if is_result else tool_results(list(value.values()))
    return [found for item in value for found in tool_results(item)] if isinstance(value, list) else []


def next_call(client: str, body: str) -> tuple[str, Any] | None:
    """The tool and the arguments that the user's request still needs."""
    steps = STEPS[client] if WORK in body and f'"{STEPS[client][0][0]}"' in body else []
    if LOOKUP in body and client == "codex":
        steps = [("exec", f"text(await tools.mcp__waggle__query_graph({json.dumps(ARGUMENTS)}))")]
    elif LOOKUP in body and (offered := re.search(r'"name": ?"([\w-]*query_graph)"', body) or re.search("(mcp__waggle__query_graph)", body)):
        steps = [(offered[1], ARGUMENTS)]
    done = len(tool_results(json.loads(body)))
    return steps[done] if done < len(steps) and not is_curation(body) else None


def call_events(route: str, call_id: str, name: str, arguments: Any) -> list[Event]:
    if route.endswith("/messages"):
        events = anthropic_events("")
        events[1]["content_block"] = {"type": "tool_use", "id": call_id, "name": name, "input": {}}
        events[2]["delta"] = {"type": "input_json_delta", "partial_json": json.dumps(arguments)}
        events[4]["delta"] = {"stop_reason": "tool_use"}
    elif route.endswith("/responses"):
        events = openai_events("")
        events[0]["item"] = {"type": "custom_tool_call", "call_id": call_id, "name": name, "input": arguments}
    else:
        events = gemini_events("")
        events[0]["candidates"][0]["content"]["parts"] = [{"functionCall": {"name": name, "args": arguments}}]
    return events


STREAMS = {"/messages": anthropic_events, "/responses": openai_events, ":streamGenerateContent": gemini_events}


class ScriptedModel:
    """Listens on loopback. `received` has the body of every request for an answer."""

    def __init__(self) -> None:
        self.received: list[str] = []
        self.client = ""
        # The next answer to FILL reports a full context, so that the client compacts the conversation.
        self.fills_context = False
        model = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
                route = self.path.partition("?")[0]
                stream = next((stream for ending, stream in STREAMS.items() if route.endswith(ending)), None)
                if stream is None:
                    self.send_error(404)
                    return
                is_full = model.fills_context and FILL in body
                model.fills_context &= not is_full
                events = stream(NOTES if is_curation(body) else ANSWER, FULL_TOKENS if is_full else 1)
                model.received.append(body)
                if call := next_call(model.client, body):
                    events = call_events(route, f"call_{len(model.received)}", *call)
                self.send_response(200)
                self.send_header("Content-Type", "text/event-stream")
                self.end_headers()
                for event in events:
                    name = f"event: {event['type']}\n" if "type" in event else ""
                    self.wfile.write(f"{name}data: {json.dumps(event)}\n\n".encode())

            def log_message(self, format: str, *args: Any) -> None:
                """Requests are not logged."""

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        Thread(target=self.server.serve_forever, daemon=True).start()
