// A chat app, played by the official MCP client. It knows only the address, and signs in through a browser.
import {
    Client,
    StreamableHTTPClientTransport,
    UnauthorizedError,
    type OAuthClientProvider,
} from "@modelcontextprotocol/client";
import type { Page } from "@playwright/test";
import { button, expect } from "./fixtures.ts";

export const APP_NAME = "Parrot Chat";

type Kept<K extends "clientInformation" | "tokens" | "discoveryState"> = Awaited<
    ReturnType<NonNullable<OAuthClientProvider[K]>>
>;

function providerFor(tab: Page, redirectUrl: string): OAuthClientProvider {
    let client: Kept<"clientInformation">;
    let tokens: Kept<"tokens">;
    let discovery: Kept<"discoveryState">;
    let verifier = "";
    return {
        redirectUrl,
        clientMetadata: { client_name: APP_NAME, redirect_uris: [redirectUrl] },
        clientInformation: () => client,
        saveClientInformation: (given) => {
            client = given;
        },
        tokens: () => tokens,
        saveTokens: (given) => {
            tokens = given;
        },
        discoveryState: () => discovery,
        saveDiscoveryState: (given) => {
            discovery = given;
        },
        codeVerifier: () => verifier,
        saveCodeVerifier: (given) => {
            verifier = given;
        },
        redirectToAuthorization: async (url) => {
            await tab.goto(url.href);
        },
    };
}

/** The consent takes another tab, so that `page` stays as it is. */
export async function connectApp(page: Page, address: string, callback: string): Promise<Client> {
    const tab = await page.context().newPage();
    const authProvider = providerFor(tab, callback);
    const newTransport = () => new StreamableHTTPClientTransport(new URL(address), { authProvider });
    const newClient = () => new Client({ name: APP_NAME, version: "1" });
    const refused = newTransport();
    await expect(newClient().connect(refused)).rejects.toThrow(UnauthorizedError);
    await button(tab, "Allow").click();
    await tab.waitForURL(`${callback}?*`);
    await refused.finishAuth(new URL(tab.url()).searchParams);
    await tab.close();
    const client = newClient();
    await client.connect(newTransport());
    return client;
}
