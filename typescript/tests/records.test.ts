// Records, speakers and filters.
import assert from "node:assert/strict";
import { test } from "node:test";
import { project, turns } from "./support.ts";

const NOTED = { role: "assistant", content: "Noted." };
const ids = (memories: { id: string }[]) => memories.map((memory) => memory.id);

await test("equal texts of two orders stay apart, and the server filters them", async () => {
    const ana = project().forUser("ana");
    const first = await ana.add("The box was wet.", { metadata: { order: 1 } });
    const second = await ana.add("The box was wet.", { metadata: { order: 2 } });
    const filters = { order: { gt: 1 } };
    assert.deepEqual(ids(await ana.list({ filters })), [second.id]);
    assert.deepEqual(ids(await ana.search("box", { filters })), [second.id]);
    assert.deepEqual(ids((await ana.listPage({ limit: 1, metadata: { order: 1 } })).memories), [first.id]);
    await assert.rejects(ana.list({ metadata: filters }), /filters/);
});

await test("a permanent write gains no expiry, and an expiry can be removed", async () => {
    const ana = project().forUser("ana");
    const { id } = await ana.add("Has a pass.", { expiresAt: "2999-01-01" });
    assert.equal((await ana.add("Has a pass.")).valid_to, undefined);
    assert.equal((await ana.update(id, null, { removeExpiry: true })).valid_to, undefined);
});

await test("the profile has speakers, their dates and each fact, and no list of the assistant", async () => {
    const ana = project().forUser("ana");
    await ana.record({ role: "user", name: "Ben", content: "I live in Graz." }, "Booked:\n- **Seat Number:** 4A", {
        sessionId: 1,
    });
    await ana.add("Plays chess", { saidAt: "2026-03-01T01:00:00+09:00" });
    await ana.add("Brother plays chess");
    assert.match(await ana.context(), /Ben: I live in Graz/);
    assert.match(await ana.context(), /2026-03-01 Plays chess/);
    assert.doesNotMatch(JSON.stringify(await ana.list()), /Seat/);
});

await test("nothing is dropped silently", async () => {
    const ana = project().forUser("ana");
    await assert.rejects(ana.recordMessages([{ role: "user", body: "I row." }], { sessionId: 1 }), /messages\[0\]/);
    const messages = [{ role: "user", blocks: [{ block_type: "text", text: "It is password=Sloe4Rowan77" }] }, NOTED];
    await ana.recordMessages(messages, { sessionId: 1 });
    assert.doesNotMatch((await turns(ana)).join(), /Sloe4/);
    assert.equal((await ana.deleteSession(1)).deleted_transcripts, 2);
    assert.match((await ana.recordMessages(messages, { sessionId: 1 })).warnings.join(), /cleared/);
});

await test("a search can keep to one agent, and a burst waits for its turn", async () => {
    const ana = project({ agentId: "travel", retries: 0 }).forUser("ana");
    const { id } = await ana.add("Prefers trains.");
    assert.deepEqual(await ana.search("trains", { agentId: "billing" }), []);
    const burst = Array.from({ length: 150 }, () => ana.search("trains", { agentId: "travel" }));
    for (const found of await Promise.all(burst)) assert.deepEqual(ids(found), [id]);
});
