"""The lines that a server causes in the bridge's log. Each names the server, and their rate is limited."""

import logging
import re
import textwrap
import time

BURST, PER_SECOND = 500, 20
RUN = 100  # lines in a row, between two notes on those that are left out
# What runtimes print after an error: its stack, their version, and advice.
_TRAILER = re.compile(r"\s|[])}]+$|Node\.js v|Require stack:|- /|npm (?:ERR!|error)(?! code)|npm notice")

log = logging.LoggerAdapter(logging.getLogger("sluice-bridge"), {"unlisted": True})  # see notify.py


class ServerLog:
    def __init__(self, name: str) -> None:
        self._name = name
        self._last_words = ""
        self._allowed: float = BURST
        self._counted_at = time.monotonic()
        self._left_out = 0

    def write(self, text: str, level: int = logging.INFO) -> None:
        now = time.monotonic()
        self._allowed = min(BURST, self._allowed + (now - self._counted_at) * PER_SECOND)
        self._counted_at = now
        if self._allowed < (RUN if self._left_out else 1):
            self._left_out += 1
            return
        self.flush()
        self._allowed -= 1
        log.log(level, "mcp/%s: %s", self._name, text)

    def write_stderr(self, line: str) -> None:
        if not self._last_words or not _TRAILER.match(line):
            self._last_words = line
        self.write(line)

    def take_last_words(self) -> str:
        """Returns the last line of standard error that tells something. No word is cut, because a password is blanked
        only if it is whole."""
        words, self._last_words = self._last_words, ""
        return textwrap.shorten(words, 300, placeholder=" ...", break_long_words=False, break_on_hyphens=False)

    def flush(self) -> None:
        if self._left_out:
            log.warning("mcp/%s: %d lines are left out, because the server writes too many", self._name, self._left_out)
        self._left_out = 0
