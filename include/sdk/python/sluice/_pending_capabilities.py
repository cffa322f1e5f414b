"""Collects the capabilities that an open asyncio agent adds, so that those which wait share one registration."""

from __future__ import annotations

import threading
from collections.abc import Sequence

from ._link import Link
from ._message import log, without_secrets


class PendingCapabilities:
    """Any thread may use it."""

    def __init__(self) -> None:
        self._names: list[str] = []
        self._names_lock = threading.Lock()
        self._registering = threading.Lock()

    def add(self, names: Sequence[str]) -> bool:
        """Returns whether register() must be called. Otherwise an earlier call of it will take these names along."""
        with self._names_lock:
            is_first = bool(names) and not self._names
            self._names += names
        return is_first

    def register(self, link: Link) -> None:
        """Blocks until the router has answered. Logs the refusals, and raises the first one."""
        with self._registering:
            with self._names_lock:
                names, self._names = self._names, []
            errors = link.serve_all(names)
        by_reason: dict[str, list[str]] = {}
        for name, error in errors.items():
            by_reason.setdefault(str(error), []).append(name)
        for reason, (first, *others) in by_reason.items():
            log.error("'%s' %s not offered: %s", without_secrets(str(first)),
                      f"and {len(others)} more are" if others else "is", reason)
        if errors:
            raise next(iter(errors.values()))
