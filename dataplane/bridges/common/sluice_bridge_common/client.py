"""The HTTP client with which a bridge calls its server: JSON-RPC in a POST, and one body or events as the reply."""

import urllib.parse
from collections.abc import AsyncIterator

import aiohttp
from aiohttp.abc import AbstractCookieJar
from aiohttp.typedefs import LooseHeaders
from yarl import URL

from . import MAX_BYTES, events

HEADERS = {"Content-Type": "application/json", "Accept": f"application/json, {events.MEDIA_TYPE}"}


def url_of(text: str) -> URL:
    """Keeps the escapes of path and query, which URL() rewrites: a server may route by them, or have signed them.
    Raises ValueError."""
    if "%" not in text:
        return URL(text)
    given, checked = urllib.parse.urlsplit(text), urllib.parse.urlsplit(str(URL(text)))
    path, query = (urllib.parse.quote(part, safe="%/?:@!$&'()*+,;=[]") for part in (given.path, given.query))
    return URL(checked._replace(path=path, query=query).geturl(), encoded=True)


def session(headers: LooseHeaders, cookies: AbstractCookieJar | None = None) -> aiohttp.ClientSession:
    """`headers`: for every request."""
    return aiohttp.ClientSession(
        headers=headers,
        # A reply may take as long as the requester waits.
        timeout=aiohttp.ClientTimeout(total=None, sock_connect=10),
        # Servers close idle connections after 2 s or more. A request that crosses that is lost.
        connector=aiohttp.TCPConnector(limit=0, keepalive_timeout=1),
        cookie_jar=aiohttp.DummyCookieJar() if cookies is None else cookies)  # one requester's session is not another's


async def read(response: aiohttp.ClientResponse) -> bytes:
    """Raises ValueError if the body does not fit into a message."""
    body = bytearray()
    async for chunk in response.content.iter_any():
        body += chunk
        if len(body) > MAX_BYTES:
            raise ValueError("the reply of the server has more than 16 MiB")
    return bytes(body)


async def bodies(response: aiohttp.ClientResponse, decoder: events.Decoder | None = None) -> AsyncIterator[bytes]:
    """Yields the body of the reply, or the data of each event. Raises ValueError as read() does."""
    if response.content_type != events.MEDIA_TYPE:
        yield await read(response)
        return
    decoder = decoder or events.Decoder()
    async for chunk in response.content.iter_any():
        for event in decoder.feed(chunk):
            yield event
