// oidc-provider on loopback: dynamic registration, PKCE, the device flow, rotating refresh tokens, and JWT
// access tokens for one resource.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import Provider, { errors } from "oidc-provider";

const SCOPES = ["graph:read", "graph:write"];

/** Starts the provider. Every user is in the group `staff`. */
export async function startProvider(tls: { cert: Buffer; key: Buffer }, resource: string, tokenSeconds = 600): Promise<Provider> {
  const server = createServer(tls).listen(0, "127.0.0.1");
  await once(server, "listening");
  const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const provider = new Provider(issuer, {
    jwks: { keys: [privateKey.export({ format: "jwk" })] },
    cookies: { keys: [randomUUID()] },
    scopes: ["openid", "offline_access", ...SCOPES],
    ttl: { AccessToken: tokenSeconds, DeviceCode: 600, RefreshToken: 600, Grant: 600, Interaction: 600, Session: 600 },
    findAccount: (_context, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
    extraTokenClaims: () => ({ groups: ["staff"] }),
    features: {
      registration: { enabled: true },
      deviceFlow: { enabled: true },
      revocation: { enabled: true },
      resourceIndicators: {
        enabled: true,
        getResourceServerInfo: (_context, requested) => {
          if (requested !== resource) throw new errors.InvalidTarget();
          return { scope: SCOPES.join(" "), accessTokenFormat: "jwt" };
        },
      },
    },
  });
  server.on("request", provider.callback());
  return provider;
}

/**
 * Plays the user's browser on the provider's pages, and submits each form. Returns the final redirect to `end`. The device flow
 * has none: it enters `userCode`, and ends on a page of the provider.
 */
export async function logIn(start: URL, user: string, end: { redirectUrl: string } | { userCode: string }): Promise<URL> {
  const cookies = new Map<string, string>();
  let url = start;
  let form: URLSearchParams | undefined;
  for (let step = 0; step < 16; step++) {
    const headers = { cookie: [...cookies.values()].join("; ") };
    const response = await fetch(url, { method: form ? "POST" : "GET", body: form, headers, redirect: "manual" });
    for (const header of response.headers.getSetCookie()) {
      const [pair] = header.split(";");
      cookies.set(pair.split("=")[0], pair);
    }
    const page = await response.text();
    const location = response.headers.get("location");
    if ("redirectUrl" in end && location?.startsWith(end.redirectUrl)) return new URL(location);
    if ("userCode" in end && page.includes("Sign-in Success")) return url;
    if (location) {
      url = new URL(location, url);
      form = undefined;
      continue;
    }
    const action = /<form[^>]* action="([^"]+)"/.exec(page)?.[1];
    if (!action) throw new Error(`${url} returned ${response.status} without a form: ${page.slice(-500)}`);
    url = new URL(action, url);
    form = new URLSearchParams({ login: user, password: "any", ...("userCode" in end && { user_code: end.userCode }) });
    for (const [, name, value] of page.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g)) form.set(name, value);
  }
  throw new Error("the provider did not finish the sign-in");
}
