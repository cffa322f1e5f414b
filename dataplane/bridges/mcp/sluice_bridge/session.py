"""One session with a server, on a link of its own: its handshake, its requests, and a new start when the server has
forgotten it. A server of 2026-07-28 has no handshake, so its session consists only of the link and its cookies."""

import asyncio
import contextlib
import re
from collections.abc import AsyncGenerator, Iterator

import sluice

from . import messages
from .caller import headers_of
from .description import Description
from .link import Link
from .messages import PREFIX, VERSION, Down, Failure, Json, Message, Refused, Rejected, SessionLost
from .questions import Call, Questions, capabilities_for
from .sse import Sse
from .watch import Watch
from .web import Web

OLD_VERSION = "2025-11-25"
START_S = 120  # a command may have to install the server first
LIST_S = 5
MOST_PAGES = 100


class Session:
    """`numbers` supplies the ids of requests. All sessions with a server share it, because a server that issues no
    session ids would otherwise apply one caller's cancellation to the request of another.

    `watch` exists after greet(), or from the start in a session that another() has made."""

    watch: Watch

    def __init__(self, link: Link, description: Description, numbers: Iterator[int]) -> None:
        self.link = link
        self.questions = Questions(link, description.asks)
        self.leaving = asyncio.Event()  # ends the subscriptions, which would otherwise never end
        self.tools: list[str] | None = None  # all that the server has, if the bridge had to know them
        self.has_answered_probe = False
        self.announced: object = None  # the server's capabilities
        self.discovered: Json = {}  # what an older server has said of itself, in the new form
        self._description = description
        self._numbers = numbers
        self._handshakes = 0
        self._initializing = asyncio.Lock()
        self._checking = asyncio.Lock()

    def another(self, identity: Json) -> "Session":
        """Returns a session for this caller alone. All its HTTP requests name the caller, so that the server can bind
        the session to it. If the server is an older one, the session needs initialize()."""
        assert isinstance(self.link, Web | Sse)
        owner = headers_of(Message.of(params={"_meta": identity}))
        session = Session(self.link.another(owner), self._description, self._numbers)
        session.watch = self.watch.another(session.link, session._ask)
        session.questions.agent_id = self.questions.agent_id
        return session

    async def aclose(self) -> None:
        """Deletes a session that another() has made."""
        assert isinstance(self.link, Web | Sse)
        self.watch.close()
        self.questions.close()
        await self.link.aclose()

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
                    await asyncio.wait_for(self.initialize(), START_S)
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
        lists = [f"{name}/list" for name in self.discovered.get("capabilities", {}) if name != "completions"]
        methods = ["ping"] * (knows_ping or not lists) + lists[:1] if self.link.version else ["server/discover"]
        self.watch = Watch(self.link, self._ask, methods, proven=not self.link.version,
                           work_limit=self._description.silence_s)
        return True

    async def initialize(self) -> None:
        await self._initialize(self._handshakes)

    async def exchange(self, request: Message, identity: Json | None = None, call: Call | None = None,
                       is_again: bool = False) -> AsyncGenerator[Message, None]:
        """Sends a request, and a second time only if the server has refused it for what the bridge can mend."""
        if self.link.doubts_session and request.get("method") != "ping":
            await self._check_session()
        if self._initializing.locked():  # A new session takes no requests until its handshake is complete.
            async with self._initializing:
                pass
        handshake, sent = self._handshakes, self._for_server(request, identity or {})
        if call is not None:
            call.number = sent.get("id")
        try:
            async with contextlib.aclosing(self.link.exchange(sent)) as replies:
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
            await self._begin_again(handshake)
        async with contextlib.aclosing(self.exchange(request, identity, call, is_again=True)) as replies:
            async for reply in replies:
                yield reply

    def _for_server(self, request: Message, identity: Json) -> Message:
        number, given = next(self._numbers), request.get("params", "_meta")
        given = given if isinstance(given, dict) else {}
        meta: Json = {"progressToken": number} if "progressToken" in given else {}
        meta |= identity
        if self.link.version:
            meta |= {name: None for name in given if name.startswith(PREFIX)}
        else:  # an agent may leave them out
            needed = {PREFIX + "protocolVersion": VERSION, PREFIX + "clientCapabilities": {}}
            meta |= {name: value for name, value in needed.items() if name not in given}
        is_empty = all(value is None for value in (given | meta).values())
        return request.patched({"id": number, "params": {"_meta": None if is_empty else meta}})

    async def _ask(self, method: str, **params: object) -> Message:
        """Returns the response to a request of the bridge itself."""
        return await response_of(self.exchange(Message.of(id=0, method=method, params=params)))

    async def _discover(self) -> bool:
        try:
            reply = await self._ask("server/discover")
        except Failure as error:  # by HTTP, an older server may fail in any way at a method that it does not know
            if self.link.quiet_until or isinstance(error, Down) and not (self.link.is_metered and error.has_run):
                raise
            return False
        if not isinstance(versions := reply.get("result", "supportedVersions"), list) or VERSION not in versions:
            return False
        self.announced = reply.get("result", "capabilities")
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

        schemas = self.link.schemas if isinstance(self.link, Web) and not self.link.version else None
        if schemas is not None or self._description.hides_tools:
            with contextlib.suppress(asyncio.TimeoutError, Refused):
                await asyncio.wait_for(learn({} if schemas is None else schemas), LIST_S)

    async def _check_session(self) -> None:
        """If the ping finds it lost, it is begun again."""
        async with self._checking:
            if self.link.doubts_session:
                with contextlib.suppress(Failure, asyncio.TimeoutError):
                    await asyncio.wait_for(self._ask("ping"), LIST_S)

    async def _begin_again(self, lost_handshake: int) -> None:
        try:
            await self._initialize(lost_handshake)
        except Refused as error:
            if not isinstance(error, Rejected):  # another server has taken its place
                self.link.give_up(str(error))
            raise

    async def _initialize(self, lost_handshake: int) -> None:
        async with self._initializing:
            if self._handshakes != lost_handshake:  # another request has noticed it first
                return
            reply = await self._propose(OLD_VERSION)
            if older := older_version_in(reply):
                reply = await self._propose(older)
            version, offered = reply.get("result", "protocolVersion"), reply.get("result", "capabilities")
            if not isinstance(version, str) or not version.isprintable() or not isinstance(offered, dict):
                why = reply.get("error", "message") or "its reply is not valid"
                raise Refused(f"the server rejected initialization: {why!s:.200}")
            self.link.version, self.announced = version, offered
            await self.link.notify(Message.of(method="notifications/initialized"))
            self._handshakes += 1
            # Without their options, for which the bridge would have to subscribe in the name of all callers.
            self.discovered = {
                "supportedVersions": [VERSION],
                "capabilities": {name: {} for name in ("tools", "prompts", "resources", "completions")
                                 if name in offered}}
            if isinstance(about := reply.get("result", "serverInfo"), dict):
                self.discovered["_meta"] = {PREFIX + "serverInfo": about}
            if isinstance(instructions := reply.get("result", "instructions"), str):
                self.discovered["instructions"] = instructions
            await self.link.expect_requests()

    async def _propose(self, version: str) -> Message:
        return await response_of(self.link.exchange(Message.of(id=next(self._numbers), method="initialize", params={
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


def tools_in(response: Message) -> list[Json]:
    tools = response.get("result", "tools")
    return [tool for tool in tools if isinstance(tool, dict)] if isinstance(tools, list) else []
