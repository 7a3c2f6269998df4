// A client for one project, or one end user of it.
import { randomUUID } from "node:crypto";
import { allPages, Api, PAGE_MAX, withQuery, type Page } from "./api.js";
import { fieldsOf, filtersOf, idOf, namesOf, queryOf, userProject } from "./arguments.js";
import { field, speakerOf, textOf, type Content } from "./content.js";
import { handoffOf, readMessages, type Message } from "./conversation.js";
import { ConflictError, NotFoundError, PermissionDeniedError } from "./errors.js";
import { Gateway, HANDOFF, type Connection } from "./gateway.js";
import { described } from "./results.js";
import * as turns from "./turns.js";
import type {
    CallOptions,
    Deleted,
    Details,
    Erased,
    Filters,
    Id,
    KindOrAlias,
    ListOptions,
    Memory,
    MemoryHit,
    MemoryPage,
    RecordOptions,
    RecordReport,
    UpdateOptions,
    User,
    Version,
} from "./types.js";

const DELETED_AT_ONCE = 50;
const UUID = /^[0-9a-f-]{36}$/i;
const DELETED_ALONG_MAX = 1000;

/** A program for an earlier release may return this where it has declared `void`. */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type
type Recorded = RecordReport & void;

export interface Options extends Connection {
    project?: string;
    /** Keeps this end user's memories in a namespace of their own. Needs `project`. */
    userId?: Id | User;
    agentId?: Id;
}

/** A call resolves once the gateway has confirmed it, or rejects with a WaggleError. */
export class Client {
    readonly project: string;
    readonly #options: Options;
    readonly #gateway: Gateway;
    readonly #agentId: string;
    /** The project, if it is an end user's. */
    readonly #user: string;
    /** Deleting one search result can delete a later one. A loop over the results must not fail for that. */
    #deletedAlong: string[] = [];

    constructor(options: Options = {}) {
        this.#options = { ...options };
        this.#agentId = idOf(options.agentId, "agentId");
        // An undefined user must not fall back to what all users share.
        this.#user = "userId" in options ? userProject(options.project, options.userId) : "";
        this.project = this.#user || (options.project ?? "");
        this.#gateway = new Gateway(options, this.#user);
    }

    /** A client that stores and finds only this user's memories, and also finds those of `PROJECT/users`. */
    forUser(userId: Id | User): Client {
        const client = new Client({ ...this.#options, userId });
        client.#deletedAlong = this.#deletedAlong;
        return client;
    }

    /** A duplicate is merged into the existing memory. */
    async add(content: Content, options: Details & { kind?: KindOrAlias } = {}): Promise<Memory> {
        if (content == null) throw new TypeError("content must be text, but is missing");
        return this.#store(this.project, content, options);
    }

    /** The best results first. Without a filter, they include what only a turn of a conversation says. */
    async search(query: Content, options: Filters & { limit?: number } = {}): Promise<MemoryHit[]> {
        const request = {
            project: this.project,
            query: queryOf(query),
            limit: options.limit ?? 10,
            ...filtersOf(options),
            agent_id: idOf(options.agentId, "agentId") || undefined,
            node_types: namesOf(options.kinds, "kinds"),
        };
        const found = await this.#api(options).callRoute<{ results: MemoryHit[] }>("searching", "/api/search", request);
        return found.results.map(described);
    }

    /** All memories, newest first. Without a filter, a user's list also has the messages that `context` can quote. */
    list(options: ListOptions & { withTurns: false }): Promise<Memory[]>;
    list(options?: ListOptions & { withTurns?: boolean }): Promise<(Memory | MemoryHit)[]>;
    async list({ withTurns = this.#user !== "", ...options }: ListOptions & { withTurns?: boolean } = {}): Promise<
        (Memory | MemoryHit)[]
    > {
        const pages = await allPages((cursor) => this.listPage({ ...options, limit: PAGE_MAX, cursor }));
        const memories = pages.flatMap((page) => page.memories);
        const filters = [...Object.values(filtersOf(options)), namesOf(options.kinds, "kinds"), options.agentId];
        if (!withTurns || filters.some(Boolean)) return memories;
        const path = withQuery("/api/context/turns", { project: this.project || undefined });
        const api = this.#api(options);
        const found = await api.callRoute<{ results: MemoryHit[]; omitted?: number }>("listing turns", path);
        if (found.omitted) {
            console.warn(
                `waggle: up to ${found.omitted} older messages are not listed; they follow once newer ones are deleted`,
            );
        }
        const all = [...memories, ...found.results.map(described)];
        return all.sort((a, b) => Date.parse(b.said_at ?? "") - Date.parse(a.said_at ?? ""));
    }

    async listPage(options: ListOptions & { limit?: number; cursor?: string } = {}): Promise<MemoryPage> {
        const page = {
            project: this.project || undefined,
            agent_id: idOf(options.agentId, "agentId") || undefined,
            order: "newest",
            limit: options.limit,
            cursor: options.cursor || undefined,
            node_type: namesOf(options.kinds, "kinds")?.join() || undefined,
            include_invalidated: options.includeExpired,
        };
        const api = this.#api(options);
        const wanted = filtersOf(options);
        type Nodes = Page & { nodes: Memory[] };
        const { nodes, next_cursor } = Object.values(wanted).some(Boolean)
            ? await api.callRoute<Nodes>("filtered lists", "/api/list", { ...page, ...wanted })
            : await api.call<Nodes>(withQuery("/api/graph/nodes", page));
        return { memories: nodes.map(described), next_cursor };
    }

    /** A memory, or a turn that `search` returned. */
    async get(id: string, options: CallOptions = {}): Promise<Memory> {
        const missing = new NotFoundError(`no memory with the id ${JSON.stringify(idOf(id, "id"))}`, "not_found");
        if (!UUID.test(id)) throw missing;
        const api = this.#api(options);
        const memory = (await api.memory(id)) ?? (await turns.get(api, id.toLowerCase(), this.#user));
        if (!memory || (this.#user && memory.project?.toLowerCase() !== this.#user.toLowerCase())) throw missing;
        return described(memory);
    }

    /** Replaces what is given. A turn cannot change, so a memory with a new ID takes its place. */
    async update(id: string, content: Content, options: UpdateOptions = {}): Promise<Memory> {
        if (options.removeExpiry && options.expiresAt) throw new TypeError("give either expiresAt or removeExpiry");
        const change = {
            ...fieldsOf(content, options),
            expected_version: options.expectedVersion ?? undefined,
            ...(options.removeExpiry && { reopen: true }),
        };
        const [api, target] = [this.#api(options), await this.#target(id, options)];
        if (target?.source !== "turn") {
            return described(await api.tool("update_node", { node_id: target?.id ?? id, ...change }));
        }
        const expected = options.expectedVersion ?? 1;
        if (expected !== 1) {
            throw new ConflictError(`expectedVersion is ${expected}, but a turn has version 1`, "version_conflict");
        }
        if (content == null) throw new TypeError("content is needed to replace a turn by a memory");
        const memory = await this.#store(target.project ?? "", content, options);
        await turns.removeAlone(api, target.id);
        return memory;
    }

    /** Deletes a memory, or a turn with what came only from it. With `withTurns`, a memory's source turns go too. */
    async delete(id: string, options: CallOptions & { withTurns?: boolean } = {}): Promise<void> {
        if (this.#deletedAlong.includes(`${this.project} ${id}`)) return;
        const api = this.#api(options);
        let target: Memory | undefined;
        try {
            target = await this.#target(id, options);
        } catch (error) {
            if (!(error instanceof NotFoundError) || !UUID.test(id)) throw error;
            // A listed message cannot be read once its only memory is deleted, and its answer is still there.
            if (!(await turns.isIn(api, id.toLowerCase(), this.#user))) throw error;
            await turns.removeWithAnswer(api, id);
            return;
        }
        const related = target && options.withTurns ? await turns.behind(api, target) : [];
        const others = related.filter((other) => other !== target?.id);
        // The target is in every call: if a policy refuses that, the conversation stays whole.
        for (let start = 0; start === 0 || start < others.length; start += DELETED_AT_ONCE) {
            const also = others.length ? others.slice(start, start + DELETED_AT_ONCE) : undefined;
            const reply = await api.tool("delete_node", { node_id: target?.id ?? id, also });
            // A caller who deletes each item of a list will come to these too.
            for (const gone of reply.also_deleted ?? []) {
                if (this.#deletedAlong.length >= DELETED_ALONG_MAX) this.#deletedAlong.shift();
                this.#deletedAlong.push(`${this.project} ${gone}`);
            }
        }
    }

    /** The versions of a memory, newest first. A turn has one. */
    async history(id: string, options: CallOptions = {}): Promise<Version[]> {
        const target = await this.#target(id, options);
        if (target?.source === "turn") return [target as Version];
        return (await this.#api(options).history(target?.id ?? id)).flatMap((page) => page.versions);
    }

    /** Text for a prompt: the standing profile, then what relates to `query`; "" if nothing is known. */
    async context(query: Content = "", options: CallOptions & { tokenBudget?: number } = {}): Promise<string> {
        const request = {
            project: this.project,
            query: queryOf(query) || undefined,
            token_budget: options.tokenBudget ?? 1000,
        };
        const found = await this.#api(options).callRoute<{ text?: string }>("contexts", "/api/context", request);
        return found.text ?? "";
    }

    /** Stores an exchange and extracts its memories. A text is stored once per `turnId`. */
    async record(
        userMessage: Content,
        assistantResponse: Content,
        options: RecordOptions & { turnId?: Id },
    ): Promise<Recorded> {
        const id =
            idOf(field(options, "turnId"), "turnId") ||
            idOf(field(userMessage, "id"), "userMessage.id") ||
            randomUUID();
        const messages: Message[] = [
            { id, role: "user", name: speakerOf(userMessage), content: textOf(userMessage, "userMessage", "user") },
            {
                id,
                role: "assistant",
                name: speakerOf(assistantResponse),
                content: textOf(assistantResponse, "assistantResponse", "assistant"),
            },
        ];
        return this.#handOff(messages, options);
    }

    /** Stores those messages of a conversation that are not stored yet, and extracts their memories. */
    async recordMessages(messages: readonly (object | string)[], options: RecordOptions): Promise<Recorded> {
        return this.#handOff(readMessages(messages), options);
    }

    /** Deletes one conversation with the memories that rest on it alone. */
    async deleteSession(sessionId: Id, options: CallOptions = {}): Promise<Deleted> {
        // The server would delete that session in every project.
        if (!this.project.trim()) throw new TypeError("deleteSession needs a client with a project");
        const request = { project: this.project, session_id: idOf(sessionId, "sessionId"), confirm: true };
        return this.#api(options).call("/api/tools/clear_session", request);
    }

    /** The project's end users who have memories or turns. */
    async users(options: CallOptions = {}): Promise<User[]> {
        if (this.#user || !this.project)
            throw new TypeError("users needs a client with a project and without a userId");
        const pages = await allPages(async (after) => {
            const path = withQuery("/api/users", { project: this.project, limit: PAGE_MAX, after });
            return this.#api(options).callRoute<Page & { users: User[] }>("listing users", path);
        });
        return pages.flatMap((page) => page.users);
    }

    /** All memories and conversations. */
    export(
        options: CallOptions & { secrets?: "redact" | "refuse" | "include" } = {},
    ): Promise<Record<string, unknown>> {
        return this.#api(options).call(
            withQuery("/api/graph/export", { project: this.project, secrets: options.secrets ?? "redact" }),
        );
    }

    /** Deletes this user's memories and conversations. */
    deleteUser(options: CallOptions = {}): Promise<Deleted> {
        return this.#removeUser("delete", options);
    }

    /** Like `deleteUser`, but the servers also remove the data from their files. Needs `admin:write`. */
    async eraseUser(options: CallOptions = {}): Promise<Erased> {
        const total: Erased = { memories: 0, evidence: 0, turns: 0, links: 0, sessions: 0, residue: {} };
        const pages = await allPages((after) => this.#removeUser<Page & Partial<Erased>>("erase", options, after));
        for (const page of pages) {
            for (const name of ["memories", "evidence", "turns", "links", "sessions"] as const) {
                total[name] += page[name] ?? 0;
            }
            for (const [kind, rows] of Object.entries(page.residue ?? {})) {
                total.residue[kind] = (total.residue[kind] ?? 0) + rows;
            }
        }
        return total;
    }

    async #removeUser<T>(action: "delete" | "erase", options: CallOptions, after?: string): Promise<T> {
        if (!/.\/users\/[^/]+$/.test(this.project)) {
            throw new TypeError(`${action}User needs a client with a userId; call forUser first`);
        }
        const body = { project: this.project, after };
        return this.#api(options).callRoute<T>(`${action}User`, `/api/users/${action}`, body);
    }

    async #store(project: string, content: Content, options: Details & { kind?: KindOrAlias }): Promise<Memory> {
        const memory = { ...fieldsOf(content, options), node_type: options.kind ?? "fact" };
        return described(await this.#api(options).tool("store_node", { ...memory, project, agent_id: this.#agentId }));
    }

    async #handOff(said: Message[], options?: RecordOptions): Promise<Recorded> {
        if (typeof options !== "object") throw new TypeError("options must be an object with a sessionId");
        const scope = {
            project: this.project,
            agent_id: this.#agentId,
            session_id: idOf(options.sessionId, "sessionId"),
        };
        const messages = handoffOf(said, options.saidAt);
        if (messages.length) return this.#api(options).call(HANDOFF, { ...scope, messages });
        return {
            transcript_records_written: 0,
            transcript_records_skipped: 0,
            nodes_created: 0,
            nodes_reused: 0,
            warnings: ["no message has text"],
        } as Recorded;
    }

    /** Without a user, the server decides on what cannot be read: a handle, a deleted memory, a write-only key. */
    async #target(id: string, options: CallOptions): Promise<Memory | undefined> {
        try {
            return await this.get(id, options);
        } catch (error) {
            if (this.#user || !(error instanceof NotFoundError || error instanceof PermissionDeniedError)) throw error;
            return undefined;
        }
    }

    #api({ signal }: CallOptions): Api {
        return new Api(this.#gateway, signal);
    }
}
