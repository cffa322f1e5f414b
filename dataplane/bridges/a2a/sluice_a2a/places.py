"""Where an A2A server has its card, and where it takes calls. One host may have several agents, so a card further up
may be that of another. The host of a card is never used: it is often a public name, and must not get the headers of
--header."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator
from typing import NamedTuple

import aiohttp
from sluice_bridge_common import events
from sluice_bridge_common.client import HEADERS, read, url_of
from yarl import URL

from . import card, rpc, version
from .recent import Recent

ELSEWHERE = (301, 302, 307, 308, 404, 405)
GUESS_S = 5  # for a request that the server may not expect


def is_elsewhere(status: int, body: bytes) -> bool:
    """Whether this answer to a POST says that the server takes no calls at its path."""
    return status in ELSEWHERE and not rpc.is_error(body)


class Found(NamedTuple):
    body: bytes
    endpoints: list[URL]  # at the server's host
    is_own: bool  # certainly that of the agent in --serve


class Places:
    """`url`: that of --serve. `known`: by version, where a call has succeeded."""

    def __init__(self, session: aiohttp.ClientSession, url: str) -> None:
        self.url = url_of(url)
        self.known: Recent[int, URL] = Recent(16)
        self._session = session
        self._path = self.url.raw_path.rstrip("/")

    async def for_calls(self, number: int) -> AsyncGenerator[URL, None]:
        """Yields where the server may take calls. A path in --serve goes before that of the card."""
        if known := self.known.get(number):
            yield known
        if self.url.path_qs != "/":
            yield self.url
        found = None
        with contextlib.suppress(LookupError, ValueError, aiohttp.ClientError):
            found = await self._find(number)
        if found and found.is_own and found.endpoints:
            yield found.endpoints[0]
        yield self.url

    async def card(self, number: int) -> bytes:
        """Raises LookupError."""
        found = await self._find(number)
        if not found.is_own and not await self._takes_calls(number):
            raise LookupError("the A2A server has neither an agent card nor an agent at the path of --serve")
        return found.body

    async def _find(self, number: int) -> Found:
        """The card is below the given address, or is that itself, or is anywhere above it."""
        steps = self._path.split("/")
        for length in range(len(steps), 0, -1):
            is_given = length == len(steps)
            for path in card.PATHS:
                if body := await self._get(self._at("/".join(steps[:length]) + path), number):
                    endpoints = self._endpoints_in(body, number)
                    if self._path:  # a server below a prefix may know nothing of that, and the root is another's
                        endpoints = [url for url in endpoints if url.raw_path != "/"]
                    is_named = any(f"{url.path}/".startswith(self.url.path.rstrip("/") + "/") for url in endpoints)
                    return Found(body, endpoints, is_given or is_named)
            if is_given and self._path:
                with contextlib.suppress(asyncio.TimeoutError, ValueError, aiohttp.ClientError):
                    body = await asyncio.wait_for(self._get(self.url, number), GUESS_S)
                    if "name" in rpc.parse(body) and (endpoints := self._endpoints_in(body, number)):
                        return Found(body, endpoints, True)
        raise LookupError("the A2A server has no agent card; if that is at another path, give its URL to --serve")

    async def _get(self, url: URL, number: int) -> bytes:
        """Returns a JSON object, or nothing."""
        async with self._session.get(url, headers=version.headers_of(number)) as response:
            if response.status != 200 or response.content_type == events.MEDIA_TYPE:
                return b""
            body = await read(response)
        return body if rpc.parse(body) else b""

    async def _takes_calls(self, number: int) -> bool:
        """Asks for a task that does not exist. A proxy's path in a card looks like that of another agent."""
        if self.url not in self.known.values():
            call = {"jsonrpc": "2.0", "id": 0, "method": "GetTask" if number >= version.V1_0 else "tasks/get",
                    "params": {"id": "00000000-0000-0000-0000-000000000000"}}
            async with self._session.post(self.url, data=rpc.encode(call), headers=HEADERS | version.headers_of(number),
                                          allow_redirects=False) as response:
                return response.status < 300 or not is_elsewhere(response.status, await read(response))
        return True

    def _endpoints_in(self, body: bytes, number: int) -> list[URL]:
        found = []
        for text in card.endpoints(rpc.parse(body), number):
            with contextlib.suppress(ValueError):
                named = url_of(text)
                found.append(self._at("/" + named.raw_path.lstrip("/"), named.raw_query_string))
        return found

    def _at(self, path: str, query: str = "") -> URL:
        return URL(f"{self.url.with_path(path, encoded=True)}?{query or self.url.raw_query_string}", encoded=True)
