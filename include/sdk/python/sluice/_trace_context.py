"""The W3C trace context that a call carries. The rules are those of include/sluice/wire/trace_context.hpp: an invalid
value is omitted without an error, and `tracestate` is shortened to what fits into a message header."""

from __future__ import annotations

import re
from typing import NamedTuple

_PARENT = re.compile(r"(?!ff)([0-9a-f]{2})-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-.*)?", re.S)
_STATE_ENTRY = re.compile(r"[a-z0-9][a-z0-9_*/@-]*=[ -<>-~]+")
_MAX_STATE_BYTES = 110


class TraceContext(NamedTuple):
    traceparent: str
    tracestate: str | None = None

    def fields(self) -> dict[str, str]:
        """Returns the context as HTTP headers or as fields of a frame."""
        return self._asdict() if self.tracestate else {"traceparent": self.traceparent}


def parse_context(traceparent: object, tracestate: object = None) -> TraceContext | None:
    """Returns the context in version 00, or None if it is invalid. Only later versions may have more fields."""
    found = _PARENT.fullmatch(traceparent) if isinstance(traceparent, str) else None
    if found is None or found[1] == "00" and found[2] is not None:
        return None
    return TraceContext("00" + found[0][2:55], bounded_state(tracestate) if isinstance(tracestate, str) else None)


def bounded_state(text: str) -> str | None:
    """Skips invalid and oversized entries, and then drops entries from the end until the rest fits."""
    kept = None
    for entry in text.split(","):
        entry = entry.strip(" \t")
        if len(entry) <= _MAX_STATE_BYTES and _STATE_ENTRY.fullmatch(entry):
            longer: str = f"{kept},{entry}" if kept else entry
            if len(longer) > _MAX_STATE_BYTES:
                break
            kept = longer
    return kept
