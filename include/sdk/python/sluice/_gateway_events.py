"""What asking and answering through a gateway share: the lock that guards all, events, and credit."""

from __future__ import annotations

import collections
import contextlib
import itertools
import os
import threading
import time
from collections.abc import Callable
from typing import Any

from . import _frames as frames
from ._calls import Call
from ._connector import Connector
from ._message import DONT_WAIT, EVENT_DELIVERED, EVENT_ROOM, EVENT_WRITABLE, LAST, forked, log

_COUNTERS = ("sent", "received", "received_unconfirmed", "handler_failed", "refused_closing", "dropped_full",
             "dropped_unsent", "dropped_expired", "dropped_records", "dropped_closing", "subscription_gaps",
             "reconnects",
             *(f"failed_{reason}" for reason in ("unreachable", "refused", "busy", "timeout", "lost_contact",
                                                 "restarted", "too_large", "cancelled", "denied")))


class Event:
    kind = id = 0
    value: Any = None


class Events:
    """A base of Gateway."""

    _connector: Connector

    def __init__(self, options: dict[str, Any]) -> None:
        self._lock = threading.Condition()
        self._ids = itertools.count(1)
        self._unsent: dict[int, Call] = {}  # own calls that wait for a connection
        self._events: collections.deque[tuple[int, int, Any]] = collections.deque()
        self._wake: Callable[[], Any] | None = None
        self._is_woken = False
        self._counters = collections.Counter(dict.fromkeys(_COUNTERS, 0))
        self._is_closed = False
        self._warn_after = 0.0

    def is_ours(self) -> bool:
        return os.getpid() == self._connector.pid

    def check(self) -> None:
        if not self.is_ours():
            raise forked()

    def _signal(self) -> None:
        self._lock.notify_all()
        if self._wake is not None and not self._is_woken:
            self._is_woken = True
            with contextlib.suppress(RuntimeError):  # the loop has ended; the agent's next one begins by reading
                self._wake()

    def _emit(self, kind: int, call: Call, value: Any = None) -> None:
        if value is not None or kind == EVENT_DELIVERED or self._wake is not None:  # threads need no hints
            self._events.append((kind, call.id, value))
        self._signal()

    def _wait_for(self, condition: Callable[[], Any], wait_ms: int) -> Any:
        return condition() or wait_ms != 0 and self._lock.wait_for(condition, None if wait_ms < 0 else wait_ms / 1000)

    def _send(self, kind: int, call: Call, data: Any, last: bool, fields: dict[str, Any] | None = None) -> None:
        call.credit -= frames.cost(len(data))
        call.connection.send(frames.encode(kind, call.number, fields, data, last))

    def _credit(self, call: Call, size: int) -> None:
        """The program has read a part."""
        call.owed += frames.cost(size)
        if call.owed >= frames.FIRST_CREDIT // 4 and call.number and not call.is_complete:
            call.connection.send(frames.encode(frames.CREDIT, call.number, {"bytes": call.owed}))
            call.owed = 0

    def _has_room(self, call: Call, data: Any, flags: int) -> bool:
        """Also true if the call has ended."""
        def has_room() -> bool:
            is_free = flags & LAST and not data
            return call.id not in self._unsent and bool(call.credit > 0 or is_free or not call.number)

        call.is_blocked = not self._wait_for(has_room, 0 if flags & DONT_WAIT else -1)
        return not call.is_blocked

    def _unblock(self, call: Call) -> None:
        if call.is_blocked:
            call.is_blocked = False
            self._emit(EVENT_WRITABLE if "to" in call.fields else EVENT_ROOM, call)
        self._lock.notify_all()

    def _end(self, call: Call, kind: int = 0, fields: dict[str, Any] | None = None) -> None:
        """Takes the call off the connection, with a last frame of this kind."""
        if call.number:
            if kind:
                call.connection.send(frames.encode(kind, call.number, fields, last=kind == frames.PART))
            del call.connection.calls[call.number]
            call.number = 0
            if call.connection.is_retiring:
                self._connector.review()
        self._unsent.pop(call.id, None)
        self._unblock(call)

    def _add(self, call: Call, data: memoryview, most: int) -> bool:
        if call.joined is None:
            call.joined = bytearray()
        call.joined += data
        self._credit(call, len(data))
        return len(call.joined) <= most

    def _warn(self, text: str) -> None:
        if time.monotonic() >= self._warn_after:
            self._warn_after = time.monotonic() + 5
            log.warning("%s", text)
