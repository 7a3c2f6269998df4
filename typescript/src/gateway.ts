// Requests to a gateway, with retries that cannot repeat a write.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import * as errors from "./errors.js";

export const HANDOFF = "/api/transcripts/handoff";

const REQUEST_BYTES_MAX = 4 * 1024 * 1024;
const HANDOFF_BYTES_MAX = 16 * 1024 * 1024;
const RETRY_SECONDS_MIN = 0.25;
const RETRY_SECONDS_MAX = 30;
const BY_STATUS: [number[], typeof errors.WaggleError][] = [
    [[400, 413, 422], errors.InvalidRequestError],
    [[401], errors.AuthenticationError],
    [[403], errors.PermissionDeniedError],
    [[404], errors.NotFoundError],
    [[409], errors.ConflictError],
    [[429], errors.RateLimitError],
    [[408, 502, 503, 504], errors.UnavailableError],
];

export interface Connection {
    /** Default: WAGGLE_URL. */
    url?: string;
    /** Default: WAGGLE_KEY. */
    key?: string;
    /** For each attempt. Default: 10,000. */
    timeoutMs?: number;
    /** Default: 3. */
    retries?: number;
}

export class Gateway {
    readonly #base: string;
    readonly #key: string;
    readonly #timeoutMs: number;
    readonly #retries: number;
    readonly #user: string;

    /** The server confines every request to the end user whose project is `user`, unless that is empty. */
    constructor(
        { url = process.env.WAGGLE_URL, key = process.env.WAGGLE_KEY, timeoutMs, retries }: Connection,
        user: string,
    ) {
        this.#user = encodeURIComponent(Buffer.from(user).toString());
        this.#base = (url ?? "").trim().replace(/(\/k)?(\/mcp(\/\w+)?)?\/?$/, "");
        this.#key = (key ?? "").trim();
        this.#timeoutMs = timeoutMs ?? 10_000;
        this.#retries = retries ?? 3;
        if (!/^https?:\/\/./.test(this.#base)) throw new TypeError("pass an http or https url, or set WAGGLE_URL");
        if (!/^[!-~]+$/.test(this.#key)) throw new TypeError("pass a valid key, or set WAGGLE_KEY");
    }

    /** A GET without a body. */
    async request(
        path: string,
        body: object | undefined,
        { method, signal }: { method?: string; signal?: AbortSignal },
    ): Promise<unknown> {
        const request = {
            method: method ?? (body ? "POST" : "GET"),
            body: body && encode(body, path === HANDOFF ? HANDOFF_BYTES_MAX : REQUEST_BYTES_MAX),
            headers: {
                authorization: `Bearer ${this.#key}`,
                "content-type": "application/json",
                "idempotency-key": randomUUID(),
                ...(this.#user && { "waggle-user": this.#user }),
            },
        };
        for (let attempt = 0; ; attempt++) {
            try {
                return await this.#attempt(path, request, signal);
            } catch (error) {
                signal?.throwIfAborted();
                if (!(error instanceof errors.WaggleError && error.retryable) || attempt >= this.#retries) throw error;
                if (error.retryAfterSeconds > RETRY_SECONDS_MAX) throw error;
                const seconds = Math.max(RETRY_SECONDS_MIN * 2 ** attempt, error.retryAfterSeconds);
                const pauseMs = 1000 * Math.min(seconds, RETRY_SECONDS_MAX);
                await sleep(pauseMs, undefined, { signal }).catch(() => signal?.throwIfAborted());
            }
        }
    }

    async #attempt(path: string, request: RequestInit, cancel?: AbortSignal): Promise<unknown> {
        const timeout = AbortSignal.timeout(this.#timeoutMs);
        const signal = cancel ? AbortSignal.any([cancel, timeout]) : timeout;
        const [status, text] = await fetch(this.#base + path, { ...request, signal })
            .then(async (response) => [response.status, await response.text()] as const)
            .catch((error: unknown) => {
                const cause = timeout.aborted
                    ? `no answer within ${this.#timeoutMs} ms`
                    : String((error as Error).cause ?? error);
                throw new errors.UnavailableError(`cannot reach ${this.#base}: ${cause}`, "unreachable");
            });
        const result = parse(text);
        if (status === 200 && result) return result;
        const Type = BY_STATUS.find(([statuses]) => statuses.includes(status))?.[1] ?? errors.WaggleError;
        const message = result?.error ?? `unexpected response with status ${status}`;
        throw new Type(message, result?.error_code ?? "unexpected_response", result?.retry_after_s, status);
    }
}

function encode(body: object, limit: number): string {
    const wellFormed = (_: string, value: unknown) =>
        typeof value === "string" ? Buffer.from(value).toString() : value;
    const text = JSON.stringify(body, wellFormed);
    const bytes = Buffer.byteLength(text);
    if (bytes <= limit) return text;
    // The gateway would close the connection, which looks like an outage.
    const [name] = Object.entries(body).reduce((a, b) => (JSON.stringify(a).length < JSON.stringify(b).length ? b : a));
    const message = `${name} is too large: the request has ${bytes} bytes, and the limit is ${limit}`;
    throw new errors.InvalidRequestError(message, "payload_too_large");
}

function parse(text: string): { error?: string; error_code?: string; retry_after_s?: number } | undefined {
    try {
        return JSON.parse(text) as object;
    } catch {
        return undefined;
    }
}
