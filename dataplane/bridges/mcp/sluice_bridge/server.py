"""One server as the fleet sees it: of MCP 2026-07-28, whatever it is itself. Callers share it, so their ids and
progress tokens are replaced by numbers of the bridge."""

import asyncio
import contextlib
import itertools
import re
from collections.abc import AsyncGenerator, Callable, Collection
from typing import TypeAlias

import sluice
from sluice_bridge_common import MAX_BYTES
from sluice_bridge_common.callers import bare

from . import messages
from .caller import meta_for, with_trace, without_claims
from .description import Description
from .link import Link
from .messages import (PREFIX, TOO_DEEP, TOO_LARGE, VERSION, Down, Failure, Json, Message, Refused, Rejected,
                       SessionLost, error_for)
from .questions import ASKING, Call, Questions, capabilities_for
from .waiting import first_of
from .watch import Watch
from .web import Web

OLD_VERSION = "2025-11-25"
START_S = 120  # a command may have to install the server first
LIST_S = 5
MOST_PAGES = 100
LISTEN = "subscriptions/listen"
CACHEABLE = ("server/discover", "tools/list", "prompts/list", "resources/list", "resources/templates/list",
             "resources/read")
# With these, a caller would change an older server for all others, or see what they do.
# A name with a slash at its end stands for all below it.
NOT_PASSED = ("initialize", "ping", "logging/", "resources/subscribe", "resources/unsubscribe", "notifications/")
NOT_FOR_OLD = ("tasks/", LISTEN)

Caller: TypeAlias = sluice.Caller | None  # None: a request has come in clear, or is the bridge's own


class Server:
    """`on_failure` gets the cause of each failed request. `watch` exists after greet()."""

    watch: Watch

    def __init__(self, link: Link, description: Description, on_failure: Callable[[str], None]) -> None:
        self.tools: list[str] | None = None  # all that it has, if the bridge had to know them
        self.has_answered_probe = False
        self._announced: object = None  # its capabilities
        self.questions = Questions(link, description.asks)
        self._link = link
        self._description = description
        self._hides_tools = description.tools is not None or bool(description.without_tools)
        self._on_failure = on_failure
        self._numbers = itertools.count(1)
        self._discovered: Json = {}  # what an older server has said of itself, in the new form
        self._sessions = 0
        self._initializing = asyncio.Lock()
        self._checking = asyncio.Lock()
        self._leaving = asyncio.Event()

    @property
    def version(self) -> str:
        return self._link.version or VERSION

    @property
    def is_empty(self) -> bool:
        """As far as the greeting has shown."""
        if not isinstance(self._announced, dict) or self._announced.keys() & {"prompts", "resources"}:
            return False
        return "tools" not in self._announced if self.tools is None else not self.tools

    async def greet(self, probe_s: float, knows_ping: bool) -> bool:
        """Finds out the server's version, and waits so long for an answer in the new form; 0: does not ask for one.
        Returns False if that came only after `initialize` was sent. Raises Down or Refused."""
        def is_new() -> bool:
            return probe.done() and probe.result()

        probe = asyncio.ensure_future(self._discover() if probe_s else asyncio.sleep(0, False))
        try:
            await asyncio.wait({probe}, timeout=probe_s or None)
            self.has_answered_probe = bool(probe_s) and probe.done()
            if not is_new():
                try:
                    await asyncio.wait_for(self._initialize(self._sessions), START_S)
                except Refused:
                    if not is_new():
                        raise
                if is_new():
                    return False
        except asyncio.TimeoutError as error:
            raise Down(f"the server did not answer within {START_S} s") from error
        finally:
            probe.cancel()
            await asyncio.gather(probe, return_exceptions=True)
        await self._learn_tools()
        lists = [f"{name}/list" for name in self._discovered.get("capabilities", {}) if name != "completions"]
        methods = ["ping"] * (knows_ping or not lists) + lists[:1] if self._link.version else ["server/discover"]
        self.watch = Watch(self._link, self._ask, methods, proven=not self._link.version,
                           work_limit=self._description.silence_s)
        return True

    def leave(self) -> None:
        """Ends the subscriptions, which would otherwise never end."""
        self._leaving.set()

    async def answer(self, message: sluice.Message) -> AsyncGenerator[bytes, None]:
        """The handler of the capability."""
        request = Message.read(bytes(message)) or Message.of()
        if refusal := self._refusal_of(request):
            yield refusal.text.encode()
            return
        try:
            request = with_trace(without_claims(request, "params"), message.traceparent, message.tracestate)
            async with contextlib.aclosing(self._replies_to(request, message.sender, message.caller)) as replies:
                async for reply in replies:
                    if len(data := reply.text.encode()) > MAX_BYTES:
                        raise Refused(f"its reply {TOO_LARGE}")
                    yield data
        except (Failure, RecursionError) as error:
            failure = error if isinstance(error, Failure) else Refused(f"a message {TOO_DEEP}")
            if not self._link.end.done():
                self._on_failure(str(failure))
            outcome = "may have run" if failure.has_run else "has not run"
            text = f"the MCP server behind the bridge has failed, and {outcome} the request: {failure}"
            yield error_for(request.get("id"), messages.INTERNAL, text).text.encode()

    def _refusal_of(self, request: Message) -> Message | None:
        number, method = request.get("id"), request.get("method")
        if type(number) not in (str, int) or not isinstance(method, str):
            return error_for(number, messages.INVALID_REQUEST, "the message is not a JSON-RPC request")
        for members in (request.value, request.get("params")):  # a server may take "Name" for "name"
            if isinstance(members, dict) and len(set(map(without_case, members))) != len(members):
                return error_for(number, messages.INVALID_REQUEST, "two JSON keys differ only in their case")
        if any(name != "params" and bare(name) == "params" for name in request.value):
            return error_for(number, messages.INVALID_REQUEST, 'a JSON key differs from "params" only in its spelling')
        if is_among(method, NOT_PASSED + (NOT_FOR_OLD if self._link.version else ())):
            return error_for(number, messages.METHOD_NOT_FOUND, "this method is not supported")
        if method == "tools/call" and not self.offers(request.get("params", "name")):
            return error_for(number, messages.INVALID_PARAMS, "there is no tool of this name")
        return None

    def offers(self, tool: object) -> bool:
        named, left_out = self._description.tools, self._description.without_tools
        return not self._hides_tools or isinstance(tool, str) and tool not in left_out and (
            named is None or tool in named)

    def _source_for(self, request: Message, sender: str, caller: Caller) -> AsyncGenerator[Message, None]:
        method = request.get("method")
        if method in (LISTEN, *CACHEABLE[:-1]):  # no work that excuses silence
            return self._exchange(request, caller)
        if not self._link.version or method not in ASKING:
            return self._work(request, caller, None)
        if self.questions.is_answer(request):
            return self.questions.go_on(request, caller)
        call = self.questions.new_call(request, sender, caller)
        return self.questions.begin(call, self._work(request, caller, call))

    async def _work(self, request: Message, caller: Caller, call: Call | None) -> AsyncGenerator[Message, None]:
        response = None
        with self.watch.call():
            async with contextlib.aclosing(self._exchange(request, caller, call)) as replies:
                async for reply in replies:
                    if reply.is_response:
                        response = reply
                        break
                    yield reply
        if response is not None:
            yield response

    async def _replies_to(self, request: Message, sender: str, caller: Caller) -> AsyncGenerator[Message, None]:
        if self._link.version and request.get("method") == "server/discover":
            yield self._for_caller(request, Message.of(id=0, result=self._discovered))
            return
        is_endless = request.get("method") == LISTEN
        wants_log = request.get("params", "_meta", PREFIX + "logLevel") is not None
        async with contextlib.aclosing(self._source_for(request, sender, caller)) as replies:
            while True:
                coming = anext(replies)
                reply = await first_of(coming, self._leaving.wait()) if is_endless else await coming
                if reply is True or reply.get("method") == "notifications/cancelled":  # the end of a subscription
                    reply = Message.of(id=0, result={"resultType": "complete", "_meta": {PREFIX + "subscriptionId": 0}})
                if wants_log or reply.get("method") != "notifications/message":
                    yield self._for_caller(request, reply)
                if reply.is_response:
                    return

    async def _exchange(self, request: Message, caller: Caller = None, call: Call | None = None,
                        is_again: bool = False) -> AsyncGenerator[Message, None]:
        """Sends a request, and a second time only if the server has refused it for what the bridge can mend."""
        if self._link.doubts_session and request.get("method") != "ping":
            await self._check_session()
        session, sent = self._sessions, self._for_server(request, caller)
        if call is not None:
            call.number = sent.get("id")
        try:
            async with contextlib.aclosing(self._link.exchange(sent)) as replies:
                async for reply in replies:
                    is_outdated = reply.get("error", "code") == messages.HEADER_MISMATCH
                    if is_outdated and not is_again and request.get("method") == "tools/call":
                        break
                    yield reply
                else:
                    return
            await self._learn_tools()
        except SessionLost:
            if is_again:
                raise
            await self._begin_again(session)
        async with contextlib.aclosing(self._exchange(request, caller, call, is_again=True)) as replies:
            async for reply in replies:
                yield reply

    def _for_server(self, request: Message, caller: Caller) -> Message:
        number, given = next(self._numbers), request.get("params", "_meta")
        given = given if isinstance(given, dict) else {}
        meta: Json = {"progressToken": number} if "progressToken" in given else {}
        meta |= meta_for(caller)
        if self._link.version:
            meta |= {name: None for name in given if name.startswith(PREFIX)}
        else:  # an agent may leave them out
            needed = {PREFIX + "protocolVersion": VERSION, PREFIX + "clientCapabilities": {}}
            meta |= {name: value for name, value in needed.items() if name not in given}
        is_empty = all(value is None for value in (given | meta).values())
        return request.patched({"id": number, "params": {"_meta": None if is_empty else meta}})

    def _for_caller(self, request: Message, reply: Message) -> Message:
        patch: Json = {"id": request.get("id")} if reply.is_response else {}
        place = "result" if reply.is_response else "params"
        changed: Json = {}
        if reply.get("params", "progressToken") is not None:
            changed["progressToken"] = request.get("params", "_meta", "progressToken")
        if reply.get(place, "_meta", PREFIX + "subscriptionId") is not None:
            changed["_meta"] = {PREFIX + "subscriptionId": request.get("id")}
        if (self._link.version and isinstance(reply.get("result"), dict)
                and reply.get("result", "resultType") != "input_required"):
            changed["resultType"] = "complete"
            changed |= {"ttlMs": 0, "cacheScope": "private"} if request.get("method") in CACHEABLE else {}
        if self._link.version and reply.get("error", "code") == messages.OLD_NOT_FOUND:
            patch["error"] = {"code": messages.INVALID_PARAMS}
        if self._hides_tools and request.get("method") == "tools/list" and "result" in reply.value:
            changed["tools"] = [tool for tool in tools_in(reply) if self.offers(tool.get("name"))]
        return reply.patched(patch | ({place: changed} if changed else {}))

    async def _ask(self, method: str, **params: object) -> Message:
        """Returns the response to a request of the bridge itself."""
        return await response_of(self._exchange(Message.of(id=0, method=method, params=params)))

    async def _discover(self) -> bool:
        try:
            reply = await self._ask("server/discover")
        except Failure as error:  # by HTTP, an older server may fail in any way at a method that it does not know
            if self._link.quiet_until or isinstance(error, Down) and not (self._link.is_metered and error.has_run):
                raise
            return False
        if not isinstance(versions := reply.get("result", "supportedVersions"), list) or VERSION not in versions:
            return False
        self._announced = reply.get("result", "capabilities")
        return True

    async def _learn_tools(self) -> None:
        """Headers repeat some arguments, and only the tools' schemas say which."""
        async def learn(schemas: dict[str, object]) -> None:
            place: Json = {}
            for _ in range(MOST_PAGES):
                page = await self._ask("tools/list", **place)
                schemas |= {str(tool.get("name")): tool.get("inputSchema") for tool in tools_in(page)}
                if not page.get("result", "nextCursor"):
                    self.tools = list(schemas) if "result" in page.value else None
                    return
                place = {"cursor": page.get("result", "nextCursor")}

        schemas = self._link.schemas if isinstance(self._link, Web) and not self._link.version else None
        if schemas is not None or self._hides_tools:
            with contextlib.suppress(asyncio.TimeoutError, Refused):
                await asyncio.wait_for(learn({} if schemas is None else schemas), LIST_S)

    async def _check_session(self) -> None:
        """If the ping finds it lost, it is begun again."""
        async with self._checking:
            if self._link.doubts_session:
                with contextlib.suppress(Failure, asyncio.TimeoutError):
                    await asyncio.wait_for(self._ask("ping"), LIST_S)

    async def _begin_again(self, lost_session: int) -> None:
        try:
            await self._initialize(lost_session)
        except Refused as error:
            if not isinstance(error, Rejected):  # another server has taken its place
                self._link.give_up(str(error))
            raise

    async def _initialize(self, lost_session: int) -> None:
        async with self._initializing:
            if self._sessions != lost_session:  # another request has noticed it first
                return
            reply = await self._propose(OLD_VERSION)
            if older := older_version_in(reply):
                reply = await self._propose(older)
            version, offered = reply.get("result", "protocolVersion"), reply.get("result", "capabilities")
            if not isinstance(version, str) or not version.isprintable() or not isinstance(offered, dict):
                why = reply.get("error", "message") or "its reply is not valid"
                raise Refused(f"the server rejected initialization: {why!s:.200}")
            self._link.version, self._announced = version, offered
            await self._link.notify(Message.of(method="notifications/initialized"))
            self._sessions += 1
            # Without their options, for which the bridge would have to subscribe in the name of all callers.
            self._discovered = {
                "supportedVersions": [VERSION],
                "capabilities": {name: {} for name in ("tools", "prompts", "resources", "completions")
                                 if name in offered}}
            if isinstance(about := reply.get("result", "serverInfo"), dict):
                self._discovered["_meta"] = {PREFIX + "serverInfo": about}
            if isinstance(instructions := reply.get("result", "instructions"), str):
                self._discovered["instructions"] = instructions
            await self._link.expect_requests()

    async def _propose(self, version: str) -> Message:
        return await response_of(self._link.exchange(Message.of(id=next(self._numbers), method="initialize", params={
            "protocolVersion": version, "capabilities": capabilities_for(self._description.asks),
            "clientInfo": {"name": "sluice-bridge", "version": sluice.version()}})))


def older_version_in(refusal: Message) -> str | None:
    """A server should answer with a version of its own, but some refuse, and name theirs. Returns the latest."""
    named = refusal.get("error", "data", "supported") or refusal.get("error", "data", "supportedVersions")
    return max((one for one in (named if isinstance(named, list) else [named])
                if isinstance(one, str) and re.fullmatch(r"\d{4}-\d\d-\d\d", one) and one < OLD_VERSION), default=None)


async def response_of(replies: AsyncGenerator[Message, None]) -> Message:
    async with contextlib.aclosing(replies):
        async for reply in replies:
            if reply.is_response:
                return reply
    raise Refused("the server sent no response")


def is_among(method: str, names: Collection[str]) -> bool:
    return any(method.startswith(name) if name.endswith("/") else method == name for name in names)


def without_case(name: str) -> str:
    """Java's equalsIgnoreCase() also takes the Turkish letters for i, which casefold() keeps apart."""
    return name.replace("\u0130", "i").replace("\u0131", "i").casefold()


def tools_in(response: Message) -> list[Json]:
    tools = response.get("result", "tools")
    return [tool for tool in tools if isinstance(tool, dict)] if isinstance(tools, list) else []
