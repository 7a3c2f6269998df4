// A colleague follows a link into Studio and reads it like a wiki, and an administrator cleans up after a service.
import { randomUUID } from "node:crypto";
import type { Page } from "@playwright/test";
import type { Schemas } from "../src/api/types.ts";
import { Api, createKey, type Site } from "./dev-server.ts";
import {
    accept,
    button,
    expect,
    expectAccessible,
    expectNoSidewaysScroll,
    inspector,
    noteText,
    openDetails,
    PHONE,
    signIn,
    storedInBrowser,
    test,
} from "./fixtures.ts";

const MEMBER = ["graph:read", "graph:write"];
const ADMINISTRATOR = [...MEMBER, "admin:read", "admin:write"];
const project = "sales";

const notes = (page: Page) => page.getByRole("table", { name: "Notes" }).getByRole("link");
const tokenOf = (page: Page) => page.evaluate(() => sessionStorage.getItem("waggle-credential") ?? "");

async function joinAsMaria(page: Page, dev: Site, tenant_id: string): Promise<void> {
    const operator = new Api(dev.adminUrl, dev.operatorKey);
    const body = { tenant_id, name: "Maria" };
    const { invitation } = await operator.call<{ invitation: string }>("POST", "/api/admin/invitations", body);
    await accept(page, `${dev.url}/studio/#invitation=${invitation}`);
}

test("a link opens its note at once in a known browser", async ({ page, otherDevice, api, dev, tenant }) => {
    const id = await api.store("Globex gets a discount.", { project });
    const link = `${dev.url}/studio/#memory=${id}`;
    await joinAsMaria(page, dev, tenant);
    // Without a tab that has the credential, only the cookie remains.
    await page.evaluate(() => sessionStorage.clear());
    await page.goto("about:blank");
    await page.goto(link);
    await expect(noteText(page)).toHaveText("Globex gets a discount.");
    expect(page.url()).toBe(link);
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await button(page, "Copy link").click();
    await expect(button(page, "Copied")).toBeVisible();
    expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(link);

    await otherDevice.goto(link);
    await expect(button(otherDevice, "Continue with Waggle sign-in")).toBeVisible();
    await expect(otherDevice.getByRole("alert")).toHaveCount(0);
    expect(otherDevice.url()).toBe(link);
});

test("an unsaved edit survives the end of a sign-in", async ({ page, api, dev, tenant }) => {
    const id = await api.store("The pilot starts in May.", { project });
    await joinAsMaria(page, dev, tenant);
    await page.goto(`${dev.url}/studio/#memory=${id}`);
    await button(page, "Edit").click();
    const content = page.getByRole("dialog").getByLabel("Content");
    await content.fill("The pilot starts in June.");
    const token = await tokenOf(page);
    const body = new URLSearchParams({ client_id: "waggle", token });
    await fetch(`${dev.url}/oauth/revoke`, { method: "POST", body });
    await expect.poll(async () => (await new Api(dev.url, token).fetch("GET", "/api/me")).status).toBe(401);
    await Promise.all([page.waitForEvent("load"), button(page, "Save").click()]);
    await expect(content).toHaveValue("The pilot starts in June.");
    expect(await api.memory(id)).toMatchObject({ version: 1 });
    await button(page, "Save").click();
    await expect(noteText(page)).toHaveText("The pilot starts in June.");
    await page.reload();
    await expect(noteText(page)).toBeVisible();
    await expect(page.getByRole("dialog")).toBeHidden();
});

test("a note shows every character, and renders only fenced code and tables", async ({ page, api }) => {
    const prose = "# Clean up\nrm tmp/*.log build/*.o\n  - __init__.py, **twice**, `a` &amp; C:\\*";
    const code = "for f in *.csv; do\n    wc -l $f\ndone";
    const table = "| Plan | Price |\n|---|---|\n| *Pro* | 64 |";
    const overlong = "| Job | Command |\n|---|---|\n| Count | ls | wc |";
    const content = [prose, "```sh", code, "```", table, "", overlong].join("\n");
    await signIn(page, api, `#memory=${await api.store(content, { label: "Runbook", project })}`);
    await expect(noteText(page).getByRole("cell")).toHaveText(["*Pro*", "64"]);
    await expect(noteText(page).getByRole("columnheader")).toHaveText(["Plan", "Price"]);
    expect(await noteText(page).locator("p").allInnerTexts()).toEqual([prose, overlong]);
    expect(await noteText(page).locator("pre").innerText()).toBe(code);
    await expect(inspector(page).getByRole("button")).toHaveText(["", "Edit", "Copy link", "Delete"]);
    await expect(inspector(page)).not.toContainText("Confidence");
    await expectAccessible(page);
    await page.setViewportSize({ width: 1280, height: 800 });
    await expect(page.getByRole("columnheader", { name: "Author" })).toBeHidden();
    await openDetails(page);
    await expect(inspector(page)).toContainText("Confidence");
    await page.setViewportSize(PHONE);
    await expectNoSidewaysScroll(page);
});

test("HTML, a script link and a remote image stay text, and load nothing", async ({ page, api, serve }) => {
    const requested: unknown[] = [];
    const remote = await serve((incoming, outgoing) => {
        requested.push(incoming.url);
        outgoing.end();
    });
    const markup = `<img src="${remote}/a.png"> [run](javascript:alert(1)) ![pixel](${remote}/b.png)`;
    const text = `${markup}\n\n| Cell |\n|---|\n| ${markup} |`;
    await api.call("POST", "/api/sources/import", { project, source: "wiki", files: [{ path: "page.md", text }] });
    await signIn(page, api, `#memory=${await api.store(text, { label: "Markup", project })}`);
    await expect(noteText(page).locator("p, td")).toHaveText([markup, markup]);
    await expect(noteText(page).locator("a, img")).toHaveCount(0);

    await page.goto(`${api.url}/studio/#page=contents&project=${project}&source=wiki&document=page.md`);
    const document = page.getByRole("list", { name: "Document", exact: true });
    await expect(document).toContainText("pixel");
    await expect(document.locator("a, img")).toHaveCount(0);
    expect(requested).toEqual([]);
});

test("a source is a tree of folders, and a link opens another of its pages", async ({ page, api }) => {
    const files = [
        { path: "welcome.md", text: "# Welcome\n\nWe are glad that you are here." },
        {
            path: "people/leave.md",
            text: "# Leave\n\nBook [a hotel](../travel/stays/hotels.md#cost) or [a tent](tents.md).",
        },
        { path: "travel/stays/hotels.md", text: "# Hotels\n\nA night may cost 120 euros." },
        { path: "travel/trains.md", text: "# Trains\n\nTravel in second class." },
    ];
    await api.call("POST", "/api/sources/import", { project, source: "wiki", files });
    await signIn(page, api, `#page=contents&project=${project}&show=documents`);
    const tree = page.getByRole("list", { name: "Documents" });
    await expect(tree.locator("summary")).toHaveText(["people 1 page", "travel 2 pages"]);
    await expect(tree.getByRole("link")).toHaveText(["Welcome"]);
    for (const folder of ["travel", "stays", "people"]) await tree.locator("summary", { hasText: folder }).click();
    await expect(tree.getByRole("link")).toHaveText(["Leave", "Hotels", "Trains", "Welcome"]);
    await expectAccessible(page);

    await tree.getByRole("link", { name: "Leave" }).click();
    const document = page.getByRole("list", { name: "Document", exact: true });
    await expect(document).toContainText("Book a hotel or a tent.");
    await expect(document.getByRole("link")).toHaveText(["a hotel"]);
    await document.getByRole("link").click();
    await expect(document).toContainText("120 euros");
});

test("a link to a section leads to its page, and says where that is maintained", async ({ page, api }) => {
    const text =
        "# Leave\n\nYou have 30 days.\n\n## Travel\n\nBook [a hotel](hotels.md) or [a train](https://rail.example/).";
    const files = [
        { path: "leave.md", text },
        { path: "hotels.md", text: "# Hotels\n\nA night may cost 120 euros." },
    ];
    const namesake = { path: "leave.md", text: "# Leave\n\nIt used to be 25 days." };
    await api.call("POST", "/api/sources/import", { project, source: "archive", files: [namesake] });
    await api.call("POST", "/api/sources/import", { project, source: "wiki", files });
    const query = `project=${project}&source=wiki`;
    const { pages } = await api.call<Schemas["Pages"]>("GET", `/api/sources/pages?${query}&path=leave.md`);
    const { sections } = await api.call<Schemas["PageSections"]>(
        "GET",
        `/api/sources/sections?${query}&page=${pages[0]?.key ?? ""}`,
    );
    await signIn(page, api, `#memory=${sections.at(-1)?.id ?? ""}`);
    await expect(noteText(page).getByRole("link")).toHaveText(["a hotel", "a train"]);
    await expect(inspector(page)).toContainText("maintained in “wiki”");
    await expectAccessible(page);
    await button(inspector(page), "Edit").click();
    await expect(page.getByRole("dialog")).toContainText("maintained in “wiki”");
    await button(page, "Cancel").click();

    const document = page.getByRole("list", { name: "Document", exact: true });
    await button(page, "Open document").click();
    await expect(document).toContainText("30 days");
    await page.goBack();
    await noteText(page).getByRole("link", { name: "a hotel" }).click();
    await expect(document).toContainText("120 euros");
});

test("the form promises to keep a key only in its own tab", async ({ page, api }) => {
    await signIn(page, api);
    const second = await page.context().newPage();
    await second.goto(`${api.url}/studio/licenses.txt`);
    await second.goto(`${api.url}/studio/`);
    await expect(button(second, "Sign out")).toBeVisible();
    expect(await storedInBrowser(second)).toEqual([]);
    await page.reload();
    await expect(button(page, "Sign out")).toBeVisible();
    await page.close();
    await second.reload();
    await expect(second.getByText("kept in this tab until you close it. Other tabs may ask")).toBeVisible();
});

test("the kinds are one filter, and a project has Rules once it has a rule", async ({ page, api }) => {
    await api.store("Pro costs 64 euros.", { project });
    await api.store("Globex gets a discount.", { project, node_type: "decision" });
    await api.store("Answer within a day.", { project: ".all", node_type: "rule" });
    await signIn(page, api, `#page=memories&project=${project}`);
    await expect(page).toHaveTitle(/Waggle/);
    await page.getByLabel("Kind").selectOption("Decision");
    await expect(notes(page)).toHaveText([/Globex/]);
    await page.getByLabel("Kind").selectOption("All kinds");
    await expect(notes(page)).toContainText([/Globex/, /Pro costs/]);
    await page.waitForLoadState("networkidle");
    const rules = page.getByRole("link", { name: "Rules" });
    await expect(rules).toBeHidden();
    await api.store("Quote prices without tax.", { project, node_type: "rule" });
    await page.reload();
    await expect(rules).toBeVisible();
});

test("Home shows a deletion only to those who can open it", async ({ page, otherDevice, api, dev, tenant }) => {
    await api.store("Pro costs 64 euros.", { project });
    await api.call("DELETE", `/api/graph/nodes/${await api.store("Globex gets a discount.", { project })}`);
    const news = (scope: Page) => scope.getByRole("region", { name: "What is new" });
    await signIn(page, api);
    await expect(news(page)).toContainText("deleted");
    await signIn(otherDevice, await createKey(dev, tenant, MEMBER, "Bo"));
    await expect(news(otherDevice)).toContainText("64 euros");
    await expect(news(otherDevice)).not.toContainText("deleted");
});

test("deleting a note lists the person's own messages that say it too", async ({ page, api, dev, tenant }) => {
    const say = (who: Api, session_id: string, user_message: string) =>
        who.asAgent("observe_conversation", { project, session_id, user_message, assistant_response: "Noted." });
    const id = await api.store("The Wonka contact is Dr Rossi", { project });
    await say(api, "a", "remind me, the Wonka contact is Dr Rossi, right?");
    await say(api, "b", "so is the Wonka contact still Dr Rossi?");
    await say(await createKey(dev, tenant, MEMBER, "Bo"), "c", "I heard the Wonka contact is Dr Rossi?");
    await signIn(page, api, `#memory=${id}`);
    await button(inspector(page), "Delete").click();
    const said = page.getByRole("region", { name: "Also said" }).getByRole("listitem");
    await expect(said).toHaveCount(2);
    await expectAccessible(page);
    const first = said.filter({ hasText: "remind me" });
    await button(first, "Delete message").click();
    await expect(first).toContainText("deleted");
    await button(page, "Delete it").click();
    await expect(page.getByRole("dialog")).toBeHidden();
    const stored = JSON.stringify(await api.call("GET", "/api/graph/transcripts"));
    expect(["remind me", "so is the", "I heard"].map((words) => stored.includes(words))).toEqual([false, true, true]);
    await button(page, "Undo").click();
    await expect(page.getByText("Restored.")).toBeVisible();
    expect(JSON.stringify(await api.call("GET", "/api/graph/transcripts"))).toContain("remind me");
    expect(JSON.stringify(await api.call("GET", `/api/graph/nodes/${id}`))).toContain("Dr Rossi");
});

test("a revoked service gets a new key with its limits", async ({ page, dev, tenant }) => {
    const ada = await createKey(dev, tenant, ADMINISTRATOR);
    await ada.call("POST", "/api/admin/service-keys", { name: "sync", scopes: MEMBER, permissions: ["write=support"] });
    await signIn(page, ada, "#page=people");
    const dialog = page.getByRole("dialog");
    const service = page.getByRole("region", { name: "Services" }).getByRole("listitem");
    await button(service, "Revoke").click();
    await button(dialog, "Revoke").click();
    await button(service, "New key").click();
    await button(dialog, "Create key").click();
    const renewed = new Api(dev.url, await dialog.locator(".secret").innerText());
    await renewed.store("Ticket 1 is open.", { project: "support" });
    await expect(renewed.store("Ticket 2 is open.", { project })).rejects.toThrow();
    await button(dialog, "Done").click();
    await expect(service).toHaveText([/^sync.*in support/]);
    await expect(button(service, "New key")).toBeHidden();
});

test("notes are filtered by the local day of their last change", async ({ page, api }) => {
    const times = { Before: "01T22:30", Early: "01T23:30", Late: "02T22:30", After: "02T23:30" };
    const nodes = Object.entries(times).map(([content, time]) => {
        const created_at = `2025-03-${time}:00Z`;
        return {
            id: randomUUID(),
            project,
            label: content,
            content,
            node_type: "fact",
            created_at,
            updated_at: created_at,
        };
    });
    await api.call("POST", "/api/graph/import", { schema_version: 7, nodes, edges: [], transcripts: [] });
    await signIn(page, api, `#page=memories&project=${project}`);
    await page.getByLabel("Changed from").fill("2025-03-02");
    await expect(notes(page)).toHaveText(["After", "Late", "Early"]);
    await page.getByLabel("until").fill("2025-03-02");
    await expect(notes(page)).toHaveText(["Late", "Early"]);
});

test("what a service worded last is found, and deleting it brings back what it replaced", async ({
    page,
    dev,
    tenant,
}) => {
    const ada = await createKey(dev, tenant, ADMINISTRATOR, "Ada");
    const body = { name: "importer", scopes: MEMBER };
    const { key } = await ada.call<{ key: string }>("POST", "/api/admin/service-keys", body);
    const importer = new Api(dev.url, key);
    const good = await ada.store("Pro costs 64 euros.", { project });
    const wrong = await importer.store("Pro costs 6 euros.", { project, supersedes: [good] });
    const worse = await importer.store("Pro costs nothing.", { project, supersedes: [wrong] });
    const edited = await ada.store("Globex pays by invoice.", { project });
    await importer.call("PATCH", `/api/graph/nodes/${edited}`, { content: "Globex pays in cash." });
    const mended = await importer.store("The fair is in Mai.", { project });
    await ada.call("PATCH", `/api/graph/nodes/${mended}`, { content: "The fair is in May." });

    await signIn(page, ada, `#page=memories&project=${project}`);
    await expect(page.getByRole("row", { name: "in May" })).toContainText("Ada");
    await page.getByRole("combobox", { name: "Author" }).selectOption({ label: "importer" });
    await page.getByLabel("Include closed").check();
    await page.getByLabel("Order").selectOption("Oldest first");
    await expect(notes(page)).toHaveCount(3);
    await expect(page.getByRole("row", { name: "in cash" })).toContainText("importer");
    for (const text of ["6 euros", "nothing"])
        await page.getByRole("row", { name: text }).getByRole("checkbox").check();
    const deleted: unknown[] = [];
    page.on("request", (request) => {
        if (request.url().endsWith("/api/tools/delete_node"))
            deleted.push((request.postDataJSON() as { node_id: string }).node_id);
    });
    await button(page, "Delete selected").click();
    await button(page, "Delete them").click();
    await expect(notes(page)).toHaveText([/Globex pays in cash/]);
    expect(deleted).toEqual([worse, wrong]);
    expect(await ada.memory(good)).toMatchObject({ state: "current" });
});
