// usage: node login.ts BINARY DIRECTORY, as sign_in.ts
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import { logIn, startProvider } from "./provider.ts";
import { freePort, Servers } from "./servers.ts";

const TOKEN_SECONDS = 4;
const [binary, work] = process.argv.slice(2);

/** A user's machine: an empty home, and no key. */
class Machine {
  readonly env: Record<string, string>;

  constructor(name: string) {
    const home = `${work}/${name}`;
    mkdirSync(home);
    this.env = { HOME: home, PATH: "/usr/bin:/bin", WAGGLE_PROJECT: "shop", WAGGLE_HOOK_TIMEOUT_SECONDS: "14" };
  }

  start(command: string, args: string[], input = "") {
    const child = spawn(command, args, { env: this.env, cwd: this.env.HOME });
    const printed = { out: "", errors: "" };
    child.stdout.on("data", (chunk) => (printed.out += chunk));
    child.stderr.on("data", (chunk) => (printed.errors += chunk));
    child.stdin.end(input);
    const ended = once(child, "close").then(([code]) => ({ code: code as number, ...printed }));
    const shows = async (pattern: RegExp): Promise<RegExpExecArray> => {
      let isOpen = true;
      while (isOpen && !pattern.test(printed.errors)) {
        isOpen = await Promise.race([once(child.stderr, "data").then(() => true), ended.then(() => false)]);
      }
      return pattern.exec(printed.errors) ?? assert.fail(`no ${pattern} in ${printed.errors}`);
    };
    return { ended, shows };
  }

  async waggle(...args: string[]): Promise<string> {
    const { code, out, errors } = await this.start(binary, args).ended;
    assert.equal(code, 0, `${args.join(" ")}: ${errors}`);
    return out;
  }
}

/** Waits until the access token in a sign-in file has expired. */
async function expiry(file: string): Promise<void> {
  const claims = JSON.parse(readFileSync(file, "utf8")).access_token.split(".")[1];
  const { exp } = JSON.parse(Buffer.from(claims, "base64url").toString());
  while (Date.now() < exp * 1_000) await sleep(50);
}

const servers = new Servers();
try {
  const port = await freePort();
  const gateway = `https://127.0.0.1:${port}`;
  const tls = { cert: readFileSync(`${work}/https.pem`), key: readFileSync(`${work}/https.key`) };
  const provider = await startProvider(tls, `${gateway}/mcp`, TOKEN_SECONDS);
  const counts = { refreshed: 0, revoked: 0 };
  provider.on("grant.success", (context) => (counts.refreshed += Number(context.oidc.params?.grant_type === "refresh_token")));
  provider.on("grant.revoked", () => counts.revoked++);
  await servers.start(binary, work, port, provider.issuer);
  const login = ["login", "--json", "--url", gateway, "--ca-file", `${work}/https.pem`];

  const laptop = new Machine("laptop");
  const browser = laptop.start(binary, [...login, "--no-open-browser"]);
  const start = new URL((await browser.shows(/(https:\S+)\n/))[1]);
  assert.equal(start.searchParams.get("code_challenge_method"), "S256");
  const redirectUrl = start.searchParams.get("redirect_uri") ?? assert.fail("no redirect_uri");
  await fetch(await logIn(start, "ada", { redirectUrl })).catch(() => undefined);
  const signedIn = await browser.ended;
  assert.equal(signedIn.code, 0, signedIn.errors);
  assert.equal(JSON.parse(signedIn.out).author, "user:ada");
  const saved = `${laptop.env.HOME}/.config/waggle/sign-ins`;
  const [file] = readdirSync(saved).filter((name) => name.endsWith(".json"));
  assert.equal(statSync(`${saved}/${file}`).mode & 0o077, 0);
  await laptop.waggle("memory", "add", "--project", "shop", "The ledger runs on PostgreSQL.");

  // Hooks of several conversations find the token expired at once. The provider ends a sign-in whose refresh token is used twice.
  await laptop.waggle("connect", "claude-code", "--hooks");
  const hook = JSON.parse(readFileSync(`${laptop.env.HOME}/.claude/settings.json`, "utf8")).hooks.UserPromptSubmit[0].hooks[0];
  await expiry(`${saved}/${file}`);
  const before = counts.refreshed;
  const prompts = ["a", "b", "c"].map((session_id) => {
    const event = { hook_event_name: "UserPromptSubmit", session_id, prompt: "Which database does the ledger run on?" };
    return laptop.start("/bin/sh", ["-c", hook.command], JSON.stringify(event)).ended;
  });
  for (const { out, errors } of await Promise.all(prompts)) assert.match(out, /PostgreSQL/, errors);
  assert.ok(counts.refreshed > before && counts.revoked === 0, JSON.stringify(counts));

  // The bridge outlives a token.
  const bridge = JSON.parse(readFileSync(`${laptop.env.HOME}/.claude.json`, "utf8")).mcpServers.waggle;
  const client = new Client({ name: "waggle-test-login", version: "1" });
  await client.connect(new StdioClientTransport({ ...bridge, env: { ...laptop.env, ...bridge.env } }));
  await expiry(`${saved}/${file}`);
  const found = await client.callTool({ name: "query_graph", arguments: { query: "ledger database", project: "shop" } });
  assert.match(JSON.stringify(found.content), /PostgreSQL/);
  await client.close();

  const headless = new Machine("headless");
  const device = headless.start(binary, [...login, "--device"]);
  const [, page, userCode] = await device.shows(/open (\S+) and enter the code (\S+)\n/);
  await logIn(new URL(page), "grace", { userCode });
  const confirmed = await device.ended;
  assert.equal(confirmed.code, 0, confirmed.errors);
  assert.equal(JSON.parse(confirmed.out).author, "user:grace");
  assert.match(await headless.waggle("memory", "search", "--project", "shop", "ledger database"), /PostgreSQL/);

  await laptop.waggle("logout");
  assert.equal(counts.revoked, 1);
  assert.ok(!readdirSync(saved).includes(file));
  console.log("login: PKCE and the device flow work, and hooks and the bridge renew their token");
} catch (problem) {
  console.error(problem, `\n--- the servers' log\n${servers.log.slice(-30).join("\n")}`);
  process.exitCode = 1;
}
await servers.stop();
// The provider keeps sockets open.
process.exit();
