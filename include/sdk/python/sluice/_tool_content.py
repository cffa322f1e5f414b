"""Builds and recognises the results of MCP tools."""

from __future__ import annotations

import base64
from typing import Any

from ._media import Media

Json = dict[str, Any]

_RESULT_MEMBERS = {"content": list, "isError": bool, "structuredContent": dict, "_meta": dict}
_BLOCK_MEMBERS: dict[str, dict[str, type]] = {
    "text": {"text": str}, "image": {"data": str, "mimeType": str}, "audio": {"data": str, "mimeType": str},
    "resource": {"resource": dict}, "resource_link": {"uri": str, "name": str}}


def text_result(text: str, **more: Any) -> Json:
    return {"content": [{"type": "text", "text": text}], **more}


def error_result(text: str, code: int) -> Json:
    """The code tells the gateway whose fault the failure is. An unexpected exception has the code 0."""
    return text_result(text, isError=True, _meta={"sluice/code": code})


def media_result(media: Media, capability: str) -> Json:
    kind, data = media.mime_type.partition("/")[0], base64.b64encode(media).decode()
    if kind in ("image", "audio"):
        return {"content": [{"type": kind, "data": data, "mimeType": media.mime_type}]}
    resource = {"uri": f"sluice:{capability}", "mimeType": media.mime_type, "blob": data}
    return {"content": [{"type": "resource", "resource": resource}]}


def _is_block(block: Any) -> bool:
    members = _BLOCK_MEMBERS.get(str(block.get("type"))) if isinstance(block, dict) else None
    return members is not None and all(isinstance(block.get(key), kind) for key, kind in members.items())


def is_result(value: Any) -> bool:
    if not isinstance(value, dict) or "content" not in value:
        return False
    has_members = all(isinstance(member, _RESULT_MEMBERS.get(key, ())) for key, member in value.items())
    return has_members and all(map(_is_block, value["content"]))
