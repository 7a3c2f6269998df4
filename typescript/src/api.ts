// The REST calls of one method of a client, under its caller's signal.
import { InvalidRequestError, NotFoundError, WaggleError } from "./errors.js";
import type { Gateway } from "./gateway.js";
import type { operations } from "./openapi.js";

export const PAGE_MAX = 200;

type Json<T> = T extends { content: { "application/json": infer Body } } ? Body : never;
type Input<N extends keyof operations> = { [Name in keyof Json<operations[N]["requestBody"]>]: unknown };
type Output<N extends keyof operations> = operations[N]["responses"] extends { 200: infer R } ? Json<R> : never;

export class Api {
    constructor(
        private readonly gateway: Gateway,
        private readonly signal?: AbortSignal,
    ) {}

    call<T>(path: string, body?: object, method?: string): Promise<T> {
        return this.gateway.request(path, body, { method, signal: this.signal }) as Promise<T>;
    }

    /** For a route that names no item. "Not found" then means a server that is too old, or a wrong URL. */
    async callRoute<T>(what: string, path: string, body?: object): Promise<T> {
        try {
            return await this.call<T>(path, body);
        } catch (error) {
            if (error instanceof WaggleError && (error.status === 404 || error.status === 405)) {
                const message = `this server does not support ${what}; upgrade it, or check the URL`;
                throw new InvalidRequestError(message, "unsupported");
            }
            throw error;
        }
    }

    tool<N extends keyof operations>(name: N, input: Input<N>): Promise<Output<N>> {
        return this.call(`/api/tools/${name}`, input);
    }

    memory(id: string): Promise<Output<"get_node"> | undefined> {
        return this.call<Output<"get_node">>(`/api/graph/nodes/${id}`).catch(ignoreMissing);
    }

    history(node_id: string): Promise<Output<"get_node_history">[]> {
        return allPages((cursor) => this.tool("get_node_history", { node_id, cursor }));
    }
}

export interface Page {
    next_cursor?: string;
    next?: string | null;
}

export async function allPages<T extends Page>(read: (cursor?: string) => Promise<T>): Promise<T[]> {
    const pages: T[] = [];
    let cursor: string | undefined;
    do {
        const page = await read(cursor);
        pages.push(page);
        cursor = page.next_cursor ?? page.next ?? undefined;
    } while (cursor);
    return pages;
}

export function ignoreMissing(error: unknown): undefined {
    if (!(error instanceof NotFoundError)) throw error;
}

export function withQuery(path: string, parameters: Record<string, string | number | boolean | undefined>): string {
    const query = new URLSearchParams();
    for (const [name, value] of Object.entries(parameters))
        if (value != null && value !== "") query.set(name, String(value));
    return `${path}?${query.toString()}`;
}
