// The official TypeScript client, given only a URL.
import assert from "node:assert/strict";
import {
  Client,
  type OAuthClientMetadata,
  type OAuthClientProvider,
  type OAuthDiscoveryState,
  type StoredOAuthClientInformation,
  type StoredOAuthTokens,
  StreamableHTTPClientTransport,
  UnauthorizedError,
} from "@modelcontextprotocol/client";

/** What a desktop client remembers between the steps of a sign-in. It starts out empty. */
class Session implements OAuthClientProvider {
  // Never requested: the tests stop at the redirect.
  readonly redirectUrl = "http://127.0.0.1/callback";
  readonly clientMetadata: OAuthClientMetadata = {
    client_name: "waggle-test-oauth",
    redirect_uris: [this.redirectUrl],
    grant_types: ["authorization_code"],
    token_endpoint_auth_method: "none",
  };
  authorizationUrl?: URL;
  #client?: StoredOAuthClientInformation;
  #tokens?: StoredOAuthTokens;
  #discovery?: OAuthDiscoveryState;
  #verifier = "";

  clientInformation = () => this.#client;
  saveClientInformation = (client: StoredOAuthClientInformation) => void (this.#client = client);
  tokens = () => this.#tokens;
  saveTokens = (tokens: StoredOAuthTokens) => void (this.#tokens = tokens);
  discoveryState = () => this.#discovery;
  saveDiscoveryState = (state: OAuthDiscoveryState) => void (this.#discovery = state);
  codeVerifier = () => this.#verifier;
  saveCodeVerifier = (verifier: string) => void (this.#verifier = verifier);
  redirectToAuthorization = (url: URL) => void (this.authorizationUrl = url);
}

export async function signIn(url: URL, browse: (start: URL, session: Session) => Promise<URL>): Promise<Client> {
  const session = new Session();
  const newClient = () => new Client({ name: "waggle-test-oauth", version: "1" });
  const anonymous = new StreamableHTTPClientTransport(url, { authProvider: session });
  await assert.rejects(newClient().connect(anonymous), UnauthorizedError);
  assert.ok(session.authorizationUrl, "the client found no provider");
  await anonymous.finishAuth((await browse(session.authorizationUrl, session)).searchParams);
  const client = newClient();
  await client.connect(new StreamableHTTPClientTransport(url, { authProvider: session }));
  return client;
}

export async function call<T>(client: Client, name: string, args: Record<string, unknown>): Promise<T> {
  const result = await client.callTool({ name, arguments: args });
  assert.notEqual(result.isError, true, `${name}: ${JSON.stringify(result.content)}`);
  return result.structuredContent as T;
}
