"""The official Python client signs in at the URL in its argument.

It prints the sign-in URL, reads the browser's last redirect, and prints the author of a memory that it stores.
"""

import asyncio
import sys
from urllib.parse import parse_qsl, urlsplit

import httpx2
from mcp import Client
from mcp.client.auth import OAuthClientProvider
from mcp.client.streamable_http import streamable_http_client
from mcp.shared.auth import AuthorizationCodeResult, OAuthClientMetadata


class Storage:
    tokens = None
    client = None

    async def get_tokens(self):
        return self.tokens

    async def set_tokens(self, tokens):
        self.tokens = tokens

    async def get_client_info(self):
        return self.client

    async def set_client_info(self, client):
        self.client = client


async def open_browser(url):
    print(url, flush=True)


async def read_redirect():
    query = urlsplit(await asyncio.to_thread(input)).query
    return AuthorizationCodeResult(**dict(parse_qsl(query)))


async def main(url):
    metadata = OAuthClientMetadata(client_name="Python", redirect_uris=["http://127.0.0.1/callback"])
    auth = OAuthClientProvider(url, metadata, Storage(), open_browser, read_redirect)
    async with (
        httpx2.AsyncClient(auth=auth, timeout=60, trust_env=False) as http,
        Client(streamable_http_client(url, http_client=http)) as client,
    ):
        memory = {"label": "Payroll", "content": "Payroll runs on Fridays.", "node_type": "fact"}
        print((await client.call_tool("store_node", memory)).structured_content["author"])


asyncio.run(main(sys.argv[1]))
