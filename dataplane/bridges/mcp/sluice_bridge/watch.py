"""Decides whether a server lives. Each of its messages is a sign of life, and one that is quiet is asked for one. Many
servers answer nothing while a tool runs, so silence spares a server further calls early, and ends it late.

Times are counted in ticks, so that a bridge that has stood still does not blame its server."""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Iterator

from .link import Link
from .messages import Down, Refused

TICK_S = 1.0
ASK_AFTER = 2
SILENT_AFTER = 5
IDLE_LIMIT = 20
# For a server with a quota: when it is quiet, and at most during calls.
METERED_ASK_AFTER, METERED_ASK_EVERY = 300, 60


class Watch:
    """`ask` sends a request with this method. `methods`: harmless ones; a server may ignore them, so its silence
    means nothing until it has answered one. `proven`: it has answered the first. `work_limit`: of ticks for which it
    may be silent during a call. `probes_idle`: it is also asked when it has no work."""

    def __init__(self, link: Link, ask: Callable[[str], Awaitable[object]], methods: list[str], *, proven: bool,
                 work_limit: float, probes_idle: bool = True) -> None:
        self.trouble = ""  # why the server should get no further calls
        self._link, self._ask, self._methods, self._is_proven = link, ask, methods, proven
        self._work_limit, self._probes_idle = work_limit, probes_idle
        self._limit: float = IDLE_LIMIT
        self._calls = 0
        self._cancelled = self._cancelled_before_answer = 0  # calls on which the server may still work
        self._heard = link.heard
        self._asking: list[asyncio.Task[None]] = []
        self._unreachable = ""
        self._quiet = self._waited = self._unanswered = self._frozen = 0  # ticks; `waited`: those with a call
        self._since_asked = METERED_ASK_EVERY

    def another(self, link: Link, ask: Callable[[str], Awaitable[object]]) -> "Watch":
        """Returns a watch for a further session with the same server. Idle sessions cause no requests."""
        return Watch(link, ask, self._methods, proven=self._is_proven, work_limit=self._work_limit, probes_idle=False)

    @contextlib.contextmanager
    def call(self) -> Iterator[None]:
        self._calls += 1
        try:
            yield
        except (asyncio.CancelledError, GeneratorExit):
            self._cancelled += 1
            raise
        finally:
            self._calls -= 1

    @property
    def has_ended_at_first_request(self) -> bool:
        return not self._is_proven and self._link.end.done()

    async def run(self, on_tick: Callable[[], None]) -> str:
        """Returns why, when the link has ended."""
        try:
            if not self._is_proven:
                self._begin_asking()
            while not (await asyncio.wait({self._link.end}, timeout=TICK_S))[0]:
                self.tick()
                if not self._link.end.done():
                    on_tick()
            return self._link.end.result()
        finally:
            self.close()

    def tick(self) -> None:
        """Ends the link if the server is dead. Whoever does not use run() calls this, and at last close()."""
        self._count()
        if why := self._verdict():
            self._link.give_up(why)
        elif self._is_due():
            self._begin_asking()

    def close(self) -> None:
        self._stop_asking()

    @property
    def _has_work(self) -> bool:
        return self._calls > 0 or self._cancelled != self._cancelled_before_answer

    def _count(self) -> None:
        self._since_asked += 1
        if self._heard != self._link.heard:
            self._heard = self._link.heard
            self._quiet = self._waited = self._unanswered = self._frozen = 0
            if self._since_asked >= SILENT_AFTER:  # the request may be lost
                self._stop_asking()
            return
        self._quiet += 1
        self._waited = self._waited + 1 if self._calls or self._is_proven and self._has_work else 0
        self._unanswered = self._unanswered + 1 if self._asking else 0
        self._frozen = self._frozen + 1 if self._unanswered and self._link.is_frozen() else 0

    def _verdict(self) -> str | None:
        is_silent = self._is_proven and self._unanswered >= SILENT_AFTER
        if not self.trouble:  # a call that comes later is not what keeps the server busy
            self._limit = self._work_limit if self._has_work else IDLE_LIMIT
        self.trouble = self._unreachable or (f"the server has not answered for {SILENT_AFTER} s" if is_silent else "")
        if self._frozen >= SILENT_AFTER:
            return "the server hangs: a signal has stopped its process"
        if self._unreachable and (not self._calls or self._waited >= self._work_limit):
            return self._unreachable
        if is_silent and self._unanswered >= self._limit or not self._is_proven and self._waited >= self._work_limit:
            return f"the server hangs: it has sent nothing for {self._quiet} s"
        return None

    def _is_due(self) -> bool:
        if time.monotonic() < self._link.quiet_until:
            return False
        if self._asking:
            return not self._is_proven and len(self._asking) < len(self._methods) and self._unanswered >= SILENT_AFTER
        if not self._link.is_metered:
            return self._quiet >= ASK_AFTER - 1
        if self._unreachable or self._link.is_doubted:
            return self._since_asked >= (SILENT_AFTER if self._unreachable else ASK_AFTER)
        return (self._probes_idle and min(self._quiet, self._since_asked) >= METERED_ASK_AFTER
                or self._waited >= SILENT_AFTER and self._since_asked >= METERED_ASK_EVERY)

    def _begin_asking(self) -> None:
        self._since_asked = 0
        self._asking.append(asyncio.create_task(self._ask_for(self._methods[len(self._asking)])))

    def _stop_asking(self) -> None:
        for task in self._asking:
            if task is not asyncio.current_task():
                task.cancel()
        self._asking, self._unanswered = [], 0

    async def _ask_for(self, method: str) -> None:
        """An error is an answer, too."""
        cancelled = self._cancelled
        for _ in range(2):  # one connection may break by chance
            try:
                with contextlib.suppress(Refused):
                    await self._ask(method)
            except Down as error:
                why = str(error)
            else:
                why, self._methods, self._is_proven = "", [method], True
                self._cancelled_before_answer = cancelled
                break
        self._unreachable, self._link.is_doubted = why, False
        self._stop_asking()
