// usage: node sign_in.ts BINARY DIRECTORY
// DIRECTORY holds https.pem and https.key, and NODE_EXTRA_CA_CERTS names the former; oauth.sh arranges both.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { call, signIn } from "./official.ts";
import { logIn, startProvider } from "./provider.ts";
import { freePort, Servers } from "./servers.ts";

const signInAs = (url: URL, user: string) => signIn(url, (start, session) => logIn(start, user, session));

const [binary, work] = process.argv.slice(2);
const servers = new Servers();
try {
  const port = await freePort();
  const url = new URL(`https://127.0.0.1:${port}/mcp`);
  const tls = { cert: readFileSync(`${work}/https.pem`), key: readFileSync(`${work}/https.key`) };
  await servers.start(binary, work, port, (await startProvider(tls, url.href)).issuer);

  const memory = { label: "Ledger", content: "The ledger runs on PostgreSQL.", node_type: "fact", project: "books" };
  const stored = await call<{ id: string; author: string }>(await signInAs(url, "ada"), "store_node", memory);
  assert.equal(stored.author, "user:ada");
  const colleague = await signInAs(url, "grace");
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
