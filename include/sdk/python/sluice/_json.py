"""Converts payloads to and from JSON. Pydantic and NumPy values are recognised without importing them."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import datetime
import decimal
import enum
import json
import pathlib
import re
import uuid
from collections.abc import Mapping, Set
from typing import Any

_DECODER = json.JSONDecoder()
_NOT_SPACE = re.compile(r"[^ \t\r\n]")


def _simplify(value: Any) -> Any:
    """Converts one level of a value that the json module does not support."""
    kind = type(value)
    if hasattr(kind, "model_dump"):
        return value.model_dump(mode="json", by_alias=True)
    if hasattr(kind, "__fields__") and hasattr(kind, "json"):  # Pydantic 1
        return json.loads(value.json(by_alias=True))
    if dataclasses.is_dataclass(kind):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, datetime.timedelta):
        return value.total_seconds()
    if isinstance(value, (uuid.UUID, decimal.Decimal, pathlib.PurePath)):
        return str(value)
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, (Set, collections.deque)):
        return list(value)
    if hasattr(kind, "tolist") and hasattr(kind, "dtype"):
        return value.tolist()
    raise TypeError(f"Object of type {kind.__name__} is not JSON serializable")


def _simplify_with_keys(value: Any) -> Any:
    if value is None or isinstance(value, (str, int, float)):
        return value
    if isinstance(value, dict):
        return {_simplify_with_keys(key): _simplify_with_keys(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return tuple(map(_simplify_with_keys, value))
    return _simplify_with_keys(_simplify(value))


_ENCODER = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, default=_simplify)


def to_json(value: Any) -> bytes:
    if isinstance(value, pathlib.PurePath):
        raise TypeError("a path is not a payload: pass path.open('rb') for the file, or str(path) for its name")
    if isinstance(value, set):  # {"key", value} is usually a mistyped dictionary.
        raise TypeError("a set is not JSON serializable as a whole payload: pass a list or a dict")
    try:
        return _ENCODER.encode(value).encode()
    except TypeError:  # The encoder does not convert dictionary keys, such as dates.
        pass
    return _ENCODER.encode(_simplify_with_keys(value)).encode()


def without_nan(data: bytes) -> bytes:
    """Replaces NaN and the infinities, which JSON does not allow, with null, as Pydantic 2 and JavaScript do."""
    if data.find(b"NaN") < 0 and data.find(b"Infinity") < 0:
        return data
    return to_json(json.loads(data, parse_constant=lambda _: None))


def values_of(text: str) -> list[Any]:
    """Parses JSON objects or arrays that follow each other, with or without white space between them."""
    values, end = [], 0
    while start := _NOT_SPACE.search(text, end):
        value, end = _DECODER.raw_decode(text, start.start())
        if not isinstance(value, (dict, list)):
            raise ValueError("only objects and arrays can be separated in a joined reply; use stream() for other items")
        values.append(value)
    return values


def from_reply(data: bytes) -> Any:
    """Like json.loads(), but the joined objects or arrays of a streamed reply become a list."""
    try:
        return json.loads(data)
    except json.JSONDecodeError as error:
        with contextlib.suppress(ValueError):
            if values := values_of(error.doc):
                return values
        raise
