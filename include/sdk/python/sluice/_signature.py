"""Converts a payload to a function's arguments, and its result to a payload, according to its annotations."""

from __future__ import annotations

import collections.abc
import contextlib
import functools
import inspect
import json
import types
import typing
from collections.abc import Callable
from typing import Any

from ._json import to_json, without_nan
from ._media import is_media_type
from ._message import WHOLE, Message, encode
from ._models import (Adapter, Invalid, PydanticMissing, Schema, adapter_for, alternatives, model_of, parse_json,
                      resolved, values_of)

_STREAMS = (collections.abc.Iterator, collections.abc.Iterable, collections.abc.Generator,
            collections.abc.AsyncIterator, collections.abc.AsyncIterable, collections.abc.AsyncGenerator)
_EMPTY = inspect.Parameter.empty


def innermost(function: Any) -> Any:
    """Returns the function behind decorators, functools.partial and callable objects."""
    function = inspect.unwrap(function)
    if isinstance(function, functools.partial):
        return innermost(function.func)
    return function if inspect.isroutine(function) else inspect.unwrap(function.__call__)


def signature_of(function: Callable[..., Any], scope: dict[str, Any]) -> inspect.Signature:
    """Evaluates postponed annotations, and omits what functools.partial has bound, so that callers cannot set it."""
    def evaluated(annotation: Any) -> Any:
        holder: Any = types.SimpleNamespace(__annotations__={"value": annotation})
        return typing.get_type_hints(holder, module, {**scope}, include_extras=True)["value"]

    module = getattr(innermost(function), "__globals__", {})
    bound = getattr(inspect.unwrap(function), "keywords", ())
    signature = inspect.signature(function)
    parameters = [one.replace(annotation=evaluated(one.annotation))
                  for one in signature.parameters.values() if one.name not in bound]
    return signature.replace(parameters=parameters, return_annotation=evaluated(signature.return_annotation))


def _text(data: bytes, name: str) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        raise Invalid(f"{name}: the text is not valid UTF-8") from None


class Arguments:
    """A single parameter receives the whole payload, and several receive the members of a JSON object. Parameters of
    the type Message do not count. The decoding methods return one value for each of the others, or raise Invalid."""

    def __init__(self, function: Callable[..., Any], signature: inspect.Signature) -> None:
        # functools.partial makes the parameters after a bound one keyword-only, which must not change the payload.
        self._keyword_only = inspect.getfullargspec(innermost(function)).kwonlyargs
        parameters = list(signature.parameters.values())
        if any(one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in parameters):
            raise TypeError("*args and **kwargs are not supported: name each parameter, and use functools.wraps in "
                            "decorators")
        self._is_untyped = len(parameters) == 1 and parameters[0].annotation is _EMPTY
        self._messages = [one.name for one in parameters
                          if self._is_untyped or one.annotation in (Message, typing.Optional[Message])]
        self._positional = [one.name for one in parameters if one.kind != one.KEYWORD_ONLY]
        self._fields = {one.name: (Any if one.annotation is _EMPTY else one.annotation,
                                   ... if one.default is _EMPTY else one.default)
                        for one in parameters if one.name not in self._messages}
        self._is_simple = self._positional == list(self._fields) and not self._messages
        self._object: Adapter | None = None  # It is set if the only parameter's fields are also a tool's arguments.
        self.from_payload = self._choose_decoder()

    @functools.cached_property
    def _named(self) -> Adapter:
        return adapter_for(model_of(self._fields))

    def _choose_decoder(self) -> Callable[[bytes], list[Any]]:
        if not self._fields:
            return lambda data: []
        name, (annotation, default) = next(iter(self._fields.items()))
        if len(self._fields) > 1 or name in self._keyword_only:
            return functools.partial(values_of, self._named)
        if annotation in (str, bytes) and (default in (..., None) or isinstance(default, annotation)):
            return lambda data: [default if not data and default is not ... else
                                 data if annotation is bytes else _text(data, name)]
        schema = self._named.input_schema()
        (member, described), = schema["properties"].items()
        choices = [one for one in alternatives(described, schema) if one.get("type") != "null"]
        if all(one.get("type") == "object" for one in choices):
            adapter = adapter_for(annotation)
            if len(choices) == 1:
                self._object = adapter
            return lambda data: [adapter.decode(data or b"{}")] if data or default is ... else self._from_object({})
        if all(one.get("type") == "string" and not one.keys() & {"format", "enum", "const"} for one in choices):
            return lambda data: self._from_object({member: _text(data, member)} if data or default is ... else {})
        kinds = {one.get("type", "string" if "enum" in one else "object") for one in choices}
        return functools.partial(self._from_value, member, kinds)

    def _from_object(self, members: Any) -> list[Any]:
        return values_of(self._named, json.dumps(members).encode())

    def _from_value(self, member: str, kinds: set[str], data: bytes) -> list[Any]:
        """The SDKs send strings without quotes, so a date or a literal can arrive as JSON or as text."""
        if not data:
            return self._from_object({})
        try:
            value = parse_json(data)
        except Invalid as error:
            if "string" not in kinds:
                raise Invalid(f"{member}: {error}") from None
            value = _text(data, member)
        if kinds == {"string"} and isinstance(value, (int, float)):
            value = _text(data, member)
        return self._from_object(value if isinstance(value, dict) and "object" not in kinds else {member: value})

    def from_tool(self, members: Any) -> list[Any]:
        return [self._object.decode(json.dumps(members).encode())] if self._object else self._from_object(members)

    def tool_schema(self) -> Schema:
        if self._is_untyped:
            raise TypeError(f"a tool needs an annotation for its parameter '{self._messages[0]}'")
        root = (self._object or self._named).input_schema()
        schema = next(one for one in alternatives(root, root) if one.get("type") == "object")
        return {"properties": {}, **schema, **({"$defs": root["$defs"]} if "$defs" in root else {})}

    def apply(self, function: Callable[..., Any], values: list[Any], message: Message) -> Any:
        if self._is_simple:
            return function(*values)
        named = {**dict(zip(self._fields, values)), **dict.fromkeys(self._messages, message)}
        positional = [named.pop(name) for name in self._positional]
        return function(*positional, **named)


class Result:
    """Checks and encodes a function's result, or each item of a stream. Without Pydantic, nothing is checked."""

    def __init__(self, signature: inspect.Signature) -> None:
        annotation = signature.return_annotation
        self.is_stream = (typing.get_origin(annotation) or annotation) in _STREAMS
        if self.is_stream:
            annotation = next(iter(typing.get_args(annotation)), Any)
        if is_media_type(annotation):
            annotation = Any
        self._annotation = annotation
        self._adapter: Adapter | None = None
        if annotation not in (_EMPTY, Any, object, type(None), typing.NoReturn, str, bytes, Message, typing.BinaryIO):
            with contextlib.suppress(PydanticMissing):
                self._adapter = adapter_for(annotation)

    def is_complete(self, value: Any) -> bool:
        """Recognises the usual results quickly. Probing a model for the methods of an iterator is slow."""
        return not self.is_stream and (type(value) is self._annotation or type(value) in WHOLE)

    def to_payload(self, value: Any) -> Any:
        if self._adapter is None:
            if value is None and self._annotation in (str, bytes):
                raise TypeError(f"the function returned None instead of {self._annotation.__name__}")
            if isinstance(value, (dict, list, tuple, float)):
                return without_nan(to_json(value))
            return b"" if value is None else encode(value)
        value = self._checked(self._adapter, value)
        return value if isinstance(value, (str, bytes)) else without_nan(self._adapter.encode(value))

    def to_tool(self, value: Any) -> str | bytes:
        """Returns text as a string, and any other value as JSON in bytes."""
        if self._adapter is not None:
            return without_nan(self._adapter.encode(self._checked(self._adapter, value)))
        if value is None or isinstance(value, (str, bytes, bytearray, memoryview, Message)):
            return _text(bytes(self.to_payload(value)), "result")
        return without_nan(to_json(value))

    def _checked(self, adapter: Adapter, value: Any) -> Any:
        try:
            return value if type(value) is self._annotation else adapter.validate(value)
        except Invalid as error:
            raise TypeError(f"the result, of the type {type(value).__name__}, does not match the function's "
                            f"annotation: {error}") from None

    def schema(self) -> Schema | None:
        schema = self._adapter.output_schema() if self._adapter else None
        return None if schema is None else resolved(schema, schema)
