"""The options that few calls have, and what a call inherits from the request whose handler makes it."""

from __future__ import annotations

import contextvars
from typing import Any, NamedTuple

from ._message import Error, Message, milliseconds
from ._trace_context import TraceContext


class Handling:
    """A handler's work on one message. Tasks that the handler starts share it with their context. `message` is None
    once their calls are independent; they stay in its trace."""

    __slots__ = ("link", "message", "context", "has_started", "is_in_thread", "step")
    step: Any  # The handler's span is set only if the message is traced.

    def __init__(self, link: Any, message: Message) -> None:
        self.link = link
        self.message: Message | None = message
        self.context: TraceContext | None = message._message.context
        self.has_started = False
        self.is_in_thread = False  # A task of the asyncio agent is waiting for the handler's thread.


handling: contextvars.ContextVar[Handling | None] = contextvars.ContextVar("handling", default=None)


class Options(NamedTuple):
    """None and 0 are the defaults. `parent` has come over the link that gets the call."""

    priority: int | None = None
    wait_ms: int = 0
    silence_ms: int = 0
    parent: Message | None = None
    context: TraceContext | None = None
    trace: bool = False


def checked_priority(priority: Any) -> int | None:
    if priority is not None and not (isinstance(priority, int) and 0 <= priority <= 7):
        raise Error("the priority must be a number from 0 to 7")
    return priority


def checked_type(kind: Any) -> int:
    if not (hasattr(kind, "__index__") and 0 <= kind < 0xffff):
        raise Error("the type of a message must be a number from 0 to 65534")
    return int(kind)


def checked_lifetime(lifetime: float | None) -> float | None:
    if not (lifetime or 0) >= 0:
        raise Error("the option 'lifetime' must be a number that is not negative")
    return lifetime or None


def options_of(link: Any, timeout: float | None, is_request: bool, priority: int | None, wait: float | None,
               silence: float | None, detached: bool, context: TraceContext | None,
               trace: bool) -> tuple[float | None, Options | None]:
    """Returns the timeout of a call, and its options if it has any."""
    work = None if detached else handling.get()
    if work is None and priority is None and wait is None and silence is None and context is None and not trace:
        return timeout, None
    if not ((wait or 0) >= 0 and (silence or 0) >= 0):
        raise Error("the options 'wait' and 'silence' must be numbers that are not negative")
    parent = None if work is None else work.message
    if work is not None and parent is not None:
        priority = parent.priority if priority is None else priority
        if not is_request or not parent.wants_reply:
            parent = None
        elif work.link is not link:  # of another agent of this program, so this link does not know it
            if parent.cancelled:
                raise parent_cancelled("no")
            if (left := parent.time_left) is not None:
                timeout = left if timeout is None else min(timeout, left)
            parent = None
    return timeout, Options(checked_priority(priority), milliseconds(wait or None), milliseconds(silence or None),
                            parent, context, bool(trace))


def options_of_post(priority: int | None, context: TraceContext | None, trace: bool) -> Options | None:
    if priority is None and context is None and not trace:
        return None
    return Options(checked_priority(priority), context=context, trace=bool(trace))


def parent_cancelled(delivered: str) -> Error:
    return Error("the request that is being handled was cancelled", "cancelled", delivered)
