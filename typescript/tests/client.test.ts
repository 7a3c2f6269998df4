// What an application with end users asks of the client, against a real server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { NotFoundError, type Filters } from "waggle-agent";
import { ADDRESS, project, turns, WHERE } from "./support.ts";

const ids = (found: { id: string }[]) => found.map(({ id }) => id);
const session = { sessionId: 1 };

await test("filters and pages", async () => {
    const ana = project().forUser("ana");
    const food = await ana.add("Ana likes window tables.", { tags: "Food", metadata: { paid: true } });
    const seat = await ana.add("Ana likes window seats on trains.", { kind: "preference", metadata: { paid: 1 } });
    const first = await ana.listPage({ limit: 1 });
    const second = await ana.listPage({ cursor: first.next_cursor });
    assert.deepEqual(ids([...first.memories, ...second.memories]), [seat.id, food.id]);
    for (const filter of [{ tags: "Food" }, { kinds: "fact" }, { metadata: { paid: true } }] satisfies Filters[]) {
        assert.deepEqual(ids(await ana.list(filter)), [food.id]);
        assert.deepEqual(ids(await ana.search("Ana likes window seats", { limit: 1, ...filter })), [food.id]);
    }
    const changed = await ana.update(food.id, undefined, { metadata: { paid: false } });
    assert.deepEqual([changed.content, changed.tags, changed.metadata], [food.content, food.tags, { paid: false }]);
});

await test("times, speakers and the user's header", async (t) => {
    const [ana, saidAt] = [project().forUser("ana"), "2024-03-01T19:30:00.000-03:30"];
    await ana.add("The voucher is valid.", { saidAt: "2020-01-01", expiresAt: new Date("2021-01-01") });
    assert.deepEqual([(await ana.list()).length, (await ana.list({ includeExpired: true })).length], [0, 1]);
    const sent = t.mock.method(globalThis, "fetch");
    process.env.TZ = "America/St_Johns";
    await ana.record(ADDRESS, "Noted.", { ...session, saidAt: new Date(saidAt) });
    const request = sent.mock.calls[0]?.arguments[1];
    assert.ok((request?.body as string).includes(saidAt));
    assert.equal(new Headers(request?.headers).get("waggle-user"), encodeURIComponent(ana.project));
    for (const [found] of [await ana.list(), await ana.search(WHERE)]) {
        assert.deepEqual([found?.speaker, Date.parse(found?.said_at ?? "")], ["user", Date.parse(saidAt)]);
    }
});

await test("users are listed, deleted and erased", async () => {
    const client = project();
    for (const user of [0, 1n, "ana", "Ben"]) await client.forUser(user).record(ADDRESS, "Noted.", session);
    const hashed = (await client.users()).find((user) => user.id.startsWith("h."));
    assert.equal((await client.forUser(hashed ?? "").deleteUser()).deleted_transcripts, 2);
    assert.equal((await client.forUser("1").deleteUser()).deleted_transcripts, 2);
    assert.equal((await client.forUser("ana").eraseUser()).turns, 2);
    assert.deepEqual(ids(await client.users()), ["0"]);
    await assert.rejects(client.deleteUser(), /forUser/);
});

await test("a deleted memory takes its turns along on request", async () => {
    const ana = project().forUser("ana");
    await ana.record(ADDRESS, "Quince Lane, got it.", session);
    await ana.record("I'm allergic to peanuts.", "Noted.", session);
    const [[allergy = "", address = ""], [, echo = ""]] = [
        ids(await ana.list({ withTurns: false })),
        await turns(ana, "transcript_id"),
    ];
    for (const id of [address, echo]) await ana.delete(id, { withTurns: true });
    await ana.delete(allergy);
    assert.deepEqual(await turns(ana), [" ".repeat(24), "Noted."]);
});

await test("the list has the messages that a context quotes", async () => {
    const ana = project().forUser("ana");
    await ana.record("I take sertraline every morning.", "Noted.", session);
    assert.deepEqual(await ana.list({ withTurns: false }), []);
    const [entry, ...others] = await ana.list();
    assert.deepEqual([entry?.content, entry?.source, others], ["I take sertraline every morning.", "turn", []]);
    await ana.delete(entry?.id ?? "", { withTurns: true });
    assert.doesNotMatch(await ana.context("What do I take?"), /sertraline/);
});

await test("a turn works like a memory", async () => {
    const ana = project().forUser("ana");
    await ana.recordMessages(["Ich wohne in Köln.", "Mein Hund heißt Keks."], session);
    const [home = "", dog = ""] = await turns(ana, "transcript_id");
    await assert.rejects(ana.forUser("ben").delete(home), NotFoundError);
    assert.deepEqual(await ana.history(home), [await ana.get(home)]);
    assert.equal((await ana.update(home, "Ich wohne in Bonn.")).source, "memory");
    const [hit] = await ana.search("Hund Keks");
    assert.deepEqual([hit?.id, hit?.source], [dog, "turn"]);
    await ana.delete(dog);
    assert.deepEqual(await turns(ana), []);
});

await test("a server without a route is named as the cause", async (t) => {
    const [ana, real] = [project().forUser("ana"), fetch];
    t.mock.method(globalThis, "fetch", (url: string, options: RequestInit) =>
        real(url.replace(/api\/(search|context|users)/, "api/absent"), options),
    );
    const unsupported = { code: "unsupported", message: /upgrade it, or check the URL/ };
    await assert.rejects(ana.search("plan"), unsupported);
    await assert.rejects(ana.context("plan"), unsupported);
    await assert.rejects(ana.deleteUser(), unsupported);
});

await test("message shapes", async () => {
    const ana = project().forUser("ana");
    const text = (text: string) => ({ type: "text", text });
    for (const reply of [
        null,
        { role: "assistant", content: null, tool_calls: [{ id: "1" }] },
        [text("a"), { type: "image" }, { type: "reasoning", text: "x" }, text("b")],
        { choices: [{ message: { role: "assistant", content: "c" } }] },
        { object: "response", text: {}, output: [{ type: "function_call" }, { role: "assistant", content: "d" }] },
        { role: "model", parts: [{ text: "x", thought: true }, { inlineData: {} }, { text: "e" }] },
    ]) {
        await ana.record({ id: 7, role: "user", parts: [text("Hello")] }, reply, session);
    }
    assert.deepEqual(await turns(ana), ["Hello", "a\nb", "c", "d", "e"]);
});

await test("errors name the argument", async () => {
    const ana = project().forUser("ana");
    const cases: [RegExp, (value: never) => Promise<unknown>, unknown[]][] = [
        [/userId/, async (id) => ana.forUser(id).list(), [true, 1.5, 2 ** 53, {}, null]],
        [/content/, (content) => ana.add(content), [null, 3, " ", "word ".repeat(2 ** 20)]],
        [/tags/, (tags) => ana.add("a", { tags }), [3, [3]]],
        [/metadata/, (metadata) => ana.search("a", { metadata }), [[], new Map(), { a: 1n }, { a: undefined }]],
        [/expiresAt/, (expiresAt) => ana.add("a", { expiresAt }), ["soon", "2030-02-30", 3, new Date(NaN)]],
        [/userMessage/, (said) => ana.record(said, "", session), [3, { a: 1 }, { role: "assistant", content: "a" }]],
        [/assistantResponse/, (reply) => ana.record("a", reply, session), [Promise.resolve("a"), Buffer.from("a")]],
        [/sessionId/, (options) => ana.record("a", "", options), [undefined, { sessionId: {} }]],
        [/messages/, (messages) => ana.recordMessages(messages, session), ["a", [{ role: "usr", content: "a" }]]],
    ];
    for (const [name, call, values] of cases) {
        for (const value of values) await assert.rejects(call(value as never), name);
    }
});

await test("a growing and shrinking history is stored once", async () => {
    const [ana, texts] = [project().forUser("ana"), ["Book it.", "Monday?", "Yes", "At nine?", "Yes", "Done."]];
    const history = texts.map((content, at) => ({ role: at % 2 ? "assistant" : "user", content }));
    for (const end of [1, 4, 6]) await ana.recordMessages(history.slice(0, end), session);
    for (const start of [0, 1, 3, 4]) await ana.recordMessages(history.slice(start), session);
    assert.deepEqual(await turns(ana), texts);
});
