"""The connections that a process keeps to its gateways. They belong to no client, so a client can be pickled."""

import functools
import os
import ssl
import urllib.parse
import urllib.request
from collections.abc import Callable
from typing import NamedTuple

import urllib3

from .workers import THREADS_MAX

LOOPBACK_HOSTS = frozenset({"localhost", "127.0.0.1", "::1"})
POOLS_MAX = 16


class _Trust(NamedTuple):
    """What decides which certificates the standard library accepts. A program may change it at any time."""

    make_context: Callable[[], ssl.SSLContext]
    file: str | None
    directory: str | None


def proxy_for(url: urllib.parse.SplitResult) -> str | None:
    """The proxy that the environment or the system names."""
    proxy = urllib.request.getproxies().get(url.scheme)
    if not proxy or url.hostname in LOOPBACK_HOSTS or urllib.request.proxy_bypass(url.netloc):
        return None
    # As in the standard library, a tunnel starts without TLS, whatever the proxy's URL says.
    if url.scheme == "https" or "://" not in proxy:
        return "http://" + proxy.split("://")[-1]
    return proxy


def pool_for(url: str, proxy: str | None) -> urllib3.PoolManager:
    trust = _Trust(ssl._create_default_https_context, os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR"))
    return _pool(os.getpid(), proxy, trust if url.startswith("https:") else None)


@functools.lru_cache(maxsize=POOLS_MAX)
def _pool(_process: int, proxy: str | None, trust: _Trust | None) -> urllib3.PoolManager:
    """A forked process gets its own, because it would read its parent's replies from a shared socket."""
    context = trust.make_context() if trust else None
    verification = context.verify_mode if context else None
    if not proxy:
        return urllib3.PoolManager(maxsize=THREADS_MAX, ssl_context=context, cert_reqs=verification)
    address = urllib3.util.parse_url(proxy)
    credentials = urllib.parse.unquote(address.auth, encoding="latin-1") if address.auth else None
    return urllib3.ProxyManager(
        address._replace(auth=None).url,
        proxy_headers=urllib3.make_headers(proxy_basic_auth=credentials),
        maxsize=THREADS_MAX,
        ssl_context=context,
        cert_reqs=verification,
    )
