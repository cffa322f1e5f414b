"""Translates the annotation of a result into shapes, and applies them."""

from __future__ import annotations

import contextlib
import dataclasses
import sys
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any

from ._models import field_annotations, is_model
from ._shapes import COLLECTIONS, ItemsShape, LeafShape, Shape, UnionShape, ValuesShape, record_type
from ._walk import Walk

_UNIONS = (typing.Union, getattr(types, "UnionType", typing.Union))
# With this metadata, the program itself decides what is sent.
_CUSTOM = {"SerializeAsAny", "PlainSerializer", "WrapSerializer"}
_Warn = Callable[[str, str], None]  # It takes the kind of mistake and the text, and logs each kind once.


class Shapes:
    """Builds the shapes of one result. `scope` has the local names that postponed annotations may refer to."""

    def __init__(self, scope: dict[str, Any], omits_subclass_fields: bool, warn: _Warn) -> None:
        self.omits_subclass_fields = omits_subclass_fields  # The encoder follows the annotation and not the value.
        self.warn = warn
        self._scope = scope
        self._fields: dict[int, tuple[Any, dict[str, Shape]]] = {}  # Not all annotations are hashable.

    def of(self, annotation: Any, where: str, is_validated: bool = True) -> Shape:
        """Constraints are checked only in places that Pydantic has not validated."""
        def of(inner: Any) -> Shape:
            return self.of(inner, where, is_validated)

        kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
        if kind is typing.Annotated:
            names = {type(one).__name__ for one in arguments[1:]}
            shape = of(Any if names & _CUSTOM else arguments[0])
            has_code = any(name.endswith("Validator") for name in names)
            is_unchecked = not is_validated and not has_code and type(shape) is LeafShape
            return LeafShape(self, annotation, where) if is_unchecked else shape
        if hasattr(kind, "__supertype__"):
            return of(kind.__supertype__)
        if kind in _UNIONS:
            return UnionShape(self, annotation, where, map(of, arguments))
        if kind is typing.Literal:
            return LeafShape(self, annotation, where)
        if arguments and getattr(kind, "_name", None) in ("Required", "NotRequired", "ReadOnly", "Final"):
            return of(arguments[0])
        if not isinstance(kind, type) or kind in (Any, object) or kind.__module__ == "pydantic.main" and (
                kind.__name__ == "BaseModel"):
            return Shape(self, annotation, where)
        if record := record_type(kind):
            return record(self, annotation, where)
        if issubclass(kind, Mapping) and len(arguments) == 2:
            return ValuesShape(self, annotation, where, [of(arguments[1])])
        if arguments and any(issubclass(one, kind) for one in COLLECTIONS if not hasattr(kind, "_is_protocol")):
            return ItemsShape(self, annotation, where, [of(one) for one in arguments if one is not ...])
        if is_validated and kind.__module__.startswith("pydantic"):  # Pydantic 1 puts constraints into subclasses.
            kind = next((one for one in (str, int, float) if issubclass(kind, one)), kind)
        return LeafShape(self, kind, where)

    def fields_of(self, annotation: Any) -> dict[str, Shape]:
        if id(annotation) not in self._fields:
            kind = typing.get_origin(annotation) or annotation
            hints = field_annotations(kind) if is_model(kind) else self._hints(kind, typing.get_args(annotation))
            self._fields[id(annotation)] = annotation, {
                name: self.of(hint, f"{kind.__name__}.{name}", is_model(kind)) for name, hint in hints.items()}
        return self._fields[id(annotation)][1]

    def _hints(self, kind: Any, arguments: tuple[Any, ...]) -> dict[str, Any]:
        """Evaluates each annotation separately, so that one unknown name does not hide the other fields."""
        hints = {}
        variables = dict(zip(getattr(kind, "__parameters__", ()), arguments))
        for base in reversed(kind.__mro__):
            module = getattr(sys.modules.get(base.__module__), "__dict__", {})
            names = {**vars(base), **self._scope, **module, base.__name__: base}
            for name, hint in getattr(base, "__annotations__", {}).items():
                hints[name] = hint
                with contextlib.suppress(NameError, TypeError, AttributeError):
                    hints[name] = _substituted(evaluated(hint, module, names), variables)
        if dataclasses.is_dataclass(kind):
            return {field.name: hints.get(field.name, Any) for field in dataclasses.fields(kind)}
        return hints


class ResultFilter:
    """Pydantic 2 omits the fields of subclasses itself, but it encodes values by their own types in and around a value
    of the wrong type. A result that has such a value is therefore fitted again, without relying on the encoder."""

    def __init__(self, annotation: Any, scope: dict[str, Any], omits_subclass_fields: bool, warn: _Warn) -> None:
        self._usual = Shapes(scope, omits_subclass_fields, warn).of(annotation, "its result")
        self._thorough = Shapes(scope, False, warn).of(annotation, "its result") if omits_subclass_fields else None
        self._needs_survey = not omits_subclass_fields and _has_typed_dict(annotation)

    def before_validation(self, value: Any) -> None:
        """Pydantic 1 turns the models in a TypedDict into dictionaries, so fit() would not see their classes."""
        if self._needs_survey:
            self._usual.fit_whole(value, Walk(is_survey=True))

    def fit(self, value: Any) -> Any:
        walk = Walk()
        fitted = self._usual.fit_whole(value, walk)
        return self._thorough.fit_whole(value, Walk()) if self._thorough and walk.must_repeat else fitted


def _has_typed_dict(annotation: Any) -> bool:
    return hasattr(annotation, "__total__") or any(map(_has_typed_dict, typing.get_args(annotation)))


def evaluated(annotation: Any, module: dict[str, Any], scope: dict[str, Any]) -> Any:
    holder: Any = types.SimpleNamespace(__annotations__={"value": annotation})
    return typing.get_type_hints(holder, module, {**scope}, include_extras=True)["value"]


def _substituted(hint: Any, variables: dict[Any, Any]) -> Any:
    if isinstance(hint, typing.TypeVar):
        return variables.get(hint, Any)
    parameters = typing.get_origin(hint) and getattr(hint, "__parameters__", ())
    return hint[tuple(variables.get(one, Any) for one in parameters)] if parameters else hint
