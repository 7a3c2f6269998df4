// Studio as a client of the gateway's own sign-in.
import type { Page } from "@playwright/test";
import { Api, createKey, startDev, startGateway } from "./dev-server.ts";
import {
    button,
    expect,
    expectAccessible,
    inspector,
    openPage,
    signInAtGateway,
    storedInBrowser,
    test,
} from "./fixtures.ts";

const tokenOf = (page: Page) => page.evaluate(() => sessionStorage.getItem("waggle-credential") ?? "");
const grantsOf = async (api: Api) => (await api.call<{ grants: { id: string }[] }>("GET", "/api/me/grants")).grants;

test("denying, signing out and ending the grant each leave the tab signed out", async ({ page, api }) => {
    const studio = `${api.url}/studio/#page=sign-ins`;
    await page.goto(studio);
    await button(page, "Continue with Waggle sign-in").click();
    await button(page, "Deny").click();
    await expect(page.getByRole("alert")).toContainText("access denied");

    await signInAtGateway(page, studio, api.key);
    await expect(page.getByRole("row", { name: "Waggle Studio" })).toContainText("this tab");
    await expect(page.getByRole("link", { name: "People" })).toBeHidden();
    await button(page, "Sign out").click();
    await expect.poll(() => grantsOf(api)).toEqual([]);
    await page.reload();
    expect(await storedInBrowser(page)).toEqual([]);

    await signInAtGateway(page, studio, api.key);
    await button(page, "End Waggle Studio").click();
    await button(page, "End sign-in").click();
    await expect(button(page, "Sign in")).toBeVisible();
    expect(await grantsOf(api)).toEqual([]);

    await signInAtGateway(page, studio, api.key);
    await page.waitForLoadState("networkidle");
    // The tab asks the gateway for a new grant, and must still say why after it has come back without one.
    const back = page.waitForEvent("domcontentloaded");
    for (const { id } of await grantsOf(api)) await api.call("DELETE", `/api/me/grants/${id}`);
    // This fails if a late request has sent the tab on its way already.
    await page.evaluate(() => (location.hash = "page=trash")).catch(() => undefined);
    await back;
    await expect(page.getByRole("alert")).toContainText("expired or was revoked");
});

test("an administrator's tokens rotate across a reload, an outage and a duplicated tab", async ({ page }) => {
    test.slow();
    const cluster = await startDev("--gateways", "2", "--shards", "1");
    let gateway;
    try {
        gateway = await startGateway(cluster.dataDir, { SIGN_IN__TOKEN_LIFETIME: "5s" });
        const { url } = gateway;
        const api = await createKey(cluster, "team", ["graph:read", "graph:write", "admin:read", "admin:write"]);
        const expiry = async () => {
            const held = new Api(url, await tokenOf(page));
            await expect.poll(async () => (await held.fetch("GET", "/api/me")).status).toBe(401);
        };
        const table = (name: string) => expect(page.getByRole("table", { name })).toBeVisible();
        await signInAtGateway(page, `${url}/studio/#page=people`, api.key);
        await table("People");
        await expiry();
        await page.reload();
        await table("People");

        // A window that a page opens starts with a copy of its session storage.
        const [copy] = await Promise.all([page.waitForEvent("popup"), page.evaluate(() => void open(location.href))]);
        await expiry();
        await copy.reload();
        await expect(copy.getByRole("table", { name: "People" })).toBeVisible();
        await expiry();
        await copy.reload();
        await expect(copy.getByRole("table", { name: "People" })).toBeVisible();
        await copy.close();

        await expiry();
        await page.route("**/oauth/token", (route) => route.fulfill({ status: 503 }));
        await openPage(page, "Sign-ins");
        await expect(page.getByRole("alert")).toContainText("could not be renewed");
        await page.unroute("**/oauth/token");
        await button(page, "Try again").click();
        await table("Sign-ins");
        await expectAccessible(page);

        // With a clock that stands still, only the gateway's refusal starts the renewal.
        await page.clock.setFixedTime(0);
        await expiry();
        await openPage(page, "People");
        await table("People");
        await expect(button(page, "Add person")).toBeVisible();
        expect(await grantsOf(api)).toHaveLength(1);
    } finally {
        await gateway?.stop();
        await cluster.stop();
    }
});

test("the links of search and fetch open their result, also across a sign-in", async ({ page, api }) => {
    interface Found {
        id: string;
        url: string;
    }
    const call = async <T>(name: string, input: object) => {
        const body = { jsonrpc: "2.0", id: 1, method: "tools/call", params: { name, arguments: input } };
        return (await api.call<{ result: { structuredContent: T } }>("POST", "/mcp/research", body)).result
            .structuredContent;
    };
    const linkTo = async (query: string, prefix: string) => {
        const hit = (await call<{ results: Found[] }>("search", { query })).results.find(({ id }) =>
            id.startsWith(prefix),
        );
        const { url } = await call<Found>("fetch", { id: hit?.id });
        expect(url).toBe(hit?.url);
        return url;
    };
    const id = await api.store("The office is in Berlin", { project: "team/shop" });
    await signInAtGateway(page, await linkTo("office", id), api.key);
    await expect(inspector(page)).toContainText("The office is in Berlin");
    for (const [project, user_message] of [
        ["team/shop", "door code 4417"],
        [".all", "ferry timetable 9052"],
        [".personal", "dentist 3318"],
    ] as const) {
        await api.tool("observe_conversation", {
            project,
            session_id: "a b&c",
            user_message,
            assistant_response: "Yes.",
        });
        await page.goto(await linkTo(user_message, "turn:"));
        await expect(page.getByRole("list", { name: "Turns" })).toContainText(user_message);
    }
});
