"""The calls that an agent gets through a gateway, and how it tells the gateway whether the program fetches them."""

from __future__ import annotations

import collections
import time
from collections.abc import Sequence
from typing import Any

from . import _frames as frames
from ._backlog import Backlog
from ._callers import Callers, fits
from ._calls import Call, Received, checked
from ._connection import TICK_S, Connection
from ._gateway_events import Events
from ._message import (ANSWER_WANTED, EVENT_CANCELLED, EVENT_MESSAGE, EVENT_READABLE, LAST, PART, Error, Message,
                       closed, log)
from ._trace_context import parse_context

_STALL_S = 1
_DEFAULT_SLOTS = 100  # for the backlog of a handler without a limit, which runs in the program's own threads
_REMEMBERED_BROADCASTS = 16384
# These fields of a call are kept.
_KEPT = ("from", "caller", "capability", "type", "priority", "movable", "mode", "traceparent", "tracestate", "job",
         "metadata", "user")


class Serving(Events):
    """A base of Gateway."""

    def __init__(self, options: dict[str, Any]) -> None:
        super().__init__(options)
        self._most_waiting = options.get("max_waiting") or 1000
        self._accepted: dict[int, Call] = {}     # by id, until they are handled
        self._unfetched: dict[int, Call] = {}    # those of them whose message is among the events
        self._pings: dict[Connection, int] = {}  # answered when the calls with lower ids are fetched
        self._idle_ticks = 0                     # for which the program has let messages wait
        self._backlog = Backlog(lambda call, data: self._hand_out(call, 0, data),
                                lambda capability: self._connector.offers.limit_of(capability) or _DEFAULT_SLOTS)
        self._backlog_room = (options.get("max_memory") or 256 << 20) // 4
        # Maps each recent broadcast to the start time of the connection that has delivered it.
        self._broadcasts: collections.OrderedDict[str, float] = collections.OrderedDict()
        self._has_handlers = False
        self._until: float | None = None         # after drain()

    def accept_parts(self) -> None:
        """Messages always begin with their first part."""

    def limit(self, capability: str | None, parallel: int) -> None:
        self.check()
        with self._lock:
            self._has_handlers = True
            self._connector.offers.limit(capability or "", parallel)

    def allow(self, capability: str | None, callers: Callers) -> None:
        self.check()
        with self._lock:
            self._connector.offers.allow(capability or "", callers)

    def is_from(self, message: Message, callers: tuple[str, ...]) -> bool:
        caller = message.caller
        return caller is not None and any(fits(one, caller, message._message.own_tenant) for one in callers)

    def serve(self, capability: str) -> None:
        if errors := self.serve_all([capability]):
            raise errors[capability]

    def serve_all(self, capabilities: Sequence[str]) -> dict[str, Error]:
        return self._connector.offers.add(capabilities)

    def _take_call(self, connection: Connection, frame: frames.Frame) -> None:
        if "start" in frame.fields:
            for step in range(frame.fields["count"]):
                if (copy := connection.copies.pop(frame.fields["start"] + step, None)) is not None:
                    self._accept(connection, copy._replace(call=frame.call + 2 * step))
                else:  # The agent has already taken this one over.
                    connection.send(frames.encode(frames.PART, frame.call + 2 * step, last=True))
        elif frame.call == 0 and not connection.has_released:
            connection.copies[frame.fields["queued"]] = frame
        else:
            self._accept(connection, frame)

    def _inherit_backlog(self, connection: Connection) -> None:
        """The gateway will not start the messages that have waited there."""
        copies, connection.copies, connection.has_released = connection.copies, {}, True
        for frame in copies.values():
            self._accept(connection, frame)

    def _inherit_earlier(self, connection: Connection, capability: str) -> None:
        """A capability moves before the name, and its new messages must not pass those at the old gateway."""
        for older in self._connector.connections:
            if older.began < connection.began:
                for key in [key for key, copy in older.copies.items() if copy.fields.get("capability") == capability]:
                    self._accept(older, older.copies.pop(key))

    def backlog_beside(self, connection: Connection | None) -> int:
        """Returns how many one-way messages the agent has that the gateway of this connection does not count."""
        if self._backlog.waiting_bytes >= self._backlog_room:  # Each further connection would add to it.
            return int(self._most_waiting)
        counts_own = connection is not None and not connection.has_released
        return sum(not call.flags and not (counts_own and call.connection is connection)
                   for call in self._accepted.values())

    def _report_backlog(self) -> None:
        for connection in self._connector.connections:
            count = self.backlog_beside(connection)
            if connection.hands_over and (count != connection.told_backlog or connection.has_released):
                connection.told_backlog = count
                connection.send(frames.encode(frames.ALIVE, 0, {"backlog": count}))

    def _is_duplicate(self, connection: Connection, fields: dict[str, Any]) -> bool:
        """During a move, a plaintext broadcast can arrive on two connections."""
        if len(self._broadcasts) >= _REMEMBERED_BROADCASTS:
            self._broadcasts.popitem(last=False)
        return self._broadcasts.setdefault(fields["from"] + fields["broadcast"], connection.began) != connection.began

    def _accept(self, connection: Connection, frame: frames.Frame) -> None:
        mode = frame.fields.get("mode", "request")
        if mode == "send" and "capability" in frame.fields and "broadcast" not in frame.fields:
            self._inherit_earlier(connection, frame.fields["capability"])
        fields = {name: frame.fields[name] for name in _KEPT if name in frame.fields}
        flags = ANSWER_WANTED if mode == "request" else 0
        call = Call(next(self._ids), flags, fields, frame.fields.get("timeout_ms", 0))
        call.is_complete, call.own_tenant = frame.last, connection.tenant
        if frame.call and (mode != "post" or connection.is_recent):
            call.connection, call.number, connection.calls[frame.call] = connection, frame.call, call
        if "broadcast" in frame.fields and self._is_duplicate(connection, frame.fields):
            self._end(call, frames.FAIL, {"duplicate": True})
        elif self._connector.offers.is_drained and frame.call or self._is_closed:
            self._counters["refused_closing"] += 1
            if mode == "send" and frame.last:
                self._counters["dropped_closing"] += 1
                self._warn("confirmed messages were dropped because the agent is closing")
            self._fail(call, Error("the agent is closing", "busy", "no", True))
        elif not call.number and frame.call and len(self._accepted) >= self._most_waiting:
            self._counters["dropped_full"] += 1
            self._warn("single datagrams are dropped, because the handlers cannot keep up")
        else:
            self._counters["received_unconfirmed" if mode == "post" else "received"] += 1
            self._accepted[call.id] = call
            self._credit(call, len(frame.payload))
            if not flags and frame.last and (not frame.call or self._backlog.is_ahead_of(call)):
                self._backlog.add(call, frame.payload)
            else:
                self._hand_out(call, flags | (0 if frame.last else PART), frame.payload)

    def _take_part(self, call: Call, data: memoryview, last: bool) -> None:
        call.is_complete = call.is_complete or last
        if call.joined is None:
            call.inbox.append((data, last))
            if len(call.inbox) == 1:
                self._emit(EVENT_READABLE, call)
        elif not self._add(call, data, frames.MOST_PAYLOAD):
            self._fail(call, Error("the handler accepts only non-streamed messages of at most 16 MiB", "too large"))
        elif last:
            self._hand_out(call, call.flags, memoryview(call.joined))

    def join(self, message: Message) -> None:
        with self._lock:
            call = message._message.call
            call.joined = bytearray(message.data)
            self._release(call)
            while call.inbox and call.error is None:
                self._take_part(call, *call.inbox.popleft())

    def read(self, message: Message, wait_ms: int) -> Message | None:
        with self._lock:
            call = message._message.call
            if not self._wait_for(lambda: call.inbox or call.error, wait_ms):
                return None
            if call.error is not None:
                raise call.error
            data, last = call.inbox.popleft()
            self._credit(call, len(data))
            return Message(Received(self, call, call.flags | PART | (LAST if last else 0), data))

    def reply(self, message: Message, data: Any, flags: int) -> bool | None:
        try:
            data = checked(data)
        except Error as error:
            error._is_from_output = True
            raise
        with self._lock:
            call = message._message.call
            if not self._has_room(call, data, flags):
                return None
            if not call.number:
                return False
            last = flags & (PART | LAST) != PART
            self._send(frames.PART, call, data, last)
            if last:
                self._end(call)
            return True

    def refuse(self, message: Message, text: str, code: int = 0) -> None:
        with self._lock:
            if message._message.id in self._accepted:
                self._counters["handler_failed"] += 1
                self._fail(message._message.call, Error(text, "refused", "yes", code=code))
            self._release(message._message.call)

    def requeue(self, message: Message) -> bool:
        call = message._message.call
        with self._lock:
            if call.id not in self._accepted or not call.fields.get("movable") or call.joined is not None:
                return False
            self._fail(call, Error("the handler is at its concurrency limit", "busy", "no", True))
            return True

    def done(self, call: Call) -> None:
        if self.is_ours():
            with self._lock:
                if call.flags & ANSWER_WANTED:
                    self._fail(call, Error("the agent has not answered", "refused", "yes"))
                else:
                    self._end(call, frames.PART)
                    self._fail(call, Error("the handler has already returned", "cancelled"))
                self._release(call)

    def _release(self, call: Call) -> None:
        """Notes that no handler runs for the call."""
        call.is_held = False
        self._confirm_cancel(call)

    def _confirm_cancel(self, call: Call) -> None:
        """Frees the slot of a cancelled call at the gateway, once its handler has returned or can no longer start."""
        if call.unconfirmed and call.error is not None and not call.is_held:
            call.connection.send(frames.encode(frames.FAIL, call.unconfirmed, {"reason": "cancelled"}))
            call.unconfirmed = 0

    def _fail(self, call: Call, error: Error) -> None:
        """The end of a call to this agent. Tells the sender, if it still waits."""
        if call.number:
            fields = {"reason": error.reason, "detail": str(error), "delivered": error.delivered,
                      "retryable": error.retryable}
            self._end(call, frames.FAIL, {**fields, "code": error.code} if error.code else fields)
        self._unfetched.pop(call.id, None)
        call.error = call.error or error
        call.inbox.clear()
        self._confirm_cancel(call)
        if not call.flags:
            self._backlog.finish(call)
        if self._accepted.pop(call.id, None) is not None and self._until is not None:
            self._signal()

    def _abandon(self, call: Call, error: Error) -> None:
        """Nobody waits for a call to this agent any longer. A whole message that wants no reply is still handled."""
        self._end(call)
        if call.flags & ANSWER_WANTED or not call.is_complete:
            call.is_cancelled = True
            self._fail(call, error)
            if self._wake is None:  # all threads of the program may hang in handlers
                self._events = collections.deque(event for event in self._events if event[1] != call.id)
            self._emit(EVENT_CANCELLED, call)

    def _count_confirmed(self) -> tuple[int, int]:
        """Returns how many confirmed messages wait for a handler, and how many are in one."""
        sends = [call for call in self._accepted.values() if call.fields.get("mode") == "send"]
        running = sum(call.is_held for call in sends)
        return len(sends) - running + sum(len(one.copies) for one in self._connector.connections), running

    def report_unhandled(self) -> None:
        with self._lock:
            waiting, running = self._count_confirmed()
        if waiting or running:
            log.warning("the program is exiting without closing the agent %s; confirmed messages dropped: %d; "
                        "handlers interrupted: %d", self._connector.name, waiting, running)

    def _give_back(self) -> None:
        """Ends all calls to this agent; those that the program has not seen can go to other members."""
        self._connector.offers.is_drained = True
        self._backlog.clear()
        lost = self._count_confirmed()[0]
        for connection in self._connector.connections:
            connection.copies.clear()
        if lost:
            self._counters["dropped_closing"] += lost
            log.warning("confirmed messages dropped because the agent was closed before it handled them: %d", lost)
        for call in list(self._accepted.values()):
            if call.id in self._unfetched:
                self._fail(call, Error("the agent is closing", "busy", "no", True))
            else:
                self._fail(call, Error("the agent was closed before its handler had finished", "refused", "yes"))
                call.error, call.is_cancelled = closed(), True
                self._emit(EVENT_CANCELLED, call)
        self._signal()

    # ---- A program that is stuck.

    def _hand_out(self, call: Call, flags: int, data: memoryview) -> None:
        self._unfetched[call.id] = call
        received = Received(self, call, flags, data)
        if "traceparent" in call.fields:
            received.context = parse_context(call.fields["traceparent"], call.fields.get("tracestate"))
        if "metadata" in call.fields or "user" in call.fields:
            received.attach(call.fields.get("metadata", ""), call.fields.get("user"))
        self._emit(EVENT_MESSAGE, call, received)

    def _fetch(self, call: Call) -> bool:
        """Returns whether the program gets the message."""
        if self._unfetched.pop(call.id, None) is None:
            return False
        if call.deadline is not None and call.fields.get("mode") == "post" and time.monotonic() >= call.deadline:
            self._counters["dropped_expired"] += 1
            self.done(call)
            return False
        call.is_held = True
        return True

    def _answer_pings(self) -> None:
        oldest = next(iter(self._unfetched), None)
        for connection, mark in list(self._pings.items()) if not self._is_stalled() else ():
            if oldest is None or oldest > mark:
                del self._pings[connection]
                connection.signal("pong")

    def _is_stalled(self) -> bool:
        return self._idle_ticks * TICK_S > _STALL_S

    def _watch_program(self) -> None:
        if not self._is_stalled():
            self._idle_ticks = self._idle_ticks + 1 if self._unfetched else 0
        if self._is_stalled():
            for call in list(self._unfetched.values()):
                if call.fields.get("movable") and call.joined is None:
                    self._end(call, frames.FAIL, {"reason": "busy", "detail": "the agent's program is stuck",
                                                  "delivered": "no", "retryable": True, "stalled": True})
                    self._abandon(call, Error("the request was returned to its sender", "cancelled"))
        elif self._pings:
            self._answer_pings()
