import type { Page } from "@playwright/test";
import { Api, createKey } from "./dev-server.ts";
import { button, choose, expect, expectAccessible, inspector, narrowTo, openPage, signIn, test } from "./fixtures.ts";

const ADMIN = ["graph:read", "graph:write", "admin:read", "admin:write"];
const rows = (page: Page) => page.getByRole("table", { name: "Trash" }).locator("tbody tr");
const remove = (api: Api, id: string) => api.call("DELETE", `/api/graph/nodes/${id}`);

test("a memory and a link come back under their IDs", async ({ page, api }) => {
    const id = await api.store("Billing deploys on <b>Fridays</b>", { project: "shop" });
    const link = await api.link(id, "depends_on", await api.store("The office is in Berlin", { project: "shop" }));
    await api.call("DELETE", `/api/graph/edges/${link}`);
    await signIn(page, api, `#memory=${id}`);
    await button(inspector(page), "Delete").click();
    await expect(page.getByRole("dialog")).toContainText("can be undone on the Trash page for 14 days");
    await button(page, "Delete it").click();
    await openPage(page, "Trash");
    await expect(rows(page)).toContainText(["<b>Fridays</b>", "depends_on"]);
    await expect(button(page, "Empty trash")).toBeHidden();
    await expectAccessible(page);

    await button(rows(page).last(), "Restore").click();
    await expect(page.getByText("Restored nothing. 1 link stays")).toBeVisible();
    await button(rows(page).first(), "Restore").click();
    await expect(rows(page)).toHaveCount(1);
    await button(page, "Restore").click();
    await expect(page.getByText("Nothing to restore")).toBeVisible();
    expect((await api.graph()).edges).toContainEqual(expect.objectContaining({ id: link, source_id: id }));
});

test("Undo brings back a note that was deleted in its view or in a list", async ({ page, api }) => {
    const id = await api.store("Billing deploys on Fridays", { project: "shop" });
    const deleteAndUndo = async () => {
        await button(page, "Delete it").click();
        await button(page, "Undo").click();
        await expect(page.locator(".toast")).toHaveText("Restored 1 note.");
        expect(await api.memory(id)).toMatchObject({ content: "Billing deploys on Fridays" });
    };
    await signIn(page, api, `#memory=${id}`);
    await button(inspector(page), "Delete").click();
    await deleteAndUndo();

    await page.evaluate(() => (location.hash = "#page=search&q=billing&project=shop"));
    await choose(page, "Delete", /^Actions for Billing/);
    await deleteAndUndo();
});

test("a cleared project is paged, and restored as one batch in several steps", async ({ page, dev, tenant }) => {
    test.slow();
    const api = await createKey(dev, tenant, ADMIN);
    for (let n = 0; n < 51; n++) {
        await Promise.all(
            Array.from({ length: 10 }, (_, m) => api.store(`Invoice ${n * 10 + m} is paid`, { project: "shop" })),
        );
    }
    await api.tool("clear_project", { project: "shop", confirm: true });
    await remove(api, await api.store("The office is in Berlin"));
    await signIn(page, api, "#page=trash");
    await expect(rows(page)).toHaveCount(50);
    await button(page, "Next").click();
    await expect(rows(page).first()).toContainText("Cleared by");
    await button(page, "Previous").click();
    await expect(rows(page).first()).toContainText("Berlin");
    await choose(rows(page).nth(1), "Restore all that went with it");
    await expectAccessible(page);
    await button(page.getByRole("dialog"), "Restore all").click();
    await expect(page.getByText("Restored 510 memories.")).toBeVisible();
    await expect(rows(page)).toHaveText([/Berlin/]);
});

test("a conversation is one row, and comes back whole on a phone", async ({ page, api }) => {
    const scope = { project: "shop", session_id: "s" };
    for (let n = 0; n < 30; n++)
        await api.tool("observe_conversation", {
            ...scope,
            user_message: `step ${n}?`,
            assistant_response: `Done ${n}.`,
        });
    await api.tool("clear_session", { ...scope, confirm: true });
    await remove(api, await api.store("The office is in Berlin"));
    await page.setViewportSize({ width: 390, height: 800 });
    await signIn(page, api, "#page=trash");
    await expect(rows(page)).toHaveText([/Berlin/, /60 turns/]);
    await expect(button(rows(page).last(), "Restore")).toBeInViewport({ ratio: 1 });
    await button(rows(page).last(), "Restore").click();
    await expect(rows(page)).toHaveText([/Berlin/]);
    expect((await api.call("GET", "/api/graph/transcripts?limit=100")).transcripts).toHaveLength(60);
});

test("emptying asks first, and keeps to the selected project", async ({ page, dev, tenant }) => {
    const api = await createKey(dev, tenant, ADMIN);
    for (const project of ["shop", "blog"]) await remove(api, await api.store(`About the ${project}`, { project }));
    await signIn(page, api, "#page=trash&project=shop");
    await button(page, "Empty trash").click();
    await expect(page.getByRole("dialog")).toContainText("in “shop” becomes final");
    await button(page, "Cancel").click();
    expect((await api.call("GET", "/api/trash")).items).toHaveLength(2);
    await button(page, "Empty trash").click();
    await button(page, "Delete permanently").click();
    await expect(page.getByText("Permanently deleted 1 memory.")).toBeVisible();
    await narrowTo(page, "All projects");
    await expect(rows(page)).toHaveText([/blog/]);
});

test("a person empties the trash of their personal project", async ({ page, api }) => {
    await remove(api, await api.store("I like tea", { project: ".personal" }));
    await signIn(page, api, "#page=trash");
    await narrowTo(page, "Personal");
    await button(page, "Empty trash").click();
    await button(page, "Delete permanently").click();
    await expect(page.getByText("Permanently deleted 1 memory.")).toBeVisible();
});

test("a delete dialog promises only what the project's trash does", async ({ page, api, dev, tenant }) => {
    const policy = '[trash.namespaces."scratch/*"]\ndays = 0\n';
    await new Api(dev.adminUrl, dev.operatorKey).call("POST", `/api/admin/policy?tenant_id=${tenant}`, { policy });
    await api.store("The office is in Berlin");
    await signIn(page, api, `#memory=${await api.store("A draft", { project: "scratch/a" })}`);
    const expectNote = async (note: string, opener = "Delete selected") => {
        await button(page, opener).click();
        await expect(page.getByRole("dialog")).toContainText(note);
        await button(page, "Cancel").click();
    };
    await expectNote("This cannot be undone", "Delete");
    await button(page, "Close inspector").click();
    for (const row of [0, 1]) await page.getByRole("table").getByRole("checkbox").nth(row).check();
    await expectNote("Part of this cannot be undone");
    await page.route("**/api/trash?*", (route) => route.fulfill({ status: 502 }));
    await expectNote("may be permanent");
});

test("a message and a note each follow the trash of their own project", async ({ page, api, dev, tenant }) => {
    const policy = '[trash.namespaces."scratch/*"]\ndays = 0\n';
    await new Api(dev.adminUrl, dev.operatorKey).call("POST", `/api/admin/policy?tenant_id=${tenant}`, { policy });
    const id = await api.store("The Wonka contact is Dr Rossi", { project: "shop" });
    await api.asAgent("observe_conversation", {
        project: "scratch/a",
        user_message: "so is the Wonka contact still Dr Rossi?",
        assistant_response: "Noted.",
    });
    await signIn(page, api, `#memory=${id}`);
    await button(page, "Delete").click();
    await expect(page.getByRole("dialog")).toContainText("This can be undone");
    await expect(page.getByRole("region", { name: "Also said" })).toContainText("This cannot be undone");
});

test("undoing a selection passes over a note that is not in the trash", async ({ page, api }) => {
    const first = await api.store("The office is in Berlin");
    const second = await api.store("Invoices are due in thirty days");
    await signIn(page, api, "#page=memories");
    for (const name of ["Berlin", "Invoices"]) await page.getByRole("row", { name }).getByRole("checkbox").check();
    await button(page, "Delete selected").click();
    await button(page, "Delete them").click();
    await expect(page.getByText("Deleted 2 memories.")).toBeVisible();
    await api.call("POST", "/api/trash/restore", { id: first });
    await button(page, "Undo").click();
    await expect(page.getByText("Restored 1 note. Not in the trash: 1 note.")).toBeVisible();
    expect(await api.memory(second)).toMatchObject({ state: "current" });
    await expect(page.getByRole("row", { name: "Invoices" })).toBeVisible();
});
