"""Results that a tool sends as MCP content instead of data."""

from __future__ import annotations

import collections.abc
import types
import typing

_UNIONS = (typing.Union, getattr(types, "UnionType", typing.Union))


class Media(bytes):
    """A tool returns Media(data, "image/png") to send an image, audio or a file. A direct call receives the bytes."""

    mime_type: str

    def __new__(cls, data: bytes, mime_type: str = "application/octet-stream") -> Media:
        if not isinstance(mime_type, str) or "/" not in mime_type:
            raise ValueError("'mime_type' must be a MIME type such as 'image/png'")
        media = super().__new__(cls, data)
        media.mime_type = mime_type
        return media


class ToolResult(dict[str, typing.Any]):
    """A whole MCP result, such as ToolResult(content=[...], isError=True). A direct call receives it as JSON."""


def is_media_list(value: object) -> bool:
    """Returns true for a list of Media, which may also contain texts."""
    return isinstance(value, list) and all(isinstance(item, (Media, str)) for item in value) and any(
        isinstance(item, Media) for item in value)


def is_media_type(annotation: object) -> bool:
    """Returns true for Media, ToolResult, their unions with str and None, and lists of these."""
    if typing.get_origin(annotation) is list:
        return any(map(is_media_type, typing.get_args(annotation)))
    choices = typing.get_args(annotation) if typing.get_origin(annotation) in _UNIONS else (annotation,)
    others = [one for one in choices if one not in (str, type(None))]
    return bool(others) and all(one in (Media, ToolResult) for one in others)


def without_media(annotation: object) -> object:
    """Returns the alternatives that are data, or Any if there are none. An annotation without media is unchanged."""
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if isinstance(annotation, type) and origin is None:
        return typing.Any if issubclass(annotation, (Media, ToolResult)) else annotation
    if origin in (typing.Annotated, list, collections.abc.Sequence) and arguments:
        rest = without_media(arguments[0])
        is_data = rest is arguments[0] or origin is not typing.Annotated and rest is not typing.Any
        return annotation if is_data else rest
    if origin not in _UNIONS:
        return annotation
    rests = [without_media(one) for one in arguments]
    if all(rest is one for rest, one in zip(rests, arguments)):
        return annotation
    data = tuple(rest for rest, one in zip(rests, arguments) if rest is one or rest is not typing.Any)
    return typing.Any if all(one in (str, bytes, type(None)) for one in data) else typing.Union[data]
