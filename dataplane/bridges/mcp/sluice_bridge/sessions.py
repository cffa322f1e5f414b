"""Chooses the session for each request. By default, all callers share the bridge's own session. With `--sessions
caller`, each principal gets one at its first call, and keeps it until it is idle or broken. A session is never evicted
for another caller, and nothing that waits for one session holds up the others. A stdio server has only the bridge's own
session, so its limit is one: the first principal takes that session over, and only a restart deletes it."""

import asyncio
import contextlib
import dataclasses
import resource
from collections.abc import AsyncIterator, Callable

from .caller import Origin, Principal
from .description import Description
from .messages import Down, Failure
from .session import LIST_S, Session

OPEN_S = 30
MOST_STALLED = 20  # calls in a session that does not respond; they occupy concurrency slots that all callers need
MOST_FILES = 65536


class NoRoom(Exception):
    """A limit of the bridge keeps a request from the server."""


@dataclasses.dataclass(eq=False)
class Held:
    """The session of one caller."""

    principal: Principal | None
    session: Session
    opening: asyncio.Task[None]  # It ends the link if it fails.
    requests: int = 0  # that are open
    calls: int = 0  # those of them that keep the session alive
    idle_ticks: int = 0
    heard: int = 0  # the link's count at the last tick

    @property
    def has_ended(self) -> bool:
        return self.session.link.end.done()


def allow_more_files() -> None:
    """Each session may keep an event stream open, and the usual soft limit is 1024 files."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, MOST_FILES)), hard))


class Sessions:
    """`on_sharing` is called when a second principal uses a session that the server has issued, unless the description
    asks for a shared one. `needs_restart` is set when the bridge's own session has expired in a caller's hands."""

    def __init__(self, own: Session, description: Description, on_sharing: Callable[[], None]) -> None:
        self._own, self._description, self._on_sharing = own, description, on_sharing
        self.needs_restart = asyncio.Event()
        self._guests = 0  # open requests in the bridge's own session, of callers that hold none
        self._held: dict[Principal | None, Held] = {}
        self._closing: set[asyncio.Task[None]] = set()
        self._first_user: Origin | None = None  # of the shared session
        own.link.end.add_done_callback(self._give_up)
        if description.sessions == "caller" and description.url:
            allow_more_files()

    @property
    def have_open_questions(self) -> bool:
        return any(session.questions.are_open for session in self._all())

    @contextlib.asynccontextmanager
    async def use(self, origin: Origin, *, is_call: bool, may_open: bool) -> AsyncIterator[Session]:
        """Yields the caller's session, or the bridge's own if the caller has none and gets none. Only a call keeps a
        session alive, because gateways fetch lists for as long as a client is connected. Raises NoRoom or Down."""
        if self._description.sessions is None and is_call:
            self._check_sharing(origin)
        held = self._held_for(origin, may_open) if self._description.sessions == "caller" else None
        if held is None:
            self._guests += 1
            try:
                yield self._own
            finally:
                self._guests -= 1
            return
        held.requests += 1
        held.calls += is_call
        try:
            if not held.opening.done():
                await asyncio.wait({held.opening})  # It goes on for the other calls if this one is cancelled.
            if held.has_ended:
                raise Down(held.session.link.end.result(), has_run=False)
            yield held.session
        finally:
            held.requests -= 1
            held.calls -= is_call
            if is_call:
                held.idle_ticks = 0

    async def watch(self, on_tick: Callable[[], None]) -> str:
        """Watches the server and all sessions. Returns why, when the link of the bridge's own session has ended."""
        def tick() -> None:
            for held in list(self._held.values()):
                self._pass_on_signs(held)
                if held.opening.done() and not held.has_ended:
                    self._tick(held)
            on_tick()

        return await self._own.watch.run(tick)

    def leave(self) -> None:
        """Ends the subscriptions."""
        for session in self._all():
            session.leaving.set()

    async def aclose(self) -> None:
        """Deletes the sessions of all callers."""
        self._own.questions.close()
        for held in list(self._held.values()):
            self._delete(held)
        await asyncio.gather(*self._closing)

    def _all(self) -> list[Session]:
        return [self._own, *(held.session for held in self._held.values())]

    def _check_sharing(self, origin: Origin) -> None:
        self._first_user = self._first_user or origin
        if origin.principal != self._first_user.principal and self._own.link.has_issued_session:
            self._on_sharing()

    def _held_for(self, origin: Origin, may_open: bool) -> Held | None:
        """It never waits, so that concurrent first calls find the same session."""
        held = self._held.get(origin.principal)
        if held and held.has_ended:
            self._delete(held)
            held = None
        if self._description.has_one_session and self._held:  # Even a list would show the holder's state.
            if held is None:
                raise NoRoom("a stdio server has only one session, and another caller holds it until it has been idle "
                             f"for {self._description.session_idle_s} s (--session-idle); try again later")
        elif not may_open:
            return held if held and held.opening.done() else None
        if held is None:
            return self._add(origin)
        if may_open and held.session.watch.trouble and held.calls >= MOST_STALLED:
            raise NoRoom(f"{held.calls} calls already wait in this caller's session, and {held.session.watch.trouble}")
        return held

    def _add(self, origin: Origin) -> Held:
        if self._own.link.end.done():
            raise Down(self._own.link.end.result(), has_run=False)
        if len(self._held) >= self._description.max_sessions:
            raise NoRoom(f"the limit of {self._description.max_sessions} sessions is reached (--max-sessions); try "
                         "again later")
        session = self._own if self._description.has_one_session else self._own.another(origin.identity)
        held = self._held[origin.principal] = Held(origin.principal, session, asyncio.create_task(self._open(session)))
        session.link.end.add_done_callback(lambda _: self._delete(held))
        return held

    async def _open(self, session: Session) -> None:
        why = "the bridge has given up"
        try:
            async with asyncio.timeout(OPEN_S):
                if session is self._own:
                    await self._dismiss_guests()
                elif self._own.link.version:
                    await session.initialize()
            why = ""
        except TimeoutError:
            why = f"the server did not answer within {OPEN_S} s"
        except Failure as error:
            why = str(error)
        finally:
            if why:
                session.link.give_up(f"no session could be started: {why}")
                self._own.link.is_doubted = True  # The server may have gone, or have been replaced.

    async def _dismiss_guests(self) -> None:
        """Ends the subscriptions in the bridge's own session, and waits for its lists."""
        self._own.leaving.set()
        while self._guests:
            await asyncio.sleep(0.01)
        self._own.leaving.clear()

    def _pass_on_signs(self, held: Held) -> None:
        """What any session learns about the server counts for the server's health."""
        own, link = self._own.link, held.session.link
        if link is own:
            return
        own.heard += link.heard - held.heard
        held.heard = link.heard
        own.is_doubted |= link.is_doubted
        own.quiet_until = max(own.quiet_until, link.quiet_until)

    def _tick(self, held: Held) -> None:
        is_own = held.session is self._own
        if not is_own:
            held.session.watch.tick()
        held.idle_ticks = 0 if held.calls or held.session.questions.are_pending else held.idle_ticks + 1
        if held.idle_ticks > self._description.session_idle_s:
            if is_own:
                self.needs_restart.set()
            else:
                self._delete(held)

    def _give_up(self, end: asyncio.Future[str]) -> None:
        for held in self._held.values():
            held.session.link.give_up(end.result())

    def _delete(self, held: Held) -> None:
        """The caller's next call gets a new session at once, however long the server takes to delete this one."""
        if self._held.get(held.principal) is not held:
            return
        del self._held[held.principal]
        self._pass_on_signs(held)
        task = asyncio.create_task(self._close(held))
        self._closing.add(task)
        task.add_done_callback(self._closing.discard)

    async def _close(self, held: Held) -> None:
        """Open lists may finish first. So may the handshake, without which the session's id is unknown."""
        held.session.leaving.set()
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LIST_S):
                    while not held.has_ended and (held.requests or not held.opening.done()):
                        await asyncio.sleep(0.05)
        finally:
            held.opening.cancel()
            if held.session is not self._own:
                await held.session.aclose()
