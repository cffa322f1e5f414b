"""The calls that an agent makes through a gateway."""

from __future__ import annotations

import time
from collections.abc import Callable, MutableSequence
from typing import Any

from . import _frames as frames
from ._calls import Call, Received, attached_fields, call_fields, checked
from ._connection import Connection
from ._gateway_events import Event, Events
from ._identity import reroutes_eager
from ._lane import Lane
from ._message import (ANSWER_WANTED, AWAITED, EVENT_DELIVERED, EVENT_FAILED, EVENT_PART, EVENT_READY, EVENT_REPLY,
                       EAGER, LAST, MORE, PART, REPEATABLE, Error, closed, milliseconds, several_replies)
from ._options import Options, parent_cancelled, too_old_for_metadata

_GRACE_S = 1  # the gateway times a call, and knows more about it; after this much more, it is silent itself
_OLD = "this gateway is older than release 0.4.0, and does not support "


class Asking(Events):
    """A base of Gateway."""

    def __init__(self, options: dict[str, Any]) -> None:
        self._reroutes_eager = reroutes_eager()
        super().__init__(options)
        self._accept_s = (options.get("accept_timeout_ms") or 10000) / 1000
        self._most_joined = (options.get("max_memory") or 256 << 20) // 2
        self._asked: dict[int, Call] = {}  # by id, until the program can learn nothing more
        self._away: Error | None = None    # why the agent's name has no connection

    def wait(self, number: int, event: Event, wait_ms: int) -> int:
        with self._lock:
            if number not in self._asked:
                return -1
            call = self._asked[number]
            if not self._wait_for(lambda: call.inbox, wait_ms):
                return 0
            event.kind, event.value = call.inbox.popleft()
            if event.kind == EVENT_PART:
                self._credit(call, event.value.size)
            else:
                del self._asked[number]
            return 1

    def submit(self, to: str, data: Any, timeout: float | None, flags: int, conversation: Any, kind: int,
               options: Options | None, begun: MutableSequence[int] | None = None) -> int:
        self.check()
        fields = call_fields(to, "request" if flags & ANSWER_WANTED else "send", conversation, kind, options)
        if to.startswith("*") and flags & (ANSWER_WANTED | PART) == ANSWER_WANTED:
            raise several_replies()
        if flags & REPEATABLE:
            fields["repeatable"] = True
        if flags & EAGER:
            fields["eager"] = True
            if self._reroutes_eager:
                fields["reroute"] = True
        parent = None if options is None or options.parent is None else options.parent._message.call
        call = Call(next(self._ids), flags, fields, milliseconds(timeout))
        if options is not None and (options.attached or options.source is not None
                                    and options.source._message.has_attached):
            call.options = options
        if begun is not None:
            begun.append(call.id)
        return self._begin(call, checked(data), parent)

    def _begin(self, call: Call, data: Any, parent: Call | None = None) -> int:
        with self._lock:
            if self._is_closed:
                raise closed()
            if parent is not None and parent.is_cancelled:
                raise parent_cancelled("no")
            self._asked[call.id] = call
            self._counters["sent"] += "to" in call.fields
            if parent is not None and parent.number:
                call.fields["parent"] = parent.number
                self._start(call, data, parent.connection)
            elif (connection := self._connection_for(call)) is not None:
                self._start(call, data, connection)
            else:
                call.first, self._unsent[call.id] = bytes(data), call
                self._watch_call(call, call.began)
            return call.id

    def _connection_for(self, call: Call) -> Connection | None:
        if call.lane is None:
            return self._connector.current
        return call.lane.connection if call.lane.is_open else None

    def _start(self, call: Call, data: Any, connection: Connection) -> None:
        if "to" not in call.fields and not connection.is_recent:
            return self._report(call, EVENT_FAILED, Error(_OLD + "selectors"))
        fields = call.fields
        if call.options is not None:
            attached = attached_fields(call.options, connection.tenant)
            if connection.carries_metadata:
                fields = {**fields, **attached}
            elif "metadata" in attached or "for_user" in attached:
                return self._report(call, EVENT_FAILED, too_old_for_metadata("gateway"))
        call.connection, call.number = connection, connection.next_number()
        connection.calls[call.number] = call
        if call.lane is not None:
            call.lane.calls.add(call.id)
        if call.deadline is not None:
            fields["timeout_ms"] = milliseconds(call.deadline - time.monotonic())
        self._send(frames.CALL, call, data, not call.flags & MORE, fields)
        call.fields.pop("type", None)  # from now on those of the reply
        return None

    def _start_unsent(self) -> None:
        for call in list(self._unsent.values()):
            if call.id in self._unsent and (connection := self._connection_for(call)) is not None:
                del self._unsent[call.id]
                self._start(call, call.first, connection)
                call.first = b""
                self._unblock(call)

    def _watch_call(self, call: Call, now: float) -> None:
        away = self._away
        if call.id in self._unsent and call.lane is not None and call.lane.target() is not None:
            if call.deadline is not None and now >= call.deadline:
                self._give_up(call, Error("the call timed out behind earlier ones at the previous gateway", "timeout",
                                          "no", True))
        elif call.id in self._unsent and away is not None:
            until = call.began + max(self._accept_s, call.fields.get("wait_ms", 0) / 1000)
            if not away.retryable or now >= min(until, call.deadline or until):
                self._give_up(call, Error(str(away), away.reason, "no", away.retryable))
        elif call.deadline is not None and now >= call.deadline + _GRACE_S:
            self._give_up(call, Error("no answer from the gateway within the time limit", "timeout", "unknown", True))

    def write(self, number: int, data: Any, flags: int) -> bool | None:
        data = checked(data)
        with self._lock:
            call = self._asked.get(number)
            if call is not None and not self._has_room(call, data, flags):
                return None
            if call is None or not call.number:
                return False
            self._send(frames.PART, call, data, flags & LAST != 0)
            return True

    def cancel(self, number: int) -> None:
        with self._lock:
            call = self._asked.get(number)
            if call is not None:
                self._give_up(call, Error("the call was cancelled", "cancelled", "unknown" if call.number else "no"))

    def _give_up(self, call: Call, error: Error) -> None:
        if call.number or call.id in self._unsent:
            self._end(call, frames.CANCEL)
            call.inbox.clear()
            self._report(call, EVENT_FAILED, error)

    def _report(self, call: Call, kind: int, value: Any) -> None:
        if kind != EVENT_PART:
            self._end(call)
        if kind == EVENT_FAILED:
            value.retryable = value.retryable and (value.delivered == "no" or call.flags & REPEATABLE != 0)
            if call.flags & AWAITED or call.lane is None:
                self._counters["failed_" + value.reason.replace(" ", "_")] += 1
        if call.flags & AWAITED:
            call.inbox.append((kind, value))
            if len(call.inbox) == 1:
                self._emit(EVENT_READY, call)
        else:
            del self._asked[call.id]
            if call.lane is None:
                self._emit(kind, call, value)
        if call.lane is not None:
            if call.on_end is not None:
                call.on_end(value)
            call.lane.calls.discard(call.id)
            if not call.lane.is_open or len(self._connector.connections) > 1:
                self._connector.review()

    def _take_reply(self, call: Call, frame: frames.Frame) -> None:
        if "from" in frame.fields:
            call.fields.update({"from": frame.fields["from"], "type": frame.fields.get("type", 0),
                                "caller": frame.fields.get("caller")})
        data = frame.payload
        if not call.flags & ANSWER_WANTED:
            return self._report(call, EVENT_DELIVERED, None)
        if not call.flags & PART and (call.joined is not None or not frame.last):
            if not self._add(call, data, self._most_joined):
                return self._give_up(call, Error("the reply is too long; read it as a stream", "too large", "yes"))
            if not frame.last:
                return None
            data = memoryview(call.joined or b"")
        flags = PART if call.flags & PART and not frame.last else 0
        return self._report(call, EVENT_PART if flags else EVENT_REPLY, Received(self, call, flags, data))

    def post(self, to: str, data: Any, conversation: Any, kind: int, options: Options | None,
             lifetime: float | None) -> None:
        self.check()
        fields, data = call_fields(to, "post", conversation, kind, options), checked(data)
        if lifetime is not None:
            fields["lifetime_ms"] = milliseconds(lifetime)
        with self._lock:
            connection = self._connector.current
            if connection is not None and not connection.is_recent and (lifetime, conversation) != (None, None):
                raise Error(_OLD + "the 'lifetime' or 'conversation' option of post()")
            if connection is None and self._away is not None and self._away.reason == "denied":
                raise Error(str(self._away), "denied", "no", self._away.retryable)
            self._counters["sent"] += 1
            if connection is not None and connection.backlog < frames.MOST_PAYLOAD:
                connection.posts.append(connection.next_number())
                connection.send(frames.encode(frames.CALL, connection.posts[-1], fields, data, True))
            else:
                self._counters["dropped_unsent"] += 1
                self._warn("messages sent with post() are being dropped because no gateway is accepting them")

    # ---- Selectors.

    def _selector_call(self, fields: dict[str, Any], flags: int, timeout: float | None) -> Call:
        return Call(next(self._ids), ANSWER_WANTED | flags, fields, milliseconds(timeout))

    def _result(self, call: Call, data: bytes) -> bytes:
        self.check()
        self._begin(call, checked(data))
        return self._await_result(call)

    def _await_result(self, call: Call) -> bytes:
        event = Event()
        try:
            self.wait(call.id, event, -1)
        except BaseException:
            self.cancel(call.id)
            self.wait(call.id, event, 0)
            raise
        if event.kind == EVENT_FAILED:
            raise event.value
        return bytes(event.value)

    def _begin_on_lane(self, lane: Lane[Connection], mode: str, data: bytes,
                       on_end: Callable[[Any], None] | None = None, **fields: Any) -> None:
        """Starts a call of the SDK itself on the lane's present connection, ahead of the waiting calls."""
        assert lane.connection is not None
        call = self._selector_call({"mode": mode, **fields}, REPEATABLE, None)
        call.lane, call.on_end = lane, on_end
        self._asked[call.id] = call
        self._start(call, data, lane.connection)
