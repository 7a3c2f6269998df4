// Sign-in with the authorization code flow and PKCE, as a public client.
import * as oauth from "oauth4webapi";
import { BASE, hasStatus, reach, request } from "../api/client.ts";
import { words } from "../ui/format.ts";
import { confirmSignOut, signOutOfTabs } from "./browser.ts";

export interface Provider {
    issuer: string;
    client_id: string;
    scopes: string[];
    resource?: string | null;
}

export interface Tokens {
    access: string;
    /** Only the gateway's own tokens are renewed. */
    renewal?: { token: string; dueAt: number; expiresAt?: number };
}

const STORAGE_KEY = "waggle-oidc";
const OWN_CLIENT = "waggle";
/** The gateway grants only those that the person has. */
const OWN_SCOPES = ["graph:read", "graph:write", "admin:read", "admin:write"];
/** The part of its lifetime after which a token is renewed. */
const RENEW_AFTER = 0.9;

export const isGateway = ({ client_id, issuer, resource }: Provider) =>
    client_id === OWN_CLIENT && resource === `${issuer}/mcp`;

interface Attempt {
    state: string;
    verifier: string;
    /** The view to return to. */
    hash: string;
}

const redirectUri = () => location.origin + location.pathname;

export async function findProvider(): Promise<Provider | null> {
    try {
        const { oidc } = await request<{ oidc: Provider | null }>("GET", "api/auth/config");
        // Without `oidc.client_id`, the provider serves MCP clients only.
        return oidc?.client_id ? oidc : null;
    } catch (error) {
        if (hasStatus(error, 404)) return null;
        throw error;
    }
}

async function discover(provider: Provider) {
    const issuer = new URL(provider.issuer);
    const isLoopback = ["localhost", "127.0.0.1", "[::1]"].includes(issuer.hostname);
    // eslint-disable-next-line @typescript-eslint/no-deprecated -- plain HTTP is allowed on loopback only
    const options = { [oauth.allowInsecureRequests]: isLoopback };
    const response = await oauth.discoveryRequest(issuer, options).catch(() => {
        throw new Error(`Cannot reach ${issuer.origin}. It must allow requests from ${location.origin} (CORS).`);
    });
    return { server: await oauth.processDiscoveryResponse(issuer, response), options };
}

/** Set from a sign-out until a sign-in has worked, so that no tab signs in by itself. */
const WAITS_KEY = "waggle-waits";
/** Set from an attempt without a click until it works, so that a failure or the Back button ends at the form. */
const TRIED_KEY = "waggle-tried";
/** Why the tab was signed out. The form shows it after the trip to the gateway. */
const REASON_KEY = "waggle-reason";

export const waitForClick = () => localStorage.setItem(WAITS_KEY, "true");
export const noteSignedIn = () => sessionStorage.removeItem(TRIED_KEY);

export function takeReason(): Error | undefined {
    const reason = sessionStorage.getItem(REASON_KEY);
    sessionStorage.removeItem(REASON_KEY);
    return reason ? new Error(reason) : undefined;
}

/** Leaves for the gateway, which sends a known browser straight back. Returns whether it does. */
export async function signInUnasked(reason?: string): Promise<boolean> {
    if (localStorage.getItem(WAITS_KEY) ?? sessionStorage.getItem(TRIED_KEY)) return false;
    try {
        const provider = await findProvider();
        if (!provider || !isGateway(provider)) return false;
        sessionStorage.setItem(TRIED_KEY, "true");
        if (reason) sessionStorage.setItem(REASON_KEY, reason);
        location.assign(await authorizationUrl(provider, "none"));
        return true;
    } catch {
        // A click shows why.
        return false;
    }
}

export async function startSignIn(provider: Provider): Promise<void> {
    await confirmSignOut();
    // After a sign-out, somebody else may be at this browser. The gateway asks its provider for a new login at `consent`.
    let prompt = isGateway(provider) ? "consent" : "login";
    // Google lacks the standard's value.
    if (provider.issuer === "https://accounts.google.com") prompt = "select_account";
    location.assign(await authorizationUrl(provider, localStorage.getItem(WAITS_KEY) ? prompt : undefined));
}

/** This page fills in the gateway's form itself. With `switches`, the person has agreed to end somebody else's sign-in. */
export async function acceptInvitation(invitation: string, switches: boolean): Promise<void> {
    const provider = await findProvider();
    if (!provider || !isGateway(provider)) throw new Error("This gateway takes no invitations.");
    const back = await consent(await authorizationUrl(provider, "consent"), invitation, switches);
    if (switches) signOutOfTabs();
    location.assign(back);
}

async function authorizationUrl(provider: Provider, prompt?: string): Promise<URL> {
    if (isGateway(provider) && redirectUri() !== `${provider.issuer}/studio/`) {
        throw new Error(`This sign-in works only at ${provider.issuer}/studio/. Open Studio there, or use an API key.`);
    }
    if (!isSecureContext) throw new Error("Single sign-on needs HTTPS.");
    const { server } = await discover(provider);
    if (!server.authorization_endpoint) throw new Error("The identity provider has no authorization endpoint.");
    // The content security policy would block the code exchange, after the user has logged in.
    const { origin } = new URL(provider.issuer);
    if (!server.token_endpoint || new URL(server.token_endpoint).origin !== origin) {
        throw new Error(`The provider’s token endpoint must be on ${origin}. Sign in with an API key.`);
    }
    const attempt: Attempt = {
        state: oauth.generateRandomState(),
        verifier: oauth.generateRandomCodeVerifier(),
        hash: location.hash,
    };
    const url = new URL(server.authorization_endpoint);
    const parameters = {
        response_type: "code",
        client_id: provider.client_id,
        redirect_uri: redirectUri(),
        scope: (isGateway(provider) ? OWN_SCOPES : provider.scopes).join(" "),
        state: attempt.state,
        code_challenge: await oauth.calculatePKCECodeChallenge(attempt.verifier),
        code_challenge_method: "S256",
        resource: provider.resource,
        prompt,
    };
    for (const [name, value] of Object.entries(parameters)) if (value) url.searchParams.set(name, value);
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(attempt));
    return url;
}

/** Returns the address to which the gateway sends the browser back. */
async function consent(url: URL, secret: string, switches: boolean): Promise<string> {
    const form = await (await reach(url, {})).text();
    const [, sealed = ""] = /name="request" value="([^"]*)"/.exec(form) ?? [];
    const body = new URLSearchParams({ request: sealed, secret, switch: switches ? "true" : "" });
    const response = await reach(new URL("oauth/consent", BASE), { method: "POST", body });
    if (response.redirected) return response.url;
    throw new Error(
        response.status === 400
            ? "This invitation is unknown, used or expired. If you used it in this browser, continue with Waggle sign-in. Otherwise ask your administrator for a new one."
            : `The gateway responded with HTTP ${response.status}. Try again.`,
    );
}

/** Returns the tokens if this page load is the provider's callback. */
export async function finishSignIn(): Promise<Tokens | undefined> {
    const callback = new URLSearchParams(location.search);
    if (!callback.has("state")) return undefined;
    const attempt = JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "null") as Attempt | null;
    sessionStorage.removeItem(STORAGE_KEY);
    history.replaceState(null, "", redirectUri() + (attempt?.hash ?? ""));
    const provider = await findProvider();
    if (!provider || attempt?.state !== callback.get("state")) {
        throw new Error("This sign-in was not started in this tab. Sign in again.");
    }
    if (isGateway(provider) && callback.get("error") === "login_required") return undefined;
    const { server, options } = await discover(provider);
    const client = { client_id: provider.client_id };
    try {
        const response = await oauth.authorizationCodeGrantRequest(
            server,
            client,
            oauth.None(),
            oauth.validateAuthResponse(server, client, callback, attempt.state),
            redirectUri(),
            attempt.verifier,
            { ...options, additionalParameters: provider.resource ? { resource: provider.resource } : {} },
        );
        const issued = await oauth.processAuthorizationCodeResponse(server, client, response);
        localStorage.removeItem(WAITS_KEY);
        return isGateway(provider) ? renewable(issued) : { access: issued.access_token };
    } catch (error) {
        if (error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError) {
            const refused = isGateway(provider) ? "You are not signed in" : "The identity provider refused";
            throw new Error(`${refused}: ${error.error_description ?? words(error.error)}`, {
                cause: error,
            });
        }
        throw error;
    }
}

function renewable({ access_token, refresh_token, expires_in = 0 }: oauth.TokenEndpointResponse): Tokens {
    const [dueAt, expiresAt] = [Date.now() + expires_in * 1000 * RENEW_AFTER, Date.now() + expires_in * 1000];
    return { access: access_token, renewal: refresh_token ? { token: refresh_token, dueAt, expiresAt } : undefined };
}

function post(path: string, fields: Record<string, string>): Promise<Response> {
    const body = new URLSearchParams({ client_id: OWN_CLIENT, ...fields });
    return reach(new URL(path, BASE), { method: "POST", body, keepalive: true });
}

/** Returns nothing if the grant has ended, and throws if a later attempt may work. */
export async function renewTokens(refresh_token: string): Promise<Tokens | undefined> {
    const response = await post("oauth/token", { grant_type: "refresh_token", refresh_token });
    if (response.status === 429 || response.status >= 500) {
        throw new Error(`Your sign-in could not be renewed (HTTP ${response.status}). Try again.`);
    }
    return response.ok ? renewable((await response.json()) as oauth.TokenEndpointResponse) : undefined;
}

export async function revokeGrant(token: string): Promise<void> {
    const response = await post("oauth/revoke", { token }).catch(() => undefined);
    if (!response?.ok)
        throw new Error(
            "This tab is signed out, but the gateway did not confirm it. End the sign-in on the Sign-ins page.",
        );
}
