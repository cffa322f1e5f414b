"""Runs one function of an App. Requests and tool calls take the same path, and share its concurrency limit."""

from __future__ import annotations

import asyncio
import dataclasses
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from ._blocking import ThreadedCall
from ._callers import Callers
from ._handlers import Handlers
from ._message import HandlerError, Message, failure_of, has_parts, parts_of
from ._models import Invalid
from ._options import handling
from ._signature import Arguments, Result, Warnings, innermost, signature_of
from ._threads import Threads
from ._upload import async_parts_of

_REQUEUE_S = 1  # A call that has waited this long for a slot looks for another replica.
STREAMED = object()  # Service.call() returns this after it has written the items of a stream.


@dataclasses.dataclass(frozen=True)
class Declaration:
    """The arguments of App.serve(). `scope` has the local names that postponed annotations may refer to."""

    capability: str
    function: Callable[..., Any]
    parallel: int
    callers: Callers
    is_tool: bool
    scope: dict[str, Any]
    revision: int  # Stacked decorators share it; see Handler.
    listed: dict[str, Any]  # These members of the tool's definition replace those that the function implies.


def _converted(items: Any, convert: Callable[[Any], Any]) -> Iterator[Any]:
    try:
        yield from map(convert, parts_of(items))
    finally:
        if inspect.isgenerator(items):
            items.close()


class Service:
    """A declared function with its evaluated annotations. It belongs to the event loop in which it is created."""

    def __init__(self, declared: Declaration, handlers: Handlers) -> None:
        self.declared = declared
        signature = signature_of(declared.function, declared.scope)
        warnings = Warnings(declared.capability)
        self.arguments = Arguments(declared.function, signature, warnings)
        self.result = Result(signature, declared.scope, warnings)
        self._is_async = any(inspect.iscoroutinefunction(one) or inspect.isasyncgenfunction(one)
                             for one in (declared.function, innermost(declared.function)))
        self._handlers = handlers
        # The agent limits each capability, but a tool is called through two.
        self._slots = asyncio.Semaphore(declared.parallel) if declared.is_tool else None
        self._threads = Threads(declared.parallel)

    def allows(self, message: Message) -> bool:
        return self._handlers.allows(self._handlers.agent, message, self.declared.capability)

    def failure_of(self, exception: Exception) -> tuple[str, int]:
        """Returns the text and the code that the caller may see."""
        return failure_of(exception, self._handlers.masks_errors)

    async def answer(self, message: Message) -> Any:
        """Handles a message to the function's capability."""
        try:
            values = self.arguments.from_payload(bytes(message))
        except Invalid as error:
            raise HandlerError(400, str(error)) from None
        reply = await self.call(message, values, self.result.to_payload, self._handlers._write)
        return iter(()) if reply is STREAMED else reply  # The agent ends a stream when its iterator is exhausted.

    async def call(self, message: Message, values: list[Any], convert: Callable[[Any], Any],
                   write: Callable[[Message, Any], Awaitable[None]]) -> Any:
        """Returns the converted result, or passes each converted item to `write`."""
        if self._slots is not None:
            await self._acquire(self._slots, message)
        try:
            if self._is_async:
                result = self.arguments.apply(self.declared.function, values, message)
            else:
                thread, work = ThreadedCall(message, self._handlers.read_part, write), handling.get()
                assert work is not None
                result = await thread.run(self._threads, functools.partial(self._in_thread, values, convert), work)
                if thread.has_streamed:
                    return STREAMED
                if isinstance(result, (bytes, str)):
                    return result
            if hasattr(result, "__await__"):
                result = await result
            if self.result.is_complete(result) or not self._is_stream(result):
                return convert(result)
            items = result if inspect.isasyncgen(result) else async_parts_of(result)
            try:
                async for item in items:
                    if message.wants_reply:
                        await write(message, convert(item))
            finally:
                await items.aclose()
            return STREAMED
        finally:
            if self._slots is not None:
                self._slots.release()

    async def _acquire(self, slots: asyncio.Semaphore, message: Message) -> None:
        loop = asyncio.get_running_loop()
        timer = loop.call_later(_REQUEUE_S, self._handlers.requeue, message) if slots.locked() else None
        try:
            await slots.acquire()
        finally:
            if timer is not None:
                timer.cancel()

    def _in_thread(self, values: list[Any], convert: Callable[[Any], Any], message: Message) -> Any:
        """The result is converted here too, because reading the attributes of a database object can block."""
        result = self.arguments.apply(self.declared.function, values, message)
        if not self.result.is_complete(result):
            if hasattr(result, "__await__") or hasattr(result, "__aiter__"):
                return result
            if self._is_stream(result):
                return _converted(result, convert)
        return convert(result)

    def _is_stream(self, result: Any) -> bool:
        return self.result.is_stream or has_parts(result)
