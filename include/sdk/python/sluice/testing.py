"""Tests of a handler, without an agent, a router or the C library. The handler runs by the same code as in an agent.

    reply = await sluice.testing.handle(translate, sluice.testing.message("Good morning"))
    assert (reply.text, reply.error) == ("Bonjour", None)
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from ._calls import Call, Received, checked
from ._handlers import Handlers
from ._message import ANSWER_WANTED, LAST, PART, Message, encode, has_parts, milliseconds
from .sync import _answer

__all__ = ["Reply", "Request", "handle", "handle_sync", "message"]

_NOBODY = "00000000-0000-0000-0000-000000000000"


class _Made(Received):
    def __init__(self, call: Call, payload: Any) -> None:
        super().__init__(None, call, call.flags, memoryview(bytes(checked(encode(payload)))))

    def done(self) -> None:
        """There is no agent that counts it."""


class Request(Message):
    """A message that is made by hand. `for` and `async for` yield its parts, beginning with itself."""

    __slots__ = ("_further",)
    _further: list[Message]

    def __iter__(self) -> Iterator[Message]:
        yield self
        yield from self._further

    async def __aiter__(self) -> AsyncIterator[Message]:
        for part in self:
            yield part


class Reply(Message):
    """What the requester would have got. Its content is all `parts`, joined. `error` is the text of the requester's
    error, or None."""

    __slots__ = ("parts", "error")
    parts: list[Message]
    error: str | None

    def __repr__(self) -> str:
        return f"<sluice.testing.Reply {bytes(self)[:200]!r}, parts: {len(self.parts)}, error: {self.error!r}>"


class _Requester:
    """Takes the place of an agent's link."""

    def __init__(self) -> None:
        self._call = Call(0, 0, {"from": _NOBODY}, 0)
        self._parts: list[bytes] = []
        self._error: str | None = None

    def reply(self, _: Message, data: Any, flags: int) -> bool:
        part = bytes(checked(data))
        if part or flags & (PART | LAST) == PART:
            self._parts.append(part)
        return True

    def refuse(self, _: Message, text: str) -> None:
        self._error = text

    def result(self) -> Reply:
        reply = Reply(Received(None, self._call, 0, memoryview(b"".join(self._parts))))
        reply.parts, reply.error = [Message(_Made(self._call, part)) for part in self._parts], self._error
        return reply


def message(payload: Any = b"", *, capability: str | None = None, sender: str = _NOBODY, type: int = 0,
            timeout: float | None = None) -> Request:
    """Makes a request. An iterator gives a message in parts, as a handler with parts=True gets it."""
    call = Call(1, ANSWER_WANTED, {"from": sender, "capability": capability, "type": type}, milliseconds(timeout))
    first, *further = (list(payload) or [b""]) if has_parts(payload) else [payload]
    request = Request(_Made(call, first))
    request._further = [Message(_Made(call, part)) for part in further]
    return request


async def handle(handler: Callable[[Any], Any], request: Request) -> Reply:
    """Runs a handler as sluice.Agent does."""
    requester, handlers = _Requester(), Handlers()
    handlers.agent = requester
    handlers.add(None, handler, 1, True)
    await asyncio.create_task(handlers.run(request, handlers.by_capability[None]))
    return requester.result()


def handle_sync(handler: Callable[[Any], Any], request: Request) -> Reply:
    """Runs a handler as sluice.sync.Agent does."""
    requester = _Requester()
    _answer(requester, handler, request)
    return requester.result()
