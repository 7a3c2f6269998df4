import { readFileSync } from "node:fs";
import { expect, test } from "./fixtures.ts";

interface Entry {
    version: string;
    remotes: [{ url: string; headers?: object[] }];
}

test("server.json needs no key, and reaches a gateway of its version", async ({ api }) => {
    const entry = JSON.parse(readFileSync("../../server.json", "utf8")) as Entry;
    const [remote] = entry.remotes;
    const url = remote.url.replace("https://{waggle_host}", api.url);
    expect(remote.headers).toBeUndefined();
    expect((await fetch(url, { method: "POST" })).headers.get("www-authenticate")).toContain("resource_metadata");
    const params = { protocolVersion: "2025-11-25", capabilities: {}, clientInfo: { name: "test", version: "1" } };
    const response = await fetch(url, {
        method: "POST",
        headers: { authorization: `Bearer ${api.key}`, "content-type": "application/json" },
        body: JSON.stringify({ jsonrpc: "2.0", id: 1, method: "initialize", params }),
    });
    expect(await response.json()).toMatchObject({
        result: { serverInfo: { version: entry.version } },
    });
});
