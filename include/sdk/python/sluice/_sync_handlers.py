"""Runs the handlers of the agent without asyncio: in the threads that call run(), or with `parallel` in their own."""

from __future__ import annotations

import contextlib
import inspect
import threading
from collections.abc import Callable, Iterator
from typing import Any

from ._handler_table import Handler, HandlerTable
from ._job_protocol import Answer, Operation
from ._jobs import SyncJobAttempt
from ._message import (EVENT_MESSAGE, EVENT_ROUTER, EVENT_WARNING, LAST, PART, WHOLE, Error, Incoming, Message, closed,
                       encode, has_parts, log, note_failure, note_router, parts_of, refusal_of)
from ._options import Handling, handling
from ._sync_link import WAIT_MS, SharedLink
from ._threads import Threads
from ._traces import Telemetry


class Input(Incoming):
    """A message for a handler with parts=True. `for part in message` yields its parts as they arrive, beginning with
    the first, whose content is also that of this object."""

    __slots__ = ("_read", "_perform")
    _read: Callable[[Input], Message]
    _perform: Callable[[Operation], Answer]

    @property
    def job(self) -> SyncJobAttempt | None:
        return self._message.job and SyncJobAttempt(self, self._perform)

    def __iter__(self) -> Iterator[Message]:
        self._is_begun = True
        yield self
        more = self._is_in_parts
        while more:
            part = self._read(self)
            more = not part._is_last
            if more or len(part):
                yield part


def answer(link: Any, function: Any, message: Message, write: Callable[[Any, Any, Any, int], bool],
           telemetry: Telemetry) -> None:
    """Runs a handler. The requester gets what it returns, yields or raises. `write`: as of SharedLink."""
    work = Handling(link, message)
    before = handling.set(work)
    try:
        with telemetry.processing(message, work) as step:
            try:
                result, flags = function(message), 0
                if type(result) not in WHOLE:
                    if inspect.iscoroutine(result):
                        result.close()
                        raise TypeError("a handler with 'async def' needs sluice.Agent")
                    if has_parts(result):
                        _write_parts(link, message, result, write)
                        result, flags = b"", LAST
            finally:
                work.message = work.source = None
            if message.wants_reply and not link.reply(message, encode(b"" if result is None else result), flags):
                step.abandoned()
    except Exception as exception:
        note_failure(message, exception)
        link.refuse(message, *refusal_of(message, exception))
    except BaseException:
        link.refuse(message, "the handler was interrupted")
        raise
    finally:
        handling.reset(before)
        message._message.done()  # the handler may keep the message


def _write_parts(link: Any, message: Message, result: Any, write: Callable[[Any, Any, Any, int], bool]) -> None:
    try:
        for part in parts_of(result):
            if message.wants_reply and not write(link.reply, message, encode(part), PART):
                return  # nobody waits any longer
    finally:
        if inspect.isgenerator(result):
            result.close()


class Handlers(HandlerTable):
    """The handlers of one agent."""

    def __init__(self, shared: SharedLink, telemetry: Telemetry, perform: Callable[[Operation], Answer]) -> None:
        super().__init__()
        self._shared = shared
        self._telemetry = telemetry
        self._perform = perform
        self._changed = threading.Condition()
        self._running: list[int] = []  # threads in run() or in a handler
        self._handed_on = 0            # messages that the handlers' own threads have not finished
        self._in_run: list[None] = []  # one entry for each message that a thread in run() is handling
        self._failure: BaseException | None = None  # ends run() in all threads
        self.is_stopped = self.is_draining = self.has_run = False

    def add(self, handler: Handler) -> None:
        handler.places = Threads(handler.parallel) if handler.parallel else None
        with self._shared as link:
            link.check()
            super().add(handler)
            self.announce(link, handler.capability)
            if handler.capability is not None:
                link.serve(handler.capability)

    def unfinished(self) -> int:
        return self._handed_on + len(self._in_run)

    def check_caller(self) -> None:
        if threading.get_ident() in self._running:
            raise RuntimeError("a handler cannot close its agent: call stop()")

    def wait(self) -> None:
        """Returns when no thread is in run()."""
        self.check_caller()
        with self._changed:
            self._changed.wait_for(lambda: not self._running)

    @contextlib.contextmanager
    def _counted(self) -> Iterator[Any]:
        with self._shared as link:
            link.check()
            with self._changed:
                self._running.append(threading.get_ident())
            try:
                yield link
            finally:
                with self._changed:
                    self._running.remove(threading.get_ident())
                    self._changed.notify_all()

    def run(self) -> None:
        with self._counted() as link:
            if len(self._running) == 1:
                self._failure = None
            self._check_refusal(link)
            event, self.has_run = link.event(), True
            try:
                while self._failure is None and self._shared.link is not None and link.next(event, WAIT_MS) >= 0:
                    self._take(link, event)
            finally:
                self._take(link, event)  # a signal raises its exception just when sluice_next() returns
            if self._failure is not None:
                raise self._failure
            with self._changed:
                self._changed.wait_for(lambda: not self._handed_on)

    def _take(self, link: Any, event: Any) -> None:
        kind, event.kind = event.kind, 0
        if kind == EVENT_MESSAGE:
            self._begin(link, Input(link.take(event)))
        elif kind == EVENT_ROUTER:
            note_router(link.error(event))
            self._check_refusal(link)
        elif kind == EVENT_WARNING:
            log.warning("%s", link.error(event))

    def _check_refusal(self, link: Any) -> None:
        refusal: Error | None = link.refusal()
        if refusal is not None and not refusal.retryable and not self.is_draining:
            self._failure = refusal

    def _begin(self, link: Any, message: Input) -> None:
        handler = self.select(link, message)
        if handler is None:
            return
        message._read, message._perform = self.read_part, self._perform
        if handler.places is None:
            try:
                self._in_run.append(None)
                answer(link, handler.function, message, self._shared.write, self._telemetry)
            finally:
                del self._in_run[-1:]
            return
        with self._changed:
            handler.places.submit(self._answer_in_thread, handler, message)
            self._handed_on += 1

    def _answer_in_thread(self, handler: Handler, message: Input) -> None:
        try:
            with self._counted() as link:
                if message.cancelled:  # while it waited for a thread
                    link.refuse(message, "the handler was cancelled")
                else:
                    answer(link, handler.function, message, self._shared.write, self._telemetry)
        except (SystemExit, KeyboardInterrupt) as exception:
            self._failure = exception
        finally:
            with self._changed:
                self._handed_on -= 1
                self._changed.notify_all()

    def read_part(self, message: Input) -> Message:
        with self._shared as link:
            while not self.is_stopped and self._shared.link is not None:
                part = link.read(message, WAIT_MS)
                if part is not None:
                    return part
        raise closed()
