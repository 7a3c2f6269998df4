// Bounds the time for which an application waits for memory.
import { UnavailableError } from "./errors.js";

const DEADLINE_MS = 3000;
const TIMER_MS_MAX = 2 ** 31 - 1;

export interface DeadlineOptions {
    /** The longest wait for one recall or one write, with its retries. Default: 3,000 with `onError`, else none. */
    deadlineMs?: number;
    /** Gets a failure to recall or record, and the call goes on. Without it, the call fails. */
    onError?: (error: unknown) => void;
}

/** Resolves to undefined after `onError` got a failure. Cancellation always rejects. */
type Wait = <T>(cancel: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>) => Promise<T | undefined>;

/** Work that ignores its signal goes on in the background. */
export function withDeadline({ onError, deadlineMs = onError ? DEADLINE_MS : Infinity }: DeadlineOptions): Wait {
    if (!(deadlineMs > 0)) throw new TypeError("deadlineMs must be a positive number");
    return async (cancel, work) => {
        cancel?.throwIfAborted();
        const controller = new AbortController();
        const stop = () => controller.abort();
        const timer = setTimeout(stop, Math.min(deadlineMs, TIMER_MS_MAX));
        cancel?.addEventListener("abort", stop);
        const stopped = new Promise<never>((_, reject) => {
            const message = `the gateway did not answer within ${deadlineMs} ms`;
            controller.signal.onabort = () => reject(new UnavailableError(message, "deadline_exceeded"));
        });
        try {
            return await Promise.race([stopped, work(controller.signal)]);
        } catch (error) {
            cancel?.throwIfAborted();
            if (!onError) throw error;
            // The handler may be asynchronous.
            await (onError as (error: unknown) => unknown)(error);
            return undefined;
        } finally {
            clearTimeout(timer);
            cancel?.removeEventListener("abort", stop);
        }
    };
}
