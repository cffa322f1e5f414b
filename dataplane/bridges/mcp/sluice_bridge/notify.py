"""Reports readiness and the bridge's own log messages to `sluice dev` or systemd, with the protocol of sd_notify(3).

Log records can have these attributes, through `extra`:
  unlisted  the record belongs only in the log, as does the output of a server
  state_of  the record gives the state of this server, and supersedes the earlier ones
"""

import contextlib
import logging
import os
import socket
from concurrent.futures import ThreadPoolExecutor

from sluice_bridge_common.logs import plain

MAX_CHARACTERS = 4000


class Notifier(logging.Handler):
    """Holds messages back until the bridge is ready, so that problems which were resolved by then are omitted."""

    def __init__(self) -> None:
        super().__init__()
        address = os.environ.pop("NOTIFY_SOCKET", "")  # servers must not inherit it
        self._address = "\0" + address[1:] if address.startswith("@") else address
        self._held: dict[object, str] | None = {}
        self._sender = ThreadPoolExecutor(1)  # a slow receiver must not block the event loop

    def emit(self, record: logging.LogRecord) -> None:
        if getattr(record, "unlisted", False):
            return
        server = getattr(record, "state_of", None)
        if self._held is None:
            self._notify(X_SLUICE_MESSAGE=record.getMessage())
        elif server and record.levelno < logging.WARNING:
            self._held.pop(server, None)
        else:
            self._held[server or record] = record.getMessage()

    def ready(self, summary: str, is_complete: bool) -> None:
        held, self._held = self._held or {}, None
        for text in held.values():
            self._notify(X_SLUICE_MESSAGE=text)
        self._notify(STATUS=summary, X_SLUICE_INCOMPLETE="0" if is_complete else "1", READY="1")

    def _notify(self, **variables: str) -> None:
        if self._address:
            text = "\n".join(f"{name}={plain(value)[:MAX_CHARACTERS]}" for name, value in variables.items())
            with contextlib.suppress(RuntimeError):  # the interpreter is exiting
                self._sender.submit(self._send, text.encode(errors="replace"))

    def _send(self, datagram: bytes) -> None:
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.sendto(datagram, self._address)
