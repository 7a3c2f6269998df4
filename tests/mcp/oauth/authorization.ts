// usage: node authorization.ts BINARY DIRECTORY
// The gateway as an authorisation server. docs/develop/design/sign-in.md cites these tests by the words before the colon.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { createInterface } from "node:readline";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { api, Browser, type Fields, Flow, location, ok, REDIRECT, type Reply, refused, send } from "./flow.ts";
import { type Account, MockProvider, startBalancer } from "./mocks.ts";
import { call, signIn } from "./official.ts";
import { freePort, Servers } from "./servers.ts";

const [binary, work] = process.argv.slice(2);
const REMOTE = "https://app.invalid/callback";
const MEMORY = { label: "Ledger", content: "The ledger runs on PostgreSQL.", node_type: "fact" };
const SETTINGS = { WAGGLE_CONFIG_HOME: work, TMPDIR: work, WAGGLE__SIGN_IN__CLIENTS: `editor ${REDIRECT} ${REMOTE}` };
const servers = new Servers();
const provider = new MockProvider();
let dev: { api_key: string; admin_url: string; operator_key_file: string; gateways: string[]; nodes: { id: number; pid: number }[] };
/** The balancer in front of three gateways. */
let base: string;
let withProvider: string;
let shortLived: string;

async function startGateway(settings: (url: string) => Fields): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const own = { WAGGLE_LOG: "info", WAGGLE__GATEWAY__LISTEN: address, WAGGLE__GATEWAY__ADMIN_LISTEN: "127.0.0.1:0" };
  const env = { ...SETTINGS, ...own, ...settings(`http://${address}`) };
  await servers.run(binary, ["gateway", "--config", `${work}/data/config/gateway-1.toml`], env, '"ready"');
  return `http://${address}`;
}

before(async () => {
  const args = "dev --json --nodes 3 --gateways 3 --shards 1 --listen 127.0.0.1:0 --data".split(" ");
  dev = JSON.parse(await servers.run(binary, [...args, `${work}/data`], SETTINGS, '"mcp_url"'));
  base = await startBalancer(dev.gateways);
  await provider.start();
  writeFileSync(`${work}/secret`, `${provider.secret}\n`, { mode: 0o600 });
  withProvider = await startGateway((url) => ({
    WAGGLE__GATEWAY__PUBLIC_URL: url,
    WAGGLE__OIDC__ISSUER: provider.issuer,
    WAGGLE__OIDC__GRANTS: "staff -> dev graph:read graph:write",
    WAGGLE__SIGN_IN__PROVIDER_CLIENT_ID: "gateway",
    WAGGLE__SIGN_IN__PROVIDER_SECRET_FILE: `${work}/secret`,
    WAGGLE__SIGN_IN__ALLOWED_DOMAINS: "example.org",
    WAGGLE__SIGN_IN__RECHECK_INTERVAL: "1s",
    WAGGLE__SIGN_IN__OUTAGE_TIME_MAX: "0s",
  }));
  shortLived = await startGateway(() => ({
    WAGGLE__GATEWAY__PUBLIC_HOSTS: "127.0.0.1,memory.invalid",
    WAGGLE__SIGN_IN__CLIENT_DOCUMENTS: "off",
    WAGGLE__SIGN_IN__TOKEN_LIFETIME: "1s",
    WAGGLE__SIGN_IN__GRANT_AGE_MAX: "6s",
  }));
});
after(() => servers.stop());

async function admin(path: string) {
  return ok(await api(`${dev.admin_url}/api/admin/${path}`, readFileSync(dev.operator_key_file, "utf8").trim()));
}

async function person(...args: string[]): Promise<Fields> {
  const target = ["--json", "--tenant-id", "dev", "--url", dev.admin_url, "--key-file", dev.operator_key_file];
  return JSON.parse((await promisify(execFile)(binary, ["person", ...args, ...target])).stdout);
}

function register(changes: object = {}, at = base): Promise<Reply> {
  const body = JSON.stringify({ redirect_uris: [REMOTE], ...changes });
  return send(`${at}/oauth/register`, { method: "POST", headers: { "content-type": "application/json" }, body });
}

const ask = (changes: Fields = {}) => send(new Flow(base, changes).url);
const status = async (token: string, url = `${base}/mcp`) => (await api(url, token, { jsonrpc: "2.0", id: 1, method: "tools/list" })).status;

async function eventually(what: string, holds: () => Promise<boolean>, seconds = 10): Promise<void> {
  const deadline = Date.now() + seconds * 1000;
  while (!(await holds())) {
    assert.ok(Date.now() < deadline, `not within ${seconds} s: ${what}`);
    await sleep(250);
  }
}

/** Also fills each gateway's cache. */
async function works(tokens: Fields): Promise<void> {
  for (const url of dev.gateways) assert.equal(await status(tokens.access_token, url), 200);
}

async function hasEnded(flow: Flow, tokens: Fields): Promise<void> {
  const urls = flow.base === base ? dev.gateways : [`${flow.base}/mcp`];
  await Promise.all(urls.map((url) => eventually("the token is refused", async () => (await status(tokens.access_token, url)) === 401)));
  refused(await flow.renew(tokens), "invalid_grant");
}

/** Repeats a request, each time with `usual` as its status, until it meets a rate limit. */
async function exhaust(step: () => Promise<Reply>, usual: number): Promise<number> {
  for (let count = 0; count < 2000; count++) {
    const reply = await step();
    if (reply.status === usual) continue;
    assert.equal(reply.status, 429, reply.text);
    assert.ok(reply.headers.has("retry-after"));
    return count;
  }
  assert.fail("no rate limit");
}

async function atProvider(account: Account = { claims: {} }) {
  account.claims.sub ??= randomUUID();
  const flow = new Flow(withProvider);
  return { flow, account, callback: provider.logIn(location(await flow.consent()), account) };
}

async function signInAtProvider() {
  const { flow, account, callback } = await atProvider();
  return { flow, account, tokens: ok(await flow.redeem(await flow.browser.open(callback))) };
}

describe("sign-in", { concurrency: 4 }, () => {
  test("discovery: a 401 leads to both metadata documents", async () => {
    for (const path of ["/mcp", "/mcp/research"]) {
      const reply = await send(base + path, { method: "POST" });
      assert.equal(reply.status, 401);
      const metadata = ok(await send(/resource_metadata="([^"]+)"/.exec(reply.headers.get("www-authenticate")!)![1]));
      assert.deepEqual([metadata.resource, metadata.authorization_servers], [base + path, [base]]);
    }
    for (const name of ["oauth-authorization-server", "openid-configuration"]) {
      const metadata = ok(await send(`${base}/.well-known/${name}`));
      assert.deepEqual([metadata.issuer, metadata.code_challenge_methods_supported], [base, ["S256"]]);
      assert.ok(metadata.client_id_metadata_document_supported && metadata.authorization_response_iss_parameter_supported);
    }
    assert.doesNotMatch((await send(`${base}/k/mcp`, { method: "POST" })).headers.get("www-authenticate")!, /resource_metadata/);
  });

  test("https: it is required beyond loopback", async () => {
    const open = async (scheme: string) => {
      const headers = { host: "memory.invalid", "x-forwarded-proto": scheme };
      return (await once(get(new Flow(shortLived, { resource: "" }).url, { headers }), "response"))[0].resume();
    };
    assert.equal((await open("http")).statusCode, 404);
    assert.match((await open("https")).headers["set-cookie"][0], /^__Host-.*HttpOnly; SameSite=Lax; Secure/);
  });

  test("advertised URL: the official client signs in with it alone, and a colleague finds what it stores", async (t) => {
    const advertised = /Chat apps.*?<pre><code>(.*?)</s.exec((await send(`${base}/`)).text)?.[1];
    assert.equal(advertised, `${base}/mcp/agent`);
    const signedIn = async (name: string, url: string) => {
      const { invitation } = await person("invite", name);
      const client = await signIn(new URL(url), async (start) => location(await new Browser().consent(start, { secret: invitation })));
      t.after(() => client.close());
      return client;
    };
    const fact = { label: "Pro", content: "Pro costs 59 euros a seat.", node_type: "fact" };
    await call(await signedIn("Seller", `${advertised}?project=sales`), "store_node", fact);
    const colleague = await signedIn("Buyer", advertised);
    const { content } = await colleague.callTool({ name: "query_graph", arguments: { query: "What does Pro cost?" } });
    assert.match(JSON.stringify(content), /\[by Seller, project sales\] Pro costs 59 euros/);
    // Other clients name the whole URL as the resource.
    await new Flow(base, { resource: `${advertised}?project=sales` }).signIn(dev.api_key);
  });

  test("expiry: tokens and grants have a maximum age", async () => {
    const flow = new Flow(shortLived);
    const first = await flow.signIn(dev.api_key);
    await sleep(1100);
    assert.equal(await status(first.access_token, `${shortLived}/mcp`), 401);
    const second = ok(await flow.renew(first));
    await sleep(5000);
    await hasEnded(flow, second);
  });

  test("redirect match: only a loopback port may differ", async () => {
    for (const redirect_uri of [REMOTE, "http://127.0.0.1:54321/callback"]) ok(await ask({ redirect_uri }));
    for (const redirect_uri of [`${REMOTE}/`, `${REMOTE}?a`, "https://app.invalid:444/callback", "http://localhost/callback", ""]) {
      const reply = await ask({ redirect_uri });
      refused(reply, "invalid_request");
      const links = [...reply.text.matchAll(/<a href="([^"]*)"/g)].map((link) => link[1]);
      assert.deepEqual(links, [`${base}/studio/`]);
    }
    refused(await ask({ client_id: "unknown" }), "invalid_client");
  });

  test("redirect schemes: a client cannot register an unsafe address", async () => {
    const openBrowsers = [`microsoft-edge:${REMOTE}`, `x-safari-${REMOTE}`, "googlechromes://app.invalid/", "intent://app.invalid/"];
    for (const uri of ["http://app.invalid/", "javascript:void(0)", `${REMOTE}#a`, "https://*.invalid/", ...openBrowsers]) {
      refused(await register({ redirect_uris: [uri] }), "invalid_redirect_uri");
    }
  });

  test("open redirect: an anonymous person is not sent to an unverified site", async () => {
    const client = { client_id: ok(await register()).client_id, redirect_uri: REMOTE };
    refused(await ask({ ...client, response_type: "other" }), "unsupported_response_type");
    ok(await ask({ ...client, prompt: "none" }));
    assert.equal((await new Flow(base, client).consent({ deny: "true" })).headers.get("location"), null);
  });

  test("response: it is a 303 with the state and the issuer, and tokens are not cached", async () => {
    const flow = new Flow(base);
    const reply = await flow.consent({ secret: dev.api_key });
    const { code: _, ...rest } = Object.fromEntries(location(reply).searchParams);
    assert.deepEqual(rest, { state: flow.request.state, iss: base });
    assert.equal((await flow.redeem(reply)).headers.get("cache-control"), "no-store");
  });

  test("pkce: S256 and the right verifier are required", async () => {
    refused(await ask({ code_challenge: "" }), "invalid_request");
    for (const code_challenge_method of ["", "plain"]) refused(await ask({ code_challenge_method }), "invalid_request");
    const flow = new Flow(base);
    const code = await flow.consent({ secret: dev.api_key });
    for (const code_verifier of ["", flow.request.code_challenge]) refused(await flow.redeem(code, { code_verifier }), "invalid_grant");
    ok(await flow.redeem(code));
  });

  test("code: it works once, for its client and address", async () => {
    const flow = new Flow(base);
    const code = await flow.consent({ secret: dev.api_key });
    refused(await flow.redeem(code, { client_id: "waggle" }), "invalid_grant");
    refused(await flow.redeem(code, { redirect_uri: REMOTE }), "invalid_grant");
    const tokens = ok(await flow.redeem(code));
    await works(tokens);
    refused(await flow.redeem(code), "invalid_grant");
    await hasEnded(flow, tokens);
  });

  test("rotation: reuse of a refresh token ends the grant", async () => {
    const flow = new Flow(base);
    const first = await flow.signIn(dev.api_key);
    const third = ok(await flow.renew(ok(await flow.renew(first))));
    await works(third);
    refused(await flow.renew(first), "invalid_grant");
    await hasEnded(flow, third);
  });

  test("repeat: a refresh token returns the same successor until that is used", async () => {
    const flow = new Flow(base);
    const first = await flow.signIn(dev.api_key);
    const parallel = (await Promise.all([1, 2, 3].map(() => flow.renew(first)))).map(ok);
    assert.equal(new Set([...parallel, ok(await flow.renew(first))].map((tokens) => tokens.refresh_token)).size, 1);
    for (const tokens of parallel) await works(tokens);
    await works(ok(await flow.renew(parallel[0])));
  });

  test("known clients: they sign in without a document, also where none may be fetched", async () => {
    assert.equal(ok(await send(`${shortLived}/.well-known/oauth-authorization-server`)).client_id_metadata_document_supported, false);
    for (const client_id of ["https://claude.ai/oauth/claude-code-client-metadata", "https://chatgpt.com/oauth/codex/client.json"]) {
      await new Flow(shortLived, { client_id, redirect_uri: "http://localhost:4711/callback" }).signIn(dev.api_key);
      refused(await send(new Flow(shortLived, { client_id, redirect_uri: REMOTE }).url), "invalid_request");
    }
    refused(await send(new Flow(shortLived, { client_id: "https://app.invalid/client.json" }).url), "invalid_client");
  });

  test("proxy: the public URL may have a path, and a proxy may hide the host and the origin", async () => {
    const issuer = "https://memory.invalid/team";
    const at = await startGateway(() => ({ WAGGLE__GATEWAY__PUBLIC_URL: issuer }));
    assert.equal(ok(await send(`${at}/.well-known/oauth-authorization-server/team`)).issuer, issuer);
    assert.equal(ok(await send(`${at}/.well-known/oauth-protected-resource/team/mcp/agent`)).resource, `${issuer}/mcp/agent`);
    for (const path of ["oauth-authorization-server/other", "oauth-protected-resource/teams/mcp"]) {
      assert.equal((await send(`${at}/.well-known/${path}`)).status, 404);
    }
    const consent = async (headers: Fields) => (await send(`${at}/oauth/consent`, { method: "POST", headers })).status;
    assert.deepEqual([await consent({ origin: "https://memory.invalid" }), await consent({ origin: "null" })], [400, 400]);
    assert.deepEqual([await consent({ origin: "https://app.invalid" }), await consent({ origin: "null", "sec-fetch-site": "cross-site" })], [403, 403]);
  });

  test("renewal: the client, the scopes and the resource stay", async () => {
    const flow = new Flow(base, { scope: "graph:read" });
    const tokens = await flow.signIn(dev.api_key);
    refused(await flow.renew(tokens, { client_id: "waggle" }), "invalid_grant");
    refused(await flow.renew(tokens, { scope: "graph:write" }), "invalid_scope");
    refused(await flow.renew(tokens, { resource: `${base}/mcp/core` }), "invalid_target");
    const { access_token } = ok(await flow.renew(tokens, { scope: "graph:read graph:write" }));
    assert.equal((await api(`${base}/api/graph/nodes`, access_token, MEMORY)).status, 403);
  });

  test("audience: a token works only for its resource", async () => {
    refused(await ask({ resource: "https://other.invalid/mcp" }), "invalid_target");
    const twice = (first: string, second: string) => send(`${new Flow(base, { resource: base + first }).url}&resource=${base}${second}`);
    ok(await twice("/mcp/core", "/mcp/core"));
    refused(await twice("/mcp/core", "/mcp/research"), "invalid_target");
    const { access_token } = await new Flow(base, { resource: `${base}/mcp/core` }).signIn(dev.api_key);
    assert.equal(await status(access_token, `${base}/mcp/core`), 200);
    for (const url of [`${base}/mcp`, `${base}/api/graph/nodes`, `${withProvider}/mcp/core`]) {
      assert.equal(await status(access_token, url), 401, url);
    }
  });

  test("bearer: only an intact access token in the header counts", async () => {
    const { access_token, refresh_token } = await new Flow(base).signIn(dev.api_key);
    for (const token of [refresh_token, access_token.replace(/\.\d+-/, ".15-")]) assert.equal(await status(token), 401);
    assert.equal(await status(access_token, `${base}/k/mcp`), 401);
    assert.equal((await send(`${base}/api/me?${new URLSearchParams({ access_token })}`)).status, 401);
  });

  test("grant types: there is no password or implicit grant", async () => {
    refused(await new Flow(base).post("token", { grant_type: "password" }), "unsupported_grant_type");
    refused(await ask({ response_type: "token" }), "unsupported_response_type");
  });

  test("page: it names the client as text, and has neither framing nor CORS", async () => {
    const { client_id } = ok(await register({ client_name: "<i>App</i>" }));
    const { text, headers } = await send(new Flow(base, { client_id, redirect_uri: REMOTE }).url, { headers: { origin: base } });
    for (const part of ["&lt;i&gt;App&lt;/i&gt;", ">app.invalid<", REMOTE, "delete memories"]) assert.ok(text.includes(part), part);
    assert.match(headers.get("content-security-policy")!, /default-src 'none'.*frame-ancestors 'none'/);
    assert.equal(headers.get("access-control-allow-origin"), null);
  });

  test("csrf: a consent form works only in its browser", async () => {
    const [flow, other] = [new Flow(base), new Browser()];
    await other.open(flow.url);
    for (const sender of [other, new Browser()]) {
      refused(await flow.browser.consent(flow.url, { secret: dev.api_key }, sender), "invalid_request");
    }
  });

  test("sizes: large and repeated parameters are refused", async () => {
    refused(await register({ padding: "a".repeat(16 * 1024) }), "invalid_request", 413);
    refused(await register({ client_name: "a".repeat(101) }), "invalid_client_metadata");
    refused(await register({ redirect_uris: Array(11).fill(REMOTE) }), "invalid_redirect_uri");
    refused(await register({ redirect_uris: [REMOTE.padEnd(513, "a")] }), "invalid_redirect_uri");
    refused(await ask({ state: "a".repeat(4097) }), "invalid_request");
    refused(await send(`${new Flow(base).url}&state=again`), "invalid_request");
    refused(await send(new Flow(shortLived, { padding: "a".repeat(16 * 1024) }).url), "invalid_request");
  });

  test("device: a code is allowed or denied once, without a PKCE downgrade", async () => {
    const flow = new Flow(base);
    const poll = ({ device_code }: Fields, more = {}) =>
      flow.post("token", { grant_type: "urn:ietf:params:oauth:grant-type:device_code", device_code, ...more });
    const page = (device: Fields) => `${device.verification_uri}?user_code=${device.user_code.toLowerCase()}`;
    const [allowed, denied] = [ok(await flow.post("device")), ok(await flow.post("device"))];
    refused(await poll(allowed), "authorization_pending");
    ok(await flow.browser.consent(page(allowed), { secret: dev.api_key }));
    assert.equal((await send(page(allowed))).status, 400);
    refused(await poll(allowed, { code_verifier: flow.verifier }), "invalid_grant");
    await works(ok(await poll(allowed)));
    refused(await poll(allowed), "invalid_grant");
    ok(await flow.browser.consent(page(denied), { deny: "true" }));
    refused(await poll(denied), "access_denied");
    const polls = await Promise.all(Array.from({ length: 150 }, () => poll(denied)));
    assert.ok(polls.some((reply) => reply.json.error === "slow_down"));
  });

  test("invitation: it works once, and then the browser stands for the person", async () => {
    const { invitation } = await person("invite", "Ada");
    const flow = new Flow(base, { scope: "graph:read admin:write" });
    assert.equal((await flow.signIn(invitation)).scope, "graph:read");
    for (const secret of [invitation, "wrong", ""]) assert.equal((await new Flow(base).consent({ secret })).status, 400);
    assert.match((await api(`${base}/api/me`, (await flow.signIn("")).access_token)).text, /"Ada"/);
    await assert.rejects(person("invite", "Ada"), /--again/);
    const again = await person("invite", "Ada", "--again");
    const race = await Promise.all([1, 2, 3].map(() => new Flow(base).consent({ secret: again.invitation })));
    assert.deepEqual(race.map((reply) => reply.status).sort(), [303, 400, 400]);
  });

  test("waiting messages: they are delivered after a new invitation", async () => {
    const env = { HOME: mkdtempSync(`${work}/home-`) };
    const waggle = (input: string, ...args: string[]) => {
      const running = promisify(execFile)(binary, args, { env, cwd: env.HOME });
      running.child.stdin!.end(input);
      return running;
    };
    const logIn = async (secret: string) => {
      const running = waggle("", "login", "--url", base, "--no-open-browser");
      for await (const line of createInterface({ input: running.child.stderr! })) {
        if (!line.startsWith(base)) continue;
        await fetch(location(await new Browser().consent(line, { secret }))).catch(() => undefined);
        break;
      }
      await running;
    };
    const hook = async (hook_event_name: string, more = {}) =>
      (await waggle(JSON.stringify({ hook_event_name, session_id: "one", ...more }), "agent-hook", "claude-code", "--project=quay", "--timeout-seconds=30")).stdout;
    const first = await person("invite", "Quin");
    await logIn(first.invitation);
    await hook("UserPromptSubmit", { prompt: "Where do the ferries dock?" });
    await promisify(execFile)(binary, ["key", "revoke", "--api-key-id", first.key_id, "--url", dev.admin_url, "--key-file", dev.operator_key_file]);
    await logIn((await person("invite", "Quin", "--again")).invitation);
    await hook("SessionStart", { session_id: "two" });
    assert.match((await waggle("", "export", "--project", "quay")).stdout, /ferries dock/);
  });

  test("administrator: one sign-in also gives agents theirs, without those rights", async () => {
    const url = await startGateway(() => ({ WAGGLE__GATEWAY__TENANT_ADMIN: "on" }));
    const env = { HOME: mkdtempSync(`${work}/home`) };
    const waggle = (...args: string[]) => promisify(execFile)(binary, args, { env, cwd: env.HOME });
    const { invitation: secret } = await person("invite", "Uma");
    await person("promote", "Uma");
    const running = waggle("login", "--admin", "--url", url, "--no-open-browser");
    for await (const line of createInterface({ input: running.child.stderr! })) {
      if (!line.startsWith(url)) continue;
      await fetch(location(await new Browser().consent(line, { secret }))).catch(() => undefined);
      break;
    }
    await running;
    assert.deepEqual(JSON.parse((await waggle("whoami", "--json")).stdout).scopes, ["graph:read", "graph:write"]);
    assert.match((await waggle("person", "list")).stdout, /Uma/);
    assert.match((await waggle("trash", "list")).stderr, /only what you wrote or deleted/);
    assert.equal((await waggle("trash", "list", "--admin")).stderr, "");
    await assert.rejects(waggle("status"), /waggle doctor/);
  });

  test("client secret: one is issued when asked, and PKCE stays required", async () => {
    const { client_id, client_secret } = ok(await register({ token_endpoint_auth_method: "client_secret_basic" }));
    const flow = new Flow(base, { client_id, redirect_uri: REMOTE });
    const redirect = await flow.consent({ secret: dev.api_key });
    refused(await flow.redeem(redirect), "invalid_client", 401);
    refused(await flow.redeem(redirect, { client_secret: "another" }), "invalid_client", 401);
    refused(await flow.redeem(redirect, { client_secret, code_verifier: "" }), "invalid_grant");
    const { refresh_token } = ok(await flow.redeem(redirect, { client_secret }));
    const headers = { authorization: `Basic ${btoa(`${client_id}:${client_secret}`)}` };
    const body = new URLSearchParams({ grant_type: "refresh_token", refresh_token });
    await works(ok(await send(`${base}/oauth/token`, { method: "POST", headers, body })));
    assert.equal(ok(await register()).client_secret, undefined);
  });

  test("default project: the metadata names the URL that the client was given", async () => {
    const resource = `${base}/mcp/agent?project=sales`;
    const challenge = (await api(resource, "", {})).headers.get("www-authenticate")!;
    assert.equal(ok(await send(/resource_metadata="([^"]+)"/.exec(challenge)![1])).resource, resource);
    const tokens = await new Flow(base, { resource }).signIn(dev.api_key);
    assert.equal(await status(tokens.access_token, resource), 200);
  });

  test("second device: only the browser that asked for an approved code signs in", async () => {
    const laptop = new Flow(base);
    await laptop.signIn((await person("invite", "Vic")).invitation);
    const phone = new Flow(base);
    const { text } = await phone.consent({ pair: "true" });
    const request = /name="request" value="([^"]+)"/.exec(text)![1];
    const allow = (browser: Browser) => browser.open(`${base}/oauth/consent`, { request });
    assert.match((await allow(phone.browser)).text, /not approved yet/);
    ok(await laptop.browser.consent(`${base}/oauth/activate?user_code=${/id="code">([^<]+)/.exec(text)![1]}`));
    assert.equal((await allow(laptop.browser)).status, 400);
    const { text: question } = await allow(phone.browser);
    assert.match(question, /approved by .*Vic/);
    const confirmed = { request: /name="request" value="([^"]+)"/.exec(question)![1] };
    const tokens = ok(await phone.redeem(await phone.browser.open(`${base}/oauth/consent`, confirmed)));
    assert.equal(ok(await api(`${base}/api/me`, tokens.access_token)).person.name, "Vic");
    await works(await phone.signIn(""));
  });

  test("double click: the same browser can repeat its consent", async () => {
    const flow = new Flow(base);
    const device = ok(await flow.post("device"));
    for (const [name, url] of [["Ida", flow.url], ["Joy", `${device.verification_uri}?user_code=${device.user_code}`]]) {
      const [{ invitation: secret }, page] = [await person("invite", name), await send(url)];
      const headers = { cookie: page.headers.getSetCookie()[0].split(";")[0] };
      const body = new URLSearchParams({ request: /name="request" value="([^"]+)"/.exec(page.text)![1], secret });
      const click = () => send(`${base}/oauth/consent`, { method: "POST", headers, body });
      for (const reply of [...(await Promise.all([click(), click()])), await click()]) {
        assert.ok(reply.status < 400 && reply.headers.getSetCookie().some((line) => line.includes("session=")), reply.text);
      }
    }
  });

  test("grants: a person lists and ends only their own, and a client revokes its own", async () => {
    const flow = new Flow(base);
    const [first, second] = [await flow.signIn((await person("invite", "Grace")).invitation), await flow.signIn("")];
    const { grants } = ok(await api(`${base}/api/me/grants`, first.access_token));
    assert.equal(grants.length, 3, "two clients and the browser");
    const url = `${base}/api/me/grants/${grants.find((grant: Fields) => grant.current).id}`;
    assert.equal((await api(url, dev.api_key, undefined, "DELETE")).status, 404);
    assert.equal((await api(url, second.access_token, undefined, "DELETE")).status, 403, "another agent of hers");
    ok(await api(url, first.access_token, undefined, "DELETE"));
    await hasEnded(flow, first);
    await works(second);
    ok(await flow.post("revoke", { token: second.refresh_token }));
    await hasEnded(flow, second);
  });

  test("removal: an invited person loses their tokens and their browser", async () => {
    const flow = new Flow(base);
    const tokens = await flow.signIn((await person("invite", "Lin")).invitation);
    await works(tokens);
    await person("remove", "Lin");
    await hasEnded(flow, tokens);
    assert.equal((await flow.consent()).status, 400);
  });

  test("provider consent: it comes first every time, and no token passes through", async () => {
    const { flow, account, tokens } = await signInAtProvider();
    assert.doesNotMatch(JSON.stringify(tokens), /upstream|id_token/);
    assert.equal(await status(tokens.access_token, `${withProvider}/mcp`), 200);
    assert.match((await flow.browser.open(flow.url)).text, /Allow access/);
    const claims = { ...account.claims, scope: "graph:read" };
    assert.equal(await status(provider.jwt(claims), `${withProvider}/mcp`), 401);
    assert.equal(await status(provider.jwt({ ...claims, aud: `${withProvider}/mcp` }), `${withProvider}/mcp`), 200);
  });

  test("provider callback: it works once, in its browser, with its issuer and code", async () => {
    const [{ flow, callback }, other] = [await atProvider(), await atProvider()];
    refused(await other.flow.browser.open(callback), "invalid_request");
    location(await flow.browser.open(callback));
    refused(await flow.browser.open(callback), "invalid_request");
    for (const [name, value] of [["iss", ""], ["iss", "https://other.invalid"], ["code", other.callback.searchParams.get("code")!]]) {
      const changed = await atProvider();
      changed.callback.searchParams.set(name, value);
      refused(await changed.flow.browser.open(changed.callback), "access_denied", 403);
    }
  });

  test("provider claims: the ID token, the domain and the groups are checked", async () => {
    const tokens = [{ nonce: "other" }, { aud: "other" }, { azp: "other" }, { iss: "https://other.invalid" }, { exp: 1 }];
    const people = [{ email: "person@other.invalid" }, { email_verified: false }, { groups: [] }];
    for (const account of [...[...tokens, ...people].map((claims) => ({ claims })), { claims: {}, hasBadSignature: true }]) {
      const { flow, callback } = await atProvider(account);
      refused(await flow.browser.open(callback), "access_denied", 403);
    }
  });

  test("provider recheck: an outage keeps a grant, and a lost account or group ends it", async () => {
    const [kept, disabled, moved] = [await signInAtProvider(), await signInAtProvider(), await signInAtProvider()];
    kept.account.error = "server_error";
    disabled.account.error = "invalid_grant";
    moved.account.claims.groups = [];
    await sleep(1100);
    refused(await kept.flow.renew(kept.tokens), "temporarily_unavailable", 503);
    delete kept.account.error;
    const renewed = ok(await kept.flow.renew(kept.tokens));
    for (const { flow, tokens } of [disabled, moved]) {
      refused(await flow.renew(tokens), "invalid_grant");
      await hasEnded(flow, tokens);
    }
    await sleep(1100);
    ok(await kept.flow.renew(renewed));
  });

  test("provider removal: a removed person is refused although their account works", async () => {
    const { flow, callback, account } = await atProvider({ claims: { name: "Noor" } });
    const tokens = ok(await flow.redeem(await flow.browser.open(callback)));
    ok(await api(`${withProvider}/api/graph/nodes`, tokens.access_token));
    await eventually("the person is listed", async () => JSON.stringify(await admin("people?tenant_id=dev")).includes('"Noor"'), 20);
    await person("remove", "Noor");
    await hasEnded(flow, tokens);
    await eventually("a new sign-in is refused", async () => {
      const again = await atProvider(account);
      return (await again.flow.browser.open(again.callback)).status === 403;
    });
  });

  test("research: search finds memories and turns, and fetch reads them", async (t) => {
    const { id } = ok(await api(`${base}/api/graph/nodes`, dev.api_key, { ...MEMORY, project: "books" }));
    const turn = { project: "books", session_id: "one", user_message: "Open the ledger.", assistant_response: "Opening the ledger now." };
    ok(await api(`${base}/api/tools/observe_conversation`, dev.api_key, turn));
    const browse = async (start: URL) => location(await new Browser().consent(start, { secret: dev.api_key }));
    const client = await signIn(new URL(`${base}/mcp/research`), browse);
    t.after(() => client.close());
    const { tools } = await client.listTools();
    assert.deepEqual(tools.map((tool) => [tool.name, tool.annotations?.readOnlyHint]), [["search", true], ["fetch", true]]);
    const { content } = await client.callTool({ name: "search", arguments: { query: "ledger" } });
    const results: Fields[] = JSON.parse((content[0] as Fields).text).results;
    assert.ok(results.some((hit) => hit.id === id) && results.some((hit) => hit.id.startsWith("turn:")), JSON.stringify(results));
    for (const hit of results) {
      const fetched = await call<Fields>(client, "fetch", { id: hit.id });
      assert.ok(hit.title && fetched.title && hit.url.startsWith(`${base}/studio/#`));
      assert.deepEqual([fetched.id, fetched.url], [hit.id, hit.url]);
      assert.match(fetched.text, /ledger/);
    }
    assert.ok((await client.callTool({ name: "fetch", arguments: { id: randomUUID() } })).isError);
    await assert.rejects(client.callTool({ name: "store_node", arguments: MEMORY }));
  });
});

test("audit: the tests above left events, and no secrets in the log", async () => {
  const grants = ["created", "ended", "repeated", "reused", "refused"].map((name) => `tenant_id=dev&type=grant.${name}`);
  for (const query of [...grants, "tenant_id=system&type=sign_in.refused"]) {
    await eventually(query, async () => (await admin(`audit-events?${query}`)).events.length > 0);
  }
  assert.doesNotMatch(servers.log.join("\n"), /wg[acdirs]_|upstream-|dummy-secret/);
});

test("rates: renewals have a limit, which does not prevent revocation", async () => {
  const flow = new Flow(new URL(dev.gateways[0]).origin);
  const tokens = await flow.signIn(dev.api_key);
  await exhaust(() => flow.renew(tokens, { scope: "admin:write" }), 400);
  ok(await flow.post("revoke", { token: tokens.refresh_token }));
});

test("rates: each open endpoint has a limit", async () => {
  const methods = { register: "POST", device: "POST", consent: "POST", authorize: "GET", callback: "GET", "activate?user_code=B": "GET" };
  for (const [path, method] of Object.entries(methods)) {
    assert.ok((await exhaust(() => send(`${shortLived}/oauth/${path}`, { method }), 400)) > 0, path);
    const headers = { "x-forwarded-for": "127.0.0.2" };
    assert.equal((await send(`${shortLived}/oauth/${path}`, { method, headers })).status, 400, "another caller behind the same proxy");
  }
});

test("failover: the official clients sign in while the meta shard loses its leader", { timeout: 90_000 }, async (t) => {
  const meta = async () => (await admin("cluster")).shards.find((shard: { shard: number }) => shard.shard === 0);
  await eventually("three voters", async () => (await meta()).voters === 3);
  const { invitation, key_id } = await person("invite", "Sam");
  const browser = new Browser();
  const here = import.meta.dirname;
  const python = spawn(`${here}/py2/bin/python`, [`${here}/official.py`, `${base}/mcp`], { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => python.kill());
  const lines = createInterface({ input: python.stdout })[Symbol.asyncIterator]();
  const pythonRedirect = location(await browser.consent((await lines.next()).value, { secret: invitation }));
  // With a balancer for each client, consecutive steps reach different gateways even when the clients overlap.
  const client = await signIn(new URL(`${await startBalancer(dev.gateways)}/mcp`), async (start) => {
    const redirect = location(await browser.consent(start));
    const { leader } = await meta();
    process.kill(dev.nodes.find((node) => node.id === leader)!.pid, "SIGKILL");
    python.stdin.end(`${pythonRedirect}\n`);
    return redirect;
  });
  t.after(() => client.close());
  assert.equal((await call<Fields>(client, "store_node", { ...MEMORY, project: "failover" })).author, `key:${key_id}`);
  assert.equal((await lines.next()).value, `key:${key_id}`);
});
