"""Sends the progress notifications of one MCP tool call."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import math
import threading
from typing import Any

from ._handlers import Handlers
from ._message import DONT_WAIT, PART, Message

_current: contextvars.ContextVar[Progress | None] = contextvars.ContextVar("progress", default=None)


def report_progress(progress: float, total: float | None = None, text: str | None = None) -> None:
    """Tells the MCP client how far the running tool has come. It works in plain and async functions, and never blocks.

    A report is dropped if the client has not asked for progress or reads too slowly, or if `progress` has not grown."""
    if not math.isfinite(progress) or not math.isfinite(total or 0):
        raise ValueError("'progress' and 'total' must be finite numbers")
    if reporter := _current.get():
        reporter.report(float(progress), total and float(total), None if text is None else str(text))


class Progress:
    """Receives the calls of report_progress() within its `with` block. Only report() may be called from a thread."""

    def __init__(self, handlers: Handlers, message: Message, token: Any) -> None:
        self._handlers, self._message = handlers, message
        self._token = token if message.wants_reply else None
        self._loop, self._thread = asyncio.get_running_loop(), threading.get_ident()
        self._latest = -math.inf
        self._counts_items = True
        self.has_sent = False

    def __enter__(self) -> Progress:
        _current.set(self)  # Each message has its own task, and therefore its own context.
        return self

    def __exit__(self, *_: object) -> None:
        self._token = None

    def report(self, progress: float, total: float | None, text: str | None) -> None:
        self._counts_items = False
        if self._token is None:
            return
        if threading.get_ident() != self._thread:
            with contextlib.suppress(RuntimeError):  # The event loop has ended.
                self._loop.call_soon_threadsafe(self.report, progress, total, text)
        elif progress > self._latest:
            self._handlers._reply(self._message, self._notification(progress, total, text), PART | DONT_WAIT)

    async def count_item(self, count: int, item: str | bytes | None) -> None:
        """Reports an item of a generator, unless the function reports its own progress."""
        if self._token is not None and self._counts_items:
            text = item.decode() if isinstance(item, bytes) else item
            await self._handlers._write(self._message, self._notification(count, None, text))

    def _notification(self, progress: float, total: float | None, text: str | None) -> dict[str, Any]:
        self._latest, self.has_sent = progress, True
        params = {"progressToken": self._token, "progress": progress, "total": total, "message": text}
        return {"jsonrpc": "2.0", "method": "notifications/progress",
                "params": {key: value for key, value in params.items() if value is not None}}
