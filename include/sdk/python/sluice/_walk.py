"""Lets the shapes follow a result whose objects refer to each other. Such a result is valid if a model serialises
itself and omits the references, so the walk must end at a cycle, and must not exhaust the stack in a long chain."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

_Outcome = TypeVar("_Outcome")
_MAX_DEPTH = 50  # Each level takes several of Python's 1000 stack frames.


class Walk:
    """One pass through one result. A survey only looks for subclasses, and ignores values of other types."""

    def __init__(self, is_survey: bool = False) -> None:
        self.is_survey = is_survey
        self.has_gaps = False  # Part of the result has been skipped or postponed.
        self.must_repeat = False  # The encoder cannot be relied on to omit the fields of subclasses.
        self._depth = 0
        self._open: set[tuple[int, int]] = set()
        self._done: dict[tuple[int, int], tuple[object, Any]] = {}  # Holding a value keeps its id unique.
        self._postponed: list[Callable[[], object]] = []

    @property
    def is_deep(self) -> bool:
        return self._depth >= _MAX_DEPTH

    def once(self, value: object, view: object, at_cycle: _Outcome, visit: Callable[[], _Outcome]) -> _Outcome:
        """Visits a value only once for each `view`, which stands for the type that is declared for it."""
        key = id(value), id(view)
        if key in self._open:
            self.has_gaps = True
            return at_cycle
        if key not in self._done:
            self._open.add(key)
            self._depth += 1
            try:
                self._done[key] = value, visit()
            finally:
                self._depth -= 1
                self._open.remove(key)
        outcome: _Outcome = self._done[key][1]
        return outcome

    def postpone(self, step: Callable[[], object]) -> None:
        self.has_gaps = True
        self._postponed.append(step)

    def finish(self) -> None:
        while self._postponed:
            self._postponed.pop()()
