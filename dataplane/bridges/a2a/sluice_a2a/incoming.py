"""Passes requests from HTTP to agents: a web server for the A2A clients on this host."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Collection

from aiohttp import web
from sluice_bridge_common import MAX_BYTES, events

from . import card, framing, rpc, version
from .dispatch import Dispatcher
from .errors import Failure
from .members import Body, Head, Reply

COMMENT_AFTER_S = 15  # proxies cut streams that are idle for longer
PATHS = "use POST /any/CAPABILITY or POST /agent/NAME"
PATH = r"/[\w.~%/:@+*-]*"  # that a proxy names
STREAM_HEADERS = {"Content-Type": events.MEDIA_TYPE, "Cache-Control": "no-store",
                  "X-Accel-Buffering": "no"}  # nginx would hold events back


@web.middleware
async def answer_errors(request: web.Request,
                        handler: Callable[[web.Request], Awaitable[web.StreamResponse]]) -> web.StreamResponse:
    try:
        if "Origin" in request.headers:  # sent by browsers: any page could otherwise speak as this agent
            raise Failure("web pages may not use this bridge", "denied")
        return await handler(request)
    except Failure as error:
        failure = error
    except web.HTTPException as error:
        text = PATHS if error.status in (404, 405) else error.text or error.reason
        failure = Failure(text, "too large" if error.status == 413 else "invalid", status=error.status)
    except ConnectionResetError:  # the client has closed the connection, so it does not receive this
        return web.Response(status=499)
    call = request.get("call") or rpc.Call(b"")
    return web.Response(body=failure.body_for(call), status=failure.status_for(call), content_type="application/json")


class Answer:
    """Reads the reply to a client's request, and writes it as one body or as an event stream."""

    def __init__(self, request: web.Request, call: rpc.Call, reply: Reply) -> None:
        self._request = request
        self._call = call
        self._reply = reply
        self._head = Head(200, {})
        self._stream: web.StreamResponse | None = None
        accepted = request.headers.get("Accept", "")
        self._is_stream = call.method in rpc.STREAMS or events.MEDIA_TYPE in accepted and "json" not in accepted

    async def write(self, change: Callable[[bytes], bytes]) -> web.StreamResponse:
        """`change`: gets a reply that is not a stream."""
        try:
            first = await self.next()
            is_refusal = self._head.status != 200 or self._call.is_1_0 and rpc.is_error(first or b"")
            if self._stream is None and (is_refusal or not self._is_stream):
                second = None if first is None else await self.next()
                if second is None:  # only a second part would show that the reply is a stream
                    return web.Response(body=change(first or b""), status=self._head.status,
                                        headers=self._head.headers, content_type="application/json")
                await self._send(events.encode(first or b""))
                first, self._is_stream = second, True
            while first is not None:
                await self._send(events.encode(first))
                first = await self.next()
        except Failure as failure:
            if self._stream is None:
                raise
            await self._send(events.encode(failure.body_for(self._call)))
        finally:
            await self._reply.aclose()
        stream = await self._send(b"")
        await stream.write_eof()
        return stream

    async def _send(self, data: bytes) -> web.StreamResponse:
        if self._stream is None:
            self._stream = web.StreamResponse(headers=STREAM_HEADERS | self._head.headers)
            await self._stream.prepare(self._request)
        if data:
            await self._stream.write(data)
        return self._stream

    async def next(self) -> bytes | None:
        """Returns the next part; None: there are no more. Cancels the call if the client has closed the connection."""
        waiting = asyncio.ensure_future(self._next())
        try:
            seconds = 0
            while not (await asyncio.wait({waiting}, timeout=1))[0]:
                if self._request.transport is None:
                    raise ConnectionResetError
                seconds += 1
                if self._is_stream and seconds % COMMENT_AFTER_S == 0:
                    await self._send(events.COMMENT)
            return waiting.result()
        finally:
            if not waiting.done():
                waiting.cancel()
                await asyncio.wait({waiting})

    async def _next(self) -> bytes | None:
        async for part in self._reply:
            if isinstance(part, Body):
                return part.data
            self._head = part
        return None


def forwarded(request: web.Request, name: str, pattern: str) -> str | None:
    """Returns what the first proxy says of the client's request, in Forwarded (RFC 7239) or X-Forwarded-NAME."""
    value = request.forwarded[0].get(name) if request.forwarded else None
    value = value or request.headers.get(f"X-Forwarded-{name}", "").partition(",")[0].strip()
    return value if re.fullmatch(pattern, value, re.ASCII) else None


def without_card(path: str) -> str:
    return path.partition("/.well-known/")[0].rstrip("/")


class Incoming:
    """`passed`: the names of the headers that go to the server; `public_url`: where clients reach this bridge."""

    def __init__(self, dispatcher: Dispatcher, passed: Collection[str], public_url: str | None) -> None:
        self._dispatcher = dispatcher
        self._passed = passed
        self._public_url = public_url

    def application(self) -> web.Application:
        application = web.Application(client_max_size=MAX_BYTES + 1, middlewares=[answer_errors])
        for kind in ("any", "agent"):
            for path in card.PATHS:
                application.router.add_get(f"/{kind}/{{name:.+}}{path}", self.card)
            application.router.add_post(f"/{kind}/{{name:.+}}", self.ask)
        return application

    @staticmethod
    def _destination(request: web.Request) -> str:
        name = request.match_info["name"].rstrip("/")
        if request.path.startswith("/any/"):
            return "@" + name
        if name.startswith(("@", "*")):
            raise web.HTTPNotFound
        return name

    def _call(self, request: web.Request, body: bytes) -> rpc.Call:
        in_query = (value for name, value in request.query.items() if name.lower() == version.HEADER.lower())
        number = version.number_of(request.headers.get(version.HEADER, "") or next(in_query, ""))
        return rpc.Call(body, number, framing.select(request.headers.items(), self._passed),
                        framing.select(request.headers.items(), ["traceparent", "tracestate"]))

    def _address(self, request: web.Request) -> str:
        """Returns the address of the request's destination, as the client reaches it."""
        base = self._public_url
        if base is None:
            scheme = forwarded(request, "proto", "https?") or request.scheme
            host = forwarded(request, "host", r"[\w.:\[\]-]+") or request.host
            if whole := forwarded(request, "path", PATH):  # from load balancers that replace the path
                return f"{scheme}://{host}{without_card(whole)}"
            base = f"{scheme}://{host}{forwarded(request, 'prefix', PATH) or ''}"
        return base.rstrip("/") + without_card(request.rel_url.raw_path)

    async def ask(self, request: web.Request) -> web.StreamResponse:
        call = request["call"] = self._call(request, await request.read())
        if not call.body:
            raise web.HTTPBadRequest(text="the request has no body")

        def lead_here(body: bytes) -> bytes:
            """The extended card replaces the client's first one (A2A 3.1.11)."""
            reply = rpc.parse(body) if call.method in rpc.CARDS else {}
            if not isinstance(reply.get("result"), dict):
                return body
            return rpc.encode(reply | {"result": card.with_address(reply["result"], self._address(request))})

        return await Answer(request, call, self._dispatcher.send(self._destination(request), call)).write(lead_here)

    async def card(self, request: web.Request) -> web.StreamResponse:
        reply = self._dispatcher.send(self._destination(request), rpc.Call(b"", self._call(request, b"").version))
        found = rpc.parse(b"".join([part.data async for part in reply if isinstance(part, Body)]))
        if not found:
            raise Failure("the agent has no agent card", "refused", "yes")
        return web.Response(body=rpc.encode(card.with_address(found, self._address(request))),
                            content_type="application/json", headers={"Vary": version.HEADER})
