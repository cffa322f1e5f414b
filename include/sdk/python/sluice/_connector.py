"""Keeps an agent connected to one of its gateways, and moves it when that stops. It has a thread of its own, like the C
library, so that the agent stays alive while the program's threads are busy."""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import functools
import itertools
import os
import random
import ssl
import threading
import time
import weakref
from collections.abc import Coroutine, Sequence
from typing import Any, Protocol

from . import _frames as frames
from ._connection import TICK_S, Connection, is_replaced
from ._credentials import Credentials
from ._departure import Situation, State, next_state
from ._message import Error
from ._move_schedule import MoveSchedule
from ._offers import Offers
from ._threads import Threads

_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 0.1, 10
_STAND_IN_AGAIN_S = 2
_BUSY_S = 4  # A stopping gateway waits a second longer for the signal `moved`.
_STAY_S = 10  # at a gateway, before the agent tries to return to its first one
_OFFER_S = 3  # how long an old connection keeps its capabilities while the new one has no answer to its offer


@functools.lru_cache(maxsize=1)
def _tls_for(trust_store: tuple[tuple[str, int], ...]) -> ssl.SSLContext:
    return ssl.create_default_context()


def _default_tls() -> ssl.SSLContext:
    """A context takes a megabyte, so agents share one until the trusted certificates change."""
    paths = ssl.get_default_verify_paths()
    return _tls_for(tuple((path, os.stat(path).st_ctime_ns) for path in (paths.cafile, paths.capath) if path))


async def _cancel_all(tasks: set[asyncio.Task[Any]]) -> None:
    """Repeats the cancellation, because asyncio.wait_for() ignores one that coincides with its result."""
    while running := [task for task in tasks if not task.done()]:
        for task in running:
            task.cancel()
        await asyncio.wait(running, timeout=TICK_S)


class Owner(Protocol):
    """The connector's thread calls these with the lock."""

    def connected(self, connection: Connection) -> None: ...
    def disconnected(self, connection: Connection | None, why: Error) -> None: ...
    def received(self, connection: Connection, frame: frames.Frame) -> None: ...
    def tick(self) -> None: ...
    def may_return(self) -> bool: ...
    def is_subscribing(self, connection: Connection) -> bool: ...
    def is_subscribed(self, connection: Connection) -> bool: ...
    def backlog_beside(self, connection: Connection | None) -> int: ...

    def steer(self) -> None:
        """`current` or `subscribers` may have changed."""

    def exiting(self) -> None:
        """The program's own thread calls this, without the lock."""

    def report_unhandled(self) -> None:
        """The program's own thread calls this last, without the lock."""


class _Loop(asyncio.SelectorEventLoop):
    """Looks names up also after the program's main thread has returned."""

    def run_in_executor(self, executor: Any, function: Any, *arguments: Any) -> Any:
        return super().run_in_executor(executor or Threads(1), function, *arguments)


class Connector:
    """The attributes and review() need the lock."""

    def __init__(self, file: Any, options: dict[str, Any], owner: Owner, lock: threading.Condition) -> None:
        self._owner, self._lock = owner, lock
        self.credentials = Credentials(file, options)
        self.offers = Offers(lock)
        self.name, self.id = self.credentials.name or "", ""  # whole once a gateway has registered the agent
        self.connections: list[Connection] = []
        self.current: Connection | None = None  # on which calls begin
        self.subscribers: list[Connection] = []  # those that may subscribe, the best one first
        self.pid = os.getpid()
        self._tls = options.get("ssl") or _default_tls()
        self._open_s = (options.get("open_timeout_ms") or 5000) / 1000
        self._parallel = options.get("max_waiting") or 1000
        self._has_opened = self._is_closing = False
        self._failure: BaseException | None = None  # of open()
        self._seek_at: float | None = 0.0           # when to look for a stand-in; None: it is looking
        self._lost_stand_in = False
        self._retire_by = 0.0
        self._moves = MoveSchedule()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._loop = _Loop()
        self._task = self._loop.create_task(self._run())
        self._news: asyncio.Event  # of the file
        self._gone: asyncio.Event  # set while there is no connection
        self._thread = threading.Thread(target=self._main, name="sluice-gateway", daemon=True)

    def open(self) -> None:
        self._thread.start()
        _open.add(self)
        try:
            with self._lock:
                while not self._lock.wait_for(lambda: self._has_opened or self._failure is not None, TICK_S):
                    pass  # on Windows, Ctrl-C does not end a wait
            if self._failure is not None:
                raise self._failure
        except BaseException:
            if self._failure is None:
                self.close(0)
            self.join(0)
            raise

    def close(self, seconds: float) -> None:
        """The thread takes at most so long to send what is left."""
        def finish() -> None:
            if not self._task.done():  # After an earlier close(), nothing would run a new task.
                self._spawn(self._finish(seconds))

        self._is_closing = True
        self.call_soon(finish)

    def join(self, seconds: float) -> None:
        self._thread.join(seconds + 1)

    def call_soon(self, function: Any) -> None:
        """In the connector's thread. Needs no lock, and may be called in a signal handler."""
        with contextlib.suppress(RuntimeError):  # the thread has ended
            self._loop.call_soon_threadsafe(function)

    def _main(self) -> None:
        try:
            self._loop.run_until_complete(self._task)
        except asyncio.CancelledError:
            pass
        except Exception as error:
            with self._lock:
                self._failure = error
                self._lock.notify_all()
        finally:
            self._loop.run_until_complete(self._clean_up())
            self._loop.close()

    def _spawn(self, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        task = self._loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _finish(self, seconds: float) -> None:
        with self._lock:
            for connection in self.connections:
                connection.end()
            self.review()
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(self._gone.wait(), seconds)
        await _cancel_all({self._task})

    async def _clean_up(self) -> None:
        await _cancel_all(self._tasks)
        await asyncio.sleep(0)  # closes the sockets

    # ---- The connection with the agent's own name.

    async def _run(self) -> None:
        self._news, self._gone = asyncio.Event(), asyncio.Event()
        self._gone.set()
        self._spawn(self._tick())
        self._spawn(self._follow_service())
        pause, first, url = _FIRST_PAUSE_S, time.monotonic(), ""
        for turn in itertools.count(1):
            urls, began = self.credentials.urls, time.monotonic()
            url = self._next_url(url)
            try:
                connection = await self._connect_named(url)
            except Error as error:
                why = error
                with self._lock:
                    self._owner.disconnected(None, why)
            else:
                url = connection.url
                self._add(connection)
                talk = self._spawn(self._talk(connection))
                await connection.name_is_free.wait()
                if connection.is_handed_over and not self._is_closing:  # Senders are waiting for the name.
                    pause = _FIRST_PAUSE_S
                    continue
                why = await talk
                if time.monotonic() - began > self._open_s or connection.is_stopping:
                    pause = _FIRST_PAUSE_S
            if self._is_closing:
                await asyncio.Event().wait()  # until a stand-in has sent all, too
            is_late = turn >= len(urls) and time.monotonic() - first >= self._open_s
            if not self._has_opened and (is_late or not why.retryable):
                raise why
            if is_replaced(why):
                pause = _LONGEST_PAUSE_S / 2
            self._news.clear()
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._news.wait(), random.uniform(pause, 2 * pause))
            if turn % len(urls) == 0:
                pause = min(2 * pause, _LONGEST_PAUSE_S / 2, _LONGEST_PAUSE_S if self._has_opened else 0.4)
            self.credentials.look(at_once=True)

    def _next_url(self, last: str) -> str:
        """The name follows its stand-in. Otherwise, the gateways take turns."""
        urls, stand_in = self.credentials.urls, self.current
        if stand_in is not None and not stand_in.is_stopping and stand_in.url in urls and stand_in.url != last:
            return stand_in.url
        return urls[(urls.index(last) + 1) % len(urls) if last in urls else 0]

    async def _connect_named(self, url: str) -> Connection:
        """Avoids a gateway that is out of service. An open agent must leave it by a move, because the gateway may
        already have confirmed messages. Raises Error."""
        stand_in = self.current
        is_choosy = stand_in is not None and not stand_in.is_out_of_service and not stand_in.is_stopping
        connection = await self._connect(url, False, 0 if is_choosy else None)
        others = [other for other in self.credentials.urls if other != url]
        if not connection.is_out_of_service or not others or self._has_opened:
            return connection
        await connection.close()
        return await self._connect_first(others, False, 0) or await self._connect(url, False)

    async def _connect_first(self, urls: Sequence[str], is_stand_in: bool,
                             min_service_s: int | None = None) -> Connection | None:
        for url in urls:
            with contextlib.suppress(Error):
                return await self._connect(url, is_stand_in, min_service_s)
        return None

    async def _connect(self, url: str, is_stand_in: bool, min_service_s: int | None = None) -> Connection:
        """Raises Error."""
        hello: dict[str, Any] = {"parallel": self._parallel, "confirms_cancel": True}
        if self.name and not is_stand_in:  # also the one that the first gateway has chosen: the agent keeps its id
            hello["instance"] = self.name.rpartition("/")[2]
        if is_stand_in:
            hello["stands_in_for"] = self.name
        if self.current is not None:
            hello["takes_over"] = True
        if min_service_s is not None:
            hello["min_service_s"] = min_service_s
        with self._lock:
            if backlog := self._owner.backlog_beside(None):
                hello["backlog"] = backlog
        refusals = []
        for pass_ in self.credentials.passes():
            connection = Connection(url, pass_, is_stand_in, self._lock)
            try:
                await connection.open(hello, self._tls, self._open_s)
                await self._check_name(connection)
            except Error as error:
                if error.retryable:
                    raise
                refusals.append((pass_, error))
            else:
                for refusal in refusals:
                    self.credentials.refused(*refusal)
                self.credentials.accepted(pass_)
                return connection
        raise refusals[0][1]

    async def _check_name(self, connection: Connection) -> None:
        if "/" in self.name and self.name.rpartition("/")[0] != connection.name.rpartition("/")[0]:
            await connection.close()
            raise Error(f"the pass is not for the name '{self.name}', but for names such as '{connection.name}'")

    def _add(self, connection: Connection) -> None:
        with self._lock:
            if not connection.is_stand_in:
                self.name, self.id, self._has_opened = connection.name, connection.id, True
            self._retire_by = time.monotonic() + _OFFER_S
            if connection.is_out_of_service:
                self._moves.restart()
            self.connections.append(connection)
            self._gone.clear()
            if self._is_closing:
                connection.end()
            self.offers.connected(connection)
            self.review()
            self._owner.connected(connection)
            self._lock.notify_all()

    async def _talk(self, connection: Connection) -> Error:
        try:
            why = await connection.talk(self._received)
            with self._lock:
                connection.is_ending = True
                self.connections.remove(connection)
                self.offers.forget(connection)
                self.credentials.forget(connection)
                if connection.is_stand_in and not connection.is_retiring and self._seek_at is not None:
                    self._seek_at, self._lost_stand_in = 0.0, True
                self.review()
                self._owner.disconnected(connection, why)
            return why
        finally:
            await connection.close()
            if not self.connections:
                self._gone.set()

    def _received(self, connection: Connection, frame: frames.Frame) -> None:
        if frame.call in connection.calls or frame.kind == frames.CALL:
            self._owner.received(connection, frame)
            return
        if frame.kind == frames.ALIVE:
            if "out_of_service" in frame.fields:
                connection.is_out_of_service = bool(frame.fields["out_of_service"])
                connection.is_router_down = connection.is_out_of_service and (
                    connection.is_router_down or not frame.fields.get("stopping"))
                self._moves.restart()
            elif frame.fields.get("handed_over"):
                connection.is_handed_over = True
            elif frame.fields.get("stopping") and not connection.is_stopping:
                connection.is_stopping = True
                self._seek_at = None if self._seek_at is None else 0.0
            if frame.fields.get("renew"):
                self.credentials.urged(connection, frame.fields.get("warning"))
            elif "warning" in frame.fields:
                self.credentials.warn_now(frame.fields["warning"])
        elif frame.kind in (frames.READY, frames.FAIL):
            if self.credentials.answered(connection, frame):
                self.offers.try_again(connection)
            else:
                self.offers.answered(connection, frame)
        self.review()
        self._owner.received(connection, frame)

    async def _tick(self) -> None:
        while True:
            await asyncio.sleep(TICK_S)
            if self.credentials.look():
                self._news.set()
            with self._lock:
                for connection in self.connections:
                    self.credentials.renew(connection)
                self.offers.tick()
                self.review()
                self._owner.tick()

    # ---- A gateway that stops.

    def review(self) -> None:
        """Chooses the connection for new calls, and takes the next step in retiring the others."""
        best = self._choose()
        is_leaving = best is not None and (best.is_stopping or best.is_retiring)
        if best is not None and is_leaving and self._seek_at is not None and time.monotonic() >= self._seek_at and \
                not self._is_closing:
            self._seek_at = None
            self.call_soon(lambda url=best.url: self._spawn(self._seek_stand_in(url)))
        if best is None or is_leaving:
            may_retire = self._seek_at is not None
        else:
            may_retire = self.offers.is_settled(best) or time.monotonic() >= self._retire_by
        for connection in self.connections:
            if connection.is_retiring or may_retire and (connection.is_stopping or connection is not best):
                while not connection.is_ending and self._depart(connection):
                    self._choose()

    def _depart(self, connection: Connection) -> bool:
        """Takes the next step in leaving a connection, and returns whether there was one."""
        best, before = self.current, connection.state
        successor = best if best is not None and best is not connection and not best.is_retiring else None
        state = connection.state = next_state(before, Situation(
            is_successor_subscribing=successor is not None and self._owner.is_subscribing(successor),
            can_hand_over=successor is not None and successor.hands_over and connection.hands_over,
            is_confirmed=self.offers.is_settled(connection) if before is State.DRAINING else connection.is_handed_over,
            is_idle=connection.is_idle(),
            awaits_name=successor is not None and successor.is_stand_in and not connection.is_stand_in))
        if state is before:
            return False
        if before is State.RETIRING:
            connection.is_covered = successor is not None and self._owner.is_subscribed(successor)
        if state is State.RETIRING:
            connection.signal("moved")
        elif state is State.HANDING_OVER:
            connection.signal("hand_over")
        elif state is State.DRAINING:
            self.offers.leave(connection)
        elif state is State.RELEASED:
            self.call_soon(connection.name_is_free.set)
        elif state is State.CLOSED:
            connection.end()
        return True

    def _choose(self) -> Connection | None:
        """Prefers a named connection that is staying, and otherwise the newest one."""
        usable = [one for one in reversed(self.connections) if not one.is_ending and one.state < State.RELEASED]
        usable.sort(key=lambda one: (one.is_retiring, one.is_stopping or one.is_stand_in))
        self.current = usable[0] if usable else None
        self.subscribers = [connection for connection in usable if connection.may_subscribe]
        self._owner.steer()
        return self.current

    async def _connect_stand_in(self, urls: Sequence[str]) -> Connection | None:
        """All clients of a gateway move together, so the next gateway may be busy for a moment."""
        until = time.monotonic() + _BUSY_S
        while True:
            reasons = set()
            for url in urls:
                try:
                    return await self._connect(url, True)
                except Error as error:
                    reasons.add(error.reason)
            if "busy" not in reasons or time.monotonic() >= until:
                return None
            await asyncio.sleep(random.uniform(_FIRST_PAUSE_S, 2 * _FIRST_PAUSE_S))

    async def _seek_stand_in(self, stopping: str) -> None:
        try:
            if self._lost_stand_in:  # Its gateway may accept and drop every connection.
                self._lost_stand_in = False
                await asyncio.sleep(TICK_S)
            urls = sorted(self.credentials.urls, key=lambda url: url == stopping)
            if connection := await self._connect_stand_in(urls):
                self._add(connection)
                self._spawn(self._talk(connection))
        finally:
            with self._lock:
                self._seek_at = time.monotonic() + _STAND_IN_AGAIN_S
                self.review()

    # ---- A gateway that is out of service, or is not the first one.

    def _better_urls(self, connection: Connection) -> Sequence[str]:
        urls = self.credentials.urls
        if connection is not self.current or connection.is_stopping or self._is_closing or self.offers.is_drained:
            return []
        if connection.is_out_of_service:  # Its own URL may be that of a load balancer.
            return sorted(urls, key=lambda url: url == connection.url)
        stays = connection.url == urls[0] or connection.is_stand_in or not self._owner.may_return()
        return [] if stays or time.monotonic() < connection.began + _STAY_S else urls[:1]

    async def _follow_service(self) -> None:
        """Moves the agent as if its gateway were stopping, but only once a better gateway has accepted it."""
        while True:
            await asyncio.sleep(TICK_S)
            with self._lock:
                old = self.current
                if old is None or not (urls := self._better_urls(old)) or not self._moves.take_attempt():
                    continue
            new = await self._connect_first(urls, True, 0 if old.is_out_of_service else self._moves.failback_s())
            if new is None:
                continue
            with self._lock:
                if new.url in self._better_urls(old) and (old.is_out_of_service or new.allows_failback):
                    if not old.is_out_of_service:
                        self._moves.note_return()
                    old.is_stopping = True
                    self._add(new)
                    self._spawn(self._talk(new))
                    continue
            await new.close()


_open: weakref.WeakSet[Connector] = weakref.WeakSet()


@atexit.register
def _flush() -> None:
    """Lets what a program has sent leave, if it ends without close(). The agents stay open for later exit handlers."""
    connectors = [one for one in list(_open) if one.pid == os.getpid() and one._thread.is_alive()]
    for connector in connectors:
        connector._owner.exiting()
    until = time.monotonic() + 1
    for connector in connectors:
        while connector._thread.is_alive() and time.monotonic() < until and \
                not all(connection.is_flushed for connection in connector.connections):
            time.sleep(0.005)
    for connector in connectors:
        connector._owner.report_unhandled()
