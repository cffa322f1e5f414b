"""Checks the options with which App.serve() describes a tool. A client rejects the whole list of a server's tools if
one of them has a member of the wrong type."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ._json import to_json
from ._models import is_model

_ANNOTATIONS = {"title": str, "readOnlyHint": bool, "destructiveHint": bool, "idempotentHint": bool,
                "openWorldHint": bool}
_BY_LOWER_CASE = {name.lower(): name for name in _ANNOTATIONS}


def _checked_annotations(given: Any) -> dict[str, Any]:
    """Also accepts the model ToolAnnotations of MCP's SDK. Members that MCP does not define are passed on."""
    if not isinstance(given, Mapping) and not is_model(type(given)):
        raise TypeError("'annotations' must be a dictionary such as {'readOnlyHint': True}")
    members = {name: value for name, value in json.loads(to_json(given)).items() if value is not None}
    for name, value in members.items():
        if (spelling := _BY_LOWER_CASE.get(name.replace("_", "").lower(), name)) != name:
            raise ValueError(f"clients would ignore the annotation '{name}'; write '{spelling}'")
        if not isinstance(value, _ANNOTATIONS.get(name, object)):
            raise TypeError(f"the annotation '{name}' must have the type {_ANNOTATIONS[name].__name__}")
    return members


def described(is_tool: bool, title: str | None, description: str | None, annotations: object,
              input_schema: dict[str, Any] | None) -> dict[str, Any]:
    """Returns the members of the tool's definition that the options set."""
    if input_schema is not None and not (is_tool and isinstance(input_schema, dict)
                                         and input_schema.get("type") == "object"):
        raise ValueError("'input_schema' needs tool=True, and must be a JSON Schema whose type is 'object'")
    for name, text in ("title", title), ("description", description):
        if text is not None and not isinstance(text, str):
            raise TypeError(f"'{name}' must be a string")
    members = {"title": title, "description": description, "inputSchema": input_schema,
               "annotations": None if annotations is None else _checked_annotations(annotations)}
    given = {name: value for name, value in members.items() if value is not None}
    if given and not is_tool:
        raise ValueError(f"'{next(iter(given))}' needs tool=True")
    return given
