"""Decides when a gateway client looks for a better gateway. All SDKs are tested against
tests/golden/gateway/failback.tsv."""

from __future__ import annotations

import random
import time

_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 1.0, 16.0
_FAILBACK_S = 10
_STABLE_S = 600


class MoveSchedule:
    def __init__(self) -> None:
        self._pause = _FIRST_PAUSE_S
        self._due = 0.0
        self._returns = 0
        self._returned_at = 0.0

    def restart(self) -> None:
        """Call this when the gateway's state has changed."""
        self._pause, self._due = _FIRST_PAUSE_S, 0.0

    def take_attempt(self) -> bool:
        """Returns whether an attempt is due. Call this while there is a gateway that might be better."""
        now = time.monotonic()
        if now < self._due:
            return False
        self._due = now + random.uniform(self._pause, 2 * self._pause)
        self._pause = min(2 * self._pause, _LONGEST_PAUSE_S)
        return True

    def failback_s(self) -> int:
        """Returns how long the first gateway must have been in service. The time doubles with each recent return."""
        if time.monotonic() >= self._returned_at + _STABLE_S:
            self._returns = 0
        return _FAILBACK_S << min(self._returns, 4)

    def note_return(self) -> None:
        self._returns += 1
        self._returned_at = time.monotonic()
