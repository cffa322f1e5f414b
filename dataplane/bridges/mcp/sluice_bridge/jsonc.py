"""Reads JSON as editors save it: with comments and last commas, in UTF-8, UTF-16 or UTF-32. It keeps the line of each
member, which Python's own reader forgets. Such files hold passwords, so no message quotes one."""

import json
import os
import re
import stat
from typing import Any

MOST_BYTES = 1 << 20
MOST_LEVELS = 64

_SPACE = re.compile(r"(?:[\s\ufeff\u200b]+|(?://|#)[^\n]*|/\*.*?\*/)*", re.S)
_TEXT = re.compile(r'"[^"\\\n]*(?:\\.[^"\\\n]*)*"')
_WORD = re.compile(r"(?:true|false|null|-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?)(?![\w.])")
_WORDS = {"true": True, "false": False, "null": None}
_HINTS = (("'", "JSON requires double quotes, not single ones"),
          ("[\u201c\u201d\u201e\u2018\u2019]", 'JSON requires straight quotes ("), not curly ones'),
          ("```", "remove the Markdown code fence"),
          (r"/\*", "this comment is not closed"),
          (r"\Z", "the file ends too early"))


class Invalid(Exception):
    """Its text names place and cause."""


class Number(str):
    """As it was written: an argument 1.10 is not 1.1."""


class Object(dict[str, Any]):
    def __init__(self, line: int = 1) -> None:
        super().__init__()
        self.line = line
        self.lines: dict[str, int] = {}  # of the members
        self.repeated: list[tuple[str, int]] = []  # names that come again, and where


def text_of(path: str, may_be_pipe: bool = False) -> str:
    """Its lines end with LF."""
    try:
        if not may_be_pipe and not stat.S_ISREG(os.stat(path).st_mode):
            raise Invalid(f"{path} is not a regular file")
        with open(path, "rb") as file:
            data = file.read(MOST_BYTES + 1)
    except OSError as error:
        remedy = "; let this user read it" if isinstance(error, PermissionError) else ""
        raise Invalid(f"{path} cannot be read: {error.strerror}{remedy}") from None
    if len(data) > MOST_BYTES:
        raise Invalid(f"{path} has more than 1 MiB")
    encoding = json.detect_encoding(data)
    try:
        return re.sub("\r\n?", "\n", data.decode(encoding))
    except UnicodeDecodeError as error:
        line = len(re.split("\r\n?|\n", data[:error.start].decode(encoding, "replace")))
        raise Invalid(f"{path}:{line}: this is not valid Unicode; save the file as UTF-8") from None


def parse(text: str, path: str) -> Any:
    return _Reader(text, path).whole()


class _Reader:
    def __init__(self, text: str, path: str) -> None:
        self._text, self._path = text, path
        self._at, self._line = 0, 1

    def whole(self) -> Any:
        if not self._next():
            raise Invalid(f"{self._path} is empty")
        value = self._value(0)
        if self._next() == ":":  # a snippet from a README
            raise self._invalid("put { and } around the whole file")
        if self._next():
            raise self._expected("the end of the file")
        return value

    def _next(self) -> str:
        """Skips space and comments, and returns the character behind them."""
        if space := _SPACE.match(self._text, self._at):
            self._line += space[0].count("\n")
            self._at = space.end()
        return self._text[self._at:self._at + 1]

    def _takes(self, sign: str) -> bool:
        is_there = self._next() == sign
        self._at += is_there
        return is_there

    def _invalid(self, why: str, offset: int = 0) -> Invalid:
        column = self._at + offset - self._text.rfind("\n", 0, self._at)
        return Invalid(f"{self._path}:{self._line}:{column}: this is not JSON: {why}")

    def _expected(self, what: str) -> Invalid:
        hints = (hint for start, hint in _HINTS if re.compile(start).match(self._text, self._at))
        return self._invalid("; ".join([f"expected {what}", *hints]))

    def _value(self, level: int) -> Any:
        if level > MOST_LEVELS:
            raise Invalid(f"{self._path}:{self._line}: the JSON has more than {MOST_LEVELS} levels of nesting")
        if self._takes("{"):
            return self._object(level)
        if self._takes("["):
            items = []
            while not self._takes("]"):
                items.append(self._value(level + 1))
                self._comma_or("]")
            return items
        if self._next() == '"':
            return self._string()
        if not (word := _WORD.match(self._text, self._at)):
            raise self._expected("a value, such as a string in double quotes")
        self._at = word.end()
        return _WORDS.get(word[0], Number(word[0]))

    def _object(self, level: int) -> Object:
        members = Object(self._line)
        while not self._takes("}"):
            if self._next() != '"':
                raise self._expected("a name in double quotes, or }")
            name = self._string()
            if name in members:
                members.repeated.append((name, self._line))
            members.lines.setdefault(name, self._line)
            if not self._takes(":"):
                raise self._expected("a colon")
            members[name] = self._value(level + 1)
            self._comma_or("}")
        return members

    def _comma_or(self, end: str) -> None:
        if not self._takes(",") and self._next() != end:
            raise self._expected(f"a comma or {end}")

    def _string(self) -> str:
        if not (quoted := _TEXT.match(self._text, self._at)):
            raise self._invalid("this string is not closed on its line")
        try:
            value: str = json.loads(quoted[0], strict=False)
        except json.JSONDecodeError as error:
            raise self._invalid("write a backslash as \\\\", error.pos) from None
        self._at = quoted.end()
        return value
