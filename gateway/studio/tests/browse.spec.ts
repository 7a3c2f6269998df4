import { createKey } from "./dev-server.ts";
import { button, expect, expectAccessible, openPage, results, signIn, test } from "./fixtures.ts";

test("a large project is paged, filtered by the server, and changed in bulk", async ({ page, api, dev, tenant }) => {
    await api.store("<b>Short</b> reviews suit me", { node_type: "preference" });
    for (let shelf = 0; shelf < 110; shelf++) await api.store(`Shelf ${shelf} holds ${shelf + 7} crates`);
    await signIn(page, api);
    await button(page, "preference").click();
    await expect(results(page)).toHaveText([/<b>Short<\/b> reviews/]);

    await openPage(page, "Memories");
    const status = page.getByRole("main").getByRole("status");
    for (const shown of ["Page 1: 50", "Page 2: 50"]) {
        await expect(status).toContainText(shown);
        await button(page, "Next").click();
    }
    await expect(status).toHaveText("Page 3: 11 memories");
    await expect(button(page, "Next")).toBeDisabled();
    await expectAccessible(page);
    await page.getByLabel("Select this page").check();
    await button(page, "Delete selected").click();
    await button(page, "Delete them").click();
    await expect(status).toHaveText("Page 3: 0 memories");
    expect((await api.tool("get_stats", {})).total_nodes).toBe(100);

    await page.getByLabel("Type").selectOption("preference");
    await page.getByLabel("Select <b>Short").check();
    await button(page, "Close selected").click();
    await button(page, "Close them").click();
    await expect(status).toHaveText("Page 1: 0 memories");
    await page.getByLabel("Include closed").check();
    await expect(page.getByRole("row").last()).toContainText("closed");

    await button(page, "Sign out").click();
    await signIn(page, await createKey(dev, tenant, ["graph:read"]), "#page=memories");
    await expect(status).toContainText("Page 1: 50");
    await expect(button(page, "Delete selected")).toHaveCount(0);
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
        await button(page, "Delete permanently").click();
        await expect(page.getByText(`Deleted the ${what}.`)).toBeVisible();
        expect(await stored()).not.toContain(code);
    }
    expect(JSON.stringify(await api.graph()) + (await stored())).not.toMatch(/9052|Yes/);
});
