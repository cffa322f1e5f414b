"""Validates, serialises and describes annotated values with Pydantic, which is imported only when it is needed.

Both major versions are supported, because Debian 12 has Pydantic 1 and Debian 13 has Pydantic 2."""

from __future__ import annotations

import dataclasses
import importlib
import json
import types
from collections.abc import Collection
from typing import Annotated, Any, Optional, Union

from ._json import to_json

Schema = dict[str, Any]
Fields = dict[str, tuple[Any, Any]]  # The annotation and the default of each field; an ellipsis means required.

_MAX_ERRORS = 10
_SCALARS = frozenset({str, int, float, bool, type(None)})


class Invalid(ValueError):
    """A value does not match its annotation. The text names the fields, but does not quote their values."""

    def __init__(self, text: str, members: Collection[object] = ()) -> None:
        super().__init__(text)
        self.members = members  # These members of the outermost object are invalid.


class PydanticMissing(TypeError):
    """An annotation cannot be used without Pydantic."""


def _pydantic() -> Any:
    try:
        return importlib.import_module("pydantic")
    except ImportError:
        raise PydanticMissing("typed arguments and tools need Pydantic: run 'pip install pydantic'") from None


def is_version_1() -> bool:
    return str(_pydantic().VERSION).startswith("1.")


def _invalid(error: Any) -> Invalid:
    found = [([step for step in one["loc"] if step != "__root__"], one["msg"]) for one in error.errors()]
    lines = [f"{'.'.join(map(str, path))}: {text}" if path else text for path, text in found[:_MAX_ERRORS]]
    if len(found) > _MAX_ERRORS:
        lines.append(f"and {len(found) - _MAX_ERRORS} more errors")
    return Invalid("; ".join(lines), {path[0] for path, _ in found if path})


def parse_json(data: bytes) -> Any:
    try:
        return json.loads(data.decode())
    except (ValueError, RecursionError) as error:
        raise Invalid(f"Invalid JSON: {error}") from None


def is_model(kind: Any) -> bool:
    return hasattr(kind, "model_dump") and hasattr(kind, "model_fields") or (
        hasattr(kind, "__config__") and hasattr(kind, "__fields__"))


def model_fields(kind: Any) -> dict[str, Any]:
    return getattr(kind, "model_fields" if hasattr(kind, "model_dump") else "__fields__", {})


def has_given_fields(value: Any) -> bool:
    """Whether the value is a model that has taken at least one field from its input."""
    given = getattr(value, "__pydantic_fields_set__", None)
    return bool(getattr(value, "__fields_set__", None) if given is None else given)


def _annotation_1(field: Any) -> Any:
    """Pydantic 1 resolves forward references only in the tree of a field, so the annotation is rebuilt from that."""
    shapes = _pydantic().fields if is_version_1() else importlib.import_module("pydantic.v1.fields")
    parts = tuple(map(_annotation_1, field.sub_fields or ()))
    annotation: Any
    if field.shape == shapes.SHAPE_SINGLETON:
        annotation = Union[parts] if parts else field.type_
    elif field.shape == shapes.SHAPE_GENERIC:
        annotation = field.outer_type_
    elif field.key_field is not None:
        annotation = types.GenericAlias(dict, (Any, *parts))
    else:
        annotation = types.GenericAlias(tuple if field.shape == shapes.SHAPE_TUPLE else list, parts)
    return Optional[annotation] if field.allow_none else annotation


def is_excluded(field: Any) -> bool:
    return getattr(field, "field_info", field).exclude is True


def sent_names(kind: Any) -> list[str]:
    """Returns the fields that are encoded for a model or a dataclass."""
    if not is_model(kind):
        return [field.name for field in dataclasses.fields(kind)]
    return [*(name for name, field in model_fields(kind).items() if not is_excluded(field)),
            *getattr(kind, "model_computed_fields", ())]


def field_annotations(model: Any) -> dict[str, Any]:
    """A field counts as Any if it has its own serialiser, or if it is excluded and so may refer to its parent."""
    if not hasattr(model, "model_dump"):
        return {name: Any if is_excluded(field) else _annotation_1(field)
                for name, field in model.__fields__.items()}
    custom = {name for one in model.__pydantic_decorators__.field_serializers.values() for name in one.info.fields}
    return {name: Any if is_excluded(field) or name in custom else
            Annotated[(field.annotation, *field.metadata)] if field.metadata else field.annotation
            for name, field in model.model_fields.items()}


class _Adapter2:
    """Calls the validator and the serialiser directly, which avoids the many keyword arguments of their wrappers."""

    omits_subclass_fields = True

    def __init__(self, annotation: Any) -> None:
        self._adapter = _pydantic().TypeAdapter(annotation)
        self._error = _pydantic().ValidationError

    def decode(self, data: bytes) -> Any:
        try:
            return self._adapter.validator.validate_json(data)
        except self._error as error:
            raise _invalid(error) from None

    def validate(self, value: Any) -> Any:
        try:
            return self._adapter.validate_python(value, from_attributes=True)
        except self._error as error:
            raise _invalid(error) from None

    def encode(self, value: Any) -> bytes:
        data: bytes = self._adapter.serializer.to_json(value, by_alias=True)
        return data

    def input_schema(self) -> Schema:
        return dict(self._adapter.json_schema())

    def output_schema(self) -> Schema | None:
        return dict(self._adapter.json_schema(mode="serialization"))


def _has_default_encoding(model: Any, base: Any) -> bool:
    """Whether a model of Pydantic 1 serialises exactly its attributes, under their own names."""
    return (model.json is base.json and model.__config__.json_dumps is json.dumps
            and not (model.__custom_root_type__ or model.__exclude_fields__ or model.__include_fields__)
            and not any(field.alt_alias for field in model.__fields__.values()))


class _Adapter1:
    omits_subclass_fields = False

    def __init__(self, annotation: Any) -> None:
        pydantic = _pydantic()
        self._error = pydantic.ValidationError
        self._is_model = isinstance(annotation, type(pydantic.BaseModel))
        self._model = annotation if self._is_model else pydantic.create_model("Value", __root__=(annotation, ...))
        self._is_plain = self._is_model and _has_default_encoding(annotation, pydantic.BaseModel)

    def decode(self, data: bytes) -> Any:
        return self.validate(parse_json(data))

    def validate(self, value: Any) -> Any:
        try:
            if not self._is_model:
                return self._model(__root__=value).__root__
            if self._is_plain and type(value) is dict:
                return self._model(**value)
            return self._model.parse_obj(value.dict(by_alias=True) if hasattr(value, "__fields__") else value)
        except self._error as error:
            raise _invalid(error) from None
        except RecursionError:
            raise Invalid("the value is nested too deeply") from None

    def encode(self, value: Any) -> bytes:
        if not self._is_model:
            return to_json(list(value) if isinstance(value, set) else value)
        if self._is_plain and _SCALARS.issuperset(map(type, vars(value).values())):
            return to_json(vars(value))  # This is more than twice as fast as json().
        text: str = value.json(by_alias=True, separators=(",", ":"), ensure_ascii=False)
        return text.encode()

    def input_schema(self) -> Schema:
        schema: Schema = json.loads(self._model.schema_json(ref_template="#/$defs/{model}"))
        if "definitions" in schema:
            schema["$defs"] = schema.pop("definitions")
        return schema

    def output_schema(self) -> Schema | None:
        """These schemas do not allow null in optional fields, so clients would reject correct results."""
        return None


Adapter = Union[_Adapter1, _Adapter2]


def adapter_for(annotation: Any) -> Adapter:
    return _Adapter1(annotation) if is_version_1() else _Adapter2(annotation)


def model_of(fields: Fields) -> Any:
    """Returns a model with numbered attributes, which values_of() reads. The given names are only aliases, because a
    model cannot have attributes such as 'json' or '_id'."""
    names = {f"argument_{index}": name for index, name in enumerate(fields)}
    settings = {"alias_generator": lambda name: names.get(name, name)}
    config = type("Config", (), settings) if is_version_1() else settings
    return _pydantic().create_model("Arguments", __config__=config, **dict(zip(names, fields.values())))


def values_of(arguments: Any) -> list[Any]:
    """Returns the values of an instance of such a model, in the order of its fields."""
    values = vars(arguments)
    return [values[f"argument_{index}"] for index in range(len(values))]


def resolved(schema: Schema, root: Schema) -> Schema:
    """Replaces a reference at the top of a schema, such as that of a recursive model, with its definition."""
    rest = dict(schema)
    if len(rest.get("allOf", ())) == 1:
        rest.update(rest.pop("allOf")[0])
    if "$ref" not in rest:
        return rest
    definition = root["$defs"][rest.pop("$ref").rpartition("/")[2]]
    return {**resolved(definition, root), **rest}


def alternatives(schema: Schema, root: Schema) -> list[Schema]:
    """Returns the members of a union, or else the schema itself."""
    schema = resolved(schema, root)
    members = schema.get("anyOf") or schema.get("oneOf")
    return [one for member in members for one in alternatives(member, root)] if members else [schema]
