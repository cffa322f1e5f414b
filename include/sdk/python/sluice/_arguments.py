"""Validates arguments before they reach a transport, so that the C library and the gateway accept the same ones."""

from __future__ import annotations

import difflib
import os
import re
from typing import Any

from ._message import Error

_MAX_32, _MAX_64 = (1 << 32) - 1, (1 << 64) - 1
_TEXTS = ("name", "token", "pass_", "routers")
_NUMBERS = {"tenant": _MAX_32, "compress": _MAX_32, "max_memory": _MAX_64, "max_waiting": _MAX_32,
            "accept_timeout_ms": _MAX_32, "open_timeout_ms": _MAX_32, "close_timeout_ms": _MAX_32}
_MISTAKEN_FOR_ROUTERS = ("url", "gateway", "host", "address", "servers")
_URL = re.compile(r"\s*[a-z]+://", re.IGNORECASE)
_ADDRESS = re.compile(r"[-\w.:\[\]]+:\d+|\d+(\.\d+){3}")


def agent_arguments(file: Any, options: dict[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Returns the credentials file, if there is one, and the options that are set, named as in sluice_options."""
    given = {name: _checked_option(name, value) for name, value in options.items() if value is not None}
    if "pass_" in given:
        if "token" in given:
            raise TypeError("an agent can have a token or a pass, not both")
        given["token"] = given.pop("pass_")
    if file is None:
        return None, given
    if not isinstance(file, (str, bytes, os.PathLike)):
        raise TypeError("the first argument must be a credentials file or a gateway URL; options are keyword arguments")
    file = os.fsdecode(file)
    if _URL.match(file):
        if "routers" in given:
            raise TypeError("specify the gateway either as the first argument or in 'routers', not both")
        return None, {**given, "routers": file}
    if _ADDRESS.fullmatch(file) and not os.path.exists(file):
        raise Error(f"there is no credentials file '{file}'; pass a router's address as routers='{file}', or a "
                    "gateway's URL with its scheme, such as https://")
    return file, given


def _checked_option(name: str, value: Any) -> Any:
    if name in _TEXTS:
        is_list = name == "routers" and isinstance(value, (list, tuple, set, frozenset))
        try:
            return ",".join(map(os.fsdecode, value if is_list else [value]))
        except TypeError:
            raise TypeError(f"the option '{name}' must be a string") from None
    if name in _NUMBERS:
        try:
            number = float(value)
        except (TypeError, ValueError):
            raise TypeError(f"the option '{name}' must be a number") from None
        if not number >= 0:
            raise Error(f"the option '{name}' must not be negative")
        return int(min(number, _NUMBERS[name]))
    if name == "failback":
        return bool(value)
    if name == "compress_encrypted":
        if not isinstance(value, bool):  # The string "false" must not enable it.
            raise TypeError(f"the option '{name}' must be True or False")
        return value
    if name == "ssl":
        return value
    similar = ["routers"] if name in _MISTAKEN_FOR_ROUTERS else difflib.get_close_matches(name, [*_TEXTS, *_NUMBERS])
    raise TypeError(f"an agent has no option '{name}'" + (f"; did you mean '{similar[0]}'?" if similar else ""))


def check_destination(to: Any, conversation: Any) -> None:
    if not isinstance(to, str) or "\0" in to:
        raise Error("the destination must be a string without zero bytes, such as '@translate/en-fr'")
    if conversation is not None and isinstance(conversation, int) and not 0 <= conversation <= _MAX_64:
        raise Error("a numeric 'conversation' (affinity key) must be an unsigned 64-bit integer")


def check_capability(capability: Any) -> None:
    if capability is not None and (not isinstance(capability, str) or "\0" in capability):
        raise Error("a capability must be a string without zero bytes, such as 'translate/en-fr'")


def checked_parallel(parallel: float) -> int:
    if not parallel >= 1:
        raise ValueError("'parallel' must be at least 1")
    return int(min(parallel, _MAX_32))
