// The pages that the gateway writes itself.
import { createHash, randomBytes } from "node:crypto";
import { Api } from "./dev-server.ts";
import { allow, button, expect, expectAccessible, signIn, signInAtGateway, test as base } from "./fixtures.ts";

const NAME = `<img src=x> "Notes" & <b>more</b>`;

async function post(url: string, fields: Record<string, string>) {
    const response = await fetch(url, { method: "POST", body: new URLSearchParams(fields) });
    return (await response.json()) as Record<
        "access_token" | "device_code" | "user_code" | "verification_uri" | "error",
        string
    >;
}

/** `client` has registered itself under `NAME`. */
const test = base.extend<{ client: { start: string; callback: string; redeem: (url: string) => Promise<Api> } }>({
    client: async ({ dev, serve }, provide) => {
        const callback = `${await serve((_, outgoing) => outgoing.end("Back at the client"))}/callback`;
        const body = JSON.stringify({ client_name: NAME, redirect_uris: [callback] });
        const registered = await fetch(`${dev.url}/oauth/register`, { method: "POST", body });
        const { client_id } = (await registered.json()) as { client_id: string };
        const code_verifier = randomBytes(32).toString("base64url");
        const query = new URLSearchParams({
            client_id,
            redirect_uri: callback,
            response_type: "code",
            state: "s",
            code_challenge: createHash("sha256").update(code_verifier).digest("base64url"),
            code_challenge_method: "S256",
        });
        const redeem = async (url: string) => {
            const code = new URL(url).searchParams.get("code") ?? "";
            const issued = await post(`${dev.url}/oauth/token`, {
                grant_type: "authorization_code",
                client_id,
                code,
                code_verifier,
            });
            return new Api(dev.url, issued.access_token);
        };
        await provide({ start: `${dev.url}/oauth/authorize?${query.toString()}`, callback, redeem });
    },
});

test("a key allows a client, whose name stays text, and Studio ends its grant", async ({ page, api, client }) => {
    await page.goto(client.start);
    for (const text of [NAME, client.callback, "nobody has verified", "Store, change and delete"])
        await expect(page.getByRole("main")).toContainText(text);
    await expect(page.locator("img, b")).toHaveCount(0);
    await allow(page, "wg_dev_wrong");
    await expect(page.getByRole("alert")).toContainText("did not work");
    await expectAccessible(page);
    await allow(page, api.key);
    await page.waitForURL(`${client.callback}?*`);
    const allowed = await client.redeem(page.url());
    await allowed.store("The office is in Berlin");

    await signIn(page, api, "#page=sign-ins");
    await expect(page.getByRole("rowheader")).toHaveText(NAME + client.callback);
    await button(page, `End ${NAME}`).click();
    await button(page, "End sign-in").click();
    await expect(page.getByText("No applications are signed in")).toBeVisible();
    await expect.poll(async () => (await allowed.fetch("GET", "/api/me")).status).toBe(401);
});

test("denying needs no key, and gives the client no code", async ({ page, dev, client }) => {
    await page.goto(client.start);
    await button(page, "Deny").click();
    await page.waitForURL(`${client.callback}?*`);
    expect(Object.fromEntries(new URL(page.url()).searchParams)).toEqual({
        error: "access_denied",
        state: "s",
        iss: dev.url,
    });
});

test("an invitation works once, and its browser allows further clients", async ({ page, dev, api, tenant, client }) => {
    const { invitation } = await new Api(dev.adminUrl, dev.operatorKey).call<{ invitation: string }>(
        "POST",
        "/api/admin/invitations",
        { tenant_id: tenant, name: "Ana" },
    );
    const studio = `${api.url}/studio/#page=sign-ins`;
    await signInAtGateway(page, studio, invitation);
    await page.goto(client.start);
    await expect(page.getByText("You are Ana")).toBeVisible();
    await button(page, "Allow").click();
    await page.waitForURL(`${client.callback}?*`);
    expect(await (await client.redeem(page.url())).call("GET", "/api/me")).toMatchObject({ person: { name: "Ana" } });

    await page.goto(studio);
    await button(page, "End The browser that took your invitation").click();
    await expectAccessible(page);
    await button(page, "End sign-in").click();
    await expect(page.getByRole("rowheader")).toHaveCount(2);
    await page.goto(client.start);
    await expect(page.getByText("You are Ana")).toBeHidden();
    await allow(page, invitation);
    await expect(page.getByRole("alert")).toContainText("unknown, used or expired");
});

for (const outcome of ["is signed in", "was refused"]) {
    test(`a device ${outcome} with a code that works once`, async ({ page, api }) => {
        const { device_code, user_code, verification_uri } = await post(`${api.url}/oauth/device`, {
            client_id: "waggle",
        });
        const poll = () =>
            post(`${api.url}/oauth/token`, {
                grant_type: "urn:ietf:params:oauth:grant-type:device_code",
                client_id: "waggle",
                device_code,
            });
        const enterCode = async () => {
            await page.goto(verification_uri);
            await page.getByLabel("The code").fill(user_code.toLowerCase().replace("-", " "));
            await button(page, "Continue").click();
        };
        await enterCode();
        await expect(page.getByText(user_code)).toBeVisible();
        expect((await poll()).error).toBe("authorization_pending");
        await (outcome === "was refused" ? button(page, "Deny").click() : allow(page, api.key));
        await expect(page.getByRole("heading")).toHaveText(`The device ${outcome}`);
        const { error, access_token } = await poll();
        if (outcome === "was refused") expect(error).toBe("access_denied");
        else await new Api(api.url, access_token).call("GET", "/api/me");
        await enterCode();
        await expect(page.getByRole("alert")).toContainText("unknown, used or expired");
        await expectAccessible(page);
    });
}

test("the pages cannot be framed", async ({ context, dev, client, serve }) => {
    // The `page` fixture would fail on the violations that this test expects.
    const page = await context.newPage();
    for (const url of [client.start, `${dev.url}/oauth/activate`, `${dev.url}/`]) {
        const host = await serve((_, outgoing) =>
            outgoing.setHeader("content-type", "text/html").end(`<iframe src="${url}"></iframe>`),
        );
        const [blocked] = await Promise.all([page.waitForEvent("requestfailed"), page.goto(host)]);
        expect([blocked.url(), blocked.failure()?.errorText]).toEqual([url, "net::ERR_BLOCKED_BY_RESPONSE"]);
    }
});

test("the root page names this gateway and leads to Studio", async ({ page, dev }) => {
    await page.goto(dev.url);
    for (const text of [`waggle connect ${dev.url}`, `${dev.url}/mcp/agent`, `${dev.url}/mcp/research`])
        await expect(page.getByText(text, { exact: true })).toBeVisible();
    await expect(page.getByRole("main")).not.toContainText("{{");
    await expectAccessible(page);
    await page.getByRole("link", { name: "Open Studio" }).click();
    await expect(button(page, "Continue with Waggle sign-in")).toBeVisible();
});
