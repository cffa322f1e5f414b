"""The records that an agent publishes through a gateway. Queued records travel in batches, which grow while the gateway
has not answered the earlier ones. tests/golden/gateway/record_queue.tsv has the rules."""

from __future__ import annotations

import collections
import functools
import json
import threading
from collections.abc import Callable
from typing import Any

from . import _frames as frames
from ._calls import Call, checked
from ._connection import Connection
from ._gateway_asking import Asking
from ._lane import Lane
from ._message import AWAITED, REPEATABLE, Error, Recipients, closed, log
from ._trace_context import TraceContext

_BATCH_RECORDS, _BATCH_BYTES = 1000, 1 << 20
_OPEN_BATCHES = 2
_MAX_UNSETTLED = 1000  # An older gateway settles batches only with a flush.


class Publishing(Asking):
    """A base of Gateway."""

    def __init__(self, options: dict[str, Any]) -> None:
        super().__init__(options)
        self._queue_room = (options.get("max_memory") or 256 << 20) // 4
        self._queued: collections.deque[bytes] = collections.deque()
        self._records = Lane(lambda: self._connector.current, self._write_off, self._flush_old_connection)
        self._batches: dict[int, int] = {}  # the number of records in each open call
        # The same for the batches that a gateway has got, until it reports their outcome.
        self._unsettled: collections.OrderedDict[int, int] = collections.OrderedDict()
        self._settled_failures = 0  # The gateway's next flush will include these failed deliveries.
        self._final_flush_after = 0  # The latest final flush follows this batch.
        self._has_failures = False  # The gateway has reported failed deliveries, which it may still be attempting.
        self._unconfirmed = 0
        self._last_flush = threading.Lock()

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
            if len(self._batches) < _OPEN_BATCHES:
                self._send_batch()

    def flush(self, timeout: float | None) -> int:
        call = self._selector_call({"mode": "flush"}, AWAITED | REPEATABLE, timeout)
        self._begin_behind_queue(call, b"")
        self._await_result(call)
        with self._lock:
            count, self._unconfirmed = self._unconfirmed, 0
        return count

    def _has_open_records(self) -> bool:
        return bool(self._queued or self._batches or self._unsettled or self._settled_failures)

    def _flush_before_close(self, seconds: float) -> None:
        """If another thread is already closing the agent, this only waits for that thread's flush."""
        if self._last_flush.acquire(timeout=seconds):
            try:
                self._flush_and_warn(seconds)
            finally:
                self._last_flush.release()

    def _flush_and_warn(self, seconds: float) -> None:
        if self._is_closed or not (self._has_open_records() or self._unconfirmed):
            return
        try:
            count = self.flush(seconds) if self._has_open_records() else self._unconfirmed
        except Error as error:
            if self._has_open_records():
                log.warning("queued records may have been lost: %s", error)
        else:
            self._unconfirmed = 0
            if count:
                log.warning("%d deliveries of published records were dropped or not confirmed", count)

    def _begin_behind_queue(self, call: Call, data: Any) -> None:
        self.check()
        call.lane = self._records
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
        call.lane, call.on_end = self._records, functools.partial(self._end_batch, call, len(batch))
        self._batches[call.id] = records
        self._begin(call, batch)

    def _start(self, call: Call, data: Any, connection: Connection) -> None:
        if call.lane is self._records and connection.is_recent:
            if call.id in self._batches:
                self._unsettled[call.id], call.fields["batch"] = self._batches[call.id], call.id
                if len(self._unsettled) > _MAX_UNSETTLED + len(self._batches):
                    records = self._unsettled.popitem(last=False)[1]
                    self._unsettled[next(iter(self._unsettled))] += records
            elif call.fields["mode"] == "flush":
                call.on_end = functools.partial(self._end_flush, self._last_unsettled(), "final" in call.fields)
            elif call.fields["mode"] == "publish":
                call.on_end = self._end_publish
        super()._start(call, data, connection)

    def _end_batch(self, call: Call, size: int, outcome: Any) -> None:
        records, call.on_end = self._batches.pop(call.id), None
        self._queue_room += size
        if isinstance(outcome, Error):
            if self._unsettled.pop(call.id, None) or call.connection is None:
                self._drop_records(records, str(outcome))
        elif problem := bytes(outcome).decode(errors="replace"):
            self._warn(f"a queued record was dropped: {problem}")
        if self._queued and len(self._batches) < _OPEN_BATCHES and not self._is_closed:
            self._send_batch()

    def _end_publish(self, outcome: Any) -> None:
        self._has_failures |= isinstance(outcome, Error) or bool(json.loads(bytes(outcome)).get("failed"))

    def _last_unsettled(self) -> int:
        return next(reversed(self._unsettled), 0)

    def _settle(self, last_batch: int, failures: int) -> None:
        while self._unsettled and next(iter(self._unsettled)) <= last_batch:
            self._unsettled.popitem(last=False)
        self._settled_failures = failures
        self._has_failures |= failures > 0

    def _end_flush(self, last_batch: int, is_final: bool, outcome: Any) -> None:
        if not isinstance(outcome, Error):
            self._settle(last_batch, 0)
            count = int(bytes(outcome))
            self._unconfirmed += count
            self._has_failures |= count > 0 and not is_final

    def _flush_old_connection(self) -> None:
        old = self._records.connection
        is_needed = self._has_failures or self._last_unsettled() > self._final_flush_after
        self._has_failures = False
        if old is not None and not old.is_ending and is_needed:
            self._final_flush_after = self._last_unsettled()
            self._begin_on_lane(self._records, "flush", b"", final=True)

    def _write_off(self) -> None:
        """A flush confirms only the records of its own connection."""
        count = sum(self._unsettled.values())
        self._unconfirmed += count + self._settled_failures
        self._settle(self._last_unsettled(), 0)
        if count and not self._is_closed:
            log.warning("up to %d queued records may have been lost with the connection to a gateway", count)

    def _drop_records(self, count: int, why: str) -> None:
        self._counters["dropped_records"] += count
        self._unconfirmed += count
        self._warn(f"published records are being dropped: {why}")


def _recipients(answer: bytes) -> Recipients:
    found = json.loads(answer)
    return Recipients(found.get("agents", []),
                      {agent: frames.error_of(failure) for agent, failure in found.get("failed", {}).items()},
                      found.get("silent_routers", []))
