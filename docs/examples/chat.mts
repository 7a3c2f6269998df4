// A terminal chat that remembers its user: node chat.mts USER
// Reads WAGGLE_URL and WAGGLE_KEY, and MODEL_URL, MODEL and MODEL_KEY for an OpenAI-compatible endpoint.
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText, wrapLanguageModel, type ModelMessage } from "ai";
import { Client } from "waggle-agent";
import { memoryMiddleware } from "waggle-agent/ai";

const { MODEL_URL, MODEL, MODEL_KEY } = process.env;
const userId = process.argv[2];
if (!userId || !MODEL_URL || !MODEL) {
    console.error("usage: MODEL_URL=... MODEL=... node chat.mts USER");
    process.exit(1);
}

const model = wrapLanguageModel({
    model: createOpenAICompatible({ name: "chat", baseURL: MODEL_URL, apiKey: MODEL_KEY })(MODEL),
    middleware: memoryMiddleware(new Client({ project: "chat", userId }), {
        sessionId: randomUUID(),
        onError: (error) => console.error(`continuing without memory: ${String(error)}`),
    }),
});

const messages: ModelMessage[] = [];
console.error("Type a message, or press Ctrl-D to leave.");
for await (const line of createInterface({ input: process.stdin })) {
    if (!line.trim()) continue;
    messages.push({ role: "user", content: line });
    const reply = streamText({ model, messages });
    for await (const text of reply.textStream) process.stdout.write(text);
    process.stdout.write("\n");
    messages.push({ role: "assistant", content: await reply.text });
}
