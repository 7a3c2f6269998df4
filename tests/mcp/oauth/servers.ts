// A one-node cluster, and a gateway in front of it that serves HTTPS and accepts a provider's tokens.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}

export class Servers {
  readonly log: string[] = [];
  readonly #running: ChildProcess[] = [];

  async start(binary: string, work: string, port: number, issuer: string): Promise<void> {
    const dev = ["dev", "--json", "--gateways", "2", "--shards", "1", "--listen", "127.0.0.1:0", "--data", `${work}/data`];
    await this.run(binary, dev, { WAGGLE_CONFIG_HOME: work }, '"mcp_url"');
    const settings = {
      TMPDIR: work,
      WAGGLE_LOG: "info",
      WAGGLE__GATEWAY__LISTEN: `127.0.0.1:${port}`,
      WAGGLE__GATEWAY__ADMIN_LISTEN: "127.0.0.1:0",
      WAGGLE__GATEWAY__PUBLIC_URL: `https://127.0.0.1:${port}`,
      WAGGLE__HTTPS__CERTIFICATE_FILE: `${work}/https.pem`,
      WAGGLE__HTTPS__KEY_FILE: `${work}/https.key`,
      WAGGLE__OIDC__ISSUER: issuer,
      WAGGLE__OIDC__CA_FILE: `${work}/https.pem`,
      WAGGLE__OIDC__GRANTS: "staff -> dev graph:read graph:write",
    };
    await this.run(binary, ["gateway", "--config", `${work}/data/config/gateway-1.toml`], settings, '"ready"');
  }

  async stop(): Promise<void> {
    for (const child of this.#running.reverse()) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      child.kill("SIGTERM");
      await once(child, "exit");
    }
  }

  /** Resolves with the first line that contains `ready`. The process also ends if this one is killed. */
  run(binary: string, args: string[], settings: Record<string, string>, ready: string): Promise<string> {
    const child = spawn(binary, [...args, "--stop-with-stdin"], { env: { ...process.env, ...settings } });
    this.#running.push(child);
    return new Promise((resolve, reject) => {
      for (const input of [child.stdout, child.stderr]) {
        createInterface({ input }).on("line", (line: string) => {
          if (input === child.stderr) this.log.push(line);
          if (line.includes(ready)) resolve(line);
        });
      }
      child.on("error", reject);
      child.on("close", (code) => reject(new Error(`waggle ${args[0]} exited with ${code}`)));
    });
  }
}
