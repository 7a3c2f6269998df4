import { createHash, generateKeyPairSync, sign } from "node:crypto";
import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { Api, startDev, startGateway } from "./dev-server.ts";
import { button, expect, forward, inspector, openDetails, test } from "./fixtures.ts";

/** A provider that logs in the user `ana` without asking, and requires PKCE. */
function mockProvider(): RequestListener {
    const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
    let authorization = new URLSearchParams();

    const exchange = (issuer: string, grant: URLSearchParams) => {
        const verifier = grant.get("code_verifier") ?? "";
        const isValid =
            createHash("sha256").update(verifier).digest("base64url") === authorization.get("code_challenge") &&
            grant.get("code") === "c0de" &&
            grant.get("client_id") === "studio" &&
            grant.get("resource") === authorization.get("resource");
        if (!isValid) return { error: "invalid_grant" };
        const claims = {
            iss: issuer,
            sub: "ana",
            aud: grant.get("resource"),
            scope: authorization.get("scope"),
            exp: Math.floor(Date.now() / 1000) + 600,
        };
        const signed = `${encode({ alg: "RS256", kid: "1" })}.${encode(claims)}`;
        const signature = sign("sha256", Buffer.from(signed), privateKey).toString("base64url");
        return { access_token: `${signed}.${signature}`, token_type: "Bearer" };
    };

    return (incoming, outgoing) => {
        const issuer = `http://${incoming.headers.host ?? ""}`;
        const url = new URL(incoming.url ?? "", issuer);
        const headers = { "content-type": "application/json", "access-control-allow-origin": "*" };
        const json = (body: object) =>
            outgoing.writeHead("error" in body ? 400 : 200, headers).end(JSON.stringify(body));
        switch (url.pathname) {
            case "/.well-known/openid-configuration":
                return json({
                    issuer,
                    authorization_endpoint: `${issuer}/authorize`,
                    token_endpoint: `${issuer}/token`,
                    jwks_uri: `${issuer}/jwks`,
                });
            case "/jwks":
                return json({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1", alg: "RS256" }] });
            case "/authorize": {
                authorization = url.searchParams;
                const location = `${authorization.get("redirect_uri") ?? ""}?code=c0de&state=${authorization.get("state") ?? ""}`;
                return outgoing.writeHead(302, { location }).end();
            }
            case "/token":
                return void text(incoming).then((body) => json(exchange(issuer, new URLSearchParams(body))));
            default:
                return outgoing.writeHead(404).end();
        }
    };
}

test("single sign-on through a provider on another origin", async ({ page, serve }) => {
    test.slow();
    let target = "";
    const origin = await serve((incoming, outgoing) => forward(incoming, outgoing, target + (incoming.url ?? "")));
    const settings = {
        GATEWAY__PUBLIC_URL: origin,
        SIGN_IN__MODE: "off",
        OIDC__ISSUER: await serve(mockProvider()),
        OIDC__GRANTS: "* -> dev graph:read graph:write",
    };
    const cluster = await startDev("--gateways", "2", "--shards", "1");
    const gateways: Awaited<ReturnType<typeof startGateway>>[] = [];
    const switchTo = async (more: Record<string, string>) => {
        const gateway = await startGateway(cluster.dataDir, { ...settings, ...more });
        gateways.push(gateway);
        target = gateway.url;
    };
    const singleSignOn = page.getByRole("button", { name: "Continue with" });
    try {
        // Without a client for browsers, only keys are offered.
        await switchTo({});
        await page.goto(`${origin}/studio/`, { waitUntil: "networkidle" });
        await expect(button(page, "Sign in")).toBeVisible();
        await expect(singleSignOn).toBeHidden();

        await switchTo({ OIDC__CLIENT_ID: "studio" });
        await page.goto(`${origin}/studio/?code=c0de&state=foreign`);
        await expect(page.getByRole("alert")).toContainText("not started in this tab");

        const id = await new Api(cluster.url, cluster.key).store("The office is in Berlin");
        await page.goto(`${origin}/studio/#memory=${id}`);
        await singleSignOn.click();
        await button(inspector(page), "Edit").click();
        expect(page.url()).toBe(`${origin}/studio/#memory=${id}`);
        await page.getByLabel("Content").fill("The office is in Porto");
        await button(page, "Save").click();
        await openDetails(page);
        await expect(inspector(page)).toContainText(/Version 2.*· ana/);
        await expect(inspector(page).getByTitle("user:ana")).toHaveText(["ana", "ana"]);
    } finally {
        await Promise.all(gateways.map((gateway) => gateway.stop()));
        await cluster.stop();
    }
});
