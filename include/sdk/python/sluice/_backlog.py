"""Schedules the one-way messages that a gateway has left to its client."""

from __future__ import annotations

import collections
from collections.abc import Callable

from ._calls import Call

_Key = tuple[str, object]


class Backlog:
    """Gives a handler only as many messages as it has slots, so that requests need not wait behind all of them."""

    def __init__(self, start: Callable[[Call, memoryview], None], limit_of: Callable[[str], int]) -> None:
        self._start, self._limit_of = start, limit_of
        self._waiting: dict[_Key, collections.deque[tuple[Call, memoryview]]] = {}
        self._running: dict[_Key, set[int]] = {}
        self.waiting_bytes = 0

    def is_ahead_of(self, call: Call) -> bool:
        """Whether a message from a new connection must be added, too, to keep its order."""
        return bool(self._waiting and self._waiting.get(_key_of(call)))

    def add(self, call: Call, data: memoryview) -> None:
        self._waiting.setdefault(_key_of(call), collections.deque()).append((call, data))
        self.waiting_bytes += len(data)
        self._fill(_key_of(call))

    def finish(self, call: Call) -> None:
        if self._running and (key := _key_of(call)) in self._running:
            self._running[key].discard(call.id)
            self._fill(key)

    def clear(self) -> None:
        self._waiting.clear()
        self._running.clear()
        self.waiting_bytes = 0

    def _fill(self, key: _Key) -> None:
        waiting, running = self._waiting[key], self._running.setdefault(key, set())
        while waiting and len(running) < self._limit_of(key[0]):
            call, data = waiting.popleft()
            self.waiting_bytes -= len(data)
            running.add(call.id)
            self._start(call, data)
        if not running:
            del self._waiting[key], self._running[key]


def _key_of(call: Call) -> _Key:
    return call.fields.get("capability", ""), call.fields.get("priority")
