import type { Page } from "@playwright/test";
import { Api, createKey, type Site } from "./dev-server.ts";
import { button, expect, expectAccessible, openPage, signIn, test } from "./fixtures.ts";

const ADMIN = ["graph:read", "graph:write", "admin:write"];
const project = "team/a";

async function holdWrites(site: Site, tenant: string): Promise<void> {
    const policy = '[approvals.namespaces."team/*"]\nhold = true\n';
    await new Api(site.adminUrl, site.operatorKey).call("POST", `/api/admin/policy?tenant_id=${tenant}`, { policy });
}

const expectHeld = (write: Promise<unknown>) => expect(write).rejects.toThrow("pending_approval");
const card = (page: Page, text: string) => page.getByRole("article", { name: "Approval" }).filter({ hasText: text });

test("a held write waits in the inbox until another administrator decides", async ({ page, dev, tenant, api }) => {
    const markup = "<img src=x class=injected onerror=alert(1)>";
    await holdWrites(dev, tenant);
    await expectHeld(api.store(`Refunds need no review ${markup}`, { project }));
    await signIn(page, api, `#page=memories&project=${project}`);
    await button(page, "Add a note").click();
    await page.getByLabel("Text").fill("Invoices are monthly");
    await button(page, "Add").click();
    await expect(page.getByText("Held for approval.")).toBeVisible();
    await expect(page.getByRole("dialog")).toBeHidden();
    await openPage(page, "Inbox 2");
    await expect(card(page, "Invoices")).toContainText("Waiting for an administrator");
    await expect(page.getByRole("button", { name: /Approve|Reject/ })).toHaveCount(0);
    await button(page, "Sign out").click();

    const admin = await createKey(dev, tenant, ADMIN);
    await expectHeld(admin.store("Admins may skip the queue", { project }));
    await signIn(page, admin, "#page=inbox");
    await expect(card(page, "skip the queue").getByRole("button")).toHaveText(["Reject"]);
    await expect(card(page, "Refunds")).toContainText(markup);
    await expectAccessible(page);
    await card(page, "Refunds").getByLabel("Decision note").fill(`Untrue ${markup}`);
    await button(card(page, "Refunds"), "Reject").click();
    await expect(card(page, "Refunds")).toBeHidden();
    expect((await api.graph()).nodes).toEqual([]);
    await button(card(page, "Invoices"), "Approve").click();
    await expect(card(page, "Invoices")).toBeHidden();
    const { author } = await api.tool("memory_capabilities", {});
    expect((await api.graph()).nodes).toMatchObject([{ content: "Invoices are monthly", author }]);

    await page.getByText("Earlier approvals").click();
    const rows = page.getByRole("table", { name: "Earlier approvals" }).getByRole("row");
    await expect(rows).toContainText(["executed", `Untrue ${markup}`]);
    await expect(page.locator(".injected")).toHaveCount(0);
});

test("a long write is read in full, and a decision that has no effect says so", async ({ page, dev, tenant, api }) => {
    const id = await api.store("The office is in Berlin", { project });
    await holdWrites(dev, tenant);
    for (const content of [
        `${"Lisbon is sunny. ".repeat(400)}The end.`,
        "The office is in Porto",
        "The office is in Faro",
    ]) {
        await expectHeld(api.call("PATCH", `/api/graph/nodes/${id}`, { content, expected_version: 1 }));
    }
    const admin = await createKey(dev, tenant, ADMIN);
    await signIn(page, admin, "#page=inbox");
    await expect(card(page, "Porto").getByRole("link")).toHaveText("The office is in Berlin");
    await expect(card(page, "Lisbon").getByRole("button")).toHaveText(["Reject", "Show all of it"]);
    await button(page, "Show all of it").click();
    await button(card(page, "The end."), "Approve").click();
    await expect(card(page, "Lisbon")).toBeHidden();

    await button(card(page, "Porto"), "Approve").click();
    await expect(page.getByRole("alert")).toContainText(/failed: .*version/);
    await expect(card(page, "Porto")).toBeHidden();

    const { approvals } = await admin.call<{ approvals: [{ id: string }] }>("GET", "/api/approvals?status=pending");
    await admin.call("POST", `/api/approvals/${approvals[0].id}`, { decision: "reject" });
    await button(card(page, "Faro"), "Approve").click();
    await expect(page.getByRole("alert")).toContainText("was already rejected");
    await expect(page.getByText("Nothing waits for you")).toBeVisible();
    expect(await api.memory(id)).toMatchObject({ version: 2, content: expect.stringContaining("The end.") });
});
