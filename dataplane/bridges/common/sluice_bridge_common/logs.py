"""The log of a bridge. It has texts of servers, which must neither command a terminal nor look like further lines."""

import logging
import re
import sys

CONTROLS = re.compile("[\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")  # These include bidirectional controls.


def plain(text: str) -> str:
    return CONTROLS.sub("?", text)


class Formatter(logging.Formatter):
    def formatMessage(self, record: logging.LogRecord) -> str:
        return plain(super().formatMessage(record))

    def format(self, record: logging.LogRecord) -> str:
        """The lines of a traceback are indented."""
        return "\n  ".join(map(plain, super().format(record).split("\n")))


def start(program: str) -> None:
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(Formatter(f"{program}: %(message)s"))
    logging.basicConfig(handlers=[handler], level=logging.INFO)
