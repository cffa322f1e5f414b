"""Passes requests of other agents to an A2A server over HTTP, usually on this host."""

import contextlib
import logging
import re
from collections.abc import AsyncGenerator, AsyncIterator, Collection

import aiohttp
import sluice
from sluice.bridging import caller_matches
from sluice_bridge_common import callers, logs, metadata
from sluice_bridge_common.client import HEADERS, bodies, read

from . import framing, rpc, version
from .peers import Peers
from .places import Places, is_elsewhere
from .recent import Recent

FOR_THE_CLIENT = (401, 403, 429)  # only the client can act on these
MOST_SUBJECTS = 100_000  # the server itself is asked for those that were forgotten
log = logging.getLogger("sluice-a2a")


class Server:
    """An A2A server. The requester receives the text of any exception that answer() raises."""

    def __init__(self, session: aiohttp.ClientSession, url: str) -> None:
        self._session = session
        self._places = Places(session, url)
        self._answers = True
        self._served: Recent[str, bool] = Recent(MOST_SUBJECTS)

    def has_served(self, key: str) -> bool:
        return self._served.get(key) is not None

    async def answer(self, call: rpc.Call, is_framed: bool) -> AsyncGenerator[bytes, None]:
        """Yields the parts of the reply. An empty body asks for the agent card."""
        try:
            if not call.body:
                yield await self._places.card(call.version)
            else:
                async with contextlib.aclosing(self._call(call, is_framed)) as parts:
                    async for part in parts:
                        yield part
            self._note(None)
        except aiohttp.ClientConnectorError as error:
            self._note(error)
            raise ConnectionError(framing.NOT_CONNECTED) from error
        except (aiohttp.ClientError, OSError) as error:
            self._note(error)
            raise ConnectionError("the A2A server behind the bridge is not responding") from error

    def _note(self, error: Exception | None) -> None:
        """Logs when the server stops or starts to respond, but not each failed request."""
        if self._answers != (error is None):
            self._answers = error is None
            log.warning("%s %s", self._places.url, "answers again" if error is None else f"does not answer: {error}")

    async def _call(self, call: rpc.Call, is_framed: bool) -> AsyncGenerator[bytes, None]:
        learns = call.method in rpc.SENDS
        # A context that the client names is here from now on, though the reply may take long.
        begun = [subject.key for subject in call.subjects[:1]
                 if learns and subject.kind == "context" and not self.has_served(subject.key)]
        for key in begun:
            self._served.put(key, True)
        try:
            response, failure = await self._post(call)
        except aiohttp.ClientConnectorError:
            for key in begun:
                self._served.forget(key)
            raise
        async with response:
            passes_status = is_framed and response.status in FOR_THE_CLIENT
            if failure is not None and not passes_status and not rpc.is_error(failure):
                text = failure[:200].decode(errors="replace")
                raise ValueError(logs.plain(f"the A2A server answered {response.status} {response.reason}: {text}"))
            if is_framed:
                yield rpc.encode({"status": response.status if passes_status else 200,
                                  "headers": framing.select(response.headers.items(), framing.REPLY_HEADERS)})
            if failure is not None:
                yield failure
                return
            async for body in bodies(response):
                for subject in rpc.subjects_of_reply(body) if learns else []:
                    self._served.put(subject.key, True)
                    learns &= subject.kind != "task"
                yield body

    async def _post(self, call: rpc.Call) -> tuple[aiohttp.ClientResponse, bytes | None]:
        """Returns the response of the path that takes calls, and its body if the status is not that of success."""
        headers = HEADERS | version.headers_of(call.version) | call.headers
        for name in call.headers.keys() & framing.EXTENSIONS:  # in addition to those of --header
            headers[name] = ", ".join([*self._session.headers.getall(name, []), headers[name]])
        tried = set()
        async with contextlib.aclosing(self._places.for_calls(call.version)) as candidates:
            async for url in candidates:
                if url in tried:
                    continue
                tried.add(url)
                response = await self._session.post(url, data=call.body, headers=headers, allow_redirects=False)
                failure = None
                if response.status >= 300:
                    async with response:
                        failure = await read(response)
                if not is_elsewhere(response.status, failure or b""):
                    if failure is None:
                        self._places.known.put(call.version, url)
                    break
        return response, failure


class Outgoing:
    """`servers`, `peers`: by capability; None: for messages to the agent itself. `passed`: the names of the headers
    that requesters may set. `allowed`: those of --callers; the agent also admits its own service. `exported`:
    the keys of --metadata."""

    def __init__(self, servers: dict[str | None, Server], peers: dict[str, Peers], passed: Collection[str],
                 allowed: callers.Callers, exported: Collection[str]) -> None:
        self._peers = peers
        self._servers = servers
        self._passed = [name for name in passed if not callers.is_own_header(name)]
        self._allowed = allowed
        self._exported = exported

    async def answer(self, message: sluice.Message) -> AsyncIterator[bytes]:
        if message.type in (framing.HELLO, framing.JOINED):
            peers = self._peers.get(message.capability)
            if peers and message.type == framing.JOINED:
                peers.count_again()
            yield b" ".join([framing.GREETING, *(peers.names() if peers else [])])
            return
        caller = message.caller
        # The agent has compared the tenants.
        if self._allowed and not (caller and caller_matches(caller, self._allowed, caller.tenant)):
            raise sluice.HandlerError(403, "the bridge's own service is not among its --callers")
        is_framed = message.type == framing.FRAMED
        head, body = framing.unpack(bytes(message)) if is_framed else ({}, bytes(message))
        capability, number = head.get("capability"), head.get("version", message.type)
        if not isinstance(capability, str | None) or not isinstance(number, int):
            raise ValueError("the frame of the other bridge is not valid")
        capability = message.capability or capability  # a pass may be limited to the one that is addressed
        server = self._servers.get(None if re.search(r"[\s*(]", capability or "") else capability)  # an expression
        if server is None:
            raise LookupError(framing.NO_MEMBER)
        if "served" in head:
            yield framing.YES if server.has_served(str(head["served"])) else framing.NO
            return
        headers = framing.select(rpc.object_of(head.get("headers")).items(), self._passed)
        if caller is not None:
            headers |= callers.headers_for(caller.name, caller.tenant, caller.user, callers.delegated_user(message))
        if baggage := metadata.exported(message, self._exported):  # It follows a header from --pass-header.
            headers["baggage"] = f"{headers['baggage']},{baggage}" if "baggage" in headers else baggage
        if message.traceparent is not None:
            headers["traceparent"] = message.traceparent
        if message.tracestate is not None:
            headers.setdefault("tracestate", message.tracestate)  # With --pass-header, it has arrived unshortened.
        call = rpc.Call(body, number, headers)
        async with contextlib.aclosing(server.answer(call, is_framed)) as parts:
            async for part in parts:
                yield part
