"""One server as the fleet sees it: of MCP 2026-07-28, whatever it is itself. Callers share it, so their ids and
progress tokens are replaced by numbers of the bridge."""

import asyncio
import contextlib
import itertools
from collections.abc import AsyncGenerator, Collection

import sluice
from sluice_bridge_common import MAX_BYTES

from . import messages
from .messages import PREFIX, VERSION, Down, Json, Link, Message, Refused, SessionLost, error_for
from .web import Web

OLD_VERSION = "2025-11-25"
START_S = 120  # a command may have to install the server first
ASK_EVERY_S = 2
IDLE_SILENCE_S = 5
BUSY_SILENCE_S = 60  # many servers answer nothing while a tool runs
MOST_PAGES = 100
LISTEN = "subscriptions/listen"
CACHEABLE = ("server/discover", "tools/list", "prompts/list", "resources/list", "resources/templates/list",
             "resources/read")
# With these, a caller would change an older server for all others, or see what they do.
# A name with a slash at its end stands for all below it.
NOT_PASSED = ("initialize", "ping", "logging/", "resources/subscribe", "resources/unsubscribe", "notifications/")
NOT_FOR_OLD = ("tasks/", LISTEN)


class Server:
    """`tools`: the names of those that are offered; None: all."""

    def __init__(self, link: Link, tools: Collection[str] | None) -> None:
        self._link = link
        self._tools = tools
        self._numbers = itertools.count(1)
        self._discovered: Json = {}  # what an older server has said of itself, in the new form
        self._sessions = 0
        self._initializing = asyncio.Lock()
        self._calls = 0
        self._leaving = asyncio.Event()

    @property
    def version(self) -> str:
        return self._link.version or VERSION

    async def greet(self, probe_s: float) -> bool:
        """Finds out the server's version, and waits so long for an answer in the new form; 0: does not ask for one.
        Returns False if that came only after `initialize` was sent. Raises Down or Refused."""
        def is_new() -> bool:
            return probe.done() and probe.result()

        probe = asyncio.ensure_future(self._discover() if probe_s else asyncio.sleep(0, False))
        try:
            await asyncio.wait({probe}, timeout=probe_s or None)
            if is_new():
                await self._learn_tools()
                return True
            try:
                await asyncio.wait_for(self._initialize(self._sessions), START_S)
            except Refused:
                if not is_new():
                    raise
            return not is_new()
        except asyncio.TimeoutError as error:
            raise Down(f"it has not answered within {START_S} s") from error
        finally:
            probe.cancel()
            await asyncio.gather(probe, return_exceptions=True)

    async def watch(self) -> str:
        """Returns why, when the server no longer responds."""
        ended = asyncio.ensure_future(self._link.ended())
        asked = None
        try:
            while not (await asyncio.wait({ended}, timeout=ASK_EVERY_S))[0]:
                asked = asyncio.ensure_future(self._is_alive())
                idle_s = 0
                for silent_s in itertools.count(1):
                    if (await asyncio.wait({asked, ended}, timeout=1, return_when=asyncio.FIRST_COMPLETED))[0]:
                        break
                    idle_s = 0 if self._calls else idle_s + 1
                    if idle_s >= IDLE_SILENCE_S or silent_s >= BUSY_SILENCE_S:
                        return f"it has not answered for {silent_s} s"
                if asked.done() and (why := asked.result()):
                    return why
            return ended.result()
        finally:
            for task in filter(None, (ended, asked)):
                task.cancel()

    def leave(self) -> None:
        """Ends the subscriptions, which would otherwise never end."""
        self._leaving.set()

    async def answer(self, message: sluice.Message) -> AsyncGenerator[bytes, None]:
        """The handler of the capability."""
        request = Message.read(bytes(message)) or Message.of()
        if refusal := self._refusal_of(request):
            yield refusal.text.encode()
            return
        is_call = request.get("method") not in (LISTEN, *CACHEABLE[:-1])
        self._calls += is_call
        try:
            async with contextlib.aclosing(self._replies_to(request)) as replies:
                async for reply in replies:
                    if len(data := reply.text.encode()) > MAX_BYTES:
                        raise Refused("its reply has more than 16 MiB")
                    yield data
        except (Down, Refused) as error:
            text = f"the MCP server behind the bridge has failed, and may have run the request: {error}"
            yield error_for(request.get("id"), messages.INTERNAL, text).text.encode()
        finally:
            self._calls -= is_call

    def _refusal_of(self, request: Message) -> Message | None:
        number, method = request.get("id"), request.get("method")
        if type(number) not in (str, int) or not isinstance(method, str):
            return error_for(number, messages.INVALID_REQUEST, "the message is not a request of JSON-RPC")
        for members in (request.value, request.get("params")):  # a server may take "Name" for "name"
            if isinstance(members, dict) and len(set(map(without_case, members))) != len(members):
                return error_for(number, messages.INVALID_REQUEST, "two members differ only in their case")
        if is_among(method, NOT_PASSED + (NOT_FOR_OLD if self._link.version else ())):
            return error_for(number, messages.METHOD_NOT_FOUND, "this method is not supported")
        if method == "tools/call" and not self._offers(request.get("params", "name")):
            return error_for(number, messages.INVALID_PARAMS, "there is no tool of this name")
        return None

    def _offers(self, tool: object) -> bool:
        return self._tools is None or isinstance(tool, str) and tool in self._tools

    async def _replies_to(self, request: Message) -> AsyncGenerator[Message, None]:
        if self._link.version and request.get("method") == "server/discover":
            yield self._for_caller(request, Message.of(id=0, result=self._discovered))
            return
        is_endless = request.get("method") == LISTEN
        wants_log = request.get("params", "_meta", PREFIX + "logLevel") is not None
        async with contextlib.aclosing(self._exchange(request)) as replies:
            while True:
                reply = await self._until_leaving(replies) if is_endless else await replies.__anext__()
                if reply is None or reply.get("method") == "notifications/cancelled":  # the end of a subscription
                    reply = Message.of(id=0, result={"resultType": "complete", "_meta": {PREFIX + "subscriptionId": 0}})
                if wants_log or reply.get("method") != "notifications/message":
                    yield self._for_caller(request, reply)
                if reply.is_response:
                    return

    async def _until_leaving(self, replies: AsyncGenerator[Message, None]) -> Message | None:
        reply, leaving = asyncio.ensure_future(anext(replies)), asyncio.ensure_future(self._leaving.wait())
        try:
            await asyncio.wait({reply, leaving}, return_when=asyncio.FIRST_COMPLETED)
            return reply.result() if reply.done() else None
        finally:
            leaving.cancel()
            if reply.cancel():
                await asyncio.wait({reply})

    async def _exchange(self, request: Message, is_again: bool = False) -> AsyncGenerator[Message, None]:
        """Sends a request, and a second time only if the server has refused it for what the bridge can mend."""
        session = self._sessions
        try:
            async with contextlib.aclosing(self._link.exchange(self._for_server(request))) as replies:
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
            await self._initialize(session)
        async with contextlib.aclosing(self._exchange(request, is_again=True)) as replies:
            async for reply in replies:
                yield reply

    def _for_server(self, request: Message) -> Message:
        number, given = next(self._numbers), request.get("params", "_meta")
        given = given if isinstance(given, dict) else {}
        meta: Json = {"progressToken": number} if "progressToken" in given else {}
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
        if self._link.version and isinstance(reply.get("result"), dict):
            changed["resultType"] = "complete"
            changed |= {"ttlMs": 0, "cacheScope": "private"} if request.get("method") in CACHEABLE else {}
        if self._link.version and reply.get("error", "code") == messages.OLD_NOT_FOUND:
            patch["error"] = {"code": messages.INVALID_PARAMS}
        if self._tools is not None and request.get("method") == "tools/list" and "result" in reply.value:
            changed["tools"] = [tool for tool in tools_in(reply) if self._offers(tool.get("name"))]
        return reply.patched(patch | ({place: changed} if changed else {}))

    async def _ask(self, method: str, **params: object) -> Message:
        """Returns the response to a request of the bridge itself."""
        return [reply async for reply in self._exchange(Message.of(id=0, method=method, params=params))][-1]

    async def _is_alive(self) -> str | None:
        """Returns why not. An error is an answer, too."""
        for _ in range(2):  # one connection may break by chance
            try:
                await self._ask("ping" if self._link.version else "server/discover")
                return None
            except (Down, Refused) as error:
                why = str(error)
        return why

    async def _discover(self) -> bool:
        try:
            versions = (await self._ask("server/discover")).get("result", "supportedVersions")
        except Refused:
            return False
        return isinstance(versions, list) and VERSION in versions

    async def _learn_tools(self) -> None:
        """Headers repeat some arguments, and only the tools' schemas say which."""
        async def learn(schemas: dict[str, object]) -> None:
            place: Json = {}
            for _ in range(MOST_PAGES):
                page = await self._ask("tools/list", **place)
                schemas |= {str(tool.get("name")): tool.get("inputSchema") for tool in tools_in(page)}
                if not page.get("result", "nextCursor"):
                    return
                place = {"cursor": page.get("result", "nextCursor")}

        if isinstance(self._link, Web):
            with contextlib.suppress(asyncio.TimeoutError, Refused):
                await asyncio.wait_for(learn(self._link.schemas), IDLE_SILENCE_S)

    async def _initialize(self, lost_session: int) -> None:
        async with self._initializing:
            if self._sessions != lost_session:  # another request has noticed it first
                return
            request = Message.of(id=next(self._numbers), method="initialize", params={
                "protocolVersion": OLD_VERSION, "capabilities": {},
                "clientInfo": {"name": "sluice-bridge", "version": sluice.version()}})
            reply = [reply async for reply in self._link.exchange(request)][-1]
            version, offered = reply.get("result", "protocolVersion"), reply.get("result", "capabilities")
            if not isinstance(version, str) or not version.isprintable() or not isinstance(offered, dict):
                raise Refused(f"it refuses to begin: {reply.get('error', 'message') or 'its reply is not valid'}")
            self._link.version = version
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


def is_among(method: str, names: Collection[str]) -> bool:
    return any(method.startswith(name) if name.endswith("/") else method == name for name in names)


def without_case(name: str) -> str:
    """Java's equalsIgnoreCase() also takes the Turkish letters for i, which casefold() keeps apart."""
    return name.replace("\u0130", "i").replace("\u0131", "i").casefold()


def tools_in(response: Message) -> list[Json]:
    tools = response.get("result", "tools")
    return [tool for tool in tools if isinstance(tool, dict)] if isinstance(tools, list) else []
