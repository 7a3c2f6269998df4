// What a company needs once it has services, their keys and their floods of notes.
import { Api, createKey } from "./dev-server.ts";
import { button, choose, expect, expectAccessible, openPage, signIn, test } from "./fixtures.ts";

const ADMINISTRATOR = ["graph:read", "graph:write", "admin:read", "admin:write"];

test("a key that ends waits on Home until the same service has a new one", async ({ page, dev, tenant }) => {
    const ada = await createKey(dev, tenant, ADMINISTRATOR);
    const limits = { scopes: ["graph:read", "graph:write"], permissions: ["write=support"] };
    await ada.call("POST", "/api/admin/service-keys", { name: "sync", ...limits, expires_in_days: 5 });
    await signIn(page, ada, "#page=home");
    await page.getByRole("link", { name: /The key of sync ends on/ }).click();
    const dialog = page.getByRole("dialog");
    await button(page, "New service").click();
    await dialog.getByRole("textbox", { name: "Application" }).fill("Sync");
    await button(dialog, "Create key").click();
    await expect(dialog.getByRole("alert")).toContainText("has this name already");
    await button(dialog, "Cancel").click();

    const services = page.getByRole("region", { name: "Services" }).getByRole("listitem");
    await button(services, "Renew").click();
    await expect(dialog).toContainText("Both keys work until");
    await dialog.getByLabel("Expires in days").fill("90");
    await button(dialog, "Create key").click();
    const renewed = new Api(dev.url, await dialog.locator(".secret").innerText());
    await renewed.store("Ticket 1 is open.", { project: "support" });
    await expect(renewed.store("Ticket 2 is open.", { project: "sales" })).rejects.toThrow();
    await button(dialog, "Done").click();
    await expect(services).toHaveText([/in support.*in support/]);
    await expectAccessible(page);
    await openPage(page, "Home");
    await expect(page.getByText("Ticket 1 is open.")).toBeVisible();
    await expect(page.getByText("Waiting for you")).toBeHidden();
});

test("a flood of notes is one line, goes in one action and returns in one", async ({ page, api, dev, tenant }) => {
    const old = await api.store("The pilot starts in January.", { project: "support" });
    await api.store("The pilot starts in February.", { project: "support", supersedes: [old] });
    const agent = await createKey(dev, tenant, ["graph:read", "graph:write"]);
    for (let number = 100; number < 205; number++)
        await agent.store(`Ticket ${number} is open.`, { project: "tickets" });
    await signIn(page, api, "#page=home");
    const news = page.getByRole("region", { name: "What is new" });
    await expect(news.getByRole("listitem")).toHaveText([/changed 105 notes/, /replaced.*February.*January/]);
    await expect(news.locator("del")).toHaveText("The pilot starts in January.");
    await news.getByText("and 104 more").click();
    await expect(news.getByText("Ticket 150 is open.")).toBeVisible();

    await page.goto(`${api.url}/studio/#page=memories&project=tickets`);
    await button(page, "Select all that match").click();
    await expect(page.getByText("105 selected")).toBeVisible();
    await button(page, "Delete selected").click();
    await button(page, "Delete them").click();
    const total = async () => (await api.tool("get_stats", { project: "tickets" })).total_nodes;
    await expect.poll(total, { timeout: 90_000 }).toBe(0);
    await page.goto(`${api.url}/studio/#page=trash`);
    await choose(page.getByRole("row").nth(3), "Restore the notes deleted around it");
    await button(page, "Restore them").click();
    await expect.poll(total, { timeout: 90_000 }).toBe(105);
});
