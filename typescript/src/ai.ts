// Middleware and tools for the Vercel AI SDK.
import { jsonSchema, tool, type LanguageModelMiddleware, type ToolSet } from "ai";
import { idOf, timeOf } from "./arguments.js";
import type { Client } from "./client.js";
import { optionOf, textOf } from "./content.js";
import { readMessages, type Message } from "./conversation.js";
import { withDeadline, type DeadlineOptions } from "./deadline.js";
import type { Id, Time } from "./types.js";

const UNAVAILABLE = "Memory is unavailable.";
const NOT_RECORDED = { waggle: { record: false } };

type Params = Parameters<NonNullable<LanguageModelMiddleware["transformParams"]>>[0]["params"];

export interface MiddlewareOptions extends DeadlineOptions {
    /** The conversation. */
    sessionId: Id;
    tokenBudget?: number;
    /** When the user spoke, with their offset. Default: the time of each call. */
    saidAt?: Time;
}

/** Adds memories to the user's last message, and records each new message and reply once. */
export function memoryMiddleware(client: Client, options: MiddlewareOptions): LanguageModelMiddleware {
    const scope = { sessionId: idOf(options.sessionId, "sessionId"), saidAt: timeOf(options.saidAt, "saidAt") };
    const { onError } = options;
    // Each step of a call would wait for its own deadline. So after one failure, the call's writes go on in the background, and are
    // reported at once as unconfirmed.
    let failure: { error: unknown } | undefined;
    const noteFailure = (error: unknown) => {
        failure = { error };
        return onError?.(error);
    };
    const waitOnce = withDeadline({ ...options, onError: onError && noteFailure });
    const waitQuietly = withDeadline({ ...options, onError: () => undefined });
    const wait: typeof waitOnce = async (cancel, work) => {
        if (!failure) return waitOnce(cancel, work);
        void waitQuietly(undefined, work);
        await Promise.resolve(onError?.(failure.error));
        return undefined;
    };
    let recalled: { query: string; text?: string } | undefined;

    /** The steps of a tool loop get the same text, so that the provider's prompt cache holds. */
    async function recall(params: Params): Promise<string | undefined> {
        const query = newMessages(params)
            .map(({ content }) => content)
            .reverse()
            .join("\n");
        if (params.prompt.at(-1)?.role === "tool" && recalled?.query === query) return recalled.text;
        failure = undefined;
        const { tokenBudget } = options;
        const text = await wait(params.abortSignal, (signal) => client.context(query, { tokenBudget, signal }));
        recalled = { query, text };
        return text;
    }

    /** Stores the user's messages while the model works, since it may never reply. Writes outlive the deadline. */
    async function recording<T>(params: Params, callModel: () => PromiseLike<T>) {
        const store = async (messages: object[]) => {
            if (optionOf(params, "record") !== false) await client.recordMessages(messages, scope);
        };
        const asked = newMessages(params);
        const stored = store(asked);
        stored.catch(() => undefined); // It is reported below, unless the model fails too.
        const finish = (content: string) =>
            wait(params.abortSignal, async () => {
                if (!content.trim()) return stored;
                // This write repeats the user's messages, so it makes up for a failure of the first.
                await stored.catch(() => undefined);
                const reply = readMessages([...params.prompt, { role: "assistant", content }]).slice(-1);
                return store([...asked, ...reply]);
            });
        try {
            return { result: await callModel(), finish };
        } catch (error) {
            if (!failure) await waitQuietly(params.abortSignal, () => stored);
            throw error;
        }
    }

    return {
        async transformParams({ params }) {
            const last = params.prompt.findLast((message) => message.role === "user");
            const text = last && (await recall(params));
            if (!text) return params;
            const part = { type: "text" as const, text, providerOptions: NOT_RECORDED };
            const added = { ...last, content: [part, ...last.content] };
            return { ...params, prompt: params.prompt.map((message) => (message === last ? added : message)) };
        },
        async wrapGenerate({ doGenerate, params }) {
            const { result, finish } = await recording(params, doGenerate);
            await finish(textOf(result.content, "content"));
            return result;
        },
        async wrapStream({ doStream, params }) {
            const { result, finish } = await recording(params, doStream);
            type Part = typeof result.stream extends ReadableStream<infer T> ? T : never;
            const blocks = new Map<string, string>();
            let hasFailed = false;
            let finished: Promise<unknown> | undefined;
            const end = async () => {
                await (finished ??= finish(hasFailed ? "" : [...blocks.values()].filter(Boolean).join("\n")));
            };
            const recorder = new TransformStream<Part, Part>({
                async transform(part, controller) {
                    if (part.type === "text-delta") blocks.set(part.id, (blocks.get(part.id) ?? "") + part.delta);
                    if (part.type === "error") hasFailed = true;
                    if (part.type === "finish") await end();
                    controller.enqueue(part);
                },
                flush: end,
            });
            return { ...result, stream: result.stream.pipeThrough(recorder) };
        },
    };
}

/** The model cannot choose the user. */
export function memoryTools(client: Client, options: DeadlineOptions = {}): ToolSet {
    const wait = withDeadline(options);
    const text = <K extends string>(name: K) =>
        jsonSchema<Record<K, string>>({
            type: "object",
            properties: { [name]: { type: "string" } },
            required: [name],
            additionalProperties: false,
        });
    return {
        search_memory: tool({
            description: "Search what is remembered from earlier conversations.",
            inputSchema: text("query"),
            async execute({ query }, call?: { abortSignal?: AbortSignal }) {
                const found = await wait(call?.abortSignal, (signal) => client.context(query, { signal }));
                return (found ?? UNAVAILABLE) || "Nothing is remembered about this.";
            },
        }),
        add_memory: tool({
            description: "Remember one self-contained fact for later conversations.",
            inputSchema: text("content"),
            async execute({ content }, call?: { abortSignal?: AbortSignal }) {
                const stored = await wait(call?.abortSignal, (signal) => client.add(content, { signal }));
                return stored ? "Stored." : UNAVAILABLE;
            },
        }),
    };
}

/** The user's last messages in a row. Earlier ones were recorded by the calls that answered them. */
function newMessages(params: Params): Message[] {
    const end = params.prompt.findLastIndex(({ role }) => role === "user");
    const answered = params.prompt.findLastIndex(({ role }, at) => at < end && role === "assistant");
    return readMessages(params.prompt).filter(({ role, at }) => role === "user" && at > answered);
}
