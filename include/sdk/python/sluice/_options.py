"""The options that few calls have, and what a call inherits from the request whose handler makes it."""

from __future__ import annotations

import contextvars
import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from ._baggage import encode_baggage
from ._message import Error, Message, User, milliseconds
from ._trace_context import TraceContext

_USER = re.compile("(?:[!-.0-~]+/){3}[^\0\ud800-\udfff]+")
_MAX_USER_BYTES = 255


class Handling:
    """A handler's work on one message. Tasks that the handler starts share it with their context. `message` is None
    once their calls are independent; they stay in its trace. The calls inherit metadata and user from `source`, which
    remains set during the clean-up of a cancelled handler."""

    __slots__ = ("link", "message", "source", "context", "has_started", "is_in_thread", "step")
    step: Any  # The handler's span is set only if the message is traced.

    def __init__(self, link: Any, message: Message) -> None:
        self.link = link
        self.message: Message | None = message
        self.source: Message | None = message
        self.context: TraceContext | None = message._message.context
        self.has_started = False
        self.is_in_thread = False  # A task of the asyncio agent is waiting for the handler's thread.


handling: contextvars.ContextVar[Handling | None] = contextvars.ContextVar("handling", default=None)


class Attached(NamedTuple):
    """The options `metadata`, which is encoded, and `for_user`. None inherits a value, and "" means none."""

    metadata: str | None = None
    for_user: str | None = None
    source: Message | None = None  # It takes the place of the message that is being handled.


class Options(NamedTuple):
    """None and 0 are the defaults. `parent` has come over the link that gets the call. The call inherits metadata
    and user from `source`, which any link may have received."""

    priority: int | None = None
    wait_ms: int = 0
    silence_ms: int = 0
    parent: Message | None = None
    context: TraceContext | None = None
    trace: bool = False
    attached: Attached | None = None
    source: Message | None = None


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


def checked_metadata(metadata: Mapping[str, str]) -> str:
    try:
        return encode_baggage(metadata)
    except ValueError as error:
        raise Error(str(error)) from None


def checked_user(user: object) -> str:
    """The library or the gateway checks the name of the service."""
    text = str(user) if isinstance(user, User) else user
    if not isinstance(text, str) or text and not (_USER.fullmatch(text) and len(text.encode()) <= _MAX_USER_BYTES):
        raise Error(f"a user must be given as organisation/namespace/service/NAME, in at most {_MAX_USER_BYTES} bytes "
                    "of UTF-8")
    return text


def attached_to_call(metadata: Mapping[str, str] | None, for_user: User | str | None,
                     source: Message | None = None) -> Attached | None:
    if metadata is None and for_user is None and source is None:
        return None
    return Attached(None if metadata is None else checked_metadata(metadata),
                    None if for_user is None else checked_user(for_user), source)


def attached_to_job(metadata: Mapping[str, str] | None, for_user: User | str | None) -> Attached | None:
    """A resent submission must name the same user, even if the handler has returned meanwhile."""
    work = handling.get()
    return attached_to_call(metadata, for_user, None if work is None else work.source)


def options_of(link: Any, timeout: float | None, is_request: bool, priority: int | None, wait: float | None,
               silence: float | None, detached: bool, context: TraceContext | None, trace: bool,
               attached: Attached | None) -> tuple[float | None, Options | None]:
    """Returns the timeout of a call, and its options if it has any."""
    work = None if detached else handling.get()
    if (work is None and priority is None and wait is None and silence is None and context is None and not trace
            and attached is None):
        return timeout, None
    if not ((wait or 0) >= 0 and (silence or 0) >= 0):
        raise Error("the options 'wait' and 'silence' must be numbers that are not negative")
    parent, source = (None, None) if work is None else (work.message, work.source)
    if attached is not None and attached.source is not None:
        source = attached.source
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
                            parent, context, bool(trace), attached, source)


def options_of_post(priority: int | None, context: TraceContext | None, trace: bool) -> Options | None:
    if priority is None and context is None and not trace:
        return None
    return Options(checked_priority(priority), context=context, trace=bool(trace))


def parent_cancelled(delivered: str) -> Error:
    return Error("the request that is being handled was cancelled", "cancelled", delivered)


def too_old_for_metadata(what: str) -> Error:
    return Error(f"this {what} is older than release 0.7.0, and does not support the options 'metadata' and 'for_user'")
