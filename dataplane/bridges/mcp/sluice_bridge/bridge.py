"""The life of one server: it is started or reached, offered while it responds, and tried again when it has ended."""

import asyncio
import contextlib
import itertools
import logging
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable

import sluice
from sluice_bridge_common.command import LAST_S, STOP_S

from . import sse, stdio, web
from .description import Description
from .link import Link
from .messages import Down, Failure, Refused, Rejected
from .server import Server
from .server_log import ServerLog
from .session import START_S, Session
from .waiting import first_of

PROBE_S = 3  # some older servers say nothing to a method that they do not know
# Before a server is tried again. The longest pause depends on whether it has served in its last life, in an earlier
# one, or never or refuses.
FIRST_PAUSE_S, LONGEST_PAUSES_S = 0.2, (2.0, 5.0, 30.0)
REFUSED_S = 10  # before a server is offered again that the router has refused; the pass may have been replaced
PARALLEL = 1000
ANSWERS_S = 5
CLOSE_MS = 2 * STOP_S * 1000  # the bridge keeps the time itself

log = logging.getLogger("sluice-bridge")


def with_words(problem: str, words: str) -> str:
    return f"{problem}; its output was: {words}" if words else problem


class Bridge:
    """The library cannot take back an offer, so the agent lives only as long as the server.

    `keeps_trying`: run() never fails, because other servers go on beside this one.
    `on_change` is called when `state` or `last_error` has changed."""

    def __init__(self, description: Description, agent_file: str | None, *, keeps_trying: bool = False,
                 on_change: Callable[[], None] = lambda: None) -> None:
        self.stopped, self.hurry = asyncio.Event(), asyncio.Event()
        self.state = "starting"  # then "serving", "silent" or "down", and at last "stopping" and "stopped"
        self.last_error = ""
        self.last_error_at: float | None = None
        self.has_stand_in = False  # the server of an earlier entry runs until this one serves
        self.starts = 0
        self.version = ""
        self.hidden_tools: list[str] = []
        self.missing_tools: list[str] = []  # that the description names
        # Another agent may borrow the bridge's instance of the pass, and must return it when `needs_instance` is set.
        self.instance, self.needs_instance = asyncio.Lock(), asyncio.Event()
        self._serving: tuple[sluice.Agent, Server] | None = None
        self._extra_handlers: dict[str, Callable[[sluice.Message], Awaitable[object]]] = {}
        self._description = description
        self._agent_file = agent_file
        self._keeps_trying = keeps_trying
        self._on_change = on_change
        self._log = ServerLog(description.name)
        self._served = 0  # lives
        self._problem = ""
        self._quiet_until = 0.0
        self._has_warned_of_sharing = False
        # What the server has turned out to be.
        self._is_sse = description.transport == "sse"
        self._knows_probe = self._knows_ping = True

    async def run(self) -> None:
        if self._description.has_one_session:
            log.warning("mcp/%s serves one caller at a time, because a stdio server has only one session; other "
                        "callers are rejected until it has been idle for %d s (--session-idle), and the server is then "
                        "restarted", self._description.name, self._description.session_idle_s)
        pause_s = FIRST_PAUSE_S
        while not self.stopped.is_set():
            began, served, is_refused = time.monotonic(), self._served, False
            self.starts += 1
            self._log.take_last_words()
            try:
                await self._serve_once()
            except Failure as error:
                # Others read the reports, and only the passwords of a list are blanked in them.
                words = self._log.take_last_words()
                if self._description.command and not self._served and not self._keeps_trying:
                    raise type(error)(with_words(str(error), words)) from error
                is_refused = isinstance(error, Refused) or bool(self._description.command) and not self._served
                self._note_end(f"the server has failed: {error}", words if self._keeps_trying else "")
            except Exception as error:
                is_passing = isinstance(error, sluice.Error) and error.retryable
                if not (self._keeps_trying or is_passing and self._served):
                    raise
                if not isinstance(error, sluice.Error) and str(error) != self._problem:
                    log.exception("mcp/%s hit an internal error in the bridge", self._description.name)
                if not is_passing:
                    self._quiet_until = max(self._quiet_until, time.monotonic() + REFUSED_S)
                self._note_end(str(error))
            longest_s = LONGEST_PAUSES_S[2 if is_refused else 0 if self._served > served else 1]
            pause_s = FIRST_PAUSE_S if time.monotonic() > began + 30 else min(2 * pause_s, longest_s)
            await first_of(self.stopped.wait(), asyncio.sleep(max(pause_s, self._quiet_until - time.monotonic())))
        self._enter("stopped")

    @property
    def agent_name(self) -> str:
        return self._serving[0].name if self._serving else ""

    def serve_too(self, capability: str, handler: Callable[[sluice.Message], Awaitable[object]]) -> None:
        """Adds a capability to the server's agent. The pass must allow it."""
        self._extra_handlers[capability] = handler
        if self._serving and self.state != "stopping":
            self._offer(*self._serving, 1 if self.state == "silent" else PARALLEL)

    def _note(self, problem: str, what: str, words: str = "") -> None:
        self.last_error, self.last_error_at = with_words(problem, words), time.time()
        problem += re.sub(r"\d+", "", words)  # a time or a process id is no news
        if problem != self._problem:
            log.warning("mcp/%s %s: %s", self._description.name, what, self.last_error,
                        extra={"state_of": self._description.name})
        self._problem = problem

    def _note_end(self, problem: str, words: str = "") -> None:
        self._note(problem, "keeps its old entry until the new one works" if self.has_stand_in else "is not offered",
                   words)
        self._enter("down")

    def _note_failure(self, why: str) -> None:
        self._log.write(f"a request has failed: {why}", logging.WARNING)
        self.last_error, self.last_error_at = why, time.time()
        self._on_change()

    def _note_sharing(self) -> None:
        if not self._has_warned_of_sharing:
            log.warning("mcp/%s has several callers in one session, so each can see what the server keeps for the "
                        'others; separate them with --sessions caller ("sessions": "caller" in mcp.json), or choose '
                        '"shared" to accept this', self._description.name)
        self._has_warned_of_sharing = True

    def _enter(self, state: str) -> None:
        self.state = state
        self._on_change()

    @contextlib.asynccontextmanager
    async def _link(self, is_sse: bool) -> AsyncIterator[Link]:
        opening: contextlib.AbstractAsyncContextManager[Link]
        if self._description.command:
            opening = stdio.started(self._description, self._log)
        else:
            opening = sse.connected(self._description, self._log) if is_sse else web.connected(self._description)
        async with opening as link:
            try:
                yield link
            finally:
                self._quiet_until = max(self._quiet_until, link.quiet_until)

    async def _greet(self, stack: contextlib.AsyncExitStack, is_sse: bool) -> Session:
        """A server gets a second start if it ends at a first message other than `initialize`, as some older ones do, or
        if it was taken for an older one because it was slow. The link is left on the stack."""
        probe_s: float = PROBE_S if self._knows_probe and not is_sse else 0
        was_quick, self._knows_probe = not self._knows_probe, True
        while True:
            async with contextlib.AsyncExitStack() as attempt:
                link = await attempt.enter_async_context(self._link(is_sse))
                session = Session(link, self._description, itertools.count(1))
                try:
                    if not await first_of(session.greet(probe_s, self._knows_ping), self.stopped.wait()):
                        if probe_s == START_S:
                            raise Refused("the server reported its protocol version too late")
                        probe_s = START_S
                        continue
                except Down as error:
                    if probe_s != PROBE_S or not self._description.command or isinstance(error.__cause__, TimeoutError):
                        raise
                    probe_s = 0
                    continue
                except Refused:
                    if not was_quick or probe_s:
                        raise
                    probe_s = PROBE_S  # it may have been upgraded
                    continue
                self._knows_probe = session.has_answered_probe or not self._description.command
                stack.push_async_exit(attempt.pop_all())
                return session

    async def _reach(self, stack: contextlib.AsyncExitStack) -> Session:
        """A URL does not say which transport it has."""
        try:
            return await self._greet(stack, self._is_sse)
        except Refused as first:
            if self._description.command or isinstance(first, Rejected):
                raise
            try:
                session = await self._greet(stack, not self._is_sse)
            except Failure as second:
                other = "Streamable HTTP" if self._is_sse else "HTTP+SSE"
                raise Refused(f"{first}; with the transport {other}: {second}") from second
            self._is_sse = not self._is_sse
            return session

    async def _serve_once(self) -> None:
        async with contextlib.AsyncExitStack() as stack:
            own = await self._reach(stack)
            if self.stopped.is_set():
                return
            server = Server(own, self._description, self._note_failure, self._note_sharing)
            stack.push_async_callback(server.sessions.aclose)
            self._check_tools(server)
            self.needs_instance.set()
            stack.callback(self.needs_instance.clear)
            async with self.instance, sluice.Agent(self._agent_file, close_timeout_ms=CLOSE_MS) as agent:
                try:
                    self._serving = agent, server
                    await self._serve(agent, server)
                finally:
                    self._serving = None
                    await agent.close(timeout=LAST_S, strict=True)

    def _check_tools(self, server: Server) -> None:
        if (tools := server.own.tools) is None:
            return
        self.hidden_tools = [name for name in tools if not server.offers(name)]
        named = self._description.without_tools.union(self._description.tools or ())
        missing = sorted(named.difference(tools))
        if missing and missing != self.missing_tools:
            self._log.write(f"the server has no tool {', '.join(missing)}; it has {', '.join(tools):.1000}",
                            logging.WARNING)
        self.missing_tools = missing

    def _offer(self, agent: sluice.Agent, server: Server, parallel: int) -> None:
        name, callers = self._description.name, self._description.callers
        agent.serve(f"mcp/{name}", parallel=parallel, callers=callers)(server.answer)
        for capability, handler in self._extra_handlers.items():
            # Only a sole handler gets the calls to the agent's name without asking for them.
            agent.serve(parallel=parallel, callers=callers)(server.answer)
            agent.serve(capability)(handler)

    def _follow(self, agent: sluice.Agent, server: Server) -> None:
        """A silent server has one place, so calls go to other replicas, or wait for their turn at their callers. One
        that waits for the answer to a question must be able to get it."""
        trouble = "" if server.sessions.have_open_questions else server.own.watch.trouble
        if trouble and self.state == "serving":
            self._offer(agent, server, 1)
            self._note(trouble, "is holding back calls")
            self._enter("silent")
        elif not trouble and self.state == "silent":
            self._offer(agent, server, PARALLEL)
            log.info("mcp/%s answers again", self._description.name)
            self._problem = ""
            self._enter("serving")

    async def _serve(self, agent: sluice.Agent, server: Server) -> None:
        server.own.questions.agent_id = agent.id
        watching = asyncio.create_task(server.sessions.watch(lambda: self._follow(agent, server)))
        try:
            self._offer(agent, server, PARALLEL)
            await first_of(agent.ready(), self.stopped.wait())
            if not self.stopped.is_set():
                log.info("serving mcp/%s from a server of MCP %s", self._description.name, server.version,
                         extra={"state_of": self._description.name})
                if server.is_empty:
                    log.warning("mcp/%s is empty: it has no tools, resources or prompts", self._description.name)
                self._served += 1
                self._problem, self.version = "", server.version
                self._enter("serving")
            await first_of(agent.run(), asyncio.shield(watching), self.stopped.wait(),
                           server.sessions.needs_restart.wait())
            if watching.done():
                self._knows_ping &= not server.own.watch.has_ended_at_first_request
                self._note_end(f"the server has failed: {watching.result()}")
            else:
                self._enter("stopping")
                await first_of(self._finish(agent, server), self.hurry.wait())
                if server.sessions.needs_restart.is_set() and not self.stopped.is_set():
                    log.info("mcp/%s restarts its server, because the session is idle", self._description.name)
                    self._enter("starting")
        finally:
            watching.cancel()

    async def _finish(self, agent: sluice.Agent, server: Server) -> None:
        """An agent that drains cannot get the answers to the server's questions, so those come first."""
        until = time.monotonic() + ANSWERS_S
        while server.sessions.have_open_questions and time.monotonic() < until:
            await asyncio.sleep(0.05)
        agent.drain()
        server.sessions.leave()
        await first_of(agent.close(), asyncio.sleep(STOP_S))
