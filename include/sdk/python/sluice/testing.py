"""Tests of a handler, without an agent, a router or the C library. The handler runs by the same code as in an agent.

    reply = await sluice.testing.handle(translate, sluice.testing.message("Good morning"))
    assert (reply.text, reply.error) == ("Bonjour", None)
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from typing import Any

from ._calls import Call, Received, checked
from ._handler_table import Handler
from ._handlers import Handlers, interrupt
from ._job_protocol import Answer, Operation
from ._jobs import JobAttempt, SyncJobAttempt
from ._message import (ANSWER_WANTED, LAST, NORMAL_PRIORITY, PART, Error, Incoming, Message, encode, has_parts,
                       milliseconds)
from ._options import Handling, checked_metadata, checked_priority, checked_user
from ._sync_handlers import answer
from ._trace_context import parse_context
from ._traces import Telemetry

__all__ = ["Reply", "Request", "handle", "handle_sync", "message"]

_NOBODY = "00000000-0000-0000-0000-000000000000"


class _Made(Received):
    def __init__(self, call: Call, payload: Any) -> None:
        super().__init__(None, call, call.flags, memoryview(bytes(checked(encode(payload)))))

    def done(self) -> None:
        """There is no agent that counts it."""

    @property
    def cancelled(self) -> bool:
        return self.was_cancelled or self.time_left == 0


class Request(Incoming):
    """A message that is made by hand. `for` and `async for` yield its parts, beginning with itself."""

    __slots__ = ("_further", "_interrupt", "_is_sync", "checkpoint", "retry_delay")
    _further: list[Message]
    _interrupt: Callable[[], Any] | None
    _is_sync: bool
    checkpoint: bytes | None  # This is what the job's handler has saved last.
    retry_delay: float | None  # The job's handler has chosen this delay.

    @property
    def job(self) -> Any:
        async def perform(operation: Operation) -> Answer:
            return self._perform(operation)

        if self._message.job is None:
            return None
        return SyncJobAttempt(self, self._perform) if self._is_sync else JobAttempt(self, perform)

    def _perform(self, operation: Operation) -> Answer:
        if self.cancelled:
            raise Error("this attempt has ended", "cancelled")
        if operation.op == "save":
            self.checkpoint = operation.data
        if operation.op == "retry_delay":
            self.retry_delay = float(operation.fields["delay"])
        return Answer({}) if self.checkpoint is None else Answer({"found": "1"}, self.checkpoint)

    def cancel(self) -> None:
        """The requester gives up, as it also does after its timeout."""
        self._message.was_cancelled = True
        if self._interrupt is not None:
            self._interrupt()

    def __iter__(self) -> Iterator[Message]:
        self._is_begun = True
        yield self
        yield from self._further

    async def __aiter__(self) -> AsyncIterator[Message]:
        for part in self:
            yield part


class Reply(Message):
    """What the requester would have got. Its content is all `parts`, joined. `error` is the text of the requester's
    error, or None, and `code` that of a HandlerError, or 0."""

    __slots__ = ("parts", "error", "code")
    parts: list[Message]
    error: str | None
    code: int

    def __repr__(self) -> str:
        return f"<sluice.testing.Reply {bytes(self)[:200]!r}, parts: {len(self.parts)}, error: {self.error!r}>"


class _Requester:
    """Takes the place of an agent's link."""

    def __init__(self) -> None:
        self._call = Call(0, 0, {"from": _NOBODY}, 0)
        self._parts: list[bytes] = []
        self._error: str | None = None
        self._code = 0

    def reply(self, request: Message, data: Any, flags: int) -> bool:
        if request.cancelled:
            self.refuse(request, "")
            return False
        part = bytes(checked(data))
        if part or flags & (PART | LAST) == PART:
            self._parts.append(part)
        return True

    def refuse(self, request: Message, text: str, code: int = 0) -> None:
        self._error, self._code = ("the call was cancelled", 0) if request.cancelled else (text, code)

    def result(self) -> Reply:
        reply = Reply(Received(None, self._call, 0, memoryview(b"".join(self._parts))))
        reply.parts, reply.error = [Message(_Made(self._call, part)) for part in self._parts], self._error
        reply.code = self._code
        return reply


def _caller(name: str | None, tenant: int, user: str | None) -> dict[str, Any] | None:
    if name is None and user is None:
        return None
    if name is None or name.count("/") != 3 or not all(name.split("/")):
        raise Error("a caller must be a name such as 'acme/prod/web/1'")
    return {"name": name, "service": name.rpartition("/")[0], "tenant": tenant, "pass_id": "0" * 16, "user": user}


def _user(caller: dict[str, Any] | None, for_user: str | None) -> dict[str, Any] | None:
    if caller is not None and caller["user"] is not None:
        if for_user:
            raise Error("a signed-in user cannot act for another user; give either 'user' or 'for_user'")
        return {"name": caller["user"], "service": caller["service"], "delegated": False}
    if not for_user:
        return None
    *service, name = checked_user(for_user).split("/", 3)
    return {"name": name, "service": "/".join(service), "delegated": True}


def message(payload: Any = b"", *, capability: str | None = None, sender: str = _NOBODY, type: int = 0,
            timeout: float | None = None, priority: int = NORMAL_PRIORITY, caller: str | None = None, tenant: int = 1,
            user: str | None = None, traceparent: str | None = None, tracestate: str | None = None,
            job: str | None = None, attempt: int = 1, checkpoint: object = None,
            metadata: Mapping[str, str] | None = None, for_user: str | None = None) -> Request:
    """Makes a request. An iterator gives a message in parts, as a handler with parts=True gets it. `caller`: the whole
    name of an agent, which has sealed the request, with its `tenant` and `user`. `job` is an id that makes the request
    an `attempt` of a job, whose handler finds the `checkpoint`. `metadata` and `for_user` are the options of a call."""
    fields: dict[str, Any]
    fields = {"from": sender, "capability": capability, "type": type, "priority": checked_priority(priority),
              "caller": _caller(caller, tenant, user),
              "job": None if job is None else {"id": job, "attempt": attempt, "token": 0}}
    call = Call(1, ANSWER_WANTED, fields, milliseconds(timeout))
    first, *further = (list(payload) or [b""]) if has_parts(payload) else [payload]
    request = Request(_Made(call, first))
    request._further = [Message(_Made(call, part)) for part in further]
    request._interrupt = None
    request._is_sync = False
    request.retry_delay = None
    request.checkpoint = None if checkpoint is None else bytes(encode(checkpoint))
    request._message.context = parse_context(traceparent, tracestate)
    request._message.attach(checked_metadata(metadata or {}), _user(fields["caller"], for_user))
    if further:
        request._message.flags |= PART
    return request


async def handle(handler: Callable[[Any], Any], request: Request) -> Reply:
    """Runs a handler as sluice.Agent does. Use handle_sync() for one that is served with thread=True."""
    requester, handlers = _Requester(), Handlers(Telemetry())
    handlers.agent = requester
    handlers.add(Handler(None, handler, 1, True, has_warned=True))
    loop, left = asyncio.get_running_loop(), request.time_left
    work = Handling(requester, request)
    task = loop.create_task(handlers.run(request, handlers.by_capability[None], work))
    request._interrupt = lambda: interrupt(task, work)
    timer = None if left is None else loop.call_later(left, request.cancel)
    try:
        await task
    except asyncio.CancelledError:
        if not request.cancelled:
            raise
        requester.refuse(request, "")
    finally:
        request._interrupt = None
        if timer is not None:
            timer.cancel()
    return requester.result()


def handle_sync(handler: Callable[[Any], Any], request: Request) -> Reply:
    """Runs a handler as sluice.sync.Agent does."""
    requester = _Requester()
    request._is_sync = True
    answer(requester, handler, request, lambda reply, *arguments: reply(*arguments), Telemetry())
    return requester.result()
