"""Restricts a result to the fields that its annotation declares, at every depth, and reports values of another type.

Pydantic does not look inside an instance that it is given, although a dataclass or a modified model can hold anything.
Validating such an instance again would run its validators twice. A Shape therefore compares the types itself, and asks
Pydantic only about unexpected values. It copies what it must change, because the function may keep its result."""

from __future__ import annotations

import collections
import contextlib
import copy
import dataclasses
import functools
import json
import math
import sys
import threading
import types
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from ._models import Adapter, PydanticMissing, adapter_for, field_annotations, is_excluded, is_model, model_fields

_NONE: type = type(None)
_COLLECTIONS = (list, tuple, set, frozenset, collections.deque)
_UNIONS = (typing.Union, getattr(types, "UnionType", typing.Union))
_JSON_TYPES: dict[Any, tuple[type, ...]] = {str: (str,), int: (int,), float: (float, int), bool: (bool,),
                                            _NONE: (_NONE,)}
# With this metadata, the program itself decides what is sent.
_CUSTOM = {"SerializeAsAny", "PlainSerializer", "WrapSerializer"}


class Shape:
    """Accepts any value. `where` names the place of the value for the log, such as "Order.lines"."""

    exact: frozenset[type] = frozenset(_JSON_TYPES)  # Values of exactly these types need no call of fit().

    def __init__(self, shapes: Shapes, annotation: Any, where: str, parts: Iterable[Shape] = ()) -> None:
        self._shapes, self._annotation, self._where, self._parts = shapes, annotation, where, list(parts)
        self._class: Any = typing.get_origin(annotation) or annotation
        self._prepare()

    def _prepare(self) -> None:
        """Lets a subclass derive its attributes."""

    def distance(self, value: Any) -> float:
        """A union chooses its member with the lowest distance. Infinity means that the value has another type."""
        return sys.maxsize

    def overlap(self, value: Any) -> float:
        """Counts the declared fields in a value. If no member of a union fits, it chooses the one with the most."""
        return -1

    def fit(self, value: Any) -> Any:
        """Returns the value itself if nothing must change."""
        return value

    @functools.cached_property
    def _adapter(self) -> Adapter:
        return adapter_for(self._annotation)

    def _converted(self, value: Any) -> Any:
        """Converts a value of another type, such as a dictionary in the place of a model, or else reports it."""
        with contextlib.suppress(Exception):  # A validator can raise any exception.
            converted = self._adapter.validate(value)
            return self.fit(converted) if self.distance(converted) < math.inf else converted
        self._shapes.report(self._where, value)
        return self._stripped(value)

    def _stripped(self, value: Any) -> Any:
        """Removes the undeclared fields from a value that cannot be converted."""
        return value


class _Leaf(Shape):
    def _prepare(self) -> None:
        is_class = isinstance(self._annotation, type) and not getattr(self._annotation, "_is_protocol", False)
        self._types = _JSON_TYPES.get(self._annotation, (self._annotation,)) if is_class else ()
        self.exact = frozenset(self._types)

    def distance(self, value: Any) -> float:
        if isinstance(value, self._types) or self._class is typing.Literal and value in self._annotation.__args__:
            return 0
        if self._types and self._class in _JSON_TYPES:  # Pydantic would accept the string "3" as an integer.
            return math.inf
        try:
            with contextlib.suppress(PydanticMissing):
                self._adapter.validate(value)
        except Exception:
            return math.inf
        return sys.maxsize

    def fit(self, value: Any) -> Any:
        if self.distance(value) == math.inf:
            self._shapes.report(self._where, value)
        return value


class _Union(Shape):
    def _prepare(self) -> None:
        self.exact = frozenset().union(*(part.exact for part in self._parts))
        self._others = [part for part in self._parts if part._class is not _NONE]

    def distance(self, value: Any) -> float:
        return min(part.distance(value) for part in self._parts)

    def fit(self, value: Any) -> Any:
        if type(value) in self.exact:
            return value
        if len(self._others) == 1:
            return self._others[0].fit(value)
        distance, index = min((part.distance(value), index) for index, part in enumerate(self._parts))
        return self._parts[index].fit(value) if distance < math.inf else self._converted(value)

    def overlap(self, value: Any) -> float:
        return max(part.overlap(value) for part in self._parts)

    def _stripped(self, value: Any) -> Any:
        return max(self._others, key=lambda part: part.overlap(value)).fit(value)


class _Items(Shape):
    """A collection whose items all have one shape, or a tuple with a shape for each item."""

    exact = frozenset()

    def _pairs(self, value: Any) -> Iterator[tuple[Shape, Any]]:
        return zip(self._parts * len(value) if len(self._parts) == 1 else self._parts, value)

    def _holds(self, value: Any) -> bool:
        return isinstance(value, _COLLECTIONS) and len(self._parts) in (1, len(value))

    def distance(self, value: Any) -> float:
        return sum(part.distance(item) for part, item in self._pairs(value)) if self._holds(value) else math.inf

    def fit(self, value: Any) -> Any:
        if not self._holds(value):
            if isinstance(value, Iterator):
                return (self._parts[0].fit(item) for item in value)
            return self._converted(value)
        if len(self._parts) == 1 and self._parts[0].exact.issuperset(map(type, value)):
            return value
        items = [part.fit(item) for part, item in self._pairs(value)]
        if all(new is old for new, old in zip(items, value)):
            return value
        if not self._shapes.omits_subclass_fields:  # Dataclasses may have become dictionaries, which no set can hold.
            return items
        return next(kind for kind in _COLLECTIONS if isinstance(value, kind))(items)

    def overlap(self, value: Any) -> float:
        items = value if isinstance(value, _COLLECTIONS) else [value]
        return max((part.overlap(item) for part in self._parts for item in items), default=-1)

    def _stripped(self, value: Any) -> Any:
        if isinstance(value, _COLLECTIONS):
            return [self._stripped(item) for item in value]
        return max(self._parts, key=lambda part: part.overlap(value)).fit(value)


class _Values(Shape):
    """A mapping whose values all have one shape."""

    exact = frozenset()

    def distance(self, value: Any) -> float:
        return sum(map(self._parts[0].distance, value.values())) if isinstance(value, Mapping) else math.inf

    def fit(self, value: Any) -> Any:
        if not isinstance(value, Mapping):
            return self._converted(value)
        part, = self._parts
        changes = {key: new for key, old in value.items()
                   if type(old) not in part.exact and (new := part.fit(old)) is not old}
        return {**value, **changes} if changes else value

    def overlap(self, value: Any) -> float:
        return max(map(self._parts[0].overlap, value.values() if isinstance(value, Mapping) else [value]), default=-1)

    def _stripped(self, value: Any) -> Any:
        return self._parts[0].fit(value)


class _Record(Shape):
    """A class with named fields."""

    exact = frozenset()

    @functools.cached_property
    def _fields(self) -> dict[str, Shape]:
        """They are looked up on first use, because a class can contain itself."""
        return self._shapes.fields_of(self._annotation)

    def distance(self, value: Any) -> float:
        ancestors = type(value).__mro__
        return ancestors.index(self._class) if self._class in ancestors else math.inf

    def _changes(self, members: Mapping[str, Any]) -> dict[str, Any]:
        changes = {}
        for name, shape in self._fields.items():
            old = members.get(name)
            if type(old) not in shape.exact and name in members and (new := shape.fit(old)) is not old:
                changes[name] = new
        return changes

    @functools.cached_property
    def _sent(self) -> dict[str, Shape]:
        """The fields that callers may see, under their names and their aliases."""
        if not is_model(self._class):
            return self._fields
        return {key: self._fields[name] for name, field in model_fields(self._class).items()
                if not is_excluded(field) for key in (name, field.alias or name)}

    def overlap(self, value: Any) -> float:
        return len(self._sent.keys() & (_members_of(value) or {}).keys())

    def _stripped(self, value: Any) -> Any:
        if (members := _members_of(value)) is not None:
            return {name: self._sent[name].fit(one) for name, one in members.items() if name in self._sent}
        return [self.fit(item) for item in value] if isinstance(value, _COLLECTIONS) else value


class _Model(_Record):
    def fit(self, value: Any) -> Any:
        if type(value) is not self._class and not isinstance(value, self._class):
            return self._converted(value)
        members = value.__dict__
        changes = self._changes(members)
        if type(value) is not self._class and not hasattr(self._class, "model_dump"):
            has_extras = self._class.__config__.extra == "allow"
            members = {name: one for name, one in members.items()
                       if name in self._fields or has_extras and name not in value.__fields__}
        elif type(value) is not self._class and not self._shapes.omits_subclass_fields:
            value = copy.copy(value)
            object.__setattr__(value, "__class__", self._class)
            members = {name: one for name, one in members.items() if name in self._fields}
        elif not changes:
            return value
        fitted = copy.copy(value)
        object.__setattr__(fitted, "__dict__", {**members, **changes})
        return fitted


class _Dataclass(_Record):
    def fit(self, value: Any) -> Any:
        if not isinstance(value, self._class):
            return self._converted(value)
        members = {name: getattr(value, name) for name in self._fields if hasattr(value, name)}
        changes = self._changes(members)
        if type(value) is not self._class and not self._shapes.omits_subclass_fields:
            return {**members, **changes}
        fitted = copy.copy(value) if changes else value
        for name, member in changes.items():
            object.__setattr__(fitted, name, member)
        return fitted


class _TypedDict(_Record):
    def distance(self, value: Any) -> float:
        return len(value.keys() ^ self._fields.keys()) if isinstance(value, Mapping) else math.inf

    def fit(self, value: Any) -> Any:
        if not isinstance(value, Mapping):
            return self._converted(value)
        # Pydantic 2 omits undeclared keys itself, unless its configuration allows them.
        return {**value, **self._changes(value)} if self._shapes.omits_subclass_fields else self._stripped(value)


class _NamedTuple(_Record):
    def fit(self, value: Any) -> Any:
        if not isinstance(value, self._class):
            return self._converted(value)
        changes = self._changes(value._asdict())
        if self._shapes.omits_subclass_fields:  # Pydantic 2 ignores the annotations when it encodes a named tuple.
            for name, shape in self._fields.items():
                if type(shape) not in (Shape, _Leaf):
                    changes[name] = json.loads(shape._adapter.encode(changes.get(name, getattr(value, name))))
        return value._replace(**changes)


class Shapes:
    """Builds the shapes of one result. `scope` has the local names that postponed annotations may refer to."""

    def __init__(self, scope: dict[str, Any], omits_subclass_fields: bool, report: Callable[[str, Any], None]) -> None:
        self.omits_subclass_fields = omits_subclass_fields  # The encoder follows the annotation and not the value.
        self.report = report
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
            return shape if is_validated or has_code or type(shape) is not _Leaf else _Leaf(self, annotation, where)
        if hasattr(kind, "__supertype__"):
            return of(kind.__supertype__)
        if kind in _UNIONS:
            return _Union(self, annotation, where, map(of, arguments))
        if kind is typing.Literal:
            return _Leaf(self, annotation, where)
        if arguments and getattr(kind, "_name", None) in ("Required", "NotRequired", "ReadOnly", "Final"):
            return of(arguments[0])
        if not isinstance(kind, type) or kind in (Any, object) or kind.__module__ == "pydantic.main" and (
                kind.__name__ == "BaseModel"):
            return Shape(self, annotation, where)
        if record := _record_type(kind):
            return record(self, annotation, where)
        if issubclass(kind, Mapping) and len(arguments) == 2:
            return _Values(self, annotation, where, [of(arguments[1])])
        if arguments and any(issubclass(one, kind) for one in _COLLECTIONS if not hasattr(kind, "_is_protocol")):
            return _Items(self, annotation, where, [of(one) for one in arguments if one is not ...])
        if is_validated and kind.__module__.startswith("pydantic"):  # Pydantic 1 puts constraints into subclasses.
            kind = next((one for one in (str, int, float) if issubclass(kind, one)), kind)
        return _Leaf(self, kind, where)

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

    def __init__(self, annotation: Any, scope: dict[str, Any], omits_subclass_fields: bool,
                 report: Callable[[str, Any], None]) -> None:
        def note(where: str, value: Any) -> None:
            self._thread.must_repeat = omits_subclass_fields
            report(where, value)

        self._thread = threading.local()
        self._usual = Shapes(scope, omits_subclass_fields, note).of(annotation, "its result")
        self._thorough = Shapes(scope, False, report).of(annotation, "its result")

    def fit(self, value: Any) -> Any:
        self._thread.must_repeat = False
        fitted = self._usual.fit(value)
        return self._thorough.fit(value) if self._thread.must_repeat else fitted


def _members_of(value: Any) -> Mapping[str, Any] | None:
    if is_model(type(value)):
        return dict(vars(value))
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return value if isinstance(value, Mapping) else None


def evaluated(annotation: Any, module: dict[str, Any], scope: dict[str, Any]) -> Any:
    holder: Any = types.SimpleNamespace(__annotations__={"value": annotation})
    return typing.get_type_hints(holder, module, {**scope}, include_extras=True)["value"]


def _substituted(hint: Any, variables: dict[Any, Any]) -> Any:
    if isinstance(hint, typing.TypeVar):
        return variables.get(hint, Any)
    parameters = typing.get_origin(hint) and getattr(hint, "__parameters__", ())
    return hint[tuple(variables.get(one, Any) for one in parameters)] if parameters else hint


def _record_type(kind: type) -> type[_Record] | None:
    if is_model(kind):
        return _Model
    if dataclasses.is_dataclass(kind):
        return _Dataclass
    if hasattr(kind, "__total__"):
        return _TypedDict
    return _NamedTuple if hasattr(kind, "_asdict") else None
