"""Supports plain functions as handlers of the asyncio agent: runs them in threads, or warns if they block the loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from ._handler_table import Handler
from ._message import Message, has_parts, log, parts_of
from ._options import Handling, parent_cancelled
from ._sync_handlers import Input
from ._threads import Threads

_BLOCKING_S = 0.1  # This is also asyncio's threshold for a slow callback.


def warn_if_blocked(handler: Handler, since: float) -> None:
    """Warns once for each handler. `since` is the perf_counter() at which its code began to run."""
    seconds = time.perf_counter() - since
    if seconds >= _BLOCKING_S and not handler.has_warned and not inspect.iscoroutinefunction(handler.function):
        handler.has_warned = True
        function = getattr(handler.function, "func", handler.function)
        log.warning("the handler %s blocked the event loop for %.1f s, so no other handler could run; pass thread=True "
                    "to serve(), or use 'async def' with calls that do not block",
                    getattr(function, "__qualname__", type(function).__name__), seconds)


def timed_parts(handler: Handler, parts: Iterator[Any]) -> Iterator[Any]:
    """Yields the same parts, and warns if computing one blocks the event loop."""
    while True:
        since = time.perf_counter()
        try:
            part = next(parts)
        except StopIteration:
            return
        finally:
            warn_if_blocked(handler, since)
        yield part


class ThreadedCall:
    """Runs a handler for one message, and the generator that it returns, in one thread. Only the event loop uses the
    link, so the agent can close while the thread still runs."""

    def __init__(self, message: Message, read: Callable[[Any], Awaitable[Message]],
                 write: Callable[[Message, Any], Awaitable[None]]) -> None:
        self._message, self._read, self._write = message, read, write
        self._loop = asyncio.get_running_loop()
        self._ended = asyncio.Event()
        self._transfer: asyncio.Task[Any] | None = None  # The read or write for which the thread waits.
        self._is_cancelled = False
        self.has_streamed = False

    async def run(self, threads: Threads, function: Callable[[Any], Any], work: Handling) -> Any:
        """A thread cannot be interrupted, so the first cancellation waits for it. A second one leaves it behind."""
        job = threads.submit(contextvars.copy_context().run, self._call, function)
        job.add_done_callback(self._notify)
        work.is_in_thread = True
        try:
            await self._ended.wait()
        except asyncio.CancelledError:
            self._is_cancelled = self._message._message.was_cancelled = True
            if self._transfer is not None:
                self._transfer.cancel()
            await self._ended.wait()
            raise
        finally:
            work.is_in_thread = False
        return job.result()

    def _notify(self, _: object) -> None:
        with contextlib.suppress(RuntimeError):  # The event loop has ended.
            self._loop.call_soon_threadsafe(self._ended.set)

    def _call(self, function: Callable[[Any], Any]) -> Any:
        message = Input(self._message._message)
        message._read = lambda first: self._on_loop(self._read, first)
        message._perform = lambda operation: self._on_loop(self._message.job._perform, operation)
        result = function(message)
        if not has_parts(result) or hasattr(result, "__aiter__"):
            return result
        self.has_streamed = True
        try:
            for part in parts_of(result):
                if message.wants_reply:
                    self._on_loop(self._write, message, part)
        finally:
            if inspect.isgenerator(result):
                result.close()
        return None

    def _on_loop(self, function: Callable[..., Awaitable[Any]], *arguments: Any) -> Any:
        async def transfer() -> Any:
            self._transfer = asyncio.current_task()
            with contextlib.suppress(asyncio.CancelledError):
                if not self._is_cancelled:
                    return await function(*arguments)
            raise parent_cancelled("unknown")

        if self._is_cancelled:
            raise parent_cancelled("unknown")
        return asyncio.run_coroutine_threadsafe(transfer(), self._loop).result()
