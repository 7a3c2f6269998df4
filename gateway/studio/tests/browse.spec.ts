import { randomUUID } from "node:crypto";
import type { Page } from "@playwright/test";
import { Api, createKey } from "./dev-server.ts";
import {
    button,
    choose,
    drawn,
    expect,
    expectAccessible,
    inspector,
    openDetails,
    openPage,
    results,
    show,
    signIn,
    test,
} from "./fixtures.ts";

const rows = (page: Page) => page.getByRole("table", { name: "Notes" }).locator("tbody tr");
const observe = (api: Api, session_id: string, user_message: string, assistant_response = "Understood.") =>
    api.tool("observe_conversation", { project: "p", session_id, user_message, assistant_response });

test("10,000 memories and 200 conversations are paged, filtered, changed and deleted", async ({
    page,
    api,
    dev,
    tenant,
}) => {
    test.setTimeout(400_000);
    const transcripts = Array.from({ length: 400 }, (_, index) => ({
        id: randomUUID(),
        project: "p",
        session_id: `session-${String(index >> 1)}`,
        turn_index: index % 2,
        role: index % 2 ? "assistant" : "user",
        transcript_text: `${index % 2 ? "Reply" : "<context>shell</context>Question"} about topic${String(index >> 1)}x`,
    }));
    const nodes = Array.from({ length: 10_000 }, (_, index) => {
        const content = index === 7 ? "<b>Short</b> reviews suit me" : `Shelf ${String(index)}`;
        const created_at = new Date(Date.UTC(2025, 0, 1, 0, index)).toISOString();
        const node_type = index === 7 ? "preference" : "fact";
        return {
            id: randomUUID(),
            project: "p",
            label: content,
            content,
            node_type,
            created_at,
            updated_at: created_at,
        };
    });
    await api.call("POST", "/api/graph/import", { schema_version: 7, nodes, edges: [], transcripts });
    await signIn(page, api, "#page=memories");
    const status = page.getByText(/^Page \d/);
    await expect(rows(page).first()).toContainText("Shelf 9999");
    await expectAccessible(page);
    for (let number = 1; number < 100; number++) {
        await page.getByText(`Page ${String(number)}: 100 notes`).waitFor();
        await page.locator("button", { hasText: "Next" }).dispatchEvent("click");
    }
    await expect(rows(page).last()).toContainText("Shelf 0");
    await expect(button(page, "Next")).toBeDisabled();

    await page.getByLabel("Kind").selectOption("preference");
    await expect(rows(page)).toHaveText([/<b>Short<\/b> reviews/]);
    await page.getByLabel("Select <b>Short").check();
    await button(page, "Retire selected").click();
    await button(page, "Retire them").click();
    await expect(status).toHaveText("Page 1: 0 notes");
    await page.getByLabel("Include closed").check();
    await expect(rows(page)).toHaveText([/closed/]);

    await page.getByLabel("Kind").selectOption("All kinds");
    await page.getByLabel("Order").selectOption("Oldest first");
    await expect(rows(page).first()).toContainText("Shelf 0");
    await page.getByLabel("Select this page").check();
    await button(page, "Delete selected").click();
    await button(page, "Delete them").click();
    await expect(rows(page).first()).toContainText("Shelf 100", { timeout: 90_000 });
    expect((await api.tool("get_stats", {})).total_nodes).toBe(9900);

    await show(page, "Chats");
    await button(page, "Load older chats").click();
    await expect(page.getByText("200 chats")).toBeVisible();
    for (let step = 0; step < 3; step++) await button(page, "Next").click();
    await expect(button(page, "Next")).toBeDisabled();
    await page.getByLabel("Filter by title").fill("topic42x");
    await page.getByRole("link", { name: /^Question about topic42x/ }).click();
    await expect(page.getByRole("list", { name: "Turns" })).toContainText("Reply about topic42x");
    await expectAccessible(page);
    await choose(page, "Delete conversation");
    await button(page, "Delete it").click();
    await button(page, "Load older chats").click();
    await expect(page.getByText("199 chats")).toBeVisible();
    const exported = await (await api.fetch("GET", "/api/graph/export")).text();
    expect([exported.includes("topic42x"), exported.includes("topic43x")]).toEqual([false, true]);

    await button(page, "Sign out").click();
    await signIn(page, await createKey(dev, tenant, ["graph:read"]), "#page=conversations&of=p&session=session-43");
    await expect(page.getByText("Reply about topic43x")).toBeVisible();
    await expect(page.getByRole("button", { name: /^Actions/ })).toHaveCount(0);
    await page.getByRole("link", { name: "All chats" }).click();
    for (const name of ["Chats", "Notes"]) {
        await show(page, name);
        await expect(button(page, "Next")).toBeEnabled();
        await expect(page.getByRole("button", { name: /^(Delete|Retire|Add|Actions)/ })).toHaveCount(0);
    }
    // The embedding of the rest would slow the tests after this one.
    await new Api(dev.adminUrl, dev.operatorKey).call("DELETE", `/api/admin/tenants/${tenant}?confirm=${tenant}`);
});

test("the reader shows a message as it was said, and markup in it stays text", async ({ page, api }) => {
    const attack =
        "<img src=x class=injected onerror=alert(1)> [run](javascript:alert(1)) ![pixel](https://example.org/p.png)";
    await observe(
        api,
        "s",
        attack,
        "## Plan\n\n- **first** & `a<b`\n- [docs](https://example.org/docs)\n\n| a |\n|---|\n| 1 |\n\n<script>alert(1)</script>",
    );
    await signIn(page, api, "#page=conversations&of=p&session=s");
    const turns = page.getByRole("list", { name: "Turns" });
    await expect(turns).toContainText("## Plan - **first** &");
    await expect(turns).toContainText("[docs](https://example.org/docs)");
    await expect(turns).toContainText(attack);
    await expect(turns).toContainText("<script>alert(1)</script>");
    await expect(turns.locator("img, script")).toHaveCount(0);
    await expect(turns).toContainText("User · test");
    await expectAccessible(page);
    await choose(turns, "Delete turn");
    await button(page, "Delete it").click();
    await expect(turns).not.toContainText("injected");
});

test("memories are joined through their conversation, and deleted with their source", async ({ page, api }) => {
    await observe(api, "s", "We decided to use PostgreSQL for orders.");
    await observe(api, "s", "I prefer tea in the morning.");
    await observe(api, "s", "Invoices must never be deleted.");
    await signIn(page, api, "#page=graph");
    const canvas = page.getByRole("img", { name: "Graph of" });
    await expect(results(page).first()).toBeVisible();
    const hub = await drawn(canvas, JSON.stringify(["p", "s"]));
    await canvas.click(hub);
    await expect(page.getByRole("list", { name: "Turns" })).toContainText("tea in the morning");

    await openPage(page, "All projects");
    await rows(page).getByRole("link", { name: "tea in the morning" }).click();
    await openDetails(page);
    await expect(inspector(page).getByRole("img", { name: "Graph of" })).toBeVisible();
    await expectAccessible(page);
    await button(inspector(page), "Delete").click();
    await page.getByLabel("Also delete the source turns").check();
    await button(page, "Delete it").click();
    await expect(page.getByText("Memory and 1 turn deleted.")).toBeVisible();
    const exported = await (await api.fetch("GET", "/api/graph/export")).text();
    expect([exported.includes("tea in"), exported.includes("PostgreSQL")]).toEqual([false, true]);
});

test("what agents see is shown with its reasons, and corrected or retired there", async ({ page, api }) => {
    const decision = await api.store("Orders are kept in PostgreSQL", { project: "p", node_type: "decision" });
    const fact = await api.store("The ferry leaves at dawn", { project: "p" });
    await signIn(page, api, "#page=context&project=p");
    const briefing = page.getByRole("region", { name: "Project page" }).getByRole("listitem");
    await expect(briefing).toContainText([/PostgreSQL/, /ferry/]);
    await choose(briefing.first(), "Evidence");
    await expect(page.getByRole("dialog")).toContainText(/PostgreSQL.*on purpose/);
    await page.keyboard.press("Escape");
    await choose(briefing.first(), "Retire");
    await expect(briefing).toHaveCount(1);
    expect(await api.memory(decision)).toMatchObject({ state: "closed" });

    await page.getByLabel("Prompt", { exact: true }).fill("When does the ferry leave?");
    await page.keyboard.press("Enter");
    const recalled = page.getByRole("region", { name: "With each prompt" }).getByRole("listitem");
    await expect(recalled).toHaveText([/at dawn.*on purpose/]);
    await expectAccessible(page);
    await choose(recalled, "Edit");
    await page.getByLabel("Content").fill("The ferry leaves at noon");
    await button(page, "Save").click();
    await expect(recalled).toHaveText([/at noon/]);
    expect(await api.memory(fact)).toMatchObject({ version: 2 });

    await observe(api, "s", "We use Redis for queues. Always run the linter before committing.");
    await page.getByLabel("Prompt", { exact: true }).fill("Do we use Redis for queues?");
    await page.keyboard.press("Enter");
    await expect(recalled.first()).toContainText("Redis");
    await choose(recalled.first(), "Retire");
    const closed = async () =>
        (await api.graph()).nodes.filter(({ id, state }) => id !== decision && state === "closed");
    await expect.poll(closed).toMatchObject([{ content: expect.stringContaining("Redis") }]);
});

test("a turn or a whole conversation is deleted from a search result", async ({ page, api }) => {
    for (const user_message of ["door code 4417", "safe code 9052"]) {
        await api.tool("observe_conversation", {
            project: "p",
            session_id: "s",
            user_message,
            assistant_response: "Yes.",
        });
    }
    await signIn(page, api, "#project=p&q=code");
    const stored = async () => JSON.stringify(await api.call("GET", "/api/graph/transcripts"));
    for (const [code, what] of [
        ["4417", "turn"],
        ["9052", "conversation"],
    ] as const) {
        expect(await stored()).toContain(code);
        await results(page).getByRole("button").filter({ hasText: code }).click();
        await button(page, `Delete ${what}`).click();
        await expectAccessible(page);
        await button(page, "Delete it").click();
        await expect(page.getByText(`Deleted the ${what}.`)).toBeVisible();
        expect(await stored()).not.toContain(code);
    }
    expect(JSON.stringify(await api.graph()) + (await stored())).not.toMatch(/9052|Yes/);
});
