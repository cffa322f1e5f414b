"""Follows the pass and the URLs in a client's file, and gives a new pass to its open connections."""

from __future__ import annotations

import os
import re
import time
from typing import Any

from . import _frames as frames
from ._connection import Connection
from ._identity import identity_of
from ._message import Error, log, without_secrets

_LOOK_S = 2
_AGAIN_S = 30  # after a new pass was refused for good
_WARN_AGAIN_S = 3600


class Credentials:
    """For the thread of the connections."""

    def __init__(self, file: Any, options: dict[str, Any]) -> None:
        identity = identity_of(file, options)
        # A pipe cannot be read again, and the program may change its directory.
        self._file = os.path.abspath(file) if file is not None and os.path.isfile(file) else None
        self._options = options
        self.name = identity.name
        self.urls: list[str] = []
        self._take_urls(identity.urls)
        self.can_change = self._file is not None and "token" not in options  # a refusal can be mended
        self._newest = self._accepted = identity.pass_
        self._look_at = self._try_at = 0.0
        self._problem = ""  # of the file, at the last look
        self._renewals: dict[Connection, tuple[int, str]] = {}  # number and pass of a hello without an answer
        self._warned = "", 0.0  # the last warning, and until when it is not repeated

    def _take_urls(self, urls: list[str]) -> None:
        for url in urls:
            if url not in self.urls and re.match(r"http://(?!(localhost|127\.[\d.]+|\[::1\])[:/])", url):
                self.warn_now(f"pass and messages are sent in plaintext to {url.removesuffix('/connect')}; use wss://")
        self.urls = urls

    @staticmethod
    def warn_now(text: str) -> None:
        log.warning("%s", without_secrets(text))

    def _warn(self, text: str) -> None:
        if text != self._warned[0] or time.monotonic() >= self._warned[1]:
            self._warned = text, time.monotonic() + _WARN_AGAIN_S
            self.warn_now(text)

    def look(self, at_once: bool = False) -> bool:
        """Returns whether the file has something new."""
        if self._file is None or not at_once and time.monotonic() < self._look_at:
            return False
        self._look_at = time.monotonic() + _LOOK_S
        if not os.path.isfile(self._file):  # some programs remove it once the agent is open
            return False
        try:
            identity = identity_of(self._file, self._options)
        except Error as error:
            if self._problem == str(error):  # only now, because it may have been half written
                self._warn(f"{self._file} has changed, but the agent keeps its earlier pass and gateways: {error}")
            self._problem = str(error)
            return False
        self._problem = ""
        is_new = (identity.pass_, identity.urls) != (self._newest, self.urls)
        if identity.pass_ != self._newest:
            self._newest, self._try_at = identity.pass_, 0.0
        self._take_urls(identity.urls)
        return is_new

    def passes(self) -> list[str]:
        """Those to try in a first hello, the best first."""
        both = list(dict.fromkeys((self._newest, self._accepted)))
        return both if time.monotonic() >= self._try_at else both[::-1]

    def accepted(self, pass_: str) -> None:
        self._accepted = pass_

    def refused(self, pass_: str, error: Error) -> None:
        if pass_ == self._newest != self._accepted:
            self._try_at = time.monotonic() + (_LOOK_S if error.retryable else _AGAIN_S)
            self._warn(f"the agent keeps its earlier pass, because the one in {self._file} is rejected: {error}")

    # ---- On an open connection; these need the lock.

    def renew(self, connection: Connection) -> None:
        if connection.pass_ != self._newest and connection.is_recent and connection not in self._renewals and \
                time.monotonic() >= self._try_at:
            number = connection.next_number()
            self._renewals[connection] = number, self._newest
            connection.send(frames.encode(frames.HELLO, number, {"pass": self._newest}))

    def answered(self, connection: Connection, frame: frames.Frame) -> bool:
        """Returns whether the frame answers a renewal."""
        number, pass_ = self._renewals.get(connection, (None, ""))
        if frame.call != number:
            return False
        del self._renewals[connection]
        if frame.kind == frames.READY:
            connection.pass_ = self._accepted = pass_
        else:
            self.refused(pass_, frame.error())
        return True

    def urged(self, connection: Connection, warning: str | None) -> None:
        """The gateway wants a new pass."""
        self.look(at_once=True)
        self.renew(connection)
        if warning and connection not in self._renewals:
            self._warn(warning)

    def forget(self, connection: Connection) -> None:
        self._renewals.pop(connection, None)
