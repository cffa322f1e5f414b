"""Results that a tool sends as MCP content instead of data."""

from __future__ import annotations

import types
import typing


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
    is_union = typing.get_origin(annotation) in (typing.Union, getattr(types, "UnionType", typing.Union))
    choices = typing.get_args(annotation) if is_union else (annotation,)
    others = [one for one in choices if one not in (str, type(None))]
    return bool(others) and all(one in (Media, ToolResult) for one in others)
