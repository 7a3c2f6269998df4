// What the tests share: users on the real server, and peers on loopback.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { Client, type Options } from "waggle-agent";

export const [ADDRESS, WHERE] = ["My delivery address is 14 Quince Lane.", "What is my delivery address?"];
export const connection = { url: process.env.WAGGLE_MCP_URL, key: process.env.WAGGLE_MCP_KEY, timeoutMs: 60_000 };
export const project = (options?: Options) =>
    new Client({ ...connection, project: `Café ${randomUUID()}`, ...options });

export async function turns(client: Client, field: "text" | "transcript_id" = "text"): Promise<string[]> {
    const all = (await client.export()).transcripts as { turn_index: number; text: string; transcript_id: string }[];
    return all.sort((a, b) => a.turn_index - b.turn_index).map((turn) => turn[field]);
}

export async function peer(t: TestContext, listener: RequestListener): Promise<string> {
    const server = createServer(listener);
    t.after(() => server.close().closeAllConnections());
    await once(server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A model that takes `steps`, each a failure's status or a message, and then says "Done.". It always ends with `stop`. */
export async function scriptedModel(t: TestContext, ...steps: (number | object)[]) {
    const requests: string[] = [];
    const baseURL = await peer(t, (request, response) => {
        void text(request).then((body) => {
            requests.push(body);
            const step = steps.shift() ?? { content: "Done." };
            if (typeof step === "number") return response.writeHead(step, { "retry-after-ms": 1 }).end();
            const { stream } = JSON.parse(body) as { stream?: boolean };
            const choice = { [stream ? "delta" : "message"]: { role: "assistant", ...step }, finish_reason: "stop" };
            const reply = JSON.stringify({ choices: [choice] });
            return response.end(stream ? `data: ${reply}\n\ndata: [DONE]\n\n` : reply);
        });
    });
    return { baseURL, requests };
}
