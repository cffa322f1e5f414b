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
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from ._models import Adapter, PydanticMissing, adapter_for, is_excluded, is_model, model_fields, sent_names
from ._walk import Walk

_NONE: type = type(None)
_MISSING = object()
COLLECTIONS = (list, tuple, set, frozenset, collections.deque)
_JSON_TYPES: dict[Any, tuple[type, ...]] = {str: (str,), int: (int,), float: (float, int), bool: (bool,),
                                            _NONE: (_NONE,)}


class ShapeSource(typing.Protocol):
    """Describes what a shape needs from the object that has created it."""

    omits_subclass_fields: bool

    @property
    def warn(self) -> Callable[[str, str], None]: ...

    def fields_of(self, annotation: Any) -> dict[str, Shape]: ...


class Shape:
    """Accepts any value. `where` names the place of the value for the log, such as "Order.lines"."""

    exact: frozenset[type] = frozenset(_JSON_TYPES)  # Values of exactly these types need no call of fit().

    def __init__(self, shapes: ShapeSource, annotation: Any, where: str, parts: Iterable[Shape] = ()) -> None:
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

    def fit(self, value: Any, walk: Walk) -> Any:
        """Returns the value itself if nothing must change."""
        return value

    def fit_whole(self, value: Any, walk: Walk) -> Any:
        """Also does the steps that fit() postpones."""
        fitted = self.fit(value, walk)
        walk.finish()
        return fitted

    @functools.cached_property
    def _adapter(self) -> Adapter:
        return adapter_for(self._annotation)

    def _report(self, value: Any, walk: Walk) -> None:
        walk.must_repeat = True
        self._shapes.warn(self._where, f"returned a value that does not match the annotation of {self._where}; its "
                                       f"type is {type(value).__name__}")

    def _converted(self, value: Any, walk: Walk) -> Any:
        """Converts a value of another type, such as a dictionary in the place of a model, or else reports it."""
        if walk.is_survey:
            return value
        with contextlib.suppress(Exception):  # A validator can raise any exception.
            converted = self._adapter.validate(value)
            return self.fit(converted, walk) if self.distance(converted) < math.inf else converted
        self._report(value, walk)
        return self._stripped(value, walk)

    def _stripped(self, value: Any, walk: Walk) -> Any:
        """Removes the undeclared fields from a value that cannot be converted."""
        return value


class LeafShape(Shape):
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

    def fit(self, value: Any, walk: Walk) -> Any:
        if not walk.is_survey and self.distance(value) == math.inf:
            self._report(value, walk)
        return value


class UnionShape(Shape):
    def _prepare(self) -> None:
        self.exact = frozenset().union(*(part.exact for part in self._parts))
        self._others = [part for part in self._parts if part._class is not _NONE]

    def distance(self, value: Any) -> float:
        return min(part.distance(value) for part in self._parts)

    def fit(self, value: Any, walk: Walk) -> Any:
        if type(value) in self.exact:
            return value
        if len(self._others) == 1:
            return self._others[0].fit(value, walk)
        distance, index = min((part.distance(value), index) for index, part in enumerate(self._parts))
        return self._parts[index].fit(value, walk) if distance < math.inf else self._converted(value, walk)

    def overlap(self, value: Any) -> float:
        return max(part.overlap(value) for part in self._parts)

    def _stripped(self, value: Any, walk: Walk) -> Any:
        return max(self._others, key=lambda part: part.overlap(value)).fit(value, walk)


class ItemsShape(Shape):
    """A collection whose items all have one shape, or a tuple with a shape for each item."""

    exact = frozenset()

    def _pairs(self, value: Any) -> Iterator[tuple[Shape, Any]]:
        return zip(self._parts * len(value) if len(self._parts) == 1 else self._parts, value)

    def _holds(self, value: Any) -> bool:
        return isinstance(value, COLLECTIONS) and len(self._parts) in (1, len(value))

    def distance(self, value: Any) -> float:
        return sum(part.distance(item) for part, item in self._pairs(value)) if self._holds(value) else math.inf

    def fit(self, value: Any, walk: Walk) -> Any:
        if not self._holds(value):
            if isinstance(value, Iterator):
                return (self._parts[0].fit_whole(item, Walk()) for item in value)
            return self._converted(value, walk)
        if len(self._parts) == 1 and self._parts[0].exact.issuperset(map(type, value)):
            return value
        items = [part.fit(item, walk) for part, item in self._pairs(value)]
        if all(new is old for new, old in zip(items, value)):
            return value
        if not self._shapes.omits_subclass_fields:  # Dataclasses may have become dictionaries, which no set can hold.
            return items
        return next(kind for kind in COLLECTIONS if isinstance(value, kind))(items)

    def overlap(self, value: Any) -> float:
        items = value if isinstance(value, COLLECTIONS) else [value]
        return max((part.overlap(item) for part in self._parts for item in items), default=-1)

    def _stripped(self, value: Any, walk: Walk) -> Any:
        if isinstance(value, COLLECTIONS):
            return walk.once(value, self, value, lambda: [self._stripped(item, walk) for item in value])
        return max(self._parts, key=lambda part: part.overlap(value)).fit(value, walk)


class ValuesShape(Shape):
    """A mapping whose values all have one shape."""

    exact = frozenset()

    def distance(self, value: Any) -> float:
        return sum(map(self._parts[0].distance, value.values())) if isinstance(value, Mapping) else math.inf

    def fit(self, value: Any, walk: Walk) -> Any:
        if not isinstance(value, Mapping):
            return self._converted(value, walk)
        part, = self._parts
        changes = {key: new for key, old in value.items()
                   if type(old) not in part.exact and (new := part.fit(old, walk)) is not old}
        return {**value, **changes} if changes else value

    def overlap(self, value: Any) -> float:
        return max(map(self._parts[0].overlap, value.values() if isinstance(value, Mapping) else [value]), default=-1)

    def _stripped(self, value: Any, walk: Walk) -> Any:
        return self._parts[0].fit(value, walk)


class RecordShape(Shape):
    """A class with named fields."""

    exact = frozenset()

    def _prepare(self) -> None:
        self._subclasses: set[tuple[str, str]] = set()  # Holding the classes would keep temporary ones alive.

    @functools.cached_property
    def _fields(self) -> dict[str, Shape]:
        """They are looked up on first use, because a class can contain itself."""
        return self._shapes.fields_of(self._annotation)

    def distance(self, value: Any) -> float:
        ancestors = type(value).__mro__
        return ancestors.index(self._class) if self._class in ancestors else math.inf

    def _changes(self, value: Any, members: Mapping[str, Any], fields: dict[str, Shape], walk: Walk) -> dict[str, Any]:
        """Returns the members that must be replaced. A back reference stays as it is."""
        return walk.once(value, fields, {}, lambda: {
            name: new for name, shape in fields.items()
            if name in members and type(old := members[name]) not in shape.exact
            and (new := shape.fit(old, walk)) is not old})

    def _with_fitted(self, value: Any, members: Mapping[str, Any], fields: dict[str, Shape], walk: Walk,
                     trimmed: Any = None) -> Any:
        """Fits the members of a value. `trimmed` is a copy without undeclared fields, which then replaces the value."""
        for name, shape in fields.items():
            if type(members.get(name)) not in shape.exact:
                break
        else:
            return value if trimmed is None else trimmed
        changes = None if walk.is_deep else self._changes(value, members, fields, walk)
        if trimmed is None and changes == {}:
            return value
        fitted = self._copy(value, members) if trimmed is None else trimmed
        if changes is None:
            walk.postpone(lambda: _assign(fitted, self._changes(value, members, fields, walk)))
        else:
            _assign(fitted, changes)
        return fitted

    def _copy(self, value: Any, members: Mapping[str, Any]) -> Any:
        return copy.copy(value)

    def _note_subclass(self, value: Any) -> None:
        kind = value.__class__  # This differs from type(value) for a proxy.
        if (key := (kind.__module__, kind.__qualname__)) not in self._subclasses:
            self._subclasses.add(key)
            if lost := [name for name in sent_names(kind) if name not in sent_names(self._class)]:
                self._shapes.warn(f"subclass {key}",
                                  f"omits the fields {lost} of {kind.__name__}, because {self._where} is declared as "
                                  f"{self._class.__name__}; to send them, name the subclass in the annotation")

    @functools.cached_property
    def _sent(self) -> dict[str, Shape]:
        """The fields that callers may see, under their names and their aliases."""
        if not is_model(self._class):
            return self._fields
        return {key: self._fields[name] for name, field in model_fields(self._class).items()
                if not is_excluded(field) for key in (name, field.alias or name)}

    def overlap(self, value: Any) -> float:
        return len(self._sent.keys() & (_members_of(value) or {}).keys())

    def _stripped(self, value: Any, walk: Walk) -> Any:
        if (members := _members_of(value)) is not None:
            declared = {name: one for name, one in members.items() if name in self._sent}
            return self._with_fitted(value, members, self._sent, walk, declared)
        if isinstance(value, COLLECTIONS):
            return walk.once(value, self, value, lambda: [self.fit(item, walk) for item in value])
        return value


class _Model(RecordShape):
    def fit(self, value: Any, walk: Walk) -> Any:
        if type(value) is self._class:
            return self._with_fitted(value, value.__dict__, self._fields, walk)
        if not isinstance(value, self._class):
            return self._converted(value, walk)
        self._note_subclass(value)
        return self._with_fitted(value, value.__dict__, self._fields, walk, self._trimmed(value))

    def _trimmed(self, value: Any) -> Any:
        """Copies an instance of a subclass without its own fields. Returns None if the encoder omits them."""
        if not hasattr(self._class, "model_dump"):
            has_extras = self._class.__config__.extra == "allow"
            return self._copy(value, {name: one for name, one in value.__dict__.items()
                                      if name in self._fields or has_extras and name not in value.__fields__})
        if self._shapes.omits_subclass_fields:
            return None
        trimmed = self._copy(value, {name: one for name, one in value.__dict__.items() if name in self._fields})
        object.__setattr__(trimmed, "__class__", self._class)
        return trimmed

    def _copy(self, value: Any, members: Mapping[str, Any]) -> Any:
        copied = copy.copy(value)
        object.__setattr__(copied, "__dict__", dict(members))
        return copied


class _Dataclass(RecordShape):
    def fit(self, value: Any, walk: Walk) -> Any:
        if not isinstance(value, self._class):
            return self._converted(value, walk)
        members = {name: one for name in self._fields if (one := getattr(value, name, _MISSING)) is not _MISSING}
        if type(value) is self._class:
            return self._with_fitted(value, members, self._fields, walk)
        self._note_subclass(value)
        trimmed = None if self._shapes.omits_subclass_fields else dict(members)
        return self._with_fitted(value, members, self._fields, walk, trimmed)


class _TypedDict(RecordShape):
    def distance(self, value: Any) -> float:
        return len(value.keys() ^ self._fields.keys()) if isinstance(value, Mapping) else math.inf

    def fit(self, value: Any, walk: Walk) -> Any:
        if not isinstance(value, Mapping):
            return self._converted(value, walk)
        if not self._shapes.omits_subclass_fields:
            return self._stripped(value, walk)
        # Pydantic 2 omits undeclared keys itself, unless its configuration allows them.
        return self._with_fitted(value, value, self._fields, walk, dict(value))


class _NamedTuple(RecordShape):
    def fit(self, value: Any, walk: Walk) -> Any:
        if not isinstance(value, self._class):
            return self._converted(value, walk)
        changes = dict(self._changes(value, value._asdict(), self._fields, walk))
        if walk.has_gaps:  # The members cannot be encoded yet.
            walk.must_repeat = True
        elif self._shapes.omits_subclass_fields:  # Pydantic 2 ignores the annotations when it encodes a named tuple.
            for name, shape in self._fields.items():
                if type(shape) not in (Shape, LeafShape):
                    changes[name] = json.loads(shape._adapter.encode(changes.get(name, getattr(value, name))))
        return value._replace(**changes)


def record_type(kind: type) -> type[RecordShape] | None:
    if is_model(kind):
        return _Model
    if dataclasses.is_dataclass(kind):
        return _Dataclass
    if hasattr(kind, "__total__"):
        return _TypedDict
    return _NamedTuple if hasattr(kind, "_asdict") else None


def _assign(record: Any, changes: dict[str, Any]) -> None:
    if type(record) is dict:
        record.update(changes)
    elif is_model(type(record)):  # A deprecated field has a descriptor that rejects assignments.
        vars(record).update(changes)
    else:
        for name, member in changes.items():
            object.__setattr__(record, name, member)


def _members_of(value: Any) -> Mapping[str, Any] | None:
    if is_model(type(value)):
        return dict(vars(value))
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return value if isinstance(value, Mapping) else None
