import { readFileSync } from "node:fs";
import { Api } from "./dev-server.ts";
import { button, expect, expectAccessible, forward, results, signIn, storedInBrowser, test } from "./fixtures.ts";

test("a key signs in, survives a reload, and is signed out when revoked", async ({ page, dev, api }) => {
    const response = await page.goto(`${dev.url}/studio`);
    expect(response?.headers()["content-security-policy"]).toMatch(/^default-src 'none'; script-src 'self';/);
    for (const [key, message] of [
        ["wg_dev_wrong", "invalid, expired or revoked"],
        [dev.operatorKey, "lacks graph:read"],
    ] as const) {
        await page.getByLabel("API key").fill(key);
        await button(page, "Sign in").click();
        await expect(page.getByRole("alert")).toContainText(message);
    }
    await expectAccessible(page);

    await signIn(page, api, "#page=memories");
    await page.reload();
    await expect(page.getByText("There are no notes yet")).toBeVisible();
    await button(page, "Sign out").click();
    expect(await storedInBrowser(page)).toEqual([]);

    await signIn(page, api, "#page=memories");
    await expect(page.getByText("There are no notes yet")).toBeVisible();
    await new Api(dev.adminUrl, dev.operatorKey).call("DELETE", `/api/admin/keys/${api.key.split("_")[2] ?? ""}`);
    await page.getByRole("searchbox").fill("anything");
    await page.keyboard.press("Enter");
    await expect(page.getByRole("alert")).toContainText("expired or was revoked");
});

test("one sign-in serves all tabs, ends in all, and does not outlast them", async ({ page, api }) => {
    const newTab = async () => {
        const tab = await page.context().newPage();
        await tab.goto(`${api.url}/studio/`);
        return tab;
    };
    await signIn(page, api);
    expect(JSON.stringify(await page.context().storageState({ indexedDB: true }))).not.toContain(api.key);
    const away = await newTab();
    await expect(button(away, "Sign out")).toBeVisible();
    await away.goto(`${api.url}/studio/licenses.txt`);
    const other = await newTab();
    await button(other, "Sign out").click();
    await expect(button(page, "Sign in")).toBeVisible();
    expect(await storedInBrowser(page)).toEqual([]);
    await away.goto(`${api.url}/studio/`);
    await expect(button(away, "Sign in")).toBeVisible();

    await signIn(page, api);
    await page.close();
    await expect(button(await newTab(), "Sign in")).toBeVisible();
});

test("another page of the origin cannot obtain the credential", async ({ page, api }) => {
    await signIn(page, api);
    const stranger = await page.context().newPage();
    await stranger.route("**/other-app", (route) => route.fulfill({ contentType: "text/html", body: "<p>Other</p>" }));
    await stranger.goto(`${api.url}/other-app`);
    const opened = stranger.context().waitForEvent("page");
    const heard = await stranger.evaluateHandle(() => {
        const heard = { messages: [] as unknown[], popup: open("/studio/") };
        history.replaceState(null, "", "/studio/");
        navigator.serviceWorker.onmessage = ({ data }) => heard.messages.push(data);
        return heard;
    });
    await expect(button(await opened, "Sign out")).toBeVisible();
    const askedTabs = await stranger.evaluate(async () => {
        const { port1, port2 } = new MessageChannel();
        const registration = await navigator.serviceWorker.getRegistration("/studio/relay.js");
        registration?.active?.postMessage({ wanted: true }, [port2]);
        return new Promise((resolve) => (port1.onmessage = ({ data }) => resolve(data)));
    });
    expect(askedTabs).toBe(0);
    expect(await heard.evaluate(({ messages, popup }) => [messages, popup?.closed])).toEqual([[], true]);

    await stranger.goto(`${api.url}/studio/#page=graph`);
    await stranger.reload();
    await expect(button(stranger, "Sign out")).toBeVisible();
    expect(await storedInBrowser(stranger)).toEqual([]);
});

test.describe("in a browser that lets other pages script Studio", () => {
    test.use({ userAgent: "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0" });

    test("each tab signs in by itself", async ({ page, api }) => {
        await signIn(page, api);
        const other = await page.context().newPage();
        await other.goto(page.url());
        await expect(button(other, "Sign in")).toBeVisible();
    });
});

test("the gateway serves the committed bundle, and revalidates it", async ({ dev }) => {
    test.skip(!!process.env.STUDIO_FROM_DIST, "the embedded bundle is not under test");
    for (const [origin, name] of [
        [dev.url, "studio.js"],
        [dev.url, "style.css"],
        [dev.adminUrl, "admin.js"],
    ] as const) {
        const url = `${origin}/studio/${name}`;
        const response = await fetch(url);
        const isCurrent = (await response.text()) === readFileSync(`dist/${name}`, "utf8");
        expect(isCurrent, `the binary embeds dist/${name}; rebuild it after a change`).toBe(true);
        const headers = { "if-none-match": response.headers.get("etag") ?? "" };
        expect((await fetch(url, { headers })).status).toBe(304);
    }
});

test("Studio works behind a path prefix and recovers from an outage", async ({ page, api, serve }) => {
    await api.store("The office is in Berlin");
    let isDown = false;
    const proxy = await serve((incoming, outgoing) => {
        const { url = "" } = incoming;
        if (isDown || !url.startsWith("/memory/")) outgoing.writeHead(502).end("<h1>Bad gateway</h1>");
        else forward(incoming, outgoing, api.url + url.slice("/memory".length));
    });
    await signIn(page, { url: `${proxy}/memory`, key: api.key }, "#page=graph");
    await expect(results(page)).toHaveCount(1);

    // Other applications can share this origin, so no tab hands out the key.
    const other = await page.context().newPage();
    await other.goto(page.url());
    await expect(button(other, "Sign in")).toBeVisible();

    isDown = true;
    await page.getByRole("searchbox").fill("office");
    await page.keyboard.press("Enter");
    await expect(page.getByRole("alert")).toContainText("HTTP 502");
    isDown = false;
    await button(page, "Try again").click();
    await expect(results(page)).toContainText(["Matches “office”"]);
});
