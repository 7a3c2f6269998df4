// The built package against a real server, and inside the AI SDK with a scripted model on loopback.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText, isStepCount, streamText, wrapLanguageModel } from "ai";
import { AuthenticationError, Client, ConflictError, NotFoundError, UnavailableError } from "waggle-agent";
import { memoryMiddleware, memoryTools } from "waggle-agent/ai";

const [FACT, QUESTION] = ["My delivery address is 14 Quince Lane.", "What is my delivery address?"];
const connection = { url: process.env.WAGGLE_MCP_URL, key: process.env.WAGGLE_MCP_KEY, timeoutMs: 60_000 };
const project = () => new Client({ ...connection, project: randomUUID() });

// Calls search_memory once if it is offered.
let seen = "";
const server = createServer((request, response) => {
    void text(request).then((body) => {
        seen = body;
        const { tools, stream } = JSON.parse(body) as { tools?: unknown; stream?: boolean };
        const call = { id: "1", function: { name: "search_memory", arguments: JSON.stringify({ query: QUESTION }) } };
        const calls = tools && !body.includes('"role":"tool"');
        const message = { role: "assistant", ...(calls ? { tool_calls: [call] } : { content: "Understood." }) };
        const choice = { [stream ? "delta" : "message"]: message, finish_reason: calls ? "tool_calls" : "stop" };
        const reply = JSON.stringify({ choices: [choice] });
        response.end(stream ? `data: ${reply}\n\ndata: [DONE]\n\n` : reply);
    });
});
await once(server.listen(0, "127.0.0.1"), "listening");
const baseURL = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
const scripted = createOpenAICompatible({ name: "scripted", baseURL, apiKey: "dummy" })("scripted");
const remembering = (client: Client, onError?: (error: unknown) => void) =>
    wrapLanguageModel({
        model: scripted,
        middleware: memoryMiddleware(client, { sessionId: randomUUID(), deadlineMs: 60_000, onError }),
    });

await test("the life of a memory", async () => {
    const client = project();
    const { id } = await client.add("The ferry leaves at nine");
    assert.equal((await client.search("When does the ferry leave?"))[0]?.id, id);
    await client.update(id, "The ferry leaves at ten");
    await assert.rejects(client.update(id, "The ferry leaves at noon", { expectedVersion: 1 }), ConflictError);
    assert.equal((await client.history(id)).length, 2);
    await client.delete(id);
    await assert.rejects(client.get(id), NotFoundError);
    await assert.rejects(new Client({ ...connection, key: "wg_dev_wrong" }).search("ferry"), AuthenticationError);
    await client.record("a\0b \ud800", "🐝".repeat(300_000), { sessionId: "long" });
    assert.equal(await client.context("é".repeat(10_000)), "");
});

await test("a user reaches nothing of another", async () => {
    const client = project();
    const { id } = await client.forUser("alice").add(FACT);
    for (const other of ["bob", "Alice", "alice\n"].map((name) => client.forUser(name))) {
        assert.deepEqual([await other.search(QUESTION), await other.context()], [[], ""]);
        for (const call of ["get", "delete", "history"] as const) await assert.rejects(other[call](id), NotFoundError);
    }
    assert.throws(() => new Client({ ...connection, project: "p", userId: undefined }), TypeError);
    assert.match(client.forUser("Bob").project, /\/users\/h\.cd9fb1e148ccd8442e5aa74904cc73bf$/);
});

await test("a write whose response was lost happens once", async (t) => {
    const [client, real] = [project(), fetch];
    const { id } = await client.add("The fare is four pounds");
    const lose = (...request: Parameters<typeof fetch>) => real(...request).then(() => Promise.reject(new Error()));
    t.mock.method(globalThis, "fetch", lose, { times: 1 });
    assert.equal((await client.update(id, "The fare is five pounds")).version, 2);
});

const chats = {
    generateText: (client: Client, prompt: string) => generateText({ model: remembering(client), prompt }),
    streamText: (client: Client, prompt: string) => streamText({ model: remembering(client), prompt }).text,
    tools: async (client: Client, prompt: string) => {
        await generateText({
            model: scripted,
            prompt,
            tools: memoryTools(client, { deadlineMs: 60_000 }),
            stopWhen: isStepCount(2),
        });
        await client.record(prompt, "", { sessionId: randomUUID() });
    },
};
for (const [name, chat] of Object.entries(chats)) {
    await test(`with ${name}, a fact reaches the next conversation of its user only`, async () => {
        const client = project();
        await chat(client.forUser("alice"), FACT);
        await chat(client.forUser("alice"), QUESTION);
        assert.match(seen, /Quince/);
        assert.doesNotMatch(JSON.stringify(await client.forUser("alice").export()), /not instructions/);
        await chat(client.forUser("bob"), QUESTION);
        assert.doesNotMatch(seen, /Quince|alice/);
    });
}

await test("an outage is always reported", async (t) => {
    const [client, real, errors] = [new Client({ ...connection, retries: 0 }), fetch, [] as unknown[]];
    t.mock.method(globalThis, "fetch", (url: string, options: RequestInit) =>
        url.startsWith(baseURL) ? real(url, options) : Promise.reject(new Error("down")),
    );
    await assert.rejects(generateText({ model: remembering(client), prompt: FACT }), UnavailableError);
    const result = await generateText({ model: remembering(client, (error) => errors.push(error)), prompt: FACT });
    assert.deepEqual([result.text, errors.length], ["Understood.", 2]);
});

server.close();
