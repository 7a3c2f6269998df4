// The jobs of a colleague who has a chat app and a phone, and of their administrator.
import { APP_NAME, connectApp } from "./chat-app.ts";
import { Api, createKey } from "./dev-server.ts";
import {
    accept,
    button,
    choose,
    expect,
    expectAccessible,
    expectNoSidewaysScroll,
    openPage,
    openTab,
    PHONE,
    results,
    signIn,
    test,
} from "./fixtures.ts";

const ADMIN = ["graph:read", "graph:write", "admin:read", "admin:write"];

test("an invitation leads to a first call, and a restricted project leaves the colleague's view", async ({
    page,
    otherDevice: admin,
    dev,
    tenant,
    serve,
}) => {
    test.slow();
    const ada = await createKey(dev, tenant, ADMIN, "Ada");
    await ada.store("The senior salary band starts at 88,000 euros.", { project: "payroll" });
    await ada.store("Globex gets a discount.", { project: "sales" });
    const dialog = admin.getByRole("dialog");
    await signIn(admin, ada, "#page=people");
    await button(admin, "Invite").click();
    await dialog.getByLabel("Names").fill("Maria Koch: field\nJonas Weber\tpersonnel\n");
    await button(dialog, "Create links").click();
    await expect(dialog.getByRole("listitem")).toHaveText([/^Maria Koch/, /^Jonas Weber/]);
    await accept(page, await dialog.locator("code").first().innerText());
    await button(dialog, "Done").click();

    await expect(page.getByRole("heading", { level: 1 })).toHaveText("Welcome, Maria Koch");
    await expect(page.locator("body")).not.toContainText(/repositor/i);
    await expectAccessible(page);
    const connect = page.getByRole("region", { name: "Connect an app" });
    await expect(connect.getByRole("status")).not.toContainText("Connected");
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await button(connect, "Copy").click();
    await expect(button(connect, "Copied")).toBeVisible();
    const address = await page.evaluate(() => navigator.clipboard.readText());
    const app = await connectApp(page, address, `${await serve((_, outgoing) => outgoing.end("Back"))}/callback`);
    const ask = async (query: string) =>
        JSON.stringify(await app.callTool({ name: "query_graph", arguments: { query } }));
    expect(await ask("senior salary band")).toContain("88,000");
    await expect(connect.getByRole("status")).toContainText(`Allowed: ${APP_NAME}.`);
    await openPage(page, "payroll");
    await expect(page.getByRole("table", { name: "Notes" })).toContainText("88,000");
    await expect(button(page, "Settings")).toBeHidden();
    const payroll = page.url();

    await openPage(admin, "payroll");
    await button(admin, "Settings").click();
    await dialog.getByLabel("Only members").check();
    await dialog.getByLabel("personnel").check();
    await expectAccessible(admin);
    await button(dialog, "Save").click();
    await expect(admin.getByRole("link", { name: "payroll Only members" })).toBeVisible();
    await openPage(admin, "People");
    await expect(admin.getByRole("row", { name: "Jonas" })).toContainText(/personnel.*payroll/);
    await expect(admin.getByRole("row", { name: "Maria" })).not.toContainText("payroll");

    await expect.poll(() => ask("senior salary band")).not.toContain("88,000");
    expect(await ask("Globex")).toContain("discount");
    await app.close();
    await openPage(page, "Home");
    await expect(page.getByRole("region", { name: "What is new" })).toContainText("Globex");
    await expect(page.locator("body")).not.toContainText(/payroll|88,000/);
    await page.goto(payroll);
    await expect(page.getByRole("heading", { level: 1 })).toHaveText("payroll");
    await expect(page.locator(".spinner")).toHaveCount(0);
    await expect(page.locator("body")).not.toContainText("88,000");
});

test("a signed-in browser approves a phone", async ({ page, otherDevice: phone, dev, tenant }) => {
    const ada = await createKey(dev, tenant, ADMIN, "Ada");
    const { invitation } = await ada.call<{ invitation: string }>("POST", "/api/admin/invitations", { name: "Maria" });
    await accept(page, `${dev.url}/studio/#invitation=${invitation}`);
    await openPage(page, "Sign-ins");
    await button(page, "Add a device").click();

    await phone.setViewportSize(PHONE);
    await phone.goto(await page.getByRole("dialog").locator("code").innerText());
    await button(phone, "Continue with Waggle sign-in").click();
    await button(phone, "Get a code").click();
    const code = await phone.locator("#code").innerText();
    await button(phone, "Allow").click();
    await expect(phone.getByRole("alert")).toContainText("not approved yet");
    await expectAccessible(phone);

    await page.getByLabel("Code", { exact: true }).fill(code);
    await button(page, "Continue").click();
    await expect(page.getByText("You are Maria")).toBeVisible();
    await button(page, "Allow").click();
    await expect(page.getByRole("heading")).toHaveText("Now choose Allow on the other device");
    await button(phone, "Allow").click();
    await expect(phone.getByText("The code was approved by Maria")).toBeVisible();
    await button(phone, "Allow").click();
    await expect(phone.getByRole("heading", { level: 1 })).toHaveText("Welcome, Maria");
    await expectNoSidewaysScroll(phone);
    await openPage(phone, "Sign-ins");
    await expect(button(phone, "End A browser that you added")).toBeVisible();

    await page.goto(`${dev.url}/studio/#page=sign-ins`);
    await button(page, "End A browser that you added").click();
    await button(page, "End sign-in").click();
    await expect(button(page, "End A browser that you added")).toHaveCount(0);
    await phone.reload();
    await expect(button(phone, "Continue with Waggle sign-in")).toBeVisible();
});

test("About me shows what the assistant is told, and deletes it", async ({ page, api }) => {
    const project = ".personal";
    await api.store("Drinks <b>green</b> tea.", { project });
    const user_message = "I manage the DACH accounts and I have two kids.";
    await api.asAgent("observe_conversation", { project, user_message, assistant_response: "Good to know." });
    const briefing = () => api.asAgent("prime_context", { project });
    await expect.poll(briefing).toContain("DACH");
    await signIn(page, api);
    await openPage(page, "About me");
    const lines = page.getByRole("region", { name: "What your assistant is told" }).getByRole("listitem");
    const told = [...(await briefing()).matchAll(/^#\w+ \S+ (?:\[.*?\] )?(.*)$/gm)].map(([, text = ""]) => text);
    await expect(lines.locator("p")).toHaveText(told);
    await expectAccessible(page);

    await choose(lines.filter({ hasText: "DACH" }), "Delete");
    await button(page, "Delete it").click();
    await expect(lines.filter({ hasText: "DACH" })).toHaveCount(0);
    expect(await briefing()).not.toContain("DACH");
    expect(await api.asAgent("query_graph", { project, query: "Which accounts do I manage?" })).not.toContain("DACH");
    await expect(lines.filter({ hasText: "<b>green</b>" })).toBeVisible();
});

test("a note is edited and moved from a search, and Activity shows its deletion", async ({ page, api }) => {
    await api.store("Oscorp needs an order number.", { project: ".personal" });
    await api.asAgent("observe_conversation", {
        project: "sales",
        user_message: "When is the Wonka pilot?",
        assistant_response: "In May.",
    });
    const dialog = page.getByRole("dialog");
    await page.setViewportSize(PHONE);
    await signIn(page, api, "#page=search&q=Oscorp");
    const match = results(page).filter({ hasText: "Oscorp" });
    await choose(match, "Edit");
    await dialog.getByLabel("Content").fill("Oscorp needs two order numbers.");
    await button(dialog, "Save").click();
    await expect(dialog).toBeHidden();
    await choose(match, "Move");
    await dialog.getByRole("combobox").selectOption("sales");
    await button(dialog, "Move").click();
    await expect(dialog).toBeHidden();

    await openPage(page, "sales");
    await button(page, "When is the Wonka pilot?").click();
    await expect(dialog).toContainText("In May.");
    await button(dialog, "Close").click();
    await expectNoSidewaysScroll(page);
    for (const row of [
        page.getByRole("row", { name: "two order numbers" }),
        page.getByRole("list", { name: "Chats" }),
    ]) {
        await choose(row, "Delete");
        await button(dialog, "Delete it").click();
        await expect(row).toBeHidden();
    }
    expect(JSON.stringify(await api.call("GET", "/api/graph/transcripts"))).not.toMatch(/Wonka|In May/);
    await openPage(page, "Activity");
    await expect(page.getByRole("region", { name: "Changes" })).toContainText(/deleted \d+ item.*sales/);
});

test("a service's key is confined to a new, restricted project", async ({ page, dev, tenant }) => {
    const ada = await createKey(dev, tenant, ADMIN, "Ada");
    await ada.store("Globex gets a discount.", { project: "Field Sales" });
    const dialog = page.getByRole("dialog");
    await signIn(page, ada, "#page=people");
    await button(page, "New project").click();
    await dialog.getByLabel("Name", { exact: true }).fill("Pay Roll");
    await dialog.getByLabel("Only members").check();
    await button(dialog, "Create").click();
    await expect(page.getByText("Only members can read this.")).toBeVisible();
    await ada.store("Salaries are paid monthly.", { project: "Pay Roll" });

    await openPage(page, "People");
    await button(page, "New service").click();
    await dialog.getByRole("textbox", { name: "Application" }).fill("Payslips");
    await dialog.getByLabel("Confine it").check();
    await dialog.getByLabel("Pay Roll").check();
    await button(dialog, "Create key").click();
    const service = new Api(dev.url, await dialog.locator(".secret").innerText());
    await expect
        .poll(async () => (await service.graph()).nodes)
        .toMatchObject([{ content: "Salaries are paid monthly." }]);
});

test("Everybody lists nothing that is personal or belongs to a project", async ({ page, api }) => {
    await api.store("The office closes at seven.", { project: ".all" });
    await api.store("Globex gets a discount.", { project: "sales" });
    await api.asAgent("observe_conversation", {
        project: ".personal",
        user_message: "I prefer tea.",
        assistant_response: "Noted.",
    });
    await signIn(page, api);
    await openPage(page, "Everybody");
    await openTab(page, "Contents");
    await expect(page.getByRole("table", { name: "Notes" }).getByRole("link")).toHaveText([/office/]);
    await expect(page.getByText("No chat has been recorded yet.")).toBeVisible();
});
