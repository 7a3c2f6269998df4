// A team lead's jobs on `waggle standalone`, each without a terminal.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Page } from "@playwright/test";
import { Api, binary, createKey } from "./dev-server.ts";
import {
    accept,
    button,
    choose,
    expect,
    expectAccessible,
    expectNoSidewaysScroll,
    openPage,
    results,
    test,
} from "./fixtures.ts";

const PROJECT = "git.example/acme/charts";
const SECRET = "quince-7741-marzipan";

async function startStandalone(home: string) {
    const probe = createServer().listen(0, "127.0.0.1");
    await once(probe, "listening");
    const url = `http://127.0.0.1:${(probe.address() as AddressInfo).port}`;
    await once(probe.close(), "close");
    const options = ["--json", "--url", url, "--admin-listen", "127.0.0.1:0", "--data", join(home, "data")];
    const env = { HOME: home, WAGGLE__NODE__DISK_RESERVE_BYTES: "64MiB" };
    const child = spawn(binary(), ["standalone", ...options], { env, stdio: ["ignore", "pipe", "ignore"] });
    const exited = once(child, "exit");
    for await (const line of createInterface(child.stdout)) {
        const ready = JSON.parse(line) as { admin_url: string; setup_link: string };
        const operatorKey = readFileSync(join(home, "data/secrets/operator-key"), "utf8").trim();
        const stop = () => child.kill() && exited;
        return { url, adminUrl: ready.admin_url, key: "", operatorKey, link: ready.setup_link, stop };
    }
    throw new Error("waggle standalone exited before it was ready");
}

/** Fires Claude Code's hooks for one conversation, as this person. */
function converse(home: string, { url, key }: Api, session_id: string, ...exchanges: [string, string][]): void {
    const env = { HOME: home, WAGGLE_URL: url, WAGGLE_KEY: key, WAGGLE_PROMPT_AUTHOR: "person" };
    const fire = (hook_event_name: string, more = {}) =>
        execFileSync(
            binary(),
            ["agent-hook", "claude-code", "--episodes", "--timeout-seconds", "30", "--project", PROJECT],
            {
                env,
                input: JSON.stringify({ hook_event_name, session_id, cwd: home, ...more }),
            },
        );
    fire("SessionStart");
    for (const [prompt, last_assistant_message] of exchanges) {
        fire("UserPromptSubmit", { prompt });
        fire("Stop", { last_assistant_message });
    }
}

/** With SCREENSHOTS set to a folder, it also saves the view at both widths and in both themes. */
async function inspect(page: Page, name: string): Promise<void> {
    await expectAccessible(page);
    for (const width of [390, 1280]) {
        await page.setViewportSize({ width, height: 800 });
        await expectNoSidewaysScroll(page);
        for (const colorScheme of process.env.SCREENSHOTS ? (["dark", "light"] as const) : []) {
            await page.emulateMedia({ colorScheme });
            await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
            const path = join(process.env.SCREENSHOTS ?? "", `${name}-${width}-${colorScheme}.png`);
            await expect(page.locator(".toast")).toBeEmpty({ timeout: 10_000 });
            await page.screenshot({ path });
        }
    }
}

test("a lead sets up a team and does the daily jobs", async ({ page, otherDevice: colleague }) => {
    test.setTimeout(240_000);
    const home = mkdtempSync(join(tmpdir(), "waggle-team-"));
    const server = await startStandalone(home);
    const dialog = page.getByRole("dialog");
    const line = (text: string) => page.locator(".lines > li").filter({ hasText: text });
    const search = async (query: string) => {
        await openPage(page, "Search");
        await expect(page.getByText("Search notes, documents and chats")).toBeVisible();
        await page.getByRole("searchbox").fill(query);
        await page.keyboard.press("Enter");
    };
    try {
        await test.step("one page leads to a colleague's invitation, and each link works once", async () => {
            await accept(page, server.link);
            await page.getByLabel("Your name").fill("Lena");
            await page
                .getByRole("textbox", { name: "Projects" })
                .fill("https://git.example/acme/charts.git\ngit.example/acme/tides\nhr");
            await page.getByLabel("Colleagues", { exact: true }).fill("Cy");
            await page.getByRole("group", { name: "Who has access to hr" }).getByLabel("Only members").check();
            await page.getByRole("group", { name: "Members of hr" }).getByLabel("Cy").check();
            await inspect(page, "setup-form");
            await button(page, "Save and invite").click();
            const link = await page.getByRole("list", { name: "Invitations" }).locator("code").innerText();
            await inspect(page, "setup");
            await colleague.goto(server.link);
            await button(colleague, "Accept the invitation").click();
            await expect(colleague.getByRole("alert")).toContainText("used or expired");
            await colleague.goto("about:blank");
            await accept(colleague, link);
            await expect(colleague.getByRole("heading", { name: "Welcome, Cy" })).toBeVisible();
            await expect(colleague.getByRole("link", { name: "hr Only members" })).toBeVisible();
            await expect(colleague.getByRole("link", { name: "People" })).toBeHidden();
        });

        const member = (name: string) => createKey(server, "team", ["graph:read", "graph:write"], name);
        const [ben, ana] = [await member("Ben"), await member("Ana")];
        for (const [content, node_type] of [
            ["Give depths in fathoms, not metres.", "rule"],
            ["Never commit generated tiles.", "rule"],
            ["The chart tests fail with a stale tide table; run make tables first.", "trap"],
            ["The export job keeps its progress in Postgres, so that it survives a redeploy.", "decision"],
        ] as const)
            await (node_type === "rule" ? ben : ana).store(content, { node_type, project: PROJECT });
        await ana.store("Answer me in Dutch.", { node_type: "preference", project: ".personal" });
        for (const name of ["ben", "ana"]) mkdirSync(join(home, name));
        converse(
            join(home, "ben"),
            ben,
            "conversation-of-ben-1",
            ["which library should draw the legend?", "I suggest **plotly** for the legend."],
            ["no, too heavy, draw it with plain svg", "The legend is now plain SVG."],
        );
        converse(
            join(home, "ana"),
            ana,
            "conversation-of-ana-1",
            ["fix the clipped compass rose", "It fits now."],
            [`try the login with ${SECRET}`, "It works."],
        );
        await page.reload();

        await test.step("see this week's work, and what an agent was told and why", async () => {
            await openPage(page, "Activity");
            const list = page.getByRole("list", { name: "Chats" });
            await expect(list.getByRole("heading").first()).toHaveText(/^\w+day, \w+ \d+, \d{4}$/);
            await expect(list.locator("li:has(a)")).toHaveText([/compass rose.*Ana/, /legend.*Ben/]);
            await list.getByRole("link").first().click();
            await page.getByText("What the agent was told").first().click();
            await expect(line("fathoms")).toContainText("Ben");
            await expect(line("Dutch")).toHaveCount(0);
            await inspect(page, "activity");
            await choose(line("fathoms"), "Evidence");
            await expect(dialog).toContainText("Stored directly");
            await button(dialog, "Close").click();
        });

        await test.step("fix a line, and apply a rule everywhere", async () => {
            await openPage(page, "charts");
            await choose(line("fathoms"), "Edit");
            await dialog.getByLabel("Content").fill("Give depths in fathoms and feet, not metres.");
            await button(dialog, "Save").click();
            await expect(line("fathoms and feet")).toBeVisible();
            await choose(line("generated tiles"), "Apply to every project");
            await button(dialog, "Apply").click();
            await expect(dialog).toBeHidden();
            await expect(line("generated tiles")).toContainText("every project");
            expect(JSON.stringify(await ben.call("GET", "/api/page?project=git.example/acme/tides"))).toContain(
                "generated tiles",
            );
            await inspect(page, "project");
        });

        await test.step("confirm a suggestion, and replace a rule with an undo", async () => {
            converse(join(home, "ana"), ana, "conversation-of-ana-2", ["Always label the buoys.", "I will."]);
            await page.reload();
            await button(line("label the buoys"), "Confirm").click();
            await expect(page.getByRole("region", { name: "Suggestions" })).toBeHidden();
            const rules = async () => JSON.stringify(await ben.call("GET", `/api/page?project=${PROJECT}`));
            expect(await rules()).toContain("label the buoys");

            await button(page, "Add a line").click();
            await dialog.getByLabel("Text").fill("Leave buoys without a label.");
            await button(dialog, "Add").click();
            const old = dialog.getByRole("listitem").filter({ hasText: "label the buoys" });
            for (const [title, next, isOnPage] of [
                ["Replace", "Undo", false],
                ["Undo", "Replace", true],
                ["Replace", "Undo", false],
            ] as const) {
                await button(old, title).click();
                await expect(button(old, next)).toBeVisible();
                expect((await rules()).includes("label the buoys")).toBe(isOnPage);
            }
            await inspect(page, "nearest");
            await button(dialog, "Done").click();
        });

        await test.step("find who decided something", async () => {
            await search("which library draws the legend");
            const match = results(page).filter({ hasText: "Open conversation" }).filter({ hasText: "legend" }).first();
            await match.getByText("What came of it").click();
            await expect(match).toContainText("The legend is now plain SVG.");
            await expect(match.locator("strong").first()).toHaveText("Ben");
            await inspect(page, "search");
        });

        await test.step("erase a pasted secret", async () => {
            await search(SECRET);
            await choose(page.locator(".said").filter({ hasText: SECRET }).first(), "Erase");
            await button(dialog, "Find it").click();
            await button(dialog, "Erase for good").click();
            await expect(page.locator(".toast")).toContainText("Erased");
            expect(page.url()).not.toContain(SECRET);
            expect(JSON.stringify(await ana.call("GET", "/api/graph/transcripts"))).not.toContain(SECRET);
        });

        await test.step("keep a renamed repository's memory", async () => {
            await openPage(page, "charts");
            await button(page, "Settings").click();
            await dialog.getByRole("textbox", { name: "Name" }).fill("git@git.example:acme/atlas.git");
            await button(dialog, "Save").click();
            await expect(dialog).toBeHidden();
            expect(JSON.stringify(await ben.call("GET", "/api/page?project=git.example/acme/atlas"))).toContain(
                "fathoms",
            );
        });

        await test.step("a note without a project needs no review for end users", async () => {
            const content = "Refunds over 50 need a second look.";
            const body = { tenant_id: "team", name: "Shop", service: true };
            const { key } = await new Api(server.adminUrl, server.operatorKey).call<{ key: string }>(
                "POST",
                "/api/admin/keys",
                body,
            );
            const shop = new Api(server.url, key);
            await shop.store(content);
            await shop.store("I pay by invoice.", { project: "shop/users/u1" });
            await openPage(page, "People");
            await expect(page.getByRole("region", { name: "Use of memory" })).toBeVisible();
            await expect(page.getByRole("region", { name: "Notes that end users read" })).toBeHidden();
            const told = await shop.call("POST", "/api/context", { project: "shop/users/u1", query: "refunds" });
            expect(JSON.stringify(told)).not.toContain("second look");
        });

        await test.step("see whether memory is used, promote somebody, and remove a leaver", async () => {
            await openPage(page, "People");
            await expect(page.getByRole("region", { name: "Use of memory" })).toContainText(/[1-9]\d* of \d+ recalled/);
            await choose(page, "Promote", "Actions for Cy");
            await button(dialog, "Promote").click();
            await expect(page.getByRole("row", { name: "Cy" })).toContainText("administrator");
            await inspect(page, "people");
            await colleague.evaluate(() => sessionStorage.clear());
            await colleague.reload();
            await button(colleague, "Allow").click();
            await expect(colleague.getByRole("link", { name: "People" })).toBeVisible();
            await button(page, "Remove Ben").click();
            await dialog.getByRole("checkbox").check();
            await expect(dialog).toContainText(/This erases \d+ memories and \d+ turns/);
            expect((await ben.fetch("GET", "/api/me")).status).toBe(200);
            await button(dialog, "Remove").click();
            const review = dialog.getByRole("list", { name: "Memories to review" }).getByRole("link");
            await expect(review.first()).toHaveAttribute("href", /memory=/, { timeout: 30_000 });
            await button(dialog, "Close").click();
            await expect(button(page, "Readmit Ben")).toBeVisible({ timeout: 30_000 });
            expect((await ben.fetch("GET", "/api/me")).status).toBe(401);
            expect(JSON.stringify(await ana.call("GET", "/api/graph/transcripts"))).not.toContain("plotly");
        });

        await test.step("neither an operator nor an agent administers at the public address", async () => {
            expect((await new Api(server.url, server.operatorKey).fetch("GET", "/api/admin/people")).status).toBe(403);
            expect((await ana.fetch("POST", "/api/admin/invitations", { name: "Dee" })).status).toBe(403);
            expect((await new Api(server.url, server.operatorKey).fetch("GET", "/api/admin/tenants")).status).toBe(404);
        });
    } finally {
        await server.stop();
        rmSync(home, { recursive: true });
    }
});
