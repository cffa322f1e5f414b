"""Lists of the services that may call a handler. Gateway clients cannot use the library's matcher, so this module has
its own. Both are tested against tests/golden/gateway/callers.tsv."""

from __future__ import annotations

import re
from typing import Any, Optional

from ._message import Caller, Error

Callers = Optional[tuple[str, ...]]  # None: anybody

MOST_PATTERNS = 1000
_PART = r"(?:[-\w.:]+|\*)"
_PATTERN = re.compile(rf"(?:(?:{_PART}/){{2}}{_PART}|(?:{_PART}/){{0,2}}\*\*)(?:@0*([1-9]\d{{0,4}}))?", re.ASCII)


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
