// The page of a project, and what waits beside it.
import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { type Api, createKey } from "./dev-server.ts";
import { button, choose, expect, expectAccessible, openPage, openTab, signIn, test } from "./fixtures.ts";

const CHARTS = "git.example/acme/charts";

const lines = (page: Page, region = "Project page") => page.getByRole("region", { name: region }).getByRole("listitem");
const told = async (api: Api) => JSON.stringify((await api.call("GET", `/api/page?project=${CHARTS}`)).lines);

test("a line reads as a document, and is retired and brought back by keyboard", async ({ page, api }) => {
    await api.store("Run `make tides` before <sailing>", { project: CHARTS, node_type: "rule" });
    await signIn(page, api, `#project=${CHARTS}`);
    await expect(lines(page).locator("code")).toHaveText("make tides");
    await expect(lines(page)).toHaveText([/^Run make tides before <sailing>You · (just now|\d+ minutes ago)$/]);
    const download = page.waitForEvent("download");
    await choose(page, "Export as Markdown");
    const saved = readFileSync(await (await download).path(), "utf8");
    expect(saved).toBe(`# ${CHARTS}\n\n## Rules\n\n- Run \`make tides\` before \\<sailing\\>\n`);

    const menu = lines(page).getByRole("button");
    await menu.press("Enter");
    await expectAccessible(page);
    await page.keyboard.press("Escape");
    await expect(menu).toBeFocused();
    await page.keyboard.press("ArrowDown");
    await expect(page.getByRole("menuitem").first()).toBeFocused();
    for (const key of ["ArrowUp", "Enter"]) await page.keyboard.press(key);
    await expect(page.getByText("This page is still empty")).toBeVisible();
    expect(await told(api)).not.toContain("tides");
    await expect(button(page, "Undo")).toBeVisible();
    await page.keyboard.press("z");
    await expect(lines(page)).toHaveCount(1);
    expect(await told(api)).toContain("tides");
});

test("a line that did not fit is pinned in one step", async ({ page, api }) => {
    for (let n = 0; n < 45; n++) {
        const content = `Berth ${n} takes no vessel longer than ${100 + n} metres unless the harbour master has agreed in writing.`;
        await api.store(content, { project: CHARTS, node_type: "decision" });
    }
    await signIn(page, api, `#project=${CHARTS}`);
    const waiting = lines(page, "Not on the page").first();
    const text = await waiting.locator("p").innerText();
    await expectAccessible(page);
    await button(waiting, "Pin").click();
    await expect(lines(page).filter({ hasText: text })).toContainText("pinned");
    expect(await told(api)).toContain(text);
});

test("a recurring failure is hidden, brought back, and made a trap", async ({ page, api }) => {
    for (const session_id of ["a", "b"]) {
        const activity = "Activity:\nfailed command: make tides\nerror: cannot reach the gauge daemon";
        const messages = Object.entries({
            user: "Rebuild the tables",
            assistant: "They are built.",
            tool: activity,
        }).map(([role, content]) => ({ role, content }));
        await api.call("POST", "/api/transcripts/handoff?episodes=true", {
            project: CHARTS,
            agent_id: "claude-code",
            session_id,
            messages,
        });
    }
    await signIn(page, api, `#project=${CHARTS}`);
    const failures = lines(page, "Recurring failures");
    await expect(failures).toHaveText([/^make tides.*2 conversations/]);
    await button(failures, "Hide").click();
    await expect(failures).toHaveCount(0);
    await button(page, "Undo").click();
    await button(failures, "Make a trap").click();
    await page.getByLabel("Text").fill("Start the gauge daemon before `make tides`.");
    await button(page, "Add").click();
    await expect(lines(page)).toHaveText([/^Start the gauge daemon/]);
    await expect(failures).toHaveCount(0);
    await openTab(page, "Contents");
    await expect(page.getByRole("row", { name: "Start the gauge" }).locator(".type")).toHaveText("trap");
});

test("a repository opens on its rules, and others and end users are found by name", async ({ page, dev, tenant }) => {
    // Only an administrator's lists have end users.
    const api = await createKey(dev, tenant, ["graph:read", "graph:write", "admin:read"]);
    await api.store("Tide tables are in UTC.", { project: "git.example/acme/tides", node_type: "rule" });
    await api.store("Give depths in fathoms.", { project: CHARTS, node_type: "rule" });
    await api.store("I pay by invoice.", { project: "shop/users/u1", node_type: "preference" });
    await signIn(page, api);
    await openPage(page, "charts");
    await expect(lines(page)).toHaveText([/fathoms/]);
    await button(page, "Go to a project").click();
    await expect(page.getByRole("region", { name: "Repositories" }).getByRole("button")).toHaveText([
        /^charts/,
        /^tides/,
    ]);
    await expect(page.getByRole("region", { name: "End users" }).getByRole("button")).toHaveText([/^u1/]);
    await expectAccessible(page);
    await page.keyboard.press("Escape");
    await expect(page.getByRole("dialog")).toBeHidden();
    await page.keyboard.press("p");
    await page.getByLabel("Find a project").fill("TID");
    await page.keyboard.press("Enter");
    await expect(lines(page)).toHaveText([/UTC/]);
    await openTab(page, "Contents");
    await expect(page.getByRole("row", { name: "UTC" }).locator(".type")).toHaveText("rule");
});

test("Activity shows a retired and a replaced line, and restores them", async ({ page, api }) => {
    const rule = (content: string, supersedes: string[] = []) =>
        api.call<{ id: string }>("POST", "/api/graph/nodes", {
            label: content,
            content,
            node_type: "rule",
            project: CHARTS,
            supersedes,
        });
    await api.call("PATCH", `/api/graph/nodes/${(await rule("Name buoys after birds")).id}`, { valid_to: "now" });
    await rule("Give depths in metres", [(await rule("Give depths in fathoms")).id]);
    await signIn(page, api, `#project=${CHARTS}`);
    await choose(lines(page), "Evidence");
    await expect(page.getByText("It replaced: Give depths in fathoms")).toBeVisible();
    await page.keyboard.press("Escape");

    await openPage(page, "Activity");
    await button(lines(page, "Changes").filter({ hasText: /retired.*birds/ }), "Restore").click();
    await expect.poll(() => told(api)).toContain("birds");
    await expectAccessible(page);
    await button(lines(page, "Changes").filter({ hasText: /replaced.*metres.*fathoms/ }), "Restore").click();
    await expect.poll(() => told(api)).toContain("fathoms");
    expect(await told(api)).not.toContain("metres");
});
