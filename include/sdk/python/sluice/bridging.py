"""Functions for programs that connect another protocol to Sluice, such as the MCP and A2A bridges.

They apply the SDK's rules for caller lists, trace context, metadata and credentials, and need neither an agent nor the
C library.
"""

from __future__ import annotations

import os
import urllib.parse
from collections.abc import Collection, Mapping

from . import _callers, _identity, _options, _trace_context
from ._message import Caller, Error

__all__ = ["baggage_of", "caller_matches", "checked_callers", "find_gateway", "read_credentials", "trace_headers"]


def checked_callers(patterns: Collection[str] | None) -> tuple[str, ...] | None:
    """Validates a value for the option `callers` of serve(), and returns an immutable copy.

    Raises sluice.Error if the list is empty or too long, or has an invalid pattern."""
    return _callers.checked_callers(patterns)


def caller_matches(caller: Caller | None, patterns: Collection[str] | None, tenant: int) -> bool:
    """Returns whether the caller matches one of the patterns, which are validated as in checked_callers().

    A pattern that names no tenant applies to `tenant`. A plaintext message has no caller, and matches no pattern.
    As in serve(), None instead of a list admits everyone."""
    checked = checked_callers(patterns)
    if checked is None:
        return True
    return caller is not None and any(_callers.fits(pattern, caller, tenant) for pattern in checked)


def trace_headers(traceparent: object, tracestate: object = None) -> dict[str, str]:
    """Returns the W3C headers as a call would carry them, or an empty dictionary if `traceparent` is invalid."""
    context = _trace_context.parse_context(traceparent, tracestate)
    return context.fields() if context else {}


def baggage_of(metadata: Mapping[str, str]) -> str:
    """Returns the metadata as a value of the W3C header `baggage`. Raises sluice.Error if a call could not carry it."""
    return _options.checked_metadata(metadata)


def read_credentials(file: str | os.PathLike[str]) -> dict[str, str]:
    """Returns the keys and values of a credentials file, including its secrets, without validating them.

    Raises sluice.Error if the file cannot be read."""
    return {key: value for _, key, value in _identity.lines_of(file)}


def find_gateway(file: str | os.PathLike[str] | None = None, *, url: str | None = None,
                 default_url: str = "") -> tuple[str, str]:
    """Returns the HTTP base URL of a gateway, and the pass from the credentials file or SLUICE_PASS.

    Without `url`, the gateway is the first one in the file's `routers`, or in SLUICE_ROUTERS if the file has no such
    key. SLUICE_URL and then `default_url` are the fallbacks. Raises sluice.Error without a valid URL and a pass."""
    routers = _identity.routers_of(file, {})[1]
    url = url or (routers if "://" in routers else os.environ.get("SLUICE_URL") or default_url)
    if not _is_gateway_url(url.split(",")[0].strip()):
        raise Error("the URL of the gateway is missing or invalid; expected a URL such as https://agents.example.com")
    identity = _identity.identity_of(file, {"routers": url})
    return identity.urls[0].removesuffix("/connect"), identity.pass_


def _is_gateway_url(url: str) -> bool:
    try:
        parts = urllib.parse.urlsplit(url)
        return parts.scheme in {"http", "https", "ws", "wss"} and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False
