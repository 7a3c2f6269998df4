"""REST calls with retries and pages."""

import urllib.parse
import uuid
from collections.abc import Iterator
from dataclasses import dataclass

from .arguments import Json
from .errors import InvalidRequestError, WaggleError
from .gateway import RETRY_SECONDS_MAX, RETRY_SECONDS_MIN, Gateway
from .workers import pause

PAGE_MAX = 200


@dataclass(frozen=True)
class Api:
    gateway: Gateway
    retries: int

    def call(self, path: str, body: Json | None = None, method: str | None = None) -> Json:
        """Leaves out the fields that are None. All attempts have one request ID, so a write happens once."""
        body = body and {name: value for name, value in body.items() if value is not None}
        request_id, attempt = str(uuid.uuid4()), 0
        while True:
            try:
                return self.gateway.request(path, body, request_id, method)
            except WaggleError as error:
                if not error.retryable or attempt >= self.retries or error.retry_after > RETRY_SECONDS_MAX:
                    raise
                if not pause(min(max(RETRY_SECONDS_MIN * 2**attempt, error.retry_after), RETRY_SECONDS_MAX)):
                    raise
                attempt += 1

    def call_route(self, what: str, path: str, body: Json | None = None) -> Json:
        """For a route that names no item. "Not found" then means a server that is too old, or a wrong URL."""
        try:
            return self.call(path, body)
        except WaggleError as error:
            if error.status in (404, 405):
                message = f"this server does not support {what}; upgrade it, or check the URL"
                raise InvalidRequestError(message, "unsupported") from error
            raise

    def tool(self, name: str, arguments: Json) -> Json:
        return self.call(f"/api/tools/{name}", arguments)

    def history(self, memory_id: str, part: str) -> Iterator[Json]:
        """One list of a memory's history, through all pages."""
        cursor = None
        while True:
            page = self.tool("get_node_history", {"node_id": memory_id, "cursor": cursor})
            yield from page.get(part, [])
            if not (cursor := page.get("next_cursor")):
                return


def with_query(path: str, **parameters: object) -> str:
    given = {name: value for name, value in parameters.items() if value not in (None, "")}
    return f"{path}?{urllib.parse.urlencode(given)}"
