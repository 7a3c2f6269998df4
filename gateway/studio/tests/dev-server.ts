import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

export interface Site {
    url: string;
    adminUrl: string;
    /** The key of the tenant `dev`. */
    key: string;
    operatorKey: string;
}

interface Ready {
    mcp_url: string;
    admin_url: string;
    api_key: string;
    data_dir: string;
    operator_key_file?: string;
    sites?: Ready[];
}

export function binary(): string {
    if (!process.env.WAGGLE_BIN) throw new Error("Set WAGGLE_BIN to the waggle binary.");
    return process.env.WAGGLE_BIN;
}

/** Starts `$WAGGLE_BIN dev` on free loopback ports, with data that `stop` deletes. */
export async function startDev(...options: string[]) {
    const directory = mkdtempSync(join(tmpdir(), "waggle-studio-"));
    const log = join(directory, "log");
    const child = spawn(
        binary(),
        ["dev", "--json", "--listen", "127.0.0.1:0", "--data", join(directory, "data"), ...options],
        {
            env: { ...process.env, WAGGLE_CONFIG_HOME: join(directory, "config") },
            stdio: ["ignore", "pipe", openSync(log, "w")],
        },
    );
    const exited = once(child, "exit");
    const stop = async () => {
        child.kill();
        await exited;
        rmSync(directory, { recursive: true });
    };
    const siteOf = (ready: Ready): Site => ({
        url: new URL(ready.mcp_url).origin,
        adminUrl: ready.admin_url,
        key: ready.api_key,
        operatorKey: readFileSync(
            ready.operator_key_file ?? join(ready.data_dir, "secrets/operator-key"),
            "utf8",
        ).trim(),
    });
    for await (const line of child.stdout ? createInterface(child.stdout) : []) {
        const ready = JSON.parse(line) as Ready;
        return { ...siteOf(ready), dataDir: ready.data_dir, peers: (ready.sites ?? []).slice(1).map(siteOf), stop };
    }
    throw new Error(`waggle dev exited before it was ready:\n${readFileSync(log, "utf8")}`);
}

/** Starts one more gateway for a `dev --gateways` cluster. `settings` are variables without the `WAGGLE__` prefix. */
export async function startGateway(dataDir: string, settings: Record<string, string>) {
    const all = { GATEWAY__LISTEN: "127.0.0.1:0", GATEWAY__ADMIN_LISTEN: "127.0.0.1:0", ...settings };
    const variables = Object.fromEntries(Object.entries(all).map(([name, value]) => [`WAGGLE__${name}`, value]));
    const child = spawn(
        binary(),
        ["gateway", "--stop-with-stdin", "--config", join(dataDir, "config/gateway-1.toml")],
        {
            env: { ...process.env, ...variables, WAGGLE_LOG: "info" },
            stdio: ["pipe", "ignore", "pipe"],
        },
    );
    const exited = once(child, "exit");
    const stop = async () => {
        child.kill("SIGKILL");
        await exited;
    };
    let log = "";
    for await (const line of createInterface(child.stderr)) {
        log += `${line}\n`;
        if (!line.includes('"admin_address"')) continue;
        return { url: `http://${(JSON.parse(line) as { address: string }).address}`, stop };
    }
    throw new Error(`waggle gateway exited before it was ready:\n${log}`);
}

/** A REST client that does not share code with Studio's. */
export class Api {
    readonly url: string;
    readonly key: string;

    constructor(url: string, key: string) {
        this.url = url;
        this.key = key;
    }

    fetch(method: string, path: string, body?: object): Promise<Response> {
        const headers = { authorization: `Bearer ${this.key}`, "content-type": "application/json" };
        return fetch(this.url + path, { method, headers, body: JSON.stringify(body) });
    }

    async call<T = Record<string, unknown>>(method: string, path: string, body?: object): Promise<T> {
        const response = await this.fetch(method, path, body);
        if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
        return (await response.json()) as T;
    }

    tool<T = Record<string, unknown>>(name: string, body: object): Promise<T> {
        return this.call("POST", `/api/tools/${name}`, body);
    }

    /** The text that an assistant gets from a tool of `/mcp/agent`. */
    async asAgent(name: string, input: object): Promise<string> {
        const body = { jsonrpc: "2.0", id: 1, method: "tools/call", params: { name, arguments: input } };
        const { result } = await this.call<{ result: { content: [{ text: string }]; isError?: boolean } }>(
            "POST",
            "/mcp/agent",
            body,
        );
        if (result.isError) throw new Error(result.content[0].text);
        return result.content[0].text;
    }

    async store(content: string, fields: object = {}): Promise<string> {
        const body = { label: content, content, node_type: "fact", ...fields };
        return (await this.call<{ id: string }>("POST", "/api/graph/nodes", body)).id;
    }

    async link(source_id: string, relationship: string, target_id: string): Promise<string> {
        return (await this.call<{ id: string }>("POST", "/api/graph/edges", { source_id, relationship, target_id })).id;
    }

    memory(id: string) {
        return this.call("GET", `/api/graph/nodes/${id}`);
    }

    graph() {
        type Records = ({ id: string } & Record<string, unknown>)[];
        return this.call<{ nodes: Records; edges: Records }>("GET", "/api/graph?include_invalidated=true");
    }
}

/** Creates the tenant if necessary. A new one shares every project. */
export async function createTenant(operator: Api, tenant_id: string): Promise<void> {
    const { existed } = await operator.call<{ existed: boolean }>("POST", "/api/admin/tenants", { tenant_id });
    if (existed) return;
    const all = { changes: [{ action: "add", name: "*" }], confirm: true };
    await operator.call("POST", `/api/admin/projects?tenant_id=${tenant_id}`, all);
}

/** Creates the tenant if necessary, and a key for it. */
export async function createKey(site: Site, tenant_id: string, scopes: string[], name = "test"): Promise<Api> {
    const operator = new Api(site.adminUrl, site.operatorKey);
    await createTenant(operator, tenant_id);
    const body = { tenant_id, name, scopes, unlimited: true };
    return new Api(site.url, (await operator.call<{ key: string }>("POST", "/api/admin/keys", body)).key);
}
