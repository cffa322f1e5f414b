"""A server with the transport Streamable HTTP: a POST for each request. Its headers are made from the body."""

import asyncio
import contextlib
import re
import time
from collections.abc import AsyncGenerator, AsyncIterator, Iterator

import aiohttp
from sluice_bridge_common import client, events
from sluice_bridge_common.client import HEADERS
from sluice_bridge_common.headers import TOKEN, header_value

from . import caller
from .description import Description
from .link import Link, Open, Pace
from .messages import (TOO_LARGE, VERSION, Down, Message, Refused, SessionLost, cancellation_of, unreadable,
                       why_unreadable)
from .remote import Remote, Site, failure_of
from .waiting import first_of

SESSION = "Mcp-Session-Id"
NAMED_BY = {"tools/call": "name", "prompts/get": "name", "resources/read": "uri",
            "tasks/get": "taskId", "tasks/update": "taskId", "tasks/cancel": "taskId"}
RESUME_S, SOONEST_RESUME_S, LATEST_RESUME_S = 1.0, 0.1, 60.0  # unless the server names a time, and its limits
MOST_FAILED_RESUMES = 3
LISTEN_S, SHORT_LISTEN_S = 2, 0.1  # for the server's own stream to open; the second once that has been too short
DELETE_S, CALLER_DELETE_S = 1, 5  # for the end of a session; those of callers may end by the hundred
PASSING = (409, 429, 502, 503, 504)  # after these, that stream is asked for again


def mirrored(schema: object, arguments: object) -> Iterator[tuple[str, str]]:
    """Yields the headers for the arguments that a tool's schema marks."""
    properties = schema.get("properties") if isinstance(schema, dict) else None
    if not isinstance(properties, dict) or not isinstance(arguments, dict):
        return
    for step, inner in properties.items():
        name, value = inner.get("x-mcp-header") if isinstance(inner, dict) else None, arguments.get(step)
        if isinstance(value, dict):
            yield from mirrored(inner, value)
        elif isinstance(name, str) and re.fullmatch(TOKEN, name) and isinstance(value, str | int | float):
            yield f"Mcp-Param-{name}", header_value(value)


class Web(Link):
    """`schemas`: those of the arguments, by tool. `owner` is as for Remote."""

    is_metered = True

    def __init__(self, site: Site, owner: dict[str, str]) -> None:
        super().__init__()
        self.schemas: dict[str, object] = {}
        self._remote = Remote(site, self, owner)
        self._session_id: str | None = None
        self._knocking = None if owner else asyncio.create_task(self._remote.knock())
        self._delete_s = CALLER_DELETE_S if owner else DELETE_S
        self._listening: asyncio.Task[None] | None = None
        self._has_listened = asyncio.Event()
        self._listen_s: float = LISTEN_S
        self._relisten_s = RESUME_S
        self._bears_ping = False

    @property
    def has_issued_session(self) -> bool:
        return self._session_id is not None

    def another(self, owner: dict[str, str]) -> "Web":
        """Returns a link for a further session, which starts with what this one has learned about the server."""
        link = Web(self._remote.site, owner)
        link.schemas, link._listen_s, link._bears_ping = dict(self.schemas), self._listen_s, self._bears_ping
        return link

    async def exchange(self, request: Message) -> AsyncGenerator[Message, None]:
        self._check_open()
        is_open, replies = True, self._replies_to(request, events.Decoder())
        waiting = self._open[request.get("id")] = Open(request)
        if self._session_id and request.get("params", "_meta", "progressToken") is not None:
            replies = joined(replies, waiting)
        try:
            async with contextlib.aclosing(replies) as messages:
                async for message in messages:
                    if self._is_own(message):
                        self.on_request(message, request.get("id"))
                    elif not message.is_response:
                        yield message
                    elif message.get("id") in (request.get("id"), None):
                        is_open = False
                        yield message
                        return
        except Refused:
            is_open = False
            raise
        finally:
            del self._open[request.get("id")]
            # For a new server, the closed connection says it.
            if is_open and self.version and (cancellation := cancellation_of(request)):
                self.tell(cancellation)

    async def notify(self, message: Message) -> None:
        self._check_open()
        async with self._remote.request("POST", self._headers_for(message), message.text) as response:
            if response.status == 429:
                raise failure_of(response)

    def tell(self, message: Message) -> None:
        self._remote.send_later(lambda: self.notify(message))

    def give_up(self, why: str) -> None:
        super().give_up(why)
        self._remote.abort()

    async def expect_requests(self) -> None:
        """Many servers send their requests, and some their progress, on a stream apart from the call's."""
        if self._session_id is None:
            return
        if self._listening is None:
            self._has_listened.clear()
            self._listening = asyncio.create_task(self._listen())
        if not self._has_listened.is_set():
            try:
                await asyncio.wait_for(self._has_listened.wait(), self._listen_s)
            except asyncio.TimeoutError:  # its head may come only with the first event
                self._listen_s = SHORT_LISTEN_S
            self._has_listened.set()

    async def _listen(self) -> None:
        """Requests may count against a quota, so a stream that has ended is opened again only for calls."""
        while True:
            began = time.monotonic()
            with contextlib.suppress(Down, Refused):
                headers = self._session_headers() | {"Accept": events.MEDIA_TYPE}
                async with self._remote.request("GET", headers) as response:
                    self._has_listened.set()
                    if response.status not in PASSING and response.content_type != events.MEDIA_TYPE:
                        return  # it has none, so it is not asked again
                    async for message in self._read(response, events.Decoder()):
                        self._take_apart(message)
            self._has_listened.set()
            left_s = max(began + self._relisten_s, self.quiet_until) - time.monotonic()
            self._relisten_s = min(2 * self._relisten_s, LATEST_RESUME_S) if left_s > 0 else RESUME_S
            await asyncio.sleep(left_s)
            if not self._open or self.end.done():
                self._listening = None
                return

    def _take_apart(self, message: Message) -> None:
        token = message.get("params", "progressToken")
        if self._is_own(message):
            self.on_request(message, None)
        elif message.get("method") == "notifications/progress" and isinstance(token, int) and token in self._open:
            self._open[token].put(message)

    def _is_own(self, message: Message) -> bool:
        return message.is_request or self.version is not None and message.get("method") == "notifications/cancelled"

    async def _replies_to(self, request: Message, decoder: events.Decoder) -> AsyncGenerator[Message, None]:
        """It ends only with an error. An older server may close its stream, and give the rest to a GET."""
        try:
            async with self._remote.request("POST", self._headers_for(request), request.text) as response:
                if request.get("method") == "initialize" and response.ok:
                    self._begin_session(response.headers.get(SESSION))
                if response.status == 429:
                    raise failure_of(response)
                self._check_breakdown(request, response)
                async with contextlib.aclosing(self._read(response, decoder)) as messages:
                    async for message in messages:
                        self._check_session(response, message)
                        yield message
                self._check_session(response, None)
                if not decoder.last_id:
                    raise failure_of(response)
        except Down:
            if not decoder.last_id:
                raise
        if self.version is None and request.get("method") != "initialize":
            raise Down("the server closed the connection")
        async with contextlib.aclosing(self._resumed(decoder)) as messages:
            async for message in messages:
                yield message

    async def _resumed(self, decoder: events.Decoder) -> AsyncGenerator[Message, None]:
        failures = 0
        while True:
            pause_s = RESUME_S if decoder.retry_s is None else decoder.retry_s
            await asyncio.wait({self.end}, timeout=min(max(pause_s, SOONEST_RESUME_S), LATEST_RESUME_S))
            if self.end.done():
                raise Down(self.end.result())
            decoder.begin_stream()
            headers = self._session_headers() | {"Accept": events.MEDIA_TYPE, "Last-Event-ID": decoder.last_id}
            try:
                async with self._remote.request("GET", headers) as response:
                    if response.status != 200 or response.content_type != events.MEDIA_TYPE:
                        raise Down(str(failure_of(response)))
                    failures = 0
                    async with contextlib.aclosing(self._read(response, decoder)) as messages:
                        async for message in messages:
                            yield message
            except Down as error:
                if (failures := failures + 1) == MOST_FAILED_RESUMES:
                    raise Down(f"its reply was interrupted and cannot be resumed: {error}") from error

    async def _read(self, response: aiohttp.ClientResponse, decoder: events.Decoder) -> AsyncGenerator[Message, None]:
        pace = Pace()
        try:
            async for body in client.bodies(response, decoder):
                if decoder.name == b"endpoint":
                    raise Refused("the server answered with the HTTP+SSE transport")
                for message in messages_in(body, is_meant=response.status == 200):
                    self.heard += 1
                    yield message
                await pace.spend(len(body))
        except ValueError as error:
            raise Refused(f"its reply {TOO_LARGE}") from error

    def _begin_session(self, session_id: str | None) -> None:
        self._session_id = session_id
        if self._listening is not None:
            self._listening.cancel()
            self._listening = None

    def _check_breakdown(self, request: Message, response: aiohttp.ClientResponse) -> None:
        """Some servers answer 500 for a session that they have forgotten, but so do others for a tool that has run.
        Only a ping tells them apart, if the server has borne one before."""
        is_broken = response.status == 500 and SESSION in response.request_info.headers
        if request.get("method") != "ping":
            self.doubts_session |= is_broken and self._bears_ping
            return
        self.doubts_session, self._bears_ping = is_broken and self._bears_ping, not is_broken
        if self.doubts_session:
            raise SessionLost("the server no longer knows the session", has_run=False)

    @staticmethod
    def _check_session(response: aiohttp.ClientResponse, reply: Message | None) -> None:
        if SESSION in response.request_info.headers:  # many servers have another status in place of 404
            is_general = reply is None or reply.get("id") is None or reply.get("error", "code") == -32000
            is_about_session = response.status == 401 and "WWW-Authenticate" not in response.headers
            if response.status in (404, 410) or response.status == 400 and is_general or is_about_session:
                raise SessionLost("the server no longer knows the session", has_run=False)

    def _session_headers(self) -> dict[str, str]:
        headers = {"MCP-Protocol-Version": self.version, SESSION: self._session_id}
        return {name: value for name, value in headers.items() if value}

    def _headers_for(self, message: Message) -> dict[str, str]:
        method = message.get("method")
        if method == "initialize":
            return HEADERS
        if self.version is not None:
            return HEADERS | self._session_headers() | caller.headers_of(message)
        headers = {**HEADERS, "MCP-Protocol-Version": VERSION, "Mcp-Method": header_value(method)}
        if method in NAMED_BY and isinstance(name := message.get("params", NAMED_BY[method]), str):
            headers["Mcp-Name"] = header_value(name)
            if method == "tools/call":
                headers.update(mirrored(self.schemas.get(name), message.get("params", "arguments")))
        return headers | caller.headers_of(message)

    async def _end_session(self) -> None:
        async with self._remote.request("DELETE", self._session_headers()):
            pass

    async def aclose(self) -> None:
        for task in filter(None, (self._knocking, self._listening)):
            task.cancel()
        try:
            await self._remote.flush()
            if self._session_id and self.version:
                with contextlib.suppress(Down, Refused, asyncio.TimeoutError):
                    await asyncio.wait_for(self._end_session(), self._delete_s)
        finally:
            self.give_up("the bridge closed the connection")
            await self._remote.close()


async def joined(replies: AsyncGenerator[Message, None], apart: Open) -> AsyncGenerator[Message, None]:
    """Yields the messages of both as they come. `replies` ends only with an error."""
    async with contextlib.aclosing(replies):
        while True:
            reply = asyncio.ensure_future(anext(replies))
            try:
                while not reply.done() or not apart.replies.empty():
                    if isinstance(first := await first_of(apart.get(), asyncio.wait({reply})), Message):
                        yield first
            finally:
                reply.cancel()
                await asyncio.gather(reply, return_exceptions=True)
            yield reply.result()


def messages_in(body: bytes, is_meant: bool) -> list[Message]:
    """`is_meant`: the server says that all is well, so a response that cannot be read is worth an error."""
    if message := Message.read(body, "replace"):
        return [message] if "jsonrpc" in message.value else []
    if body.lstrip().startswith(b"["):
        return [message for message in Message.read_batch(body) if "jsonrpc" in message.value]
    if is_meant and unreadable(body) is not None:
        raise Refused(f"its reply {why_unreadable(body)}")
    return []


@contextlib.asynccontextmanager
async def connected(description: Description) -> AsyncIterator[Web]:
    async with contextlib.aclosing(Web(Site(description), {})) as link:
        yield link
