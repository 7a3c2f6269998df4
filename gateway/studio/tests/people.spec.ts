import type { Page } from "@playwright/test";
import { Api, createKey, createTenant, type Site } from "./dev-server.ts";
import {
    button,
    choose,
    expect,
    expectAccessible,
    inspector,
    narrowTo,
    openPage,
    show,
    signIn,
    test,
} from "./fixtures.ts";

const MEMBER = ["graph:read", "graph:write"];
const ADMIN = [...MEMBER, "admin:read", "admin:write"];
const MARKUP = "<img src=x> Bo";

const rows = (page: Page, name: string) => page.getByRole("table", { name, exact: true }).locator("tbody tr");
const select = (page: Page, name: string) => page.getByRole("combobox", { name, exact: true });
const adminLinks = (page: Page) => page.getByRole("navigation").getByRole("link", { name: /Overview|People/ });
const me = (api: Api) =>
    api.call<{ person: { id: string }; kind: string; personal_project?: string }>("GET", "/api/me");

async function keyWith(dev: Site, tenant_id: string, fields: object): Promise<Api> {
    const operator = new Api(dev.adminUrl, dev.operatorKey);
    await createTenant(operator, tenant_id);
    const body = { tenant_id, name: "laptop", scopes: MEMBER, unlimited: true, ...fields };
    return new Api(dev.url, (await operator.call<{ key: string }>("POST", "/api/admin/keys", body)).key);
}

async function expectFitsPhone(page: Page): Promise<void> {
    await page.setViewportSize({ width: 375, height: 700 });
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(375);
}

test("an administrator adds, finds, renames, groups, removes and readmits a person", async ({ page, dev, tenant }) => {
    await signIn(page, await createKey(dev, tenant, ADMIN, "Ada"));
    await openPage(page, "People");
    const people = rows(page, "People");
    const dialog = page.getByRole("dialog");
    await expect(people).toHaveText([/^Ada.*you/]);
    await expect(button(page, "Remove Ada")).toHaveCount(0);

    await button(page, "Add person").click();
    await dialog.getByLabel("Name").fill(MARKUP);
    await dialog.getByLabel("Groups").fill("payments, support");
    await dialog.getByLabel("Attach credentials").fill("nonsense");
    await button(dialog, "Add").click();
    await expect(dialog.getByRole("alert")).toBeVisible();
    await dialog.getByLabel("Attach credentials").fill("user:bo");
    await button(dialog, "Add").click();
    const command = await dialog.getByText(/^waggle key create --person \S+ --name laptop$/).innerText();
    const bo = await keyWith(dev, tenant, { person: command.split(" ")[4] });
    const memory = await bo.store("Invoices are monthly", { project: "p" });
    await button(dialog, "Done").click();
    await expect(people).toHaveCount(2);
    await expectAccessible(page);

    await page.getByLabel("Search people").fill("USER:BO");
    await expect(people.getByRole("link")).toHaveText([MARKUP]);
    await page.getByLabel("Search people").fill("nobody");
    await expect(page.getByText("Nobody matches")).toBeVisible();
    await page.getByLabel("Search people").clear();
    await select(page, "Group").selectOption("payments");
    await expect(people.getByRole("link")).toHaveText([MARKUP]);
    await choose(people, "Edit");
    await dialog.getByLabel("Name").fill("Bo");
    await dialog.getByLabel("Groups").fill("platform");
    await button(dialog, "Save").click();
    await expect(people).toHaveText([/^Ada/, /^Bo.*platform/]);

    await button(page, "Remove Bo").click();
    await button(dialog, "Cancel").click();
    await bo.memory(memory);
    await button(page, "Remove Bo").click();
    await button(dialog, "Remove").click();
    await expect(people.last()).toContainText("removed");
    await expect.poll(async () => (await bo.fetch("GET", "/api/me")).status).toBe(401);
    await expectFitsPhone(page);
    await button(page, "Readmit Bo").click();
    await button(dialog, "Readmit").click();
    await expect(dialog).toContainText("Invite again?");
    await button(dialog, "Cancel").click();
    await expect(people.last()).not.toContainText("removed");
    await people.last().getByRole("link").click();
    await expect(rows(page, "Notes")).toHaveText([/Invoices are monthly.*Bo/]);
});

test("an administrator replaces and withdraws an invitation, and manages an application's key", async ({
    page,
    dev,
    tenant,
}) => {
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    const ada = await createKey(dev, tenant, ADMIN, "Ada");
    await signIn(page, ada, "#page=people");
    await expect(rows(page, "People")).toHaveCount(1);
    await expect(page.locator("main")).not.toContainText((await me(ada)).person.id);
    const dialog = page.getByRole("dialog");
    const copy = async () => {
        await button(dialog, "Copy").click();
        await expect(button(dialog, "Copied")).toBeVisible();
        await button(dialog, "Done").click();
        return page.evaluate(() => navigator.clipboard.readText());
    };
    await button(page, "Invite").click();
    await dialog.getByLabel("Names").fill("Bo");
    await button(dialog, "Create links").click();
    const first = await copy();
    const pending = rows(page, "People").filter({ hasText: "invited until" });
    await choose(pending, "Invite again");
    await button(dialog, "Create link").click();
    const second = await copy();
    expect(second).toContain("#invitation=wgi_");
    expect(second).not.toBe(first);
    await expect(pending).toHaveText([/^Bo/]);

    await button(page, "New service").click();
    await dialog.getByLabel("Application").fill("Shop");
    await dialog.getByLabel("It may also store").uncheck();
    await button(dialog, "Create key").click();
    const shop = new Api(dev.url, await copy());
    expect(await me(shop)).toMatchObject({ kind: "service", scopes: ["graph:read"] });
    const keys = page.getByRole("region", { name: "Services" }).getByRole("listitem");
    await expect(keys).toHaveText([/^ShopReads only/]);
    await expectAccessible(page);
    await button(keys, "Revoke").click();
    await button(dialog, "Revoke").click();
    await expect.poll(async () => (await shop.fetch("GET", "/api/me")).status).toBe(401);

    await choose(pending, "Withdraw invitation");
    await button(dialog, "Withdraw").click();
    await expect(pending).toHaveCount(0);
    await page.goto(second);
    await button(page, "Accept the invitation").click();
    await expect(page.getByRole("alert")).toContainText("used or expired");
});

test("the overview counts a colleague's recall, and shows no personal memory", async ({ page, dev, tenant }) => {
    const ada = await createKey(dev, tenant, ADMIN, "Ada");
    const bo = await createKey(dev, tenant, MEMBER, MARKUP);
    await signIn(page, ada, "#page=overview");
    await expect(page.getByText("Nothing was recalled")).toBeVisible();
    await bo.store("<b>Invoices</b> are monthly", { project: "p" });
    await ada.tool("query_graph", { query: "invoices", project: "p" });
    const { personal_project: project } = await me(bo);
    await bo.store("I have decided to resign", { project });
    await bo.tool("query_graph", { query: "resign", project });

    const counts = (name: string) => rows(page, "Activity").filter({ hasText: name }).getByRole("cell");
    const connected = page.getByRole("region", { name: "Connected" }).getByRole("listitem");
    await expect(async () => {
        await button(page, "Refresh").click();
        await expect(connected).toHaveText([MARKUP, "Ada"], { timeout: 1000 });
        await expect(counts("Everybody").first()).toHaveText("2", { timeout: 1000 });
    }).toPass({ timeout: 40_000 });
    const recalled = rows(page, "Most recalled memories");
    await expect(recalled.getByRole("link")).toHaveText(["<b>Invoices</b> are monthly"]);
    await expect(recalled).toContainText(MARKUP);
    await expect(recalled.getByRole("cell")).toHaveText(["1", "1"]);
    await expect(page.getByText(/^1 of [12] recalled$/)).toBeVisible();
    await expectAccessible(page);

    await select(page, "Period").selectOption("90");
    await expect(counts("Ada")).toHaveCount(92);
    // The total and one day, which need not be today if the test runs at midnight.
    const nonZero = counts("Ada").filter({ hasNotText: /^0$/ });
    await expect(nonZero).toHaveText(["1", "1"]);
    await select(page, "Daily count").selectOption("writes");
    await expect(nonZero).toHaveText(["1"]);
    await expect(counts(MARKUP).nth(1)).toHaveText("2");
    await expectFitsPhone(page);
    await recalled.getByRole("link").click();
    await expect(inspector(page)).toContainText("are monthly");
});

test("a member filters memories and conversations by author, across keys", async ({ page, dev, tenant }) => {
    const ada = await createKey(dev, tenant, MEMBER, "Ada");
    const bo = await createKey(dev, tenant, MEMBER, "Bo");
    const laptop = await keyWith(dev, tenant, { person: (await me(bo)).person.id });
    await ada.store("The office is in Berlin", { project: "p" });
    await bo.store("Invoices are monthly", { project: "p" });
    await laptop.store("Releases go out on Tuesday", { project: "p" });
    await signIn(page, ada, "#page=memories");
    await expect(rows(page, "Notes")).toHaveCount(3);
    await expect(adminLinks(page)).toHaveCount(0);
    await select(page, "Author").selectOption({ label: "Bo" });
    await expect(rows(page, "Notes")).toHaveText([/Releases.*Bo/, /Invoices.*Bo/]);

    for (const [session_id, api] of Object.entries({ first: ada, second: laptop })) {
        await api.tool("observe_conversation", {
            project: "p",
            session_id,
            user_message: `The ${session_id} question`,
            assistant_response: "Understood.",
        });
    }
    await page.reload();
    await show(page, "Chats");
    const conversations = page.getByRole("list", { name: "Chats" }).locator("li:has(a)");
    await expect(conversations).toHaveText([/second question.*Bo/]);
    await select(page, "Author").selectOption({ label: "All authors" });
    await expect(conversations).toHaveText([/Bo/, /Ada/]);
});

test("admin:read changes nobody, and a restricted key sees nobody", async ({ page, dev, tenant }) => {
    await signIn(page, await createKey(dev, tenant, ["graph:read", "admin:read"]), "#page=people");
    await expect(rows(page, "People")).toHaveCount(1);
    await expect(page.getByRole("button", { name: /^(Add|Actions|Remove)/ })).toHaveCount(0);
    await button(page, "Sign out").click();

    await signIn(page, await keyWith(dev, tenant, { scopes: ADMIN, permissions: ["read=team/*"] }), "#page=people");
    await expect(page.getByText("Nothing has changed yet")).toBeVisible();
    await expect(adminLinks(page).or(select(page, "Author")).or(page.getByRole("alert"))).toHaveCount(0);
});

test("a person is warned of their key's expiry, and writes to Personal", async ({ page, dev, tenant }) => {
    const api = await keyWith(dev, tenant, { expires_in_days: 1 });
    await signIn(page, api, "#page=memories");
    await expect(page.getByRole("note")).toContainText(/expire/i);
    await openPage(page, "Graph");
    await narrowTo(page, "Personal");
    await button(page, "New memory").click();
    await expect(page.getByRole("dialog").getByLabel("Project")).toHaveValue("Personal");
    await page.getByLabel("Content").fill("I prefer tea");
    await button(page, "Create").click();
    await expect(inspector(page)).toContainText("About me");
    await expect(page.locator("body")).not.toContainText(".personal/");
    expect((await api.graph()).nodes).toMatchObject([{ project: (await me(api)).personal_project }]);
});

test("claiming a key gives it personal memory", async ({ page, dev }) => {
    await signIn(page, dev, "#page=trash");
    const expectPersonal = async (count: number) => {
        await button(page, "Project: All projects").click();
        await expect(button(page, "Personal")).toHaveCount(count);
    };
    await expectPersonal(0);
    await page.keyboard.press("Escape");
    await button(page, "Claim key").click();
    await button(page, "Only I use this key").click();
    await expect(button(page, "Claim key")).toHaveCount(0);
    await expectPersonal(1);
});

test("the Keys page shows whose a key is, and creates one for a service", async ({ page, dev, tenant }) => {
    const ada = await createKey(dev, tenant, ADMIN, "Ada");
    await keyWith(dev, tenant, { person: (await me(ada)).person.id });
    await signIn(page, { url: dev.adminUrl, key: ada.key });
    await expect(page.getByRole("row", { name: "laptop" })).toContainText(/Ada.*No use recorded/);
    await button(page, "New key").click();
    await page.getByLabel("Name", { exact: true }).fill("ci");
    await page.getByLabel("This is a service").check();
    await button(page, "Create key").click();
    expect((await me(new Api(dev.url, await page.locator(".secret").innerText()))).kind).toBe("service");
});
