"""The subscriptions of an agent that uses a gateway. They follow the agent from one connection to the next."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Any

from . import _frames as frames
from ._calls import Call, checked
from ._connection import Connection
from ._gateway_asking import Asking
from ._lane import Lane
from ._message import AWAITED, REPEATABLE, Error, check_selectors, log

_WANT_AGAIN_S = 10
_SELECTORS_AT_ONCE = 10000
_GAP = "this agent's subscriptions were interrupted, so records and messages may have been lost"


class Subscribing(Asking):
    """A base of Gateway."""

    def __init__(self, options: dict[str, Any]) -> None:
        super().__init__(options)
        self._wanted: set[str] = set()
        self._changes = Lane(lambda: next(iter(self._connector.subscribers), None), self._want_again)
        self._restoring = 0                 # open calls that give `_wanted` to the lane's connection
        self._want_at: float | None = None  # when to repeat them after a failure
        self._is_interrupted = False

    def begin_want(self, adds: bool, selectors: Sequence[str], timeout: float | None) -> Callable[[], object]:
        check_selectors(selectors)
        if any(not selector or "\n" in selector for selector in selectors):
            raise Error("a selector must be one line, such as 'order.customer=4711'")
        if not selectors:
            return lambda: None
        self.check()
        data = checked("\n".join(selectors).encode())
        call = self._selector_call({"mode": "want" if adds else "unwant"}, AWAITED | REPEATABLE, timeout)

        def ended(outcome: Any) -> None:
            if not isinstance(outcome, Error):
                (self._wanted.update if adds else self._wanted.difference_update)(selectors)

        call.lane, call.on_end = self._changes, ended
        self._begin(call, data)
        return lambda: self._await_result(call)

    def is_subscribing(self, connection: Connection) -> bool:
        return connection.may_subscribe and (self._changes.connection is not connection or self._restoring != 0)

    def is_subscribed(self, connection: Connection) -> bool:
        return self._changes.connection is connection and not self._restoring and self._want_at is None

    def _start(self, call: Call, data: Any, connection: Connection) -> None:
        # During a move, an older connection would keep the subscription alive.
        if call.lane is self._changes and call.fields["mode"] == "unwant":
            for other in self._connector.subscribers[1:]:
                other.send(frames.encode(frames.CALL, other.next_number(), {"mode": "unwant"}, data, True))
        super()._start(call, data, connection)

    def _want_again(self) -> None:
        """A new connection has no selectors. Nobody waits for these calls."""
        self._want_at, wanted = None, sorted(self._wanted)
        for start in range(0, len(wanted), _SELECTORS_AT_ONCE):
            connection = self._changes.connection
            if connection is None or self._is_closed or self._connector.offers.is_leaving(connection):
                return
            self._restoring += 1
            self._begin_on_lane(self._changes, "want", "\n".join(wanted[start:start + _SELECTORS_AT_ONCE]).encode(),
                                self._restored)

    def _report_gap(self) -> None:
        """The warning is repeated when the gap ends, because only then can a program reload its state safely."""
        self._counters["subscription_gaps"] += 1
        self._is_interrupted = not any(map(self.is_subscribed, self._connector.subscribers))
        log.warning(_GAP)

    def _restored(self, outcome: Any) -> None:
        self._restoring -= 1
        if isinstance(outcome, Error) and self._want_at is None and not self._is_closed:
            self._want_at = time.monotonic() + _WANT_AGAIN_S
            if self._changes.connection in self._connector.subscribers:
                log.warning("the agent's selectors are not registered: %s", outcome)
        if self._is_interrupted and any(map(self.is_subscribed, self._connector.subscribers)):
            self._is_interrupted = False
            log.warning("%s; the subscriptions are in effect again", _GAP)
