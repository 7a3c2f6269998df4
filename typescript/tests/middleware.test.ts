// The middleware inside the AI SDK: each message is stored once, and memory never stalls a call.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test, type TestContext } from "node:test";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText, isStepCount, jsonSchema, streamText, tool, wrapLanguageModel, type ModelMessage } from "ai";
import type { WaggleError } from "waggle-agent";
import { memoryMiddleware, type MiddlewareOptions } from "waggle-agent/ai";
import { ADDRESS, peer, project, scriptedModel, turns } from "./support.ts";

const inputSchema = jsonSchema({ type: "object" });
const tools = { look: tool({ inputSchema, execute: () => "nothing" }), form: tool({ inputSchema }) };
const calling = (name: string, content?: string) => ({
    content,
    tool_calls: [{ id: randomUUID(), function: { name, arguments: "{}" } }],
});
const user = (content: string, waggle = {}): ModelMessage => ({ role: "user", content, providerOptions: { waggle } });

async function chat(t: TestContext, steps: (number | object)[] = [], client = project().forUser("ana")) {
    const { baseURL, requests } = await scriptedModel(t, ...steps);
    const model = (options?: Partial<MiddlewareOptions>) =>
        wrapLanguageModel({
            model: createOpenAICompatible({ name: "scripted", baseURL, apiKey: "dummy" })("scripted"),
            middleware: memoryMiddleware(client, { sessionId: 1, deadlineMs: 60_000, ...options }),
        });
    return { client, model, requests };
}

const loops: [string, (number | object)[], string[]][] = [
    ["tool steps and a retry", [calling("look", "Wait."), 503, calling("look")], ["Wait.", "Done."]],
    ["a client-side tool", [calling("form")], []],
    ["a step limit", [calling("look"), calling("look"), calling("look")], []],
    ["an empty reply", [{ content: "" }], []],
];
for (const [name, steps, replies] of loops) {
    await test(`with ${name}, each message is stored once`, async (t) => {
        for (const isStreamed of [false, true]) {
            const { client, model, requests } = await chat(t, steps);
            const call = { model: model(), prompt: ADDRESS, tools, stopWhen: isStepCount(3) };
            await (isStreamed ? streamText(call).text : generateText(call));
            assert.deepEqual(await turns(client), [ADDRESS, ...replies]);
            assert.doesNotMatch(requests.join(), /not instructions/);
        }
    });
}

await test("a failed and a regenerated answer store the message once", async (t) => {
    const { client, model } = await chat(t, [400]);
    await assert.rejects(generateText({ model: model(), prompt: ADDRESS }));
    assert.deepEqual(await turns(client), [ADDRESS]);
    await generateText({ model: model(), prompt: ADDRESS });
    await streamText({ model: model(), prompt: ADDRESS }).text;
    assert.deepEqual([await turns(client), (await client.list({ withTurns: false })).length], [[ADDRESS, "Done."], 1]);
});

await test("messages in a row and repeated words are stored, and summaries are not", async (t) => {
    const { client, model } = await chat(t);
    const first = [user(ADDRESS), user("Yes")];
    for (const messages of [
        first,
        [...first, { role: "assistant" as const, content: "Done." }, user("Yes")],
        [user("Conversation summary: an address"), user("Gave an address", { record: false }), user("Yes")],
        [user("Yes", { messageId: 9 })],
    ]) {
        await generateText({ model: model(), messages });
    }
    await generateText({ model: model(), prompt: "Write a title.", providerOptions: { waggle: { record: false } } });
    assert.deepEqual(await turns(client), [ADDRESS, "Yes", "Done.", "Yes", "Done.", "Yes", "Done."]);
});

await test("a silent gateway ends at the deadline or on cancellation", async (t) => {
    let controller = new AbortController();
    const url = await peer(t, () => controller.abort(new Error("cancelled")));
    const { model } = await chat(t, [], project({ url, key: "dummy", retries: 0 }));
    const codes: string[] = [];
    const onError = (error: unknown) => codes.push((error as WaggleError).code);
    await assert.rejects(
        generateText({ model: model({ onError }), prompt: ADDRESS, abortSignal: controller.signal }),
        /cancelled/,
    );
    controller = new AbortController();
    await assert.rejects(project({ url, key: "dummy" }).list({ signal: controller.signal }), /cancelled/);
    await assert.rejects(generateText({ model: model({ deadlineMs: 50 }), prompt: ADDRESS }), /within 50 ms/);
    assert.equal(await streamText({ model: model({ deadlineMs: 50, onError }), prompt: ADDRESS }).text, "Done.");
    assert.deepEqual(codes, ["deadline_exceeded", "deadline_exceeded"]);
});

await test("after one failure, no later step of the call waits for memory", async (t) => {
    const url = await peer(t, () => undefined);
    const { model } = await chat(t, [calling("look", "Wait.")], project({ url, key: "dummy", retries: 0 }));
    const errors: unknown[] = [];
    const options = { deadlineMs: 50, onError: (error: unknown) => errors.push(error) };
    const result = await generateText({ model: model(options), prompt: ADDRESS, tools, stopWhen: isStepCount(3) });
    assert.equal(result.text, "Done.");
    // A step that had waited would report a deadline of its own.
    assert.deepEqual([errors.length, new Set(errors).size], [3, 1]);
});

await test("only onError brings a default deadline", async (t) => {
    const url = await peer(t, () => undefined);
    const { model } = await chat(t, [], project({ url, key: "dummy", retries: 0, timeoutMs: 3500 }));
    const failure = (options: Partial<MiddlewareOptions>) =>
        generateText({ model: model({ deadlineMs: undefined, ...options }), prompt: ADDRESS }).then(
            () => assert.fail("the call succeeded"),
            (error: unknown) => (error as WaggleError).message,
        );
    const onError = (error: unknown) => assert.fail(error as Error);
    const [plain, handled] = await Promise.all([failure({}), failure({ onError })]);
    assert.doesNotMatch(plain, /3000 ms/);
    assert.match(handled, /3000 ms/);
});
