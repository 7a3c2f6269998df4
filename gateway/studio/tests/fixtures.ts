import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, request, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { basename } from "node:path";
import { AxeBuilder } from "@axe-core/playwright";
import { test as base, expect, type Locator, type Page } from "@playwright/test";
import type { Core } from "cytoscape";
import { createKey, startDev, type Api } from "./dev-server.ts";

export { expect };

interface Fixtures {
    tenant: string;
    /** Reads and writes the test's own tenant. */
    api: Api;
    /** Starts an HTTP server on loopback for the duration of the test, and returns its origin. */
    serve: (listener: RequestListener) => Promise<string>;
    /** A page that shares no cookies or storage with `page`. */
    otherDevice: Page;
}

export const PHONE = { width: 390, height: 800 };

/** Every test fails on an uncaught exception, a CSP violation or a request that leaves loopback. */
async function prepare(page: Page, problems: string[]): Promise<void> {
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (message) => {
        if (/Content.Security.Policy|Trusted/i.test(message.text())) problems.push(message.text());
    });
    page.on("request", (request) => {
        if (!/^(blob:)?http:\/\/127\.0\.0\.1:/.test(request.url())) problems.push(request.url());
    });
    if (!process.env.STUDIO_FROM_DIST) return;
    await page.context().route(/\/studio\/\w+\.(js|css)$/, async (route) => {
        const url = route.request().url();
        // A worker runs under the policy of its own response.
        const served = /pdf\.js$/.test(url) ? await fetch(url, { method: "HEAD" }) : undefined;
        const policy = served?.headers.get("content-security-policy");
        await route.fulfill({
            path: `dist/${basename(url)}`,
            headers: policy ? { "content-security-policy": policy } : {},
        });
    });
}

export const test = base.extend<Fixtures, { dev: Awaited<ReturnType<typeof startDev>> }>({
    dev: [
        async ({}, provide) => {
            const dev = await startDev("--sites", "2");
            await provide(dev);
            await dev.stop();
        },
        { scope: "worker", timeout: 180_000 },
    ],
    tenant: async ({}, provide) => provide(`t-${randomUUID().slice(0, 8)}`),
    api: async ({ dev, tenant }, provide) => provide(await createKey(dev, tenant, ["graph:read", "graph:write"])),
    serve: async ({}, provide) => {
        const servers: ReturnType<typeof createServer>[] = [];
        await provide(async (listener) => {
            const server = createServer(listener).listen(0, "127.0.0.1");
            servers.push(server);
            await once(server, "listening");
            return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
        });
        for (const server of servers) server.close().closeAllConnections();
    },
    page: async ({ page }, provide) => {
        const problems: string[] = [];
        await prepare(page, problems);
        await provide(page);
        expect(problems).toEqual([]);
    },
    otherDevice: async ({ browser }, provide) => {
        const page = await browser.newPage();
        const problems: string[] = [];
        await prepare(page, problems);
        await provide(page);
        await page.close();
        expect(problems).toEqual([]);
    },
});

/** Acts as a reverse proxy for one request. */
export function forward(incoming: IncomingMessage, outgoing: ServerResponse, url: string) {
    const forwarded = request(url, { method: incoming.method, headers: incoming.headers }, (response) => {
        response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
    });
    return incoming.pipe(forwarded.on("error", () => outgoing.destroy()));
}

export async function signIn(page: Page, { url, key }: { url: string; key: string }, fragment = ""): Promise<void> {
    await page.goto(`${url}/studio${fragment}`);
    await page.getByLabel("API key").fill(key);
    await page.keyboard.press("Enter");
    await expectSignedIn(page);
}

/** A phone has Sign out in its menu. */
const expectSignedIn = (page: Page) => expect(button(page, "Sign out").or(button(page, "Menu"))).toBeVisible();

export async function accept(page: Page, invitationLink: string): Promise<void> {
    await page.goto(invitationLink);
    await button(page, "Accept the invitation").click();
    await expectSignedIn(page);
}

/** Consents on the gateway's page, with a key or an invitation. */
export async function allow(page: Page, secret: string): Promise<void> {
    await page.getByLabel("invitation or API key").fill(secret);
    await button(page, "Allow").click();
}

export async function signInAtGateway(page: Page, link: string, secret: string): Promise<void> {
    await page.goto(link);
    await button(page, "Continue with Waggle sign-in").click();
    await allow(page, secret);
    await expect(button(page, "Sign out")).toBeVisible();
}

/** The marks that tabs share about sign-ins and sign-outs are no secrets. */
export const storedInBrowser = (page: Page) =>
    page.evaluate(() =>
        [sessionStorage, localStorage]
            .flatMap(Object.keys)
            .filter(
                (key) => !["waggle-signed-out", "waggle-waits", "waggle-person", "waggle-unconfirmed"].includes(key),
            ),
    );

export const button = (scope: Page | Locator, name: string) => scope.getByRole("button", { name, exact: true });
export const results = (page: Page) => page.getByRole("list", { name: "Results" }).getByRole("listitem");
export const inspector = (page: Page) => page.getByRole("region", { name: "Inspector" });
export const noteText = (page: Page) => inspector(page).locator(".note-text");

/** They stay open for the tab's further notes. */
export const openDetails = (page: Page) => inspector(page).getByText("Details", { exact: true }).click();

/** Chooses an item of the first menu in `scope`, or of the one with this label. */
export async function choose(
    scope: Page | Locator,
    item: string,
    menu: string | RegExp = /^Actions for/,
): Promise<void> {
    await scope.getByRole("button", { name: menu }).first().click();
    await scope.getByRole("menuitem", { name: item, exact: true }).click();
}

/** Narrows Search, Trash and the like to one project. */
export async function narrowTo(page: Page, name: string): Promise<void> {
    await page.getByRole("button", { name: /^Project:/ }).click();
    await page.getByLabel("Find a project").fill(name);
    await page.keyboard.press("Enter");
}

/** Opens a page or a project from the sidebar. */
export async function openPage(page: Page, name: string): Promise<void> {
    await expectSignedIn(page);
    if (await button(page, "Menu").isVisible()) await button(page, "Menu").click();
    await page.getByRole("navigation").getByRole("link", { name }).click();
}

export const openTab = (page: Page, name: string) =>
    page.getByRole("group", { name: "Tabs" }).getByRole("link", { name }).click();

/** Filters a project's contents. */
export const show = (page: Page, kind: string) => button(page.getByRole("group", { name: "Show" }), kind).click();

export async function expectNoSidewaysScroll(page: Page): Promise<void> {
    const excess = await page
        .locator("html, .scroll")
        .evaluateAll((all) => all.map((one) => one.scrollWidth - one.clientWidth));
    expect(Math.max(...excess)).toBe(0);
}

/** Cytoscape registers itself on its container. */
type Canvas = HTMLElement & { _cyreg: { cy: Core } };

/** How a memory or link is drawn, and where. */
export function drawn(canvas: Locator, id: string) {
    return canvas.evaluate((element: Canvas, id) => {
        const item = element._cyreg.cy.getElementById(id);
        const { x, y } = item.group() === "nodes" ? item.renderedPosition() : item.renderedMidpoint();
        return {
            position: { x, y },
            line: item.style("line-style") as string,
            opacity: Number(item.style("line-opacity")),
        };
    }, id);
}

/** Clicks a control, and counts the links that are drawn at the moment when the graph's label changes. */
export async function linksAfterClick(canvas: Locator, control: Locator): Promise<number> {
    return canvas.evaluate(
        (element: Canvas, control) =>
            new Promise<number>((resolve) => {
                const observer = new MutationObserver(() => resolve(element._cyreg.cy.edges().length));
                observer.observe(element, { attributeFilter: ["aria-label"] });
                (control as HTMLElement).click();
            }),
        await control.elementHandle(),
    );
}

/** Runs axe on the current view in both themes. */
export async function expectAccessible(page: Page): Promise<void> {
    await expect(page.locator(".spinner")).toHaveCount(0);
    for (const colorScheme of ["dark", "light"] as const) {
        await page.emulateMedia({ colorScheme });
        // The gateway's own pages follow the theme without a script.
        if (await page.locator("script").count())
            await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
        const axe = new AxeBuilder({ page }).setLegacyMode();
        // Only colours differ between the themes.
        const { violations } = await (colorScheme === "dark" ? axe.withRules("color-contrast") : axe).analyze();
        const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
        expect(serious.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${colorScheme}, ${id}: ${html}`))).toEqual(
            [],
        );
    }
}
