"""Keeps a sequence of calls in order while a client changes its connection."""

from __future__ import annotations

from collections.abc import Callable
from typing import Generic, TypeVar

ConnectionT = TypeVar("ConnectionT")


class Lane(Generic[ConnectionT]):
    """Uses one connection at a time. While it wants another one, new calls wait until the open ones have ended.

    Both functions may start calls on `connection`. `leaving` is called during the wait, and `switched` after it."""

    def __init__(self, target: Callable[[], ConnectionT | None], switched: Callable[[], None],
                 leaving: Callable[[], None] = lambda: None) -> None:
        self.target, self._switched, self._leaving = target, switched, leaving
        self.connection: ConnectionT | None = None
        self.calls: set[int] = set()  # the ids of the open calls
        self.is_open = False

    def steer(self) -> bool:
        """Call this when the target may have changed, or a call has ended. Returns whether waiting calls can start."""
        target = self.target()
        if target is not self.connection:
            self.is_open = False
            self._leaving()
            if self.calls:
                return False
            self.connection = target
            self._switched()
        was_open, self.is_open = self.is_open, target is not None
        return self.is_open and not was_open
