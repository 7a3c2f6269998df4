"""The errors of a request, by what a caller can do about them."""


class WaggleError(Exception):
    """A failed request. `code` is the gateway's error code, `unreachable`, `deadline_exceeded` or `unsupported`."""

    # The HTTP status, if there was a response.
    status: int | None = None

    def __init__(self, message: str, code: str, *, retryable: bool = False, retry_after: float = 0) -> None:
        super().__init__(message)
        self.code = code
        self.retryable = retryable
        self.retry_after = retry_after


class InvalidRequestError(WaggleError):
    """An argument is wrong or too large, or a policy refuses the text."""


class AuthenticationError(WaggleError):
    """The key is unknown, expired or revoked."""


class PermissionDeniedError(WaggleError):
    """The key lacks a scope or a namespace."""


class NotFoundError(WaggleError):
    """There is no such memory, or it is another user's."""


class ConflictError(WaggleError):
    """The memory has changed, or the write waits for approval."""


class RateLimitError(WaggleError):
    """A rate limit or quota is reached."""


class UnavailableError(WaggleError):
    """The gateway or the cluster does not respond. A write may have happened."""


BY_STATUS: dict[int, type[WaggleError]] = {
    **dict.fromkeys((400, 413, 422), InvalidRequestError),
    401: AuthenticationError,
    403: PermissionDeniedError,
    404: NotFoundError,
    409: ConflictError,
    429: RateLimitError,
    **dict.fromkeys((408, 502, 503, 504), UnavailableError),
}
