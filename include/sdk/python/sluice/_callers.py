"""Lists of the services that may call a handler. The library or the gateway refuses all others, but may have handed
a message out before it knew the list, as on each new connection. So a handler's list is checked here, too."""

from __future__ import annotations

import re
from typing import Any, Optional

from ._message import Caller, Error, Message

Callers = Optional[tuple[str, ...]]  # None: anybody

MOST_PATTERNS = 1000
_PART = r"(?:[-\w.:]+|\*)"
_PATTERN = re.compile(rf"(?:(?:{_PART}/){{2}}{_PART}|(?:{_PART}/){{0,2}}\*\*)(?:@([1-9]\d{{0,4}}))?", re.ASCII)


def checked_callers(callers: Any) -> Callers:
    """Returns a copy that the program cannot change."""
    if callers is None:
        return None
    if not isinstance(callers, (list, tuple, set, frozenset)) or not all(isinstance(one, str) for one in callers):
        raise TypeError("'callers' must be a list of strings, such as ['acme/prod/web']")
    if not 0 < len(callers) <= MOST_PATTERNS:
        raise Error(f"the 'callers' list must have 1 to {MOST_PATTERNS} patterns")
    for pattern in callers:
        found = _PATTERN.fullmatch(pattern) if len(pattern) <= 255 else None
        if found is None or int(found[1] or 0) > 0xffff:
            raise Error(f"{pattern[:300]!r} is not a service pattern, such as 'acme/prod/web' or 'acme/**@2'")
    return tuple(callers)


def fits(pattern: str, caller: Caller, own_tenant: int) -> bool:
    services, _, tenant = pattern.partition("@")
    return caller.tenant == int(tenant or own_tenant) and all(
        wanted in ("*", "**", part) for wanted, part in zip(services.split("/"), caller.service.split("/")))


def turn_away(link: Any, message: Message, callers: tuple[str, ...]) -> bool:
    """Refuses the message unless its caller is among these. Returns whether it has done so."""
    caller = message.caller
    if caller is not None and any(fits(one, caller, message._message.own_tenant) for one in callers):
        return False
    who = "unauthenticated callers" if caller is None else caller.service
    link.refuse(message, f"this agent does not accept this message from {who}", 403)
    return True
