import type { Schemas, Tools } from "./types.ts";

/** Studio is served at `<prefix>/studio/`. */
export const BASE = new URL("../", location.href);

/** The largest `token_budget` that every paginated tool accepts. */
export const PAGE_BUDGET = 20_000;

export class ApiError extends Error {
    constructor(
        message: string,
        readonly status: number,
        readonly code?: string,
        readonly field?: string | null,
        readonly details?: object,
    ) {
        super(message);
    }
}

export function hasStatus(error: unknown, status: number): boolean {
    return error instanceof ApiError && error.status === status;
}

interface Credential {
    token: () => Promise<string>;
    /** Whether there is now a newer token than the refused one. */
    renew: (refused: string) => Promise<boolean>;
    onRejected: () => void;
}

let credential: Credential | undefined;

export function setCredential(next: typeof credential): void {
    credential = next;
}

interface Options {
    query?: Record<string, string | number | boolean | null | undefined>;
    /** A file is sent as it is, anything else as JSON. */
    body?: object;
    headers?: Record<string, string>;
}

export async function send(
    method: string,
    path: string,
    { query = {}, body, headers: extra }: Options = {},
): Promise<Response> {
    const url = new URL(path, BASE);
    for (const [name, value] of Object.entries(query)) {
        if (value !== undefined && value !== null && value !== "") url.searchParams.set(name, String(value));
    }
    const used = credential;
    // What a person looks at is not counted as a recall.
    const headers = new Headers({ ...extra, "waggle-viewer": "studio" });
    if (body) headers.set("content-type", body instanceof Blob ? "application/octet-stream" : "application/json");
    const attempt = (token?: string) => {
        if (token) headers.set("authorization", `Bearer ${token}`);
        return reach(url, { method, headers, body: body instanceof Blob ? body : JSON.stringify(body) });
    };
    const token = await used?.token();
    let response = await attempt(token);
    if (response.status === 401 && used && token && (await used.renew(token)))
        response = await attempt(await used.token());
    if (response.ok) return response;
    if (response.status === 401 && used === credential) used?.onRejected();
    throw await errorOf(response);
}

export async function reach(url: URL, init: RequestInit): Promise<Response> {
    try {
        return await fetch(url, init);
    } catch {
        throw new ApiError("The gateway is unreachable. Check your connection and try again.", 0);
    }
}

async function errorOf(response: Response): Promise<ApiError> {
    // A proxy may respond with HTML.
    const fault = (await response.json().catch(() => ({}))) as Partial<Schemas["Error"]>;
    const message = fault.error?.replace(`${fault.error_code ?? ""}: `, "");
    return new ApiError(
        message ?? `The gateway responded with HTTP ${response.status}.`,
        response.status,
        fault.error_code,
        fault.field,
        fault.details,
    );
}

export async function request<T>(method: string, path: string, options?: Options): Promise<T> {
    return (await (await send(method, path, options)).json()) as T;
}

export function tool<N extends keyof Tools>(name: N, body: Tools[N]["input"]): Promise<Tools[N]["output"]> {
    return request("POST", `api/tools/${name}`, { body });
}

export const memoryPath = (id: string) => `api/graph/nodes/${encodeURIComponent(id)}`;
export const turnPath = (id: string) => `api/transcripts/${encodeURIComponent(id)}`;
export const linkPath = (id: string) => `api/graph/edges/${encodeURIComponent(id)}`;

const ATTEMPTS_MAX = 60;

async function repeating<T>(codes: string[], call: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
        try {
            return await call();
        } catch (error) {
            const passes = error instanceof ApiError && codes.includes(error.code ?? "");
            if (!passes || attempt === ATTEMPTS_MAX) throw error;
            await new Promise((resolve) => setTimeout(resolve, 1000));
        }
    }
}

/** For one of many idempotent requests: waits out the rate limit, and resumes a call that ran out of time. */
export const patiently = <T>(call: () => Promise<T>) => repeating(["rate_limited", "service_unavailable"], call);

/** For one of many requests that must not run twice. */
export const withinRateLimit = <T>(call: () => Promise<T>) => repeating(["rate_limited"], call);
