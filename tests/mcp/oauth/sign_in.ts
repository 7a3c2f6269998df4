// usage: node sign_in.ts BINARY DIRECTORY
// DIRECTORY holds https.pem and https.key, and NODE_EXTRA_CA_CERTS names the former; oauth.sh arranges both.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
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
import { logIn, startProvider } from "./provider.ts";
import { freePort, Servers } from "./servers.ts";

/** What a desktop client remembers between the steps of a sign-in. It starts out empty. */
class Session implements OAuthClientProvider {
  // Never requested: `logIn` stops at the redirect.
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

async function signIn(url: URL, user: string): Promise<Client> {
  const session = new Session();
  const newClient = () => new Client({ name: "waggle-test-oauth", version: "1" });
  const anonymous = new StreamableHTTPClientTransport(url, { authProvider: session });
  await assert.rejects(newClient().connect(anonymous), UnauthorizedError);
  assert.ok(session.authorizationUrl, "the client found no provider");
  await anonymous.finishAuth((await logIn(session.authorizationUrl, user, session)).searchParams);
  const client = newClient();
  await client.connect(new StreamableHTTPClientTransport(url, { authProvider: session }));
  return client;
}

async function call<T>(client: Client, name: string, args: Record<string, unknown>): Promise<T> {
  const result = await client.callTool({ name, arguments: args });
  assert.notEqual(result.isError, true, `${name}: ${JSON.stringify(result.content)}`);
  return result.structuredContent as T;
}

const [binary, work] = process.argv.slice(2);
const servers = new Servers();
try {
  const port = await freePort();
  const url = new URL(`https://127.0.0.1:${port}/mcp`);
  const tls = { cert: readFileSync(`${work}/https.pem`), key: readFileSync(`${work}/https.key`) };
  await servers.start(binary, work, port, (await startProvider(tls, url.href)).issuer);

  const memory = { label: "Ledger", content: "The ledger runs on PostgreSQL.", node_type: "fact" };
  const stored = await call<{ id: string; author: string }>(await signIn(url, "ada"), "store_node", memory);
  assert.equal(stored.author, "user:ada");
  const colleague = await signIn(url, "grace");
  const found = await call<{ nodes: { id: string }[] }>(colleague, "query_graph", { query: memory.content });
  assert.deepEqual(found.nodes.map((node) => node.id), [stored.id]);
  console.log("oauth: two users signed in over HTTPS; one recalled what the other stored");
} catch (problem) {
  console.error(problem, `\n--- the servers' log\n${servers.log.slice(-30).join("\n")}`);
  process.exitCode = 1;
}
await servers.stop();
// The provider and the transports keep sockets open.
process.exit();
