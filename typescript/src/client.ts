// A client for one project, or one end user of it.
import { createHash, randomUUID } from "node:crypto";
import { NotFoundError } from "./errors.js";
import { Gateway, type Connection } from "./gateway.js";
import type { components, operations } from "./openapi.js";

const QUERY_BYTES_MAX = 8192;
const LABEL_CHARS_MAX = 80;
/** At up to four bytes each, these fit the 1 MiB of one message. */
const MESSAGE_PIECE = /.{1,262144}/gsu;

type Schemas = components["schemas"];
type Json<T> = T extends { content: { "application/json": infer Body } } ? Body : never;
type Input<N extends keyof operations> = Json<operations[N]["requestBody"]>;
type Output<N extends keyof operations> = operations[N]["responses"] extends { 200: infer R } ? Json<R> : never;

export type Memory = Schemas["Node"];
export type MemoryHit = Schemas["NodeHit"];
export type Version = Schemas["NodeVersion"];
export type Kind = Input<"store_node">["node_type"];

export interface Options extends Connection {
    project?: string;
    /** Keeps this end user's memories in a namespace of their own. Needs `project`. */
    userId?: string;
    agentId?: string;
}

/** A call resolves once the gateway has confirmed it, or rejects with a WaggleError. */
export class Client {
    readonly project: string;
    readonly #options: Options;
    readonly #gateway: Gateway;

    constructor(options: Options = {}) {
        this.#options = { ...options };
        this.#gateway = new Gateway(options);
        // An undefined user must not fall back to what all users share.
        this.project = "userId" in options ? userProject(options.project, options.userId) : (options.project ?? "");
    }

    /** A client that stores and finds only this user's memories, and those without a project. */
    forUser(userId: string): Client {
        return new Client({ ...this.#options, userId });
    }

    /** A duplicate is merged into the existing memory. */
    add(content: string, { kind = "fact", tags = [] }: { kind?: Kind; tags?: string[] } = {}): Promise<Memory> {
        const scope = { project: this.project, agent_id: this.#options.agentId };
        return this.#tool("store_node", { ...scope, label: labelOf(content), content, node_type: kind, tags });
    }

    /** The best memories first. `context` also searches conversations. */
    async search(query: string, { limit = 10 } = {}): Promise<MemoryHit[]> {
        const input = { project: this.project, query: queryOf(query), max_nodes: limit };
        return (await this.#tool("query_graph", { ...input, retrieval_mode: "graph" })).nodes;
    }

    async get(id: string): Promise<Memory> {
        const missing = new NotFoundError(`no memory ${JSON.stringify(id)}`, "not_found");
        if (!/^[0-9a-f-]{36}$/i.test(id)) throw missing;
        const memory = (await this.#gateway.request(`/api/graph/nodes/${id}`)) as Output<"get_node">;
        if (this.#options.userId && memory.project?.toLowerCase() !== this.project.toLowerCase()) throw missing;
        return memory;
    }

    async update(id: string, content: string, { expectedVersion }: { expectedVersion?: number } = {}): Promise<Memory> {
        const change = { label: labelOf(content), content, expected_version: expectedVersion };
        return this.#tool("update_node", { node_id: await this.#own(id), ...change });
    }

    async delete(id: string): Promise<void> {
        await this.#tool("delete_node", { node_id: await this.#own(id) });
    }

    /** The versions of a memory, newest first. */
    async history(id: string): Promise<Version[]> {
        const [node_id, versions] = [await this.#own(id), [] as Version[]];
        let cursor: string | undefined;
        do {
            const page = await this.#tool("get_node_history", { node_id, cursor });
            versions.push(...page.versions);
            cursor = page.next_cursor ?? undefined;
        } while (cursor);
        return versions;
    }

    /** Text for a prompt: what relates to `query`, or a briefing without one; "" if there is nothing. */
    async context(query = "", { tokenBudget = 1000 } = {}): Promise<string> {
        const input = { project: this.project, token_budget: tokenBudget, format: "text" } as const;
        const found = await (query.trim()
            ? this.#tool("query_graph", { ...input, query: queryOf(query) })
            : this.#tool("prime_context", input));
        // The hint of an empty result may name other users' projects.
        return found.empty_reason ? "" : (found.text ?? "");
    }

    /** Stores a turn of a conversation and extracts its memories. */
    async record(userMessage: string, assistantResponse: string, { sessionId }: { sessionId: string }): Promise<void> {
        const messages = Object.entries({ user: userMessage, assistant: assistantResponse }).flatMap(([role, text]) =>
            (text.replaceAll("\0", "\ufffd").match(MESSAGE_PIECE) ?? [])
                .filter((content) => content.trim())
                .map((content) => ({ role, content, message_id: randomUUID() })),
        );
        const scope = { project: this.project, agent_id: this.#options.agentId, session_id: sessionId };
        if (messages.length) await this.#gateway.request("/api/transcripts/handoff", { ...scope, messages });
    }

    async #own(id: string): Promise<string> {
        return this.#options.userId ? (await this.get(id)).id : id;
    }

    #tool<N extends keyof operations>(name: N, input: Input<N>): Promise<Output<N>> {
        return this.#gateway.request(`/api/tools/${name}`, input) as Promise<Output<N>>;
    }
}

/** Project names ignore case and allow few characters, so other user IDs are hashed, as `waggle import` does it. */
function userProject(project: string | undefined, userId: string | undefined): string {
    if (typeof userId !== "string" || !userId || !project?.trim()) {
        throw new TypeError("userId must be a non-empty string, and needs a project");
    }
    const hashed = `h.${createHash("sha256").update(userId).digest("hex").slice(0, 32)}`;
    return `${project.trim()}/users/${/^[a-z0-9_-]{1,48}$/.test(userId) ? userId : hashed}`;
}

function labelOf(content: string): string {
    return Array.from(content.trim().replace(/\s+/g, " ")).slice(0, LABEL_CHARS_MAX).join("");
}

function queryOf(text: string): string {
    return new TextDecoder().decode(Buffer.from(text.trim()).subarray(0, QUERY_BYTES_MAX), { stream: true });
}
