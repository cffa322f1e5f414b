"""The headers for a server with a URL, and their files. They hold passwords, so no message quotes a value."""

import argparse
import logging
import os
import stat

from sluice_bridge_common.headers import parsed

from .description import Description
from .messages import Down

MOST_FILE_BYTES = 64 << 10

log = logging.getLogger("sluice-bridge")


def file_option(path: str) -> str:
    """The type of --header-file."""
    try:
        read(path)
    except Down as error:
        raise argparse.ArgumentTypeError(str(error)) from error
    return path


def read(path: str) -> list[tuple[str, str]]:
    try:
        if not stat.S_ISREG(os.stat(path).st_mode):  # a pipe cannot be read again
            raise Down(f"{path} is not a regular file")
        with open(path, "rb") as file:
            data = file.read(MOST_FILE_BYTES + 1)
        if len(data) > MOST_FILE_BYTES:
            raise Down(f"{path} has more than 64 KiB")
        text = data.decode("utf-16" if data.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig")
    except OSError as error:
        raise Down(f"{path} cannot be read: {error.strerror}") from error
    except UnicodeError as error:
        raise Down(f"{path} is not UTF-8") from error
    found = []
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if line and not line.startswith("#"):
            if not (header := parsed(line)):
                raise Down(f"{path}, line {number} is not NAME: VALUE")
            found.append(header)
    if not found:
        raise Down(f"{path} has no header")
    return found


class Headers:
    """A file that becomes invalid, as while it is written, keeps the headers that it had."""

    def __init__(self, description: Description) -> None:
        self._description = description
        self._of_file = {path: read(path) for path in description.header_files}
        self._problems: dict[str, str] = {}

    def now(self) -> dict[str, str]:
        """Of two with one name, the last counts."""
        for path in self._of_file:
            try:
                self._of_file[path] = read(path)
                self._problems.pop(path, None)
            except Down as error:
                if self._problems.get(path) != str(error):
                    log.warning("mcp/%s keeps its earlier headers: %s", self._description.name, error)
                self._problems[path] = str(error)
        every = [*self._description.headers, *(header for found in self._of_file.values() for header in found)]
        return dict({name.lower(): (name, value) for name, value in every}.values())
