import { Api, createKey } from "./dev-server.ts";
import { button, expect, expectAccessible, openPage, signIn, test } from "./fixtures.ts";

test("a tenant's admin creates and revokes a key, but cannot see the cluster", async ({ page, dev, tenant }) => {
    const { key } = await createKey(dev, tenant, ["graph:read", "admin:read", "admin:write"]);
    await signIn(page, { url: dev.adminUrl, key });
    await button(page, "New key").click();
    await page.getByLabel("Name", { exact: true }).fill("reporting");
    await page.getByLabel("graph:write").uncheck();
    await button(page, "Create key").click();
    const created = new Api(dev.url, await page.locator(".secret").innerText());
    expect(await created.tool("memory_capabilities", {})).toMatchObject({ tenant_id: tenant, scopes: ["graph:read"] });
    await button(page, "Done").click();
    await expect(page.getByRole("rowheader")).toContainText(["reporting", "test"]);
    await expectAccessible(page);

    const row = page.getByRole("row", { name: "reporting" });
    await button(row, "Revoke").click();
    await button(page, "Revoke key").click();
    await expect(row).toContainText("revoked");
    expect((await created.fetch("GET", "/api/graph")).status).toBe(401);

    await openPage(page, "Cluster");
    await expect(page.getByText("This page needs an operator key")).toBeVisible();
});

test("a key with namespace permissions is created, and can manage keys itself", async ({ page, dev, tenant, api }) => {
    await api.store("Invoices are monthly", { project: "team/pay" });
    await api.store("The office is in Berlin");
    await signIn(page, { url: dev.adminUrl, key: dev.operatorKey });
    await button(page, "New key").click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Name", { exact: true }).fill("payments");
    await dialog.getByLabel("Tenant").fill(tenant);
    await dialog.getByLabel("admin:read").check();
    await dialog.getByLabel("Namespace permissions").fill("own=team");
    await button(page, "Create key").click();
    await expect(dialog.getByRole("alert")).toContainText("permissions");
    await dialog.getByLabel("Namespace permissions").fill("read=team/*, write=team/pay");
    await button(page, "Create key").click();
    const key = await page.locator(".secret").innerText();
    await button(page, "Done").click();
    await button(page, "Sign out").click();

    await signIn(page, { url: dev.adminUrl, key });
    await expect(page.getByRole("rowheader")).toContainText(["payments"]);
    await expect(page.getByRole("row", { name: "payments" })).toContainText(/read=team\/\*.*write=team\/pay/);
    await signIn(page, { url: dev.url, key }, "#page=memories");
    await expect(page.getByRole("table").getByRole("link")).toHaveText([/Invoices/]);
    await openPage(page, "Inbox");
    await expect(page.getByText("Nothing waits for you")).toBeVisible();
    await expect(page.locator(".spinner")).toHaveCount(0);
    await expect(page.getByRole("alert")).toHaveCount(0);
});

test("an operator sees nodes, shards and peers with their lag", async ({ page, dev }) => {
    await signIn(page, { url: dev.adminUrl, key: dev.operatorKey }, "#page=cluster");
    const firstRow = (name: string) => page.getByRole("table", { name }).getByRole("row").nth(1);
    await expect(firstRow("Nodes")).toContainText("active");
    await expect(firstRow("Busiest keys")).toContainText("key:");
    await expect(firstRow("Shards")).toContainText("node 1: 0");
    await expect(firstRow("Peers")).toContainText(/^site-2connected.*0 records, 0\.0 s/);
    await expectAccessible(page);
});
