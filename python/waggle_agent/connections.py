"""The connections that a process keeps to its gateways. They belong to no client, so a client can be pickled."""

import collections
import contextlib
import functools
import os
import ssl
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from typing import NamedTuple

import urllib3

from . import proxy as proxies
from .workers import THREADS_MAX

LOOPBACK_HOSTS = frozenset({"localhost", "127.0.0.1", "::1"})
POOLS_MAX = 16
# A NAT gateway or a balancer forgets an idle connection after a few minutes, and some then drop its packets without a reset.
IDLE_SECONDS_MAX = 60.0


class _Trust(NamedTuple):
    """What decides which certificates the standard library accepts. A program may change it at any time."""

    make_context: Callable[[], ssl.SSLContext]
    file: str | None
    directory: str | None


class _Idle(NamedTuple):
    connection: urllib3.PoolManager
    # By the wall clock, because the monotonic one stops while a laptop sleeps.
    since: float


class Pool:
    """The idle connections to one gateway.

    urllib3 tells neither how long a connection was idle nor whether a request reused one. So each of its managers has a single
    connection here, and this class chooses among them.
    """

    def __init__(self, proxy: str | None, context: ssl.SSLContext | None) -> None:
        self._proxy = proxies.parse(proxy) if proxy else None
        self._context = context
        self._idle = collections.deque[_Idle](maxlen=THREADS_MAX)

    @contextlib.contextmanager
    def request(
        self, method: str, url: str, body: bytes | None, headers: dict[str, str], timeout: float
    ) -> Iterator[urllib3.BaseHTTPResponse]:
        """The request must be idempotent, because it may be sent twice. Read the response to its end."""

        def send(connection: urllib3.PoolManager) -> urllib3.BaseHTTPResponse:
            # No redirect is followed, because the key must reach no other address.
            return connection.urlopen(
                method, url, body=body, headers=headers, timeout=timeout, retries=False, redirect=False, preload_content=False
            )

        response = None
        if connection := self._take_idle():
            try:
                response = send(connection)
            except urllib3.exceptions.HTTPError as error:
                # The others have been idle for longer, behind the same devices.
                self._idle.clear()
                if not _is_broken_connection(error):
                    raise
        if connection is None or response is None:
            connection = self._new_connection()
            response = send(connection)
        yield response
        self._idle.append(_Idle(connection, time.time()))

    def _take_idle(self) -> urllib3.PoolManager | None:
        while True:
            try:
                idle = self._idle.pop()
            except IndexError:
                return None
            if 0 <= time.time() - idle.since < IDLE_SECONDS_MAX:
                return idle.connection

    def _new_connection(self) -> urllib3.PoolManager:
        verification = self._context.verify_mode if self._context else None
        if not self._proxy:
            return urllib3.PoolManager(ssl_context=self._context, cert_reqs=verification)
        return urllib3.ProxyManager(
            self._proxy.url, proxy_headers=self._proxy.headers, ssl_context=self._context, cert_reqs=verification
        )


def _is_broken_connection(error: urllib3.exceptions.HTTPError) -> bool:
    """A timeout does not count: the gateway may only be slow, and a second attempt would double the caller's wait."""
    for cause in (error, *error.args):
        if isinstance(cause, TimeoutError | urllib3.exceptions.TimeoutError):
            return False
    return True


def proxy_for(url: urllib.parse.SplitResult) -> str | None:
    """The proxy that the environment or the system names."""
    proxy = urllib.request.getproxies().get(url.scheme)
    if not proxy or url.hostname in LOOPBACK_HOSTS or urllib.request.proxy_bypass(url.netloc):
        return None
    scheme, rest = proxies.split_scheme(proxy)
    # As in the standard library, a tunnel starts without TLS, whatever the proxy's URL says.
    if url.scheme == "https" or not scheme:
        return "http://" + rest
    return proxy


def pool_for(url: str, proxy: str | None) -> Pool:
    trust = _Trust(ssl._create_default_https_context, os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR"))
    return _pool(os.getpid(), url, proxy, trust if url.startswith("https:") else None)


@functools.lru_cache(maxsize=POOLS_MAX)
def _pool(_process: int, _url: str, proxy: str | None, trust: _Trust | None) -> Pool:
    """A forked process gets its own, because it would read its parent's replies from a shared socket."""
    return Pool(proxy, trust.make_context() if trust else None)
