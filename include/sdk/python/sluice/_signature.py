"""Converts a payload to a function's arguments, and its result to a payload, according to its annotations."""

from __future__ import annotations

import collections.abc
import contextlib
import functools
import inspect
import json
import re
import typing
from collections.abc import Callable, Collection
from typing import Any

from ._json import to_json, without_nan
from ._media import Media, ToolResult, is_media_type, without_media
from ._message import WHOLE, Message, encode, log
from ._models import (Adapter, Invalid, PydanticMissing, Schema, adapter_for, alternatives, has_given_fields, is_model,
                      is_version_1, model_of, parse_json, resolved, values_of)
from ._result_filter import ResultFilter, evaluated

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
    module = getattr(innermost(function), "__globals__", {})
    bound = getattr(inspect.unwrap(function), "keywords", ())
    signature = inspect.signature(function)
    parameters = [one.replace(annotation=evaluated(one.annotation, module, scope))
                  for one in signature.parameters.values() if one.name not in bound]
    result = evaluated(signature.return_annotation, module, scope)
    return signature.replace(parameters=parameters, return_annotation=result)


def _text(data: bytes, name: str) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        raise Invalid(f"{name}: the text is not valid UTF-8") from None


def _parsed_texts(members: dict[str, Any], invalid: Collection[object], schema: Schema) -> dict[str, Any]:
    """Returns the lists, objects and nulls in those invalid members that are strings, but must not be."""
    parsed = {}
    for name, text in members.items():
        described = schema["properties"].get(name, schema.get("additionalProperties"))
        if name not in invalid or not isinstance(text, str) or not isinstance(described, dict):
            continue
        if all(one.get("type", "string") != "string" for one in alternatives(described, schema)):
            with contextlib.suppress(ValueError, RecursionError):
                if isinstance(value := json.loads(text), (list, dict, type(None))):
                    parsed[name] = value
    return parsed


@functools.cache
def _no_arguments() -> Adapter:
    """Creating a model is slow, so all functions without parameters share one."""
    return adapter_for(model_of({}))


class Warnings:
    """Logs each kind of mistake once for a function. The call goes on, because a program may rely on its result."""

    def __init__(self, capability: str) -> None:
        self._capability = capability
        self.given: set[str] = set()

    def add(self, kind: str, text: str) -> None:
        if kind not in self.given:
            self.given.add(kind)
            log.warning("'%s' %s", self._capability, text)


class Arguments:
    """A single parameter receives the whole payload, and several receive the members of a JSON object. Parameters of
    the type Message do not count. The decoding methods return one value for each of the others, or raise Invalid."""

    def __init__(self, function: Callable[..., Any], signature: inspect.Signature, warnings: Warnings) -> None:
        self._warnings = warnings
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
        self._optional: set[str] | None = None  # These are the fields of that parameter, if it requires none.
        self._has_constraints = False  # That parameter's default is a Field().
        self.from_payload = self._choose_decoder()

    @functools.cached_property
    def _named(self) -> Adapter:
        return adapter_for(model_of(self._fields)) if self._fields else _no_arguments()

    def _choose_decoder(self) -> Callable[[bytes], list[Any]]:
        if not self._fields:
            return lambda data: []
        name, (annotation, default) = next(iter(self._fields.items()))
        if len(self._fields) > 1 or name in self._keyword_only:
            return self._from_members
        if annotation in (str, bytes) and (default in (..., None) or isinstance(default, annotation)):
            return lambda data: [default if not data and default is not ... else
                                 data if annotation is bytes else self._whole_text(data, name)]
        schema = self._named.input_schema()
        (member, described), = schema["properties"].items()
        choices = [one for one in alternatives(described, schema) if one.get("type") != "null"]
        if all(one.get("type") == "object" for one in choices):
            adapter = adapter_for(annotation)
            if len(choices) == 1:
                self._object = adapter
            if any("properties" in one and not one.get("required") for one in choices):
                self._optional = {field for one in choices for field in one.get("properties", ())}
            self._has_constraints = type(default).__name__ == "FieldInfo"
            self._member = member
            if self._optional is None and default is ...:
                return lambda data: [adapter.decode(data or b"{}")]
            return lambda data: (self._from_whole(adapter, data or b"{}") if data or default is ... else
                                 self._from_object({}))
        if all(one.get("type") == "string" and not one.keys() & {"format", "enum", "const"} for one in choices):
            return lambda data: self._from_object(
                {member: self._whole_text(data, member)} if data or default is ... else {})
        kinds = {one.get("type", "string" if "enum" in one else "object") for one in choices}
        return functools.partial(self._from_value, member, kinds)

    def _from_object(self, members: Any) -> list[Any]:
        return self._from_members(json.dumps(members).encode())

    def _from_members(self, data: bytes) -> list[Any]:
        arguments = self._named.decode(data or b"{}")
        if data and not has_given_fields(arguments):
            self._warn_if_ignored(data, set())
        return values_of(arguments)

    def _from_whole(self, adapter: Adapter, data: bytes) -> list[Any]:
        value = adapter.decode(data)
        if self._optional is not None and not has_given_fields(value):
            self._warn_if_ignored(data, self._optional.union(value if isinstance(value, dict) else ()))
        if self._has_constraints and isinstance(value, dict) and "constraints" not in self._warnings.given:
            try:
                self._from_object({self._member: parse_json(data)})
            except Invalid as error:
                self._warnings.add("constraints", f"accepted a payload that violates its Field(): {str(error)!r:.200}; "
                                                  "to reject such payloads, write Annotated[dict[...], Field(...)]")
        return [value]

    def _warn_if_ignored(self, data: bytes, known: set[str]) -> None:
        members = None if "ignored" in self._warnings.given else parse_json(data)
        if isinstance(members, dict) and members and known.isdisjoint(members):
            self._warnings.add("ignored", f"runs with its defaults, because it knows none of the payload's members "
                                          f"{list(members)!r:.200}; it expects {sorted(known or self._fields)}")

    def _whole_text(self, data: bytes, name: str) -> str:
        text = _text(data, name)
        if text[:1] == "{" and re.match(rf'{{\s*"{re.escape(name)}"\s*:', text):
            self._warnings.add("text", f"received a whole JSON object as the text of '{name}'; to receive only that "
                                       f"member, make the parameter keyword-only: (*, {name}: str)")
        return text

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
        """Some MCP hosts send a list or an object as a string that contains its JSON."""
        try:
            return self._from_arguments(members)
        except Invalid as error:
            parsed = _parsed_texts(members, error.members, self.tool_schema) if isinstance(members, dict) else {}
            if not parsed:
                raise
        return self._from_arguments({**members, **parsed})

    def _from_arguments(self, members: Any) -> list[Any]:
        data = json.dumps(members).encode()
        return self._from_whole(self._object, data) if self._object else self._from_members(data)

    @functools.cached_property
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
    """Checks and encodes a function's result, or each item of a stream. Without Pydantic, no result is rejected."""

    def __init__(self, signature: inspect.Signature, scope: dict[str, Any], warnings: Warnings) -> None:
        annotation = signature.return_annotation
        self.is_stream = (typing.get_origin(annotation) or annotation) in _STREAMS
        if self.is_stream:
            annotation = next(iter(typing.get_args(annotation)), Any)
        if is_media_type(annotation):
            annotation = Any
        self._has_media = False  # The annotation offers Media or a ToolResult besides the type that is checked.
        with contextlib.suppress(PydanticMissing):  # Pydantic 1 accepts these classes, as bytes and a dictionary.
            if (rest := without_media(annotation)) is not annotation and not is_version_1():
                self._has_media, annotation = True, rest
        self._annotation = annotation
        self._adapter: Adapter | None = None
        if annotation not in (_EMPTY, Any, object, type(None), typing.NoReturn, str, bytes, Message, typing.BinaryIO):
            with contextlib.suppress(PydanticMissing):
                self._adapter = adapter_for(annotation)
        else:
            annotation = Any
        omits_subclass_fields = self._adapter is not None and self._adapter.omits_subclass_fields
        self._filter = ResultFilter(annotation, scope, omits_subclass_fields, warnings.add)
        self._fit = self._filter.fit

    def is_complete(self, value: Any) -> bool:
        """Recognises the usual results quickly. Probing a model for the methods of an iterator is slow."""
        return not self.is_stream and (type(value) is self._annotation or type(value) in WHOLE)

    def to_payload(self, value: Any) -> Any:
        if self._has_media and isinstance(value, (Media, ToolResult)):
            return value if isinstance(value, Media) else without_nan(to_json(value))
        if self._adapter is None:
            if value is None and self._annotation in (str, bytes):
                raise TypeError(f"the function returned None instead of {self._annotation.__name__}")
            value = self._fit(value)
            if isinstance(value, (dict, list, tuple, float)):
                return without_nan(to_json(value))
            return b"" if value is None else encode(value)
        value = self._checked(self._adapter, value)
        # isinstance() is slow for a model, because it also looks up the attribute __class__.
        return value if issubclass(type(value), (str, bytes)) else without_nan(self._adapter.encode(value))

    def to_tool(self, value: Any) -> str | bytes:
        """Returns text as a string, and any other value as JSON in bytes."""
        if self._adapter is not None and not (self._has_media and isinstance(value, ToolResult)):
            return without_nan(self._adapter.encode(self._checked(self._adapter, value)))
        if value is None or isinstance(value, (str, bytes, bytearray, memoryview, Message)):
            return _text(bytes(self.to_payload(value)), "result")
        return without_nan(to_json(value))

    def _checked(self, adapter: Adapter, value: Any) -> Any:
        if type(value) is self._annotation:
            return self._fit(value)
        if self._annotation in type(value).__mro__ and is_model(self._annotation):
            value = self._fit(value)  # Pydantic 1 rebuilds it, and could take the subclass's fields for extra ones.
        self._filter.before_validation(value)
        try:
            return self._fit(adapter.validate(value))
        except Invalid as error:
            raise TypeError(f"the result, of the type {type(value).__name__}, does not match the function's "
                            f"annotation: {error}") from None

    def schema(self) -> Schema | None:
        schema = self._adapter.output_schema() if self._adapter and not self._has_media else None
        return None if schema is None else resolved(schema, schema)
