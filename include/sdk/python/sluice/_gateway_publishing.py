"""The records that an agent publishes through a gateway. Queued records travel in batches, which grow while the gateway
has not answered the earlier ones."""

from __future__ import annotations

import collections
import contextlib
import json
from collections.abc import Callable
from typing import Any

from . import _frames as frames
from ._calls import Call, checked
from ._connection import Connection
from ._gateway_asking import Asking
from ._message import AWAITED, EVENT_FAILED, REPEATABLE, Error, Recipients, closed
from ._trace_context import TraceContext

_BATCH_RECORDS, _BATCH_BYTES = 1000, 1 << 20
_OPEN_BATCHES = 2


class Publishing(Asking):
    """A base of Gateway."""

    def __init__(self, options: dict[str, Any]) -> None:
        super().__init__(options)
        self._queue_room = (options.get("max_memory") or 256 << 20) // 4
        self._queued: collections.deque[bytes] = collections.deque()
        self._batches: dict[int, tuple[int, int]] = {}  # the records and bytes of each open call
        # So many records have been queued, answered by a gateway, and accounted for by a flush or as unconfirmed.
        self._total = self._answered = self._settled = 0
        self._carrier: Connection | None = None  # has the answered records that are not settled
        self._unconfirmed = 0

    def affected(self, record: bytes, timeout: float | None) -> Recipients:
        call = self._selector_call({"mode": "affected"}, AWAITED | REPEATABLE, timeout)
        return _recipients(self._result(call, record))

    def begin_publish(self, record: bytes, payload: bytes, timeout: float | None,
                      context: TraceContext | None) -> Callable[[], Recipients]:
        call = self._selector_call({"mode": "publish"}, AWAITED, timeout)
        if payload != record:
            call.fields["record_bytes"], record = len(record), record + payload
        if context is not None:
            call.fields.update(context.fields())
        self._begin_behind_queue(call, checked(record))
        return lambda: _recipients(self._await_result(call))

    def enqueue(self, record: bytes, payload: bytes, context: TraceContext | None) -> None:
        self.check()
        fields = record, payload, "\n".join(context.fields().values()).encode() if context else b""
        entry = b"".join([len(field).to_bytes(4, "big") + field for field in fields])
        checked(entry)
        with self._lock:
            if self._is_closed:
                raise closed()
            if len(entry) > self._queue_room and self._batches:
                self._drop_records(1, "the gateway does not accept them quickly enough")
                return
            self._queue_room -= len(entry)
            self._queued.append(entry)
            self._total += 1
            if len(self._batches) < _OPEN_BATCHES:
                self._send_batch()

    def flush(self, timeout: float | None) -> int:
        call = self._selector_call({"mode": "flush"}, AWAITED | REPEATABLE, timeout)
        with self._lock:
            mark = self._total
            self._begin_behind_queue(call, b"")
        at_gateway = int(self._await_result(call))
        with self._lock:
            self._note_carrier(call.connection)
            self._settled = max(self._settled, mark)
            count, self._unconfirmed = self._unconfirmed + at_gateway, 0
        return count

    def _flush_before_close(self, seconds: float) -> None:
        if self._settled < self._total:
            with contextlib.suppress(Error):
                if count := self.flush(seconds):
                    self._warn(f"{count} deliveries of published records were dropped or not confirmed")

    def _begin_behind_queue(self, call: Call, data: Any) -> None:
        self.check()
        with self._lock:
            while self._queued:
                self._send_batch()
            self._begin(call, data)

    def _send_batch(self) -> None:
        batch, records = bytearray(self._queued.popleft()), 1
        while self._queued and records < _BATCH_RECORDS and len(batch) + len(self._queued[0]) <= _BATCH_BYTES:
            batch += self._queued.popleft()
            records += 1
        call = self._selector_call({"mode": "enqueue"}, 0, None)
        self._batches[call.id] = records, len(batch)
        self._begin(call, batch)

    def _report(self, call: Call, kind: int, value: Any) -> None:
        if call.id not in self._batches:
            super()._report(call, kind, value)
            return
        records, size = self._batches.pop(call.id)
        self._queue_room += size
        self._end(call)
        del self._asked[call.id]
        self._note_carrier(call.connection)
        self._answered += records
        if kind == EVENT_FAILED:
            self._settled += records
            self._drop_records(records, str(value))
        elif problem := bytes(value).decode(errors="replace"):
            self._warn(f"a queued record was dropped: {problem}")
        if self._queued and len(self._batches) < _OPEN_BATCHES and not self._is_closed:
            self._send_batch()

    def _note_carrier(self, connection: Connection | None) -> None:
        """A flush confirms only the records of its own connection."""
        if connection is not self._carrier:
            self._unconfirmed += max(self._answered - self._settled, 0)
            self._carrier, self._settled = connection, max(self._settled, self._answered)

    def _drop_records(self, count: int, why: str) -> None:
        self._counters["dropped_records"] += count
        self._unconfirmed += count
        self._warn(f"published records are being dropped: {why}")


def _recipients(answer: bytes) -> Recipients:
    found = json.loads(answer)
    return Recipients(found.get("agents", []),
                      {agent: frames.error_of(failure) for agent, failure in found.get("failed", {}).items()},
                      found.get("silent_routers", []))
