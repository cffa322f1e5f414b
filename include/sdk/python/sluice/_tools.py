"""Serves functions as the tools of an MCP server. Each message is one JSON-RPC request of the stateless revision
2026-07-28; the gateway translates for clients of earlier revisions."""

from __future__ import annotations

import functools
import hashlib
import inspect
import json
import re
from collections.abc import Iterator
from typing import Any

from ._handlers import Handlers
from ._json import to_json
from ._link import version
from ._media import Media, ToolResult, is_media_list
from ._message import HandlerError, Message, note_failure
from ._models import Invalid, Schema, alternatives, parse_json
from ._options import handling
from ._service import STREAMED, Service
from ._signature import Warnings, innermost
from ._tool_content import Json, error_result, is_result, media_result, text_result
from ._tool_progress import Progress
from ._traces import UNTRACED

_REVISION = "2026-07-28"
_PARSE_ERROR, _INVALID_REQUEST, _METHOD_NOT_FOUND, _INVALID_PARAMS = -32700, -32600, -32601, -32602
_NOT_CACHED = {"ttlMs": 0, "cacheScope": "private"}
_ROUTABLE_SUFFIX = b"\t \t\t \t"  # The library's tool_call.hpp defines this suffix and the redirection.
_REDIRECTION = 421, "route this call to the tool's function"
_MAX_STREAMED_BYTES = 4 << 20  # A result holds its items twice, and must fit into one message.


def tool_names(capability: str) -> tuple[str, str]:
    """Returns the names of the server and the tool, such as "orders" and "eu_price" for "orders/eu/price"."""
    server, _, tool = capability.partition("/")
    if not re.fullmatch("[a-z0-9-]{1,24}", server):
        raise ValueError(f"'{capability}' cannot be a tool: its first part names the MCP server, and must have 1 to 24 "
                         "lower-case letters, digits or hyphens")
    return server, tool.replace("/", "_") or server


def _without_formats(schema: Any) -> Any:
    """Clients check formats more strictly than Pydantic does, and would reject a datetime without a time zone."""
    if isinstance(schema, list):
        return [_without_formats(one) for one in schema]
    if not isinstance(schema, dict):
        return schema
    return {key: _without_formats(value) for key, value in schema.items()
            if key != "format" or schema.get("type") != "string"}


def _stand_in_for_media(schema: Schema) -> str | list[Any] | None:
    """Returns an empty value that fits the schema, or None if the schema accepts the MCP result itself."""
    kinds = [one.get("type", "object") for one in alternatives(schema, schema)]
    return None if "object" in kinds else [] if "array" in kinds else ""


class _FinishedResult(bytes):
    """The JSON of a whole MCP result. Service.call() passes on only text and bytes from a thread."""


def _joined(items: list[str | bytes]) -> Json:
    """Concatenates the content of several items. An item that is not a result becomes a text block."""
    results = [json.loads(item) if isinstance(item, _FinishedResult)
               else text_result(item if isinstance(item, str) else item.decode()) for item in items]
    failure = {"isError": True} if any(result.get("isError") for result in results) else {}
    return {"content": [block for result in results for block in result["content"]], **failure}


class Tool:
    """MCP requires a structured result to be an object, so any other value becomes the member 'result' of one."""

    def __init__(self, name: str, service: Service) -> None:
        self._service = service
        self._warnings = Warnings(service.declared.capability)
        self.definition: Json = {"name": name, "inputSchema": service.arguments.tool_schema,
                                 "_meta": {"sluice/function": service.declared.capability}}
        if description := inspect.getdoc(innermost(service.declared.function)):
            self.definition["description"] = description
        self.definition.update(service.declared.listed)
        schema = service.result.schema()
        self._stand_in = None if schema is None else _stand_in_for_media(schema)
        self._wraps = schema is not None and (service.result.is_stream or schema.get("type") != "object")
        if schema is not None:
            self.definition["outputSchema"] = _without_formats(self._wrapped(schema) if self._wraps else schema)
        # A default such as infinity would make the whole list unreadable.
        self.definition = json.loads(json.dumps(self.definition), parse_constant=lambda _: None)

    def _wrapped(self, schema: Schema) -> Schema:
        definitions = {"$defs": schema.pop("$defs")} if "$defs" in schema else {}
        result = {"type": "array", "items": schema} if self._service.result.is_stream else schema
        return {"type": "object", "properties": {"result": result}, "required": ["result"], **definitions}

    async def call(self, message: Message, arguments: Any, progress: Progress) -> Json:
        """Failures are results and not protocol errors, so that the model can read them and correct its call."""
        step = getattr(handling.get(), "step", UNTRACED)
        step.name_after(self._service.declared.capability)
        try:
            return await self._run(message, self._admit(message, arguments), progress)
        except Exception as exception:
            step.note_error(exception)
            note_failure(message, exception, self._service.declared.capability)
            return error_result(*self._service.failure_of(exception))

    def _admit(self, message: Message, arguments: Any) -> list[Any]:
        if not self._service.allows(message):
            who = "unauthenticated callers" if message.caller is None else message.caller.service
            raise HandlerError(403, f"this tool does not accept calls from {who}")
        try:
            return self._service.arguments.from_tool(arguments)
        except Invalid as error:
            raise HandlerError(400, str(error)) from None

    def _convert(self, value: Any) -> str | bytes:
        if isinstance(value, Media):
            return _FinishedResult(to_json(media_result(value, self._service.declared.capability)))
        if is_media_list(value):
            items = [item if isinstance(item, str) else self._convert(item) for item in value]
            return _FinishedResult(to_json(_joined(items)))
        converted = self._service.result.to_tool(value)
        if isinstance(value, ToolResult):  # The annotation has filtered it like any other value.
            if not isinstance(converted, bytes) or not is_result(json.loads(converted)):
                raise TypeError("the ToolResult is not a valid MCP result")
            return _FinishedResult(converted)
        if is_result(value) and value["content"]:
            self._warnings.add("result", "returned data that resembles an MCP result; to send it as one, wrap it in "
                                         "sluice.ToolResult")
        return converted

    def _finished(self, result: Json, value: Any) -> Json:
        """Clients require structured content that fits the output schema, which describes the function's value."""
        if "outputSchema" not in self.definition:
            return result
        return {**result, "structuredContent": {"result": value} if self._wraps else value}

    def _value_of(self, item: str | bytes) -> Any:
        """A function that is declared to return a list or bytes can return Media, which is not JSON."""
        return self._stand_in if isinstance(item, _FinishedResult) and self._stand_in is not None else json.loads(item)

    async def _run(self, message: Message, values: list[Any], progress: Progress) -> Json:
        items: list[Any] = []
        size = 0

        async def collect(_: Message, item: str | bytes) -> None:
            nonlocal size
            size += len(item) + 1
            if size > _MAX_STREAMED_BYTES:
                raise ValueError(f"a tool can yield at most {_MAX_STREAMED_BYTES >> 20} MiB")
            items.append(item)
            await progress.count_item(len(items), None if isinstance(item, _FinishedResult) else item)

        result = await self._service.call(message, values, self._convert, collect)
        if isinstance(result, _FinishedResult):
            return self._finished(json.loads(result), self._value_of(result))
        if any(isinstance(item, _FinishedResult) for item in items):
            return self._finished(_joined(items), list(map(self._value_of, items)) if self._wraps else None)
        if result is STREAMED and not self._wraps and all(isinstance(item, str) for item in items):
            result = "".join(items)
        elif result is STREAMED:
            result = b"[%s]" % b",".join(json.dumps(item).encode() if isinstance(item, str) else item for item in items)
        if isinstance(result, str):
            return text_result(result)
        value = json.loads(result)
        structured = {"result": value} if self._wraps or not isinstance(value, dict) else value
        return text_result(value if isinstance(value, str) else result.decode(), structuredContent=structured)


class _ProtocolError(Exception):
    """Its arguments are the JSON-RPC error code, the text and optionally the data."""


class ToolServer:
    """The handler of the capability mcp/NAME."""

    def __init__(self, name: str, instructions: str | None, handlers: Handlers) -> None:
        self._name = name
        self._instructions = instructions
        self._handlers = handlers
        self._tools: dict[str, Tool] = {}

    def add(self, name: str, service: Service) -> None:
        if name in self._tools:
            raise ValueError(f"the MCP server '{self._name}' already has a tool '{name}'")
        self._tools[name] = Tool(name, service)

    async def answer(self, message: Message) -> str | Iterator[str]:
        response: Json = {"jsonrpc": "2.0", "id": None}
        has_streamed = False
        try:
            request = parse_json(bytes(message))
            if not isinstance(request, dict) or not isinstance(request.get("params", {}), dict):
                raise _ProtocolError(_INVALID_REQUEST, "the message is not a JSON-RPC request")
            response["id"] = request.get("id")
            params = request.get("params", {})
            meta = params["_meta"] if isinstance(params.get("_meta"), dict) else {}
            if request.get("method") == "tools/call":
                with Progress(self._handlers, message, meta.get("progressToken")) as progress:
                    result = await self._call(message, params, progress)
                has_streamed = progress.has_sent
            else:
                result = self._describe(request.get("method"), meta)
            response["result"] = {"resultType": "complete", **result}
        except Invalid as error:
            response["error"] = {"code": _PARSE_ERROR, "message": str(error)}
        except _ProtocolError as error:
            response["error"] = dict(zip(("code", "message", "data"), error.args))
        text = json.dumps(response, separators=(",", ":"))
        return iter([text]) if has_streamed else text

    @functools.cached_property
    def _digest(self) -> str:
        return hashlib.sha256(json.dumps([tool.definition for tool in self._tools.values()]).encode()).hexdigest()[:16]

    def _describe(self, method: Any, meta: Json) -> Json:
        if method == "server/discover":
            about = {"io.modelcontextprotocol/serverInfo": {"name": self._name, "version": version()}}
            return {"supportedVersions": [_REVISION], "capabilities": {"tools": {}}, "_meta": about, **_NOT_CACHED,
                    **({"instructions": self._instructions} if self._instructions else {})}
        if method != "tools/list":
            raise _ProtocolError(_METHOD_NOT_FOUND, f"this server does not support the method {method!r}")
        # A gateway asks all replicas, and names the list that it already has.
        tools = [] if meta.get("sluice/digest") == self._digest else [tool.definition for tool in self._tools.values()]
        return {"tools": tools, "_meta": {"sluice/digest": self._digest}, **_NOT_CACHED}

    async def _call(self, message: Message, params: Json, progress: Progress) -> Json:
        if bytes(message).endswith(_ROUTABLE_SUFFIX):
            raise HandlerError(*_REDIRECTION)
        tool = self._tools.get(str(params.get("name")))
        if tool is None:  # Gateways recognise the data, and try other replicas.
            raise _ProtocolError(_INVALID_PARAMS, f"this replica has no tool {params.get('name')!r}; see tools/list",
                                 {"sluice/unknownTool": True})
        return await tool.call(message, params.get("arguments") or {}, progress)
