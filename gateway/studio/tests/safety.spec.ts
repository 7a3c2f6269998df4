import { createKey } from "./dev-server.ts";
import { button, expect, inspector, openDetails, openPage, results, signIn, test } from "./fixtures.ts";

test("a read-only key can change nothing", async ({ page, dev, tenant, api }) => {
    const id = await api.store("We decided to use PostgreSQL", { node_type: "decision", project: "p" });
    const other = await api.store("We decided to use MySQL", { node_type: "decision", project: "p" });
    const state = async () => (await api.graph()).nodes.map(({ id, version, state }) => ({ id, version, state }));
    const before = await state();
    const { edges } = await api.graph();
    const edge = edges[0]?.id ?? "no conflict";
    const reader = await createKey(dev, tenant, ["graph:read"]);
    const writeControls = page.getByRole("button", {
        name: /^(New|Add|Actions|Edit|Link|Delete|Confirm|Keep|Merge|Preview|Import)/,
    });

    await signIn(page, reader, `#memory=${id}`);
    await openDetails(page);
    await expect(button(page, "Expand")).toBeVisible();
    for (const key of "nel") await page.keyboard.press(key);
    await expect(writeControls.or(page.getByRole("dialog"))).toHaveCount(0);
    await page.getByRole("link", { name: "contradicts" }).click();
    await expect(inspector(page)).toContainText("open conflict");
    await expect(writeControls).toHaveCount(0);
    await openPage(page, "Inbox");
    await expect(page.getByRole("article").first()).toBeVisible();
    await expect(writeControls).toHaveCount(0);
    await openPage(page, "Import");
    await expect(page.getByText("Importing needs the scope graph:write")).toBeVisible();
    await expect(writeControls).toHaveCount(0);

    // The gateway refuses each write that Studio can send.
    for (const [method, path, body] of [
        ["POST", "/api/tools/store_node", { label: "a", content: "a", node_type: "fact" }],
        ["POST", "/api/tools/store_edge", { source_id: id, target_id: other, relationship: "relates_to" }],
        ["POST", "/api/tools/resolve_conflict", { edge_id: edge, winner: id }],
        ["POST", "/api/tools/canonicalize_node", { canonical_id: id, node_ids: [other] }],
        ["PATCH", `/api/graph/nodes/${id}`, { content: "a" }],
        ["DELETE", `/api/graph/nodes/${id}`],
        ["PATCH", `/api/graph/edges/${edge}`, { weight: 0.5 }],
        ["DELETE", `/api/graph/edges/${edge}`],
        ["POST", "/api/graph/import"],
    ] as const) {
        expect((await reader.fetch(method, path, body)).status, `${method} ${path}`).toBe(403);
    }
    expect(await state()).toEqual(before);
    expect((await api.graph()).edges).toEqual(edges);
});

test("markup in every stored field stays text", async ({ page, dev, tenant, api }) => {
    const markup = (field: string) => `"><img src=x class=injected onerror=alert(1)>${field}`;
    const scope = { project: markup("project"), agent_id: markup("agent"), session_id: markup("session") };
    const id = await api.store(markup("first"), {
        ...scope,
        label: markup("label"),
        tags: [markup("tag")],
        source_prompt: markup("prompt"),
    });
    const update = {
        content: markup("content"),
        reason: markup("reason"),
        metadata: { note: "<b class=injected>meta" },
    };
    await api.call("PATCH", `/api/graph/nodes/${id}`, update);
    const edge_id = await api.link(id, "contradicts", await api.store(markup("other"), scope));
    const user_message = `We decided to use Redis. ${markup("user")}`;
    await api.tool("observe_conversation", { ...scope, user_message, assistant_response: markup("assistant") });
    await createKey(dev, tenant, ["graph:read"], markup("key"));

    const expectText = async (...fields: string[]) => {
        for (const field of fields) await expect(page.locator("body")).toContainText(markup(field));
        await expect(page.locator(".injected")).toHaveCount(0);
    };
    await signIn(page, api, `#memory=${id}`);
    await openDetails(page);
    await expectText("label", "content", "first", "tag", "prompt", "reason", "project", "agent", "session", "other");
    await expect(inspector(page)).toContainText("<b class=injected>meta");
    for (const name of ["Edit", "Link", "Delete"]) {
        await button(inspector(page), name).click();
        await expect(page.getByRole("dialog")).toBeVisible();
        await expectText();
        await button(page, "Cancel").click();
    }
    await page.getByRole("searchbox").fill(`Redis ${markup("query")}`);
    await page.keyboard.press("Enter");
    await expect(results(page).first()).toBeVisible();
    await expectText("user");
    for (const name of ["Home", "Activity", markup("project"), "Graph"]) {
        await openPage(page, name);
        await expect(page.getByRole("navigation").getByRole("link", { name })).toHaveAttribute("aria-current", "page");
        await expectText("content");
    }
    await page.getByRole("searchbox").fill(`Redis ${markup("query")}`);
    await page.keyboard.press("Enter");
    await expectText("user");
    await results(page).getByRole("link", { name: "Redis" }).first().click();
    await button(page, "Show conversation").click();
    await expectText("user", "assistant", "session");
    await page.keyboard.press("Escape");
    await openPage(page, "Inbox");
    await expect(page.getByRole("article").first()).toBeVisible();
    await expectText("content", "other");
    await api.tool("resolve_conflict", { edge_id, resolution_note: markup("note") });
    await page.goto(`${dev.url}/studio/#link=${edge_id}`);
    await expectText("note");
    await signIn(page, { url: dev.adminUrl, key: dev.operatorKey });
    await expectText("key");
});
