"""Blocking requests to a gateway."""

import copy
import json
import re
import urllib.parse
import uuid
from http import HTTPStatus
from typing import Any, Self

import urllib3

from .connections import pool_for, proxy_for
from .errors import BY_STATUS, InvalidRequestError, UnavailableError, WaggleError

__all__ = ["HANDOFF", "RETRY_SECONDS_MAX", "RETRY_SECONDS_MIN", "Gateway", "WaggleError"]

RETRY_SECONDS_MIN = 0.25
RETRY_SECONDS_MAX = 30.0
MIB = 1024 * 1024
RESPONSE_BYTES_MAX = 256 * MIB
REQUEST_BYTES_MAX = 4 * MIB
HANDOFF_BYTES_MAX = 16 * MIB
HANDOFF = "/api/transcripts/handoff"
RETRYABLE_STATUSES = frozenset({408, 429, 502, 503, 504})


class Gateway:
    def __init__(self, url: str, key: str, timeout: float) -> None:
        parts = urllib.parse.urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError("url must start with http:// or https://; pass it or set WAGGLE_URL")
        key = key.lstrip("\ufeff").strip()
        if not re.fullmatch(r"[!-~]+", key):
            raise ValueError("the API key is missing or has invalid characters; pass key or set WAGGLE_KEY")
        path = re.sub(r"(/k)?/mcp(/\w+)?$", "", parts.path.rstrip("/"))
        self._base = f"{parts.scheme}://{parts.netloc}{path}"
        self._key = key
        self._timeout = timeout
        self.user = ""
        self._proxy = proxy_for(parts)

    @property
    def account(self) -> tuple[str, str]:
        return self._base, self._key

    def for_user(self, project: str) -> Self:
        """The server confines every request of the result to the end user with this project."""
        other = copy.copy(self)
        other.user = project
        return other

    def post(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        return self.request(path, body)

    def request(
        self, path: str, body: dict[str, Any] | None, request_id: str = "", method: str | None = None
    ) -> dict[str, Any]:
        """A GET without a body. A write with the `request_id` of an earlier one has no further effect."""
        data = None if body is None else _encode(body, HANDOFF_BYTES_MAX if path == HANDOFF else REQUEST_BYTES_MAX)
        headers = {"Content-Type": "application/json", "Accept": "application/json"}
        method = method or ("GET" if data is None else "POST")
        if request_id or method != "GET":
            # The pool repeats a request whose connection was forgotten, and the first attempt may have arrived.
            headers["Idempotency-Key"] = request_id or str(uuid.uuid4())
        if self.user:
            headers["Waggle-User"] = urllib.parse.quote(self.user)
        headers["Authorization"] = f"Bearer {self._key}"
        try:
            pool = pool_for(self._base, self._proxy)
            with pool.request(method, self._base + path, data, headers, self._timeout) as response:
                status = response.status
                content = _read(response)
        except (OSError, urllib3.exceptions.HTTPError) as error:
            raise UnavailableError(f"cannot reach {self._base}: {error}", "unreachable", retryable=True) from error
        try:
            result = json.loads(content)
        except ValueError:
            result = None
        if status != 200 or not isinstance(result, dict):
            raise _error(status, result if isinstance(result, dict) else {})
        return result

    def tool(self, name: str, arguments: dict[str, Any]) -> tuple[dict[str, Any], str]:
        """Calls an MCP tool and returns its structured content and its text."""
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        response = self.post("/mcp", call)
        if "result" not in response:
            raise WaggleError(f"{name} failed: {response.get('error')}", "unexpected_response")
        result = response["result"]
        found = result.get("structuredContent", {})
        if result.get("isError"):
            raise _error(found.get("status_code", 400), found)
        return found, "".join(block.get("text", "") for block in result.get("content", []))


def _encode(body: dict[str, Any], limit: int) -> bytes:
    data = json.dumps(body, ensure_ascii=False).encode(errors="replace")
    if len(data) > limit:  # The gateway would close the connection, which looks like an outage.
        name = max(body, key=lambda name: len(str(body[name])))
        message = f"{name} is too large: the request has {len(data)} bytes, and the limit is {limit}"
        raise InvalidRequestError(message, "payload_too_large")
    return data


def _read(response: urllib3.BaseHTTPResponse) -> bytearray:
    """Reading to the end returns the connection to its pool."""
    content = bytearray()
    while part := response.read(MIB):
        content += part
        if len(content) > RESPONSE_BYTES_MAX:
            response.close()
            raise WaggleError(f"the response exceeds {RESPONSE_BYTES_MAX} bytes", "unexpected_response")
    return content


def _error(status: int, body: dict[str, Any]) -> WaggleError:
    # On /mcp, the fields are inside a JSON-RPC error.
    if isinstance(error := body.get("error"), dict):
        body = {"error": error.get("message"), **(error.get("data") or {})}
    if status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED:
        body = {"error": "the proxy refused the request with status 407; check the credentials in its URL"}
    failure = BY_STATUS.get(status, WaggleError)(
        str(body.get("error") or f"unexpected response with status {status}"),
        str(body.get("error_code") or "unexpected_response"),
        retryable=status in RETRYABLE_STATUSES,
        retry_after=float(body.get("retry_after_s") or 0),
    )
    failure.status = status
    return failure
