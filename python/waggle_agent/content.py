"""Reads the speaker and the text of what model APIs and frameworks produce, without importing them."""

import dataclasses
import json
import re
from collections.abc import Mapping
from typing import Any

ROLES = {
    **dict.fromkeys(("user", "human", "HumanMessageChunk"), "user"),
    **dict.fromkeys(("assistant", "ai", "model", "AIMessageChunk"), "assistant"),
    **dict.fromkeys(("system", "developer", "tool", "function", "remove"), "other"),
}
# Where messages have their text. LlamaIndex has `blocks`.
CONTENT_FIELDS = ("content", "parts", "blocks", "refusal", "text")
UNREAD_FIELDS = frozenset({"role", "type", "id", "name", "status", "said_at", "reasoning", "reasoning_content"})
TEXT_TYPES = ("text", "input_text", "output_text")
OTHER_TYPES = re.compile(r"image|audio|video|file|document|tool|call|reasoning|thinking|mcp_|compaction|reference")
# The blocks of Gemini and Bedrock have no `type`.
OTHER_FIELDS = (
    *("inline_data", "file_data", "function_call", "function_response", "executable_code", "code_execution_result"),
    *("inlineData", "fileData", "functionCall", "functionResponse", "executableCode", "codeExecutionResult"),
    *("thought_signature", "thoughtSignature", "tool_calls", "image_url"),
    *("image", "audio", "video", "document", "toolUse", "toolResult", "reasoningContent", "cachePoint"),
)
# Their objects are no structured output, and can hold instructions, images and tool results.
LIBRARIES = re.compile(r"(openai|anthropic|google|ollama|litellm|agents|langchain_\w+|langgraph|pydantic_ai)\.")
SUMMARY_HEADING = re.compile(
    r"[\s#*\[<]{0,8}(here is a |this is a )?"
    r"(summary of (the |our )?(earlier |previous |prior )?(conversation|messages)( so far| to date| earlier)?"
    r"|(earlier |previous |prior )?conversation[ _]summary)[:\]>*\n]",
    re.IGNORECASE,
)


def field(value: object, name: str) -> Any:
    return value.get(name) if isinstance(value, Mapping) else getattr(value, name, None)


def role_of(value: object) -> str | None:
    """`user`, `assistant` or `other` for a message, and None for anything else."""
    role = value[0] if isinstance(value, tuple) and len(value) == 2 else field(value, "role") or field(value, "type")
    if role is not None and field(value, "type") == "chat":  # LangChain's ChatMessage may have any role.
        return ROLES.get(str(role), "other")
    return ROLES.get(role) if isinstance(role, str) else None


def is_textless_block(value: object) -> bool:
    kind = field(value, "type")
    return isinstance(kind, str) and bool(OTHER_TYPES.search(kind))


def text_of(value: object, name: str, speaker: str | None = None) -> str:
    """The text of the argument `name`, one block per line. A message in it must be of `speaker`, if that is given."""
    if value is None or isinstance(value, str):
        return value or ""
    if role := role_of(value):
        if speaker and role not in (speaker, "other"):
            raise ValueError(f"{name} is a message of the {role}; use record_messages for a conversation")
        return _message_text(value, name, role)
    if isinstance(value, list | tuple):
        texts = (_block_text(block, f"{name}[{at}]", speaker) for at, block in enumerate(value))
        return "\n".join(text for text in texts if text)
    if (reply := _reply_in(value)) is not None:
        return text_of(reply, name, speaker)
    if speaker == "assistant" and (output := _structured_output(value)):
        return output
    if is_textless_block(value) or field(value, "thought") is True:
        return ""
    if isinstance(text := field(value, "text"), str):
        return text
    if isinstance(value, Mapping) and "content" in value and not value.get("role"):
        return text_of(value["content"], f"{name}.content")
    if any(field(value, other) is not None for other in OTHER_FIELDS):
        return ""
    raise TypeError(f"{name} must be text, content blocks, a message or None; cannot read this {type(value).__name__}")


def _message_text(message: object, name: str, role: str) -> str:
    if isinstance(data := field(message, "data"), Mapping) and "content" in data:  # LangChain's messages_to_dict
        message = data
    marks = field(message, "additional_kwargs")
    if role == "other" or field(marks, "lc_source") == "summarization":
        return ""
    if False in (field(message, "record"), field(marks, "record")):
        return ""
    fields = (field(message, key) for key in CONTENT_FIELDS)
    content = message[1] if isinstance(message, tuple) else next(filter(None, fields), None)
    if content is None and not _has_known_shape(message):
        raise TypeError(f"{name} has none of the fields {', '.join(CONTENT_FIELDS)}; cannot read this message")
    text = text_of(content, f"{name}.content")
    return "" if role == "user" and SUMMARY_HEADING.match(text) else text


def _has_known_shape(message: object) -> bool:
    """Whether a message without text is empty, instead of having its text elsewhere."""
    known = CONTENT_FIELDS + OTHER_FIELDS
    if isinstance(message, Mapping):
        return any(key in message for key in known) or not any(message[key] for key in set(message) - UNREAD_FIELDS)
    return isinstance(message, tuple) or any(hasattr(message, key) for key in known)


def speaker_of(message: object) -> str:
    """The `name` of a message; "" without one."""
    name = field(message, "name") or field(field(message, "data"), "name")
    return name if role_of(message) and isinstance(name, str) else ""


def _block_text(block: object, name: str, speaker: str | None) -> str:
    if role_of(block):
        return text_of(block, name, speaker)
    kind = field(block, "type") or field(block, "block_type")
    if isinstance(kind, str) and kind not in TEXT_TYPES:  # Providers keep adding types.
        return text_of(field(block, "refusal"), name)
    return text_of(block, name)


def _reply_in(response: object) -> object:
    """The messages in a whole response of OpenAI, Gemini, Ollama or Bedrock."""
    for name, inner in (("choices", "message"), ("candidates", "content")):
        options = field(response, name)
        if isinstance(options, list) and options and role_of(message := field(options[0], inner)):
            return message
    output = field(response, "output")
    if field(response, "object") == "response":
        return output
    return next(filter(role_of, (field(response, "message"), field(output, "message"))), None)


def _structured_output(value: object) -> str:
    if field(value, "type") in TEXT_TYPES or LIBRARIES.match(type(value).__module__):
        return ""
    if callable(dump := getattr(value, "model_dump_json", None)):
        return str(dump())
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return json.dumps(dataclasses.asdict(value), ensure_ascii=False, default=str)
    return ""
