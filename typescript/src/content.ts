// Reads the speaker and the text of what model APIs and frameworks produce, without importing them.

/** Text, content blocks, a message, a model's whole response, or nothing. */
export type Content = string | object | null | undefined;
export type Speaker = "user" | "assistant";

/** Where messages have their text. LlamaIndex has `blocks`. */
const CONTENT_FIELDS = ["content", "parts", "blocks", "refusal", "text"];
const UNREAD_FIELDS = ["role", "type", "id", "name", "status", "saidAt", "reasoning", "reasoning_content"];
const TEXT_TYPES = ["text", "input_text", "output_text"];
const OTHER_TYPES = /image|audio|video|file|document|tool|call|reasoning|thinking|mcp_|compaction|reference/;
/** The blocks of Gemini and Bedrock have no `type`. */
const OTHER_FIELDS = [
    ["inline_data", "file_data", "function_call", "function_response", "executable_code", "code_execution_result"],
    ["inlineData", "fileData", "functionCall", "functionResponse", "executableCode", "codeExecutionResult"],
    ["thought_signature", "thoughtSignature", "tool_calls", "image_url"],
    ["image", "audio", "video", "document", "toolUse", "toolResult", "reasoningContent", "cachePoint"],
].flat();
const SUMMARY_HEADING = new RegExp(
    String.raw`^[\s#*[<]{0,8}(here is a |this is a )?` +
        "(summary of (the |our )?(earlier |previous |prior )?(conversation|messages)( so far| to date| earlier)?" +
        String.raw`|(earlier |previous |prior )?conversation[ _]summary)[:\]>*\n]`,
    "i",
);

export function field(value: unknown, ...path: string[]): unknown {
    return path.reduce<unknown>(
        (inner, name) => (inner && typeof inner === "object" ? Reflect.get(inner, name) : undefined),
        value,
    );
}

/** What an application tells this package about a call, a message or a part of the AI SDK. */
export function optionOf(value: unknown, name: "record" | "messageId" | "name"): unknown {
    return field(value, "providerOptions", "waggle", name);
}

/** Undefined for anything but a message. */
export function roleOf(value: unknown): Speaker | "other" | undefined {
    const role: unknown =
        Array.isArray(value) && value.length === 2 ? value[0] : (field(value, "role") ?? field(value, "type"));
    if (typeof role !== "string") return undefined;
    if (["user", "human"].includes(role)) return "user";
    if (["assistant", "ai", "model"].includes(role)) return "assistant";
    return ["system", "developer", "tool", "function", "remove"].includes(role) ? "other" : undefined;
}

export function isTextlessBlock(value: unknown): boolean {
    const type = field(value, "type");
    return typeof type === "string" && OTHER_TYPES.test(type);
}

/** The text of the argument `name`, one block per line. A message in it must be of `speaker`, if that is given. */
export function textOf(value: unknown, name: string, speaker?: Speaker): string {
    if (typeof value === "string") return value;
    if (value == null || optionOf(value, "record") === false) return "";
    const role = roleOf(value);
    if (role === "other") return "";
    if (role && speaker && role !== speaker) {
        throw new TypeError(`${name} is a message of the ${role}; use recordMessages for a conversation`);
    }
    if (role) return messageText(value, name, role);
    if (Array.isArray(value)) {
        const texts = value.map((block, at) => blockText(block, `${name}[${at}]`, speaker));
        return texts.filter(Boolean).join("\n");
    }
    if (isTextlessBlock(value) || field(value, "thought") === true) return "";
    // Before `replyIn`, because reading the `output` of an AI SDK result can throw.
    const text = field(value, "text");
    if (typeof text === "string") return text;
    if (field(text ?? value, "then")) throw new TypeError(`${name} is not complete yet; await its text first`);
    const reply = replyIn(value);
    if (reply) return textOf(reply, name, speaker);
    const content = field(value, "content");
    if (content !== undefined && !field(value, "role")) return textOf(content, `${name}.content`);
    if (OTHER_FIELDS.some((other) => field(value, other) != null)) return "";
    throw new TypeError(`${name} must be text, content blocks, a message or null; cannot read this ${typeof value}`);
}

function messageText(given: unknown, name: string, role: Speaker): string {
    // LangChain's stored messages have their fields in `data`.
    const message = field(given, "data", "content") === undefined ? given : field(given, "data");
    const marks = field(message, "additional_kwargs");
    if (field(marks, "lc_source") === "summarization") return "";
    if (field(message, "record") === false || field(marks, "record") === false) return "";
    const fields = Array.isArray(message) ? ["1"] : CONTENT_FIELDS;
    if (!Array.isArray(message) && !hasKnownShape(message as object)) {
        throw new TypeError(`${name} has none of the fields ${CONTENT_FIELDS.join(", ")}; cannot read this message`);
    }
    const text = textOf(fields.map((key) => field(message, key)).find(Boolean), `${name}.content`);
    return role === "user" && SUMMARY_HEADING.test(text) ? "" : text;
}

/** False for a message that may have its text elsewhere. */
function hasKnownShape(message: object): boolean {
    const isEmpty = (value: unknown) => !value || (typeof value === "object" && Object.keys(value).length === 0);
    const isBare = Object.entries(message).every(([key, value]) => UNREAD_FIELDS.includes(key) || isEmpty(value));
    return isBare || [...CONTENT_FIELDS, ...OTHER_FIELDS].some((key) => key in message);
}

/** The `name` of a message. The AI SDK has no such field, so it comes as an option there. */
export function speakerOf(message: unknown): string | undefined {
    const name = optionOf(message, "name") ?? field(message, "name") ?? field(message, "data", "name");
    return roleOf(message) && typeof name === "string" && name ? name : undefined;
}

function blockText(block: unknown, name: string, speaker?: Speaker): string {
    const type = field(block, "type") ?? field(block, "block_type");
    // Providers keep adding types.
    const isOther = !roleOf(block) && typeof type === "string" && !TEXT_TYPES.includes(type);
    return textOf(isOther ? field(block, "refusal") : block, name, speaker);
}

/** The messages in a whole response of OpenAI, Gemini, Ollama or Bedrock. */
function replyIn(response: unknown): unknown {
    if (field(response, "object") === "response") return field(response, "output");
    const paths = [["choices", "0", "message"], ["candidates", "0", "content"], ["message"], ["output", "message"]];
    return paths.map((path) => field(response, ...path)).find(roleOf);
}
