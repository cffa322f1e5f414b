"""The link through the C library under gevent. Calls that block run in native threads, so other greenlets continue."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from typing import Any

import gevent

from ._message import DONT_WAIT, EVENT_FAILED, EVENT_ROUTER, EVENT_WARNING, Error, Message, Recipients
from ._native import Native
from ._trace_context import TraceContext

_SPARE_THREADS = 4  # gevent also resolves names in its pool.


def _in_thread(function: Callable[..., Any], *arguments: Any) -> Any:
    """Even a greenlet that is killed waits for the function, because the agent must not be freed while it runs."""
    def call() -> tuple[Any, Exception | None]:
        try:
            return function(*arguments), None
        except Exception as error:  # The pool would print it.
            return None, error

    hub = gevent.get_hub()
    if gevent.getcurrent() is hub:  # Signal handlers run there, and cannot yield.
        return function(*arguments)
    pool = hub.threadpool
    if len(pool) + _SPARE_THREADS > pool.maxsize:
        pool.maxsize = len(pool) + _SPARE_THREADS
    job, interruption = pool.spawn(call), None
    while not job.ready():
        try:
            job.wait()
        except BaseException as exception:
            if hub.dead:
                raise
            interruption = exception
    if interruption is not None:
        raise interruption
    result, failure = job.get()
    if failure is not None:
        raise failure
    return result


@dataclasses.dataclass
class _Event:
    """A copy of a sluice_event. The details of an error can be read only in the thread that received it."""

    kind: int = 0
    id: int = 0
    message: Any = None
    error: Error | None = None


class Cooperative(Native):
    """See Link."""

    def event(self) -> _Event:
        return _Event()

    def take(self, event: _Event) -> Any:
        message, event.message = event.message, None
        return message

    def error(self, event: _Event) -> Error | None:
        return event.error

    def next(self, event: _Event, wait_ms: int) -> int:
        return _in_thread(self._receive, super().next, (), event, wait_ms)

    def wait(self, number: int, event: _Event, wait_ms: int) -> int:
        got = self._receive(super().wait, (number,), event, 0)
        return got if got or not wait_ms else _in_thread(self._receive, super().wait, (number,), event, wait_ms)

    def _receive(self, function: Callable[..., int], arguments: tuple[int, ...], event: _Event, wait_ms: int) -> int:
        raw = super().event()
        got = function(*arguments, raw, wait_ms)
        if got == 1:
            event.kind, event.id, event.message = raw.kind, raw.id, super().take(raw)
            event.error = super().error(raw) if raw.kind in (EVENT_FAILED, EVENT_ROUTER, EVENT_WARNING) else None
        return got

    def _write(self, function: Any, call: Any, data: Any, flags: int) -> bool | None:
        if flags & DONT_WAIT:
            return super()._write(function, call, data, flags)
        return _in_thread(super()._write, function, call, data, flags)

    def read(self, message: Message, wait_ms: int) -> Message | None:
        return _in_thread(super().read, message, wait_ms)

    def serve(self, capability: str) -> None:
        _in_thread(super().serve, capability)

    def begin_want(self, adds: bool, selectors: Sequence[str], timeout: float | None) -> Callable[[], object]:
        wait = super().begin_want(adds, selectors, timeout)
        return lambda: _in_thread(wait)

    def affected(self, record: bytes, timeout: float | None) -> Recipients:
        return _in_thread(super().affected, record, timeout)

    def begin_publish(self, record: bytes, payload: bytes, timeout: float | None,
                      context: TraceContext | None) -> Callable[[], Recipients]:
        wait = super().begin_publish(record, payload, timeout, context)
        return lambda: _in_thread(wait)

    def flush(self, timeout: float | None) -> int:
        return _in_thread(super().flush, timeout)
