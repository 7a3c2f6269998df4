"""Reads a proxy's URL as the standard library does, which allows more in the credentials than a URL may have."""

import base64
import re
import urllib.parse
from dataclasses import dataclass, field

import urllib3

SCHEME = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*://")


@dataclass(frozen=True)
class Proxy:
    url: str
    """It has no credentials, because urllib3 quotes it in its errors."""
    headers: dict[str, str] = field(repr=False)


def split_scheme(proxy: str) -> tuple[str, str]:
    """The scheme with its `://`, or "" if there is none, and the rest."""
    found = SCHEME.match(proxy)
    scheme = found[0] if found else ""
    return scheme, proxy[len(scheme) :]


def parse(proxy: str) -> Proxy:
    scheme, rest = split_scheme(proxy)
    # A host has no `@`, so everything before the last one is the credentials, whatever characters they have.
    credentials, _, address = rest.rpartition("@")
    url = scheme + urllib.parse.unquote(address.partition("/")[0])
    if not _is_usable(url):
        # Without its `@`, the URL still has the password, so the error neither quotes it nor has a cause that does.
        raise urllib3.exceptions.LocationValueError("the proxy's URL must have the form http://[user:password@]host[:port]")
    if not credentials:
        return Proxy(url, {})
    token = base64.b64encode(urllib.parse.unquote_to_bytes(credentials)).decode()
    return Proxy(url, {"Proxy-Authorization": f"Basic {token}"})


def _is_usable(url: str) -> bool:
    try:
        parts = urllib3.util.parse_url(url)
    except urllib3.exceptions.LocationParseError:
        return False
    return parts.scheme in ("http", "https") and bool(parts.host)
