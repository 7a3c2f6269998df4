"""Compares a call with an access token to the same call with the key behind it.

usage: scripts/with-dev.sh BINARY -- python3 scripts/bench-sign-in.py

The calls alternate on one connection, so both see the same load. GET /api/me does little beside authentication.
"""

import argparse
import json
import os
import re
import statistics
import time
from http.client import HTTPConnection
from urllib.parse import urlencode, urlsplit

# Longer than the gateway trusts its cache of keys and grants.
PAUSE_SECONDS = 6


def send(http: HTTPConnection, path: str, headers: dict[str, str], **form: str) -> tuple[str, str]:
    """Returns the body and the cookie."""
    if form:
        http.request("POST", path, urlencode(form), {**headers, "content-type": "application/x-www-form-urlencoded"})
    else:
        http.request("GET", path, headers=headers)
    response = http.getresponse()
    body = response.read().decode()
    if response.status != 200:
        raise SystemExit(f"{path} returned {response.status}: {body}")
    return body, response.getheader("set-cookie", "").split(";")[0]


def sign_in(http: HTTPConnection, key: str) -> str:
    device = json.loads(send(http, "/oauth/device", {}, client_id="waggle")[0])
    page, cookie = send(http, f"/oauth/activate?user_code={device['user_code']}", {})
    [request] = re.findall('name="request" value="([^"]+)"', page)
    send(http, "/oauth/consent", {"cookie": cookie}, request=request, secret=key)
    grant = "urn:ietf:params:oauth:grant-type:device_code"
    tokens, _ = send(http, "/oauth/token", {}, client_id="waggle", grant_type=grant, device_code=device["device_code"])
    return str(json.loads(tokens)["access_token"])


def compare(http: HTTPConnection, key: str, token: str, pairs: int, pause: float) -> str:
    times: dict[str, list[float]] = {key: [], token: []}
    for pair in range(pairs):
        for credential in (key, token) if pair % 2 else (token, key):
            time.sleep(pause)
            start = time.perf_counter()
            send(http, "/api/me", {"authorization": f"Bearer {credential}"})
            times[credential].append(1000 * (time.perf_counter() - start))
    with_key, with_token = map(statistics.median, times.values())
    return f"token/key {with_token / with_key:.2f} ({with_token:.3f} and {with_key:.3f} ms, medians of {pairs})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pairs", type=int, default=3000)
    parser.add_argument("--cold-pairs", type=int, default=5)
    args = parser.parse_args()
    http = HTTPConnection(urlsplit(os.environ["WAGGLE_MCP_URL"]).netloc, timeout=30)
    key = os.environ["WAGGLE_MCP_KEY"]
    token = sign_in(http, key)
    print("back to back:", compare(http, key, token, args.pairs, 0), flush=True)
    if args.cold_pairs:
        print("after a pause:", compare(http, key, token, args.cold_pairs, PAUSE_SECONDS))


if __name__ == "__main__":
    main()
