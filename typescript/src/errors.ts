// The errors of a request, by what a caller can do about them.

/** A failed request. `code` is the gateway's error code, `unreachable`, `deadline_exceeded` or `unsupported`. */
export class WaggleError extends Error {
    override name = this.constructor.name;

    constructor(
        message: string,
        readonly code: string,
        readonly retryAfterSeconds = 0,
        /** The HTTP status, if there was a response. */
        readonly status?: number,
    ) {
        super(message);
    }

    get retryable(): boolean {
        return this instanceof UnavailableError || this instanceof RateLimitError;
    }
}

/** An argument is wrong or too large, or a policy refuses the text. */
export class InvalidRequestError extends WaggleError {}
/** The key is unknown, expired or revoked. */
export class AuthenticationError extends WaggleError {}
/** The key lacks a scope or a namespace. */
export class PermissionDeniedError extends WaggleError {}
/** There is no such memory, or it is another user's. */
export class NotFoundError extends WaggleError {}
/** The memory has changed, or the write waits for approval. */
export class ConflictError extends WaggleError {}
/** A rate limit or quota is reached. */
export class RateLimitError extends WaggleError {}
/** The gateway or the cluster does not respond. A write may have happened. */
export class UnavailableError extends WaggleError {}
