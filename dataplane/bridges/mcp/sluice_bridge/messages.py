"""Messages of JSON-RPC. They are changed as text, so that arguments and numbers pass as they were written."""

import contextlib
import json
import re
from typing import Any, NamedTuple

VERSION = "2026-07-28"
PREFIX = "io.modelcontextprotocol/"  # of the keys of _meta that came with this version
INVALID_REQUEST, METHOD_NOT_FOUND, INVALID_PARAMS, INTERNAL = -32600, -32601, -32602, -32603
HEADER_MISMATCH, OLD_NOT_FOUND = -32020, -32002
TOO_LARGE, TOO_DEEP = "has more than 16 MiB", "is nested too deeply"
EDGE_BYTES = 200  # at each end of a response, where its id stands

Json = dict[str, Any]

_BETWEEN = re.compile(r"[\s,:]*")
_decode = json.JSONDecoder().raw_decode


class Failure(Exception):
    def __init__(self, why: str, has_run: bool = True) -> None:
        """`has_run`: False if the server has certainly not run the request."""
        super().__init__(why)
        self.has_run = has_run


class Down(Failure):
    """The server does not respond."""


class Refused(Failure):
    """The server responds, but not with MCP."""


class Rejected(Refused):
    """The same for a reason that holds for any request, by any transport."""

    def __init__(self, why: str) -> None:
        super().__init__(why, has_run=False)


class SessionLost(Refused):
    """An older server has forgotten `initialize`, so it has not run the request."""


class Message(NamedTuple):
    text: str
    value: Json
    baggage: str = ""  # An HTTP transport sends this header with the message.

    @staticmethod
    def read(data: bytes, errors: str = "strict") -> "Message | None":
        """Returns None for everything but a JSON object."""
        try:
            text = data.decode(errors=errors)
            value = json.loads(text)
        except (ValueError, RecursionError):
            return None
        return Message(text, value) if isinstance(value, dict) else None

    @staticmethod
    def read_batch(data: bytes) -> "list[Message]":
        """Returns the objects of a JSON array."""
        text, found = data.decode(errors="replace"), []
        at = text.index("[") + 1
        with contextlib.suppress(ValueError, RecursionError):
            while text.startswith("{", begin := _skip(text, at)):
                value, at = _decode(text, begin)
                found.append(Message(text[begin:at], value))
        return found

    @staticmethod
    def of(**members: Any) -> "Message":
        value = {"jsonrpc": "2.0", **members}
        return Message(json.dumps(value), value)

    def get(self, *path: str) -> Any:
        found: Any = self.value
        for name in path:
            found = found.get(name) if isinstance(found, dict) else None
        return found

    @property
    def is_response(self) -> bool:
        return "method" not in self.value and ("result" in self.value or "error" in self.value)

    @property
    def is_request(self) -> bool:
        return "method" in self.value and "id" in self.value

    def with_text(self, name: str, text: str) -> "Message":
        """Adds a member whose value is valid JSON."""
        return Message(f"{self.text.rstrip()[:-1]},{json.dumps(name)}:{text}}}", self.value | {name: json.loads(text)})

    def patched(self, patch: Json) -> "Message":
        """Applies a merge patch (RFC 7396): None removes a member, and an object changes the one in its place."""
        return Message(_patched(self.text, patch), _merged(self.value, patch), self.baggage)


def error_for(number: object, code: int, text: str) -> Message:
    return Message.of(id=number, error={"code": code, "message": text})


def why_unreadable(data: bytes) -> str:
    """For what Message.read() has refused."""
    try:
        json.loads(data.decode(errors="replace"))
    except RecursionError:
        return TOO_DEEP
    except ValueError:
        pass
    return "is not valid JSON"


def unreadable(data: bytes) -> int | None:
    """Returns the id of a response that cannot be read, if that stands before or behind all else."""
    version, number = rb'"jsonrpc"\s*:\s*"2\.0"', rb'"id"\s*:\s*(\d{1,18})'
    head = re.match(rb'\s*\{\s*(?:(?:%s|%s)\s*,\s*)*"(?:result|error)"' % (version, number), data[:EDGE_BYTES])
    tail = re.search(rb",\s*%s\s*(?:,\s*%s\s*)?\}\s*$" % (number, version), data[-EDGE_BYTES:])
    found = head and (head[1] or tail and tail[1])
    return int(found) if found else None


def cancellation_of(request: Message) -> Message | None:
    """Returns None for the bridge's own questions: some servers end if one is cancelled before `initialize`."""
    if request.get("method") in ("initialize", "server/discover", "ping"):
        return None
    return Message.of(method="notifications/cancelled", params={"requestId": request.get("id")})


def member_text(text: str, *path: str) -> str:
    for name in path:
        text = _members(text)[name]
    return text


def _skip(text: str, at: int) -> int:
    between = _BETWEEN.match(text, at)
    return between.end() if between else at


def _members(text: str) -> dict[str, str]:
    """Returns the text of each member of valid JSON. Of two with one name the last counts, as for json.loads()."""
    members: dict[str, str] = {}
    if not text.startswith("{", at := _skip(text, 0)):
        return members
    at += 1
    while text[at := _skip(text, at)] != "}":
        name, at = _decode(text, at)
        begin = _skip(text, at)
        at = _decode(text, begin)[1]
        members[name] = text[begin:at]
    return members


def _patched(text: str, patch: Json) -> str:
    members = _members(text)
    for name, value in patch.items():
        if value is None:
            members.pop(name, None)
        else:
            members[name] = _patched(members.get(name, ""), value) if isinstance(value, dict) else json.dumps(value)
    return "{" + ",".join(f"{json.dumps(name)}:{value}" for name, value in members.items()) + "}"


def _merged(value: object, patch: Json) -> Json:
    merged = dict(value) if isinstance(value, dict) else {}
    for name, new in patch.items():
        if new is None:
            merged.pop(name, None)
        else:
            merged[name] = _merged(merged.get(name), new) if isinstance(new, dict) else new
    return merged
