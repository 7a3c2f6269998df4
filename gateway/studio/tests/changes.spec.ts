// A change says who will read it, and can be undone or asks first.
import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { Api, createKey, type Site } from "./dev-server.ts";
import { file } from "./files.ts";
import { button, choose, expect, inspector, openPage, signIn, test } from "./fixtures.ts";

const MEMBER = ["graph:read", "graph:write"];
const project = "sales";
const dialog = (page: Page) => page.getByRole("dialog");
const toast = (page: Page) => page.locator(".toast");

/** An administrator of a tenant that lists only these projects. */
async function administrator(dev: Site, tenant_id: string, listed: string[], name = "Ana"): Promise<Api> {
    const operator = new Api(dev.adminUrl, dev.operatorKey);
    await operator.call("POST", "/api/admin/tenants", { tenant_id });
    const changes = listed.map((name) => ({ action: "add", name }));
    if (changes.length)
        await operator.call("POST", `/api/admin/projects?tenant_id=${tenant_id}`, { changes, create: true });
    return createKey(dev, tenant_id, [...MEMBER, "admin:read", "admin:write"], name);
}

async function accessOf(api: Api): Promise<Record<string, string>> {
    const { projects } = await api.call<{ projects: { name: string; access: string; listed: boolean }[] }>(
        "GET",
        "/api/admin/projects",
    );
    return Object.fromEntries(projects.filter(({ listed }) => listed).map(({ name, access }) => [name, access]));
}

test("the set-up only adds, keeps a choice, and restricts before it invites", async ({ page, dev, tenant }) => {
    const ana = await administrator(dev, tenant, ["sales"]);
    await signIn(page, ana, "#page=setup");
    await expect(page.getByRole("list", { name: "Listed projects" })).toContainText("sales is listed");
    const projects = page.getByRole("textbox", { name: "Projects" });
    await projects.fill("marketing\nhr");
    await page.getByRole("group", { name: "Who has access to hr" }).getByLabel("Only members").check();
    await projects.fill("marketing\npeople");
    await projects.fill("legal\nmarketing\npeople");
    await page.getByLabel("Colleagues").fill("Ben");
    await page.route("**/api/admin/invitations", (route) => route.abort());
    await button(page, "Save and invite").click();
    await expect(page.getByRole("alert")).toContainText("unreachable");
    expect(await accessOf(ana)).toEqual({ sales: "open", legal: "open", marketing: "open", people: "restricted" });
    await page.unroute("**/api/admin/invitations");
    await button(page, "Save and invite").click();
    await expect(page.getByRole("list", { name: "Invitations" })).toContainText("Ben");
});

test("the set-up describes a listed project, and asks before typed text is lost", async ({ page, dev, tenant }) => {
    const ana = await administrator(dev, tenant, ["sales"]);
    await signIn(page, ana, "#page=home");
    await page.evaluate(() => (location.hash = "#page=setup"));
    const projects = page.getByRole("textbox", { name: "Projects" });
    await projects.pressSequentially("sales: Prices");
    const asked: string[] = [];
    page.on("dialog", (question) => {
        asked.push(question.type());
        void question.dismiss();
    });
    await page.evaluate(() => history.back());
    await expect.poll(() => asked).toEqual(["confirm"]);
    await expect(page).toHaveURL(/page=setup/);
    await page.evaluate(() => location.reload());
    await expect.poll(() => asked).toEqual(["confirm", "beforeunload"]);
    await expect(projects).toHaveValue("sales: Prices");
    await button(page, "Save and invite").click();
    await page.getByRole("link", { name: "connect your own app" }).click();
    await expect(page).toHaveURL(/page=home/);
    expect(asked).toHaveLength(2);
    expect(JSON.stringify(await ana.call("GET", "/api/admin/projects"))).toContain('"description":"Prices"');
});

test("an export of all projects names and offers those that it leaves out", async ({ page, dev, tenant }) => {
    const ana = await administrator(dev, tenant, ["sales", "hr"]);
    await ana.call("POST", "/api/admin/projects/members", { name: "hr", add: ["Ana"] });
    await ana.call("POST", "/api/graph/nodes", {
        project: "hr",
        node_type: "fact",
        label: "Pay",
        content: "Pay rises in May.",
    });
    await signIn(page, ana, "#page=transfer");
    await expect(page.getByText("leaves out every project that only members read")).toBeVisible();
    const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export hr separately").click()]);
    expect(readFileSync(await download.path(), "utf8")).toContain("Pay rises in May.");
});

test("an import names each project with its readers, and offers to list one", async ({ page, dev, tenant }) => {
    const source = await createKey(dev, `${tenant}-old`, MEMBER);
    await source.store("Returns take 30 days.", { project: "shop" });
    await source.store("Globex gets a discount.", { project });
    const content = await (await source.fetch("GET", "/api/graph/export")).text();
    await signIn(page, await administrator(dev, tenant, [project]), "#page=transfer");
    await page.getByLabel("File", { exact: true }).setInputFiles(file("old.json", content));
    await button(page, "Preview").click();
    const readers = page.getByRole("list", { name: "Readers" }).getByRole("listitem");
    await expect(readers).toContainText([/sales: Everybody can read/, /shop: It is not listed/]);
    await button(page, "List it").click();
    await dialog(page).getByLabel("Only members").check();
    await button(dialog(page), "Create").click();
    await expect(dialog(page)).toBeHidden();
    await button(page, "Preview").click();
    await expect(readers).toContainText([/sales/, /shop: Only members/]);
    await expect(button(page, "Import")).toBeVisible();
});

test("a new note says that a misspelt project makes it personal", async ({ page, dev, tenant }) => {
    await signIn(page, await administrator(dev, tenant, [project]), "#page=memories");
    await button(page, "Add a note").click();
    await expect(dialog(page)).toContainText("Only you will read this, because it has no project.");
    await dialog(page).getByLabel("Project").fill("slaes");
    await expect(dialog(page)).toContainText("“slaes” is not a listed project");
    await dialog(page).getByLabel("Project").fill("sales");
    await expect(dialog(page)).toContainText("Everybody can read and change this.");
});

test("a drop on an open upload asks first", async ({ page, api }) => {
    await api.call("POST", "/api/sources/import", {
        project,
        source: "Uploads",
        files: [{ path: "a.md", text: "Old text." }],
    });
    await signIn(page, api, `#page=contents&project=${project}&source=Uploads&document=a.md`);
    await expect(button(page, "Replace")).toBeVisible();
    const dataTransfer = await page.evaluateHandle(() => {
        const dragged = new DataTransfer();
        dragged.items.add(new File(["New text."], "b.md"));
        return dragged;
    });
    await page.getByRole("heading", { level: 1 }).dispatchEvent("drop", { dataTransfer });
    await expect(dialog(page)).toContainText("Replace a.md?");
    await button(page, "Cancel").click();
    expect(await api.asAgent("query_graph", { project, query: "text" })).toContain("Old text.");
});

test("the Inbox finds duplicates beside a handbook, and reverses nobody's resolution", async ({ page, api }) => {
    const files = Array.from({ length: 60 }, (_, at) => ({
        path: `${at}.md`,
        text: "Wear a helmet and a vest on the site.",
    }));
    await api.call("POST", "/api/sources/import", { project: "handbook", source: "wiki", files });
    await api.store("The search index is rebuilt every night", { project });
    await api.store("The search index gets rebuilt each night", { project, node_type: "decision" });
    const [first, second] = [
        await api.store("We ship by rail", { project }),
        await api.store("Lorries carry it all", { project }),
    ];
    const edge_id = await api.link(second, "contradicts", first);
    await signIn(page, api, "#page=inbox");
    await button(page, "Merge into this").first().click();
    await expect(dialog(page)).toContainText("A merge is final.");
    await button(page, "Cancel").click();
    await button(page, "Not duplicates").click();
    await expect(button(page, "Not duplicates")).toBeHidden();
    await button(page, "Undo").click();
    await expect(button(page, "Not duplicates")).toBeVisible();

    await api.tool("resolve_conflict", { edge_id, winner: first });
    await button(page.getByRole("group", { name: "Lorries" }), "Keep this").click();
    await expect(toast(page)).toContainText("Somebody has resolved this conflict");
    expect(await api.memory(first)).toMatchObject({ state: "current" });
});

test("a note's menu replaces and forgets, and a replacement keeps a pin", async ({ page, api }) => {
    const old = await api.store("The Pro plan costs 59 euros.", { project, tags: ["pinned"] });
    await signIn(page, api, `#page=search&q=Pro+plan&project=${project}`);
    const results = page.getByRole("list", { name: "Results" });
    await choose(results, "Replace");
    await dialog(page).getByLabel("What holds now").fill("The Pro plan costs 65 euros.");
    await button(dialog(page), "Replace").click();
    await expect(results).not.toContainText("59");
    const { superseded_by } = await api.memory(old);
    expect(await api.memory(String(superseded_by))).toMatchObject({ tags: ["pinned"] });
    await button(page, "Undo").click();
    await expect(results).toContainText("59");

    await results.getByRole("link", { name: "Open note" }).click();
    await button(inspector(page), "Close inspector").click();
    await choose(results, "Forget");
    await button(page, "Forget it").click();
    await expect(page.getByText("Nothing found")).toBeVisible();
});

test("a new note offers what it may replace, also a rule of every project", async ({ page, api }) => {
    const fact = await api.store("The Pro plan costs 59 euros a seat.", { project });
    const rule = await api.store("Indent code with tabs.", { project: ".all", node_type: "rule" });
    for (const [view, opener, text, offer, old] of [
        [`page=memories&project=${project}`, "Add a note", "The Pro plan costs 65 euros a seat.", "Replace", fact],
        [
            "page=context&project=git.test/acme/api",
            "Add a line",
            "Indent code with two spaces.",
            "Replace in Everybody",
            rule,
        ],
    ] as const) {
        if (old === fact) await signIn(page, api);
        await page.goto(`${api.url}/studio/#${view}`);
        await button(page, opener).click();
        await dialog(page).getByLabel("Text").fill(text);
        await button(dialog(page), "Add").click();
        await button(dialog(page), offer).click();
        await expect(button(dialog(page), "Undo")).toBeVisible();
        await button(dialog(page), "Done").click();
        expect(await api.memory(old)).toMatchObject({ state: "closed" });
    }
    expect((await api.graph()).nodes).toHaveLength(4);
});

test("the server narrows a search before it cuts", async ({ page, api, dev, tenant }) => {
    const text = (at: number) =>
        `The invoice reminder for ${String.fromCharCode(97 + (at % 26), 97 + at / 26)}ville was sent.`;
    for (let at = 0; at < 60; at++) await api.store(text(at), { project, valid_from: "2025-01-05" });
    const ben = await createKey(dev, tenant, MEMBER, "Ben");
    await ben.store("The printer in the depot jammed during the statements, and one invoice was torn.", { project });
    await signIn(page, api, "#page=search&q=invoice+reminder");
    const results = page.getByRole("list", { name: "Results" }).locator("> li");
    await page.getByLabel("Person").selectOption("Ben");
    await expect(results).toHaveText([/torn/]);
    await page.goto(`${api.url}/studio/#page=search&q=invoice+reminder`);
    await expect(results).toHaveCount(8);
    await page.getByLabel("Period").selectOption("Last 7 days");
    await expect(results).toHaveText([/torn/]);
});

test("a message without a session has a link, and goes and returns with its answer", async ({ page, api }) => {
    await api.tool("observe_conversation", {
        project,
        user_message: "Is the ferry late?",
        assistant_response: "By an hour.",
    });
    const { transcripts } = await api.call<{ transcripts: { transcript_id: string }[] }>(
        "GET",
        `/api/graph/transcripts?project=${project}`,
    );
    const replay = await api.asAgent("memory_replay", { memory_id: transcripts[0]?.transcript_id });
    await signIn(page, api, /Link: [^#]*(#\S+)/.exec(replay)?.[1]);
    await expect(dialog(page)).toContainText("By an hour.");
    await button(dialog(page), "Close").click();
    const chats = page.getByRole("list", { name: "Chats" });
    await choose(chats, "Delete");
    await button(page, "Delete it").click();
    await expect(chats).toBeHidden();
    await button(page, "Undo").click();
    await expect(chats).toContainText("2 messages");
});

test("a deleted exchange leaves its chat's title and count, and an own note returns", async ({ page, api }) => {
    for (const user_message of ["Is the ferry late?", "Is the bus early?"])
        await api.tool("observe_conversation", { project, session_id: "a", user_message, assistant_response: "No." });
    await api.store("I cycle to work.", { project: ".personal" });
    await signIn(page, api, `#page=activity&session=a&of=${project}`);
    await choose(page.getByRole("list", { name: "Turns" }), "Delete turn");
    await button(page, "Delete it").click();
    await expect(button(page, "Undo")).toBeVisible();
    await page.getByRole("link", { name: "All chats" }).click();
    await expect(page.getByRole("list", { name: "Chats" })).toContainText(/Is the bus early\?.*2 messages/);

    await openPage(page, "About me");
    await choose(page, "Delete", /^Actions for I cycle/);
    await button(page, "Delete it").click();
    await expect(page.getByText("knows nothing about you")).toBeVisible();
    await button(page, "Undo").click();
    await expect(page.getByRole("region", { name: "What your assistant is told" })).toContainText("I cycle to work.");
});

test("a service's keys can be told apart, and a readmitted one joins its project again", async ({
    page,
    dev,
    tenant,
}) => {
    const ana = await administrator(dev, tenant, ["hr"]);
    const body = { name: "Payroll", permissions: ["write=hr"], expires_in_days: 0 };
    const { key_id } = await ana.call<{ key_id: string }>("POST", "/api/admin/service-keys", body);
    await ana.call("POST", "/api/admin/projects/members", { name: "hr", members: ["Ana"] });
    await signIn(page, ana, "#page=people");
    const keys = page.getByRole("group", { name: "Key Payroll" });
    await expect(keys).toContainText("not a member of hr");
    await button(keys, "Renew").click();
    await expect(dialog(page)).toContainText("becomes a member of hr again");
    await button(page, "Create key").click();
    await button(dialog(page), "Done").click();
    await expect(keys).toHaveCount(2);
    await expect(keys.filter({ hasText: "not a member" })).toHaveCount(0);
    await expect(button(keys.filter({ hasText: key_id }), "Renew")).toBeHidden();
});

test("later colleagues mean no restore, and a finished project is listed", async ({ page, dev, tenant }) => {
    const first = await administrator(dev, tenant, [project, "fair"], "Administrator");
    await first.call("POST", "/api/admin/projects", { changes: [{ action: "finish", name: "fair" }], confirm: true });
    const { person } = await first.call<{ person: { id: string } }>("GET", "/api/me");
    await first.call("PUT", `/api/admin/team/administrators/${person.id}`, {});
    await createKey(dev, tenant, MEMBER, "Ben");
    const listed = page.waitForResponse(/api\/people$/);
    await signIn(page, first);
    await expect(page.getByRole("link", { name: "People" })).toBeVisible();
    await listed;
    await button(page, "Go to a project").click();
    await expect(page.getByRole("region", { name: "Finished" })).toContainText("fair");
    expect(page.url()).not.toContain("restored");
});
