"""A link that the threads of an agent without asyncio share, and how they wait for it. They wait in steps, because
Python handles Ctrl-C only between two calls."""

from __future__ import annotations

import concurrent.futures
import contextlib
import threading
from collections.abc import Callable, Iterable
from threading import get_ident
from typing import Any

from ._link import Link
from ._message import DONT_WAIT, EVENT_PART, closed
from ._options import Handling, parent_cancelled
from ._threads import Threads

WAIT_MS = 200


class SharedLink:
    """`with shared as link` keeps the link from being freed. It takes no lock, so signal handlers may use it."""

    def __init__(self, link: Link) -> None:
        self.link: Link | None = link  # None once close() was called
        self._users: list[int] = []
        self._unclosed = [link]  # the thread that takes it out closes it
        self._abort = link.abort
        self.is_closed = threading.Event()
        self._writers = Threads(float("inf"))

    def __enter__(self) -> Link:
        self._users.append(get_ident())
        link = self.link
        if link is None:
            self.__exit__()
            raise RuntimeError("the agent is closed")
        return link

    def __exit__(self, kind: object = None, error: object = None, trace: object = None) -> None:
        self._users.remove(get_ident())
        if self.link is None:
            self._close_if_unused()

    def is_inherited(self) -> bool:
        """Whether the link is open, but belongs to the parent process."""
        with contextlib.suppress(RuntimeError), self as link:
            return not link.is_ours()
        return False

    def close(self) -> None:
        """The calls of other threads fail. If this interrupts a call of its own thread, that one closes the link."""
        self.link = None
        self._close_if_unused()
        if get_ident() not in self._users:
            self.is_closed.wait()

    def abort(self) -> None:
        """Like close(), but gives up unfinished work, and does not wait for other threads."""
        self.link = None
        self._abort()
        self._close_if_unused()

    def give_away(self) -> Link | None:
        """Returns the link for closing, unless it is closed, or a handler's thread still uses it and will close it."""
        link, self.link = self.link, None
        return self._unclosed.pop() if link is not None and not self._users and self._unclosed else None

    def _close_if_unused(self) -> None:
        if self._users:
            return
        try:
            link = self._unclosed.pop()
        except IndexError:
            return
        try:
            link.close()
        finally:
            self.is_closed.set()

    def wait(self, link: Link, number: int, event: Any, work: Handling | None) -> None:
        """Gets the next event of a call. After an exception, give the call up. The call ends with the request of the
        handler `work`, which the link does not know if another agent has received it."""
        while (got := link.wait(number, event, WAIT_MS)) == 0:
            if self.link is None:
                raise closed()
            if work is not None and (parent := work.message) is not None and parent.cancelled:
                raise parent_cancelled("unknown")
        if got < 0:
            raise closed() if self.link is None else RuntimeError("the agent is closed")

    def write(self, write: Callable[[Any, Any, int], bool | None], call: Any, data: Any, flags: int) -> bool:
        """Calls write() or reply() of the link, and waits for room. After an exception, end the call."""
        def in_thread() -> bool | None:
            with self:
                return write(call, data, flags)

        written = write(call, data, flags | DONT_WAIT)
        if written is None:
            future = self._writers.submit(in_thread)
            while not concurrent.futures.wait([future], WAIT_MS / 1000).done and self.link is not None:
                pass
            if self.link is None:
                raise closed()
            written = future.result()
        return bool(written)


def give_up(link: Link, numbers: Iterable[int]) -> None:
    """Cancels the calls whose results nobody wants any more. Ignores those that have ended."""
    event = link.event()
    for number in numbers:
        link.cancel(number)
        while link.wait(number, event, 0) == 1:
            link.take(event)
            if event.kind != EVENT_PART:
                break
