"""Runs tests/golden/gateway/signatures.tsv with the interpreter's Pydantic: python_signatures_test.py SOURCE."""

import asyncio
import dataclasses
import logging.handlers
import pathlib
import sys
import typing
import unittest
import warnings
from datetime import date, timedelta
from typing import Any, Generic, Literal, NamedTuple, Optional, TypeVar, Union

import pydantic
from pydantic import BaseModel, Field
from typing_extensions import TypedDict

SOURCE = pathlib.Path(sys.argv.pop(1))
sys.path.insert(0, str(SOURCE / "include/sdk/python"))
import sluice  # noqa: E402
from sluice import _options, testing  # noqa: E402

VARIANT = "pydantic" + pydantic.VERSION[0]
Item = TypeVar("Item")


class Selection(BaseModel):
    owner: str = "all"


class User(BaseModel):
    name: str


class Stored(User):
    hash: str


class Team(BaseModel):
    users: list[User]


class Tree(BaseModel):
    user: Optional[User] = None
    below: list["Tree"] = []


class Open(BaseModel, extra="allow"):
    name: str = "a"


class StoredOpen(Open):
    hash: str


class Price(BaseModel):
    cents: int = Field(alias="inCents")

    @(pydantic.validator if VARIANT == "pydantic1" else pydantic.field_validator)("cents")
    def convert(cls, value):
        return 100 * value


class Varied(BaseModel):
    count: int = Field(1, gt=0)
    ratio: float = 1.5
    kind: Literal["a", "b"] = "a"
    day: date = date(2026, 1, 2)
    more: dict[str, Any] = {"a": [1]}
    either: Union[int, str, None] = "x"


@dataclasses.dataclass
class Level:
    units: pydantic.NonNegativeInt = 0


@dataclasses.dataclass
class StoredLevel(Level):
    hash: str = ""


@dataclasses.dataclass(frozen=True)
class Page:
    users: "list[User]"


class Account(BaseModel):
    number: int
    holder: User = Field(alias="heldBy")
    pin: str = Field(exclude=True)


@dataclasses.dataclass
class Owned:
    owner: Union[int, Team, User, Account, list[User]]


@dataclasses.dataclass
class Box(Generic[Item]):
    item: Item


class Entry(TypedDict):
    user: User


class Pair(NamedTuple):
    rank: int
    user: User


class Split(BaseModel):
    ids: list[int]
    words: list[str]

    @(pydantic.validator("words", pre=True) if VARIANT == "pydantic1" else
      pydantic.field_validator("words", mode="before"))
    def split(cls, value):
        return value.split() if isinstance(value, str) else value


class Renamed(User):
    pin: str = Field("p", exclude=True)


class Outlined(BaseModel):
    """Sends only its owner, so that the other fields can refer back to it."""

    owner: Optional[User] = None
    parent: Optional["Outlined"] = None
    others: list["Outlined"] = []
    by_name: dict[str, tuple[int, "Outlined"]] = {}
    holder: Optional["Holder"] = None

    if VARIANT == "pydantic1":
        def json(self, **options):
            return super().json(include={"owner"}, **options)
    else:
        @pydantic.model_serializer
        def outline(self):
            return {"owner": self.owner and {"name": self.owner.name}}


@dataclasses.dataclass
class Holder:
    model: Outlined


def looped(field, wrap):
    model = Outlined(owner=Stored(name="a", hash="h"))
    return changed(model, **{field: wrap(model)})


def containing_itself(container, add):
    add(container)
    return container


def chain(length, link, end):
    for _ in range(length):
        end = link(end)
    return end


def clique(size):
    models = [Outlined() for _ in range(size)]
    return [changed(model, others=models) for model in models][0]


if VARIANT == "pydantic1":
    Outlined.update_forward_refs()


def changed(model, **fields):
    vars(model).update(fields)
    return model


def rows():
    for line in (SOURCE / "tests/golden/gateway/signatures.tsv").read_text().splitlines():
        if line.startswith("("):
            function = line.split("\t")[0]
        elif line.startswith("\t"):
            _, kind, payload, usual, *others = line.split("\t")
            yield function, kind, payload, dict(one.split("=", 1) for one in others).get(VARIANT, usual)


async def call_twice(function, kind, payload):
    """Returns the second outcome and the log, which must not repeat a warning."""
    app, agent, log = sluice.App(), sluice.Agent(), logging.handlers.BufferingHandler(100)
    logging.getLogger("sluice").handlers = [log]
    app.serve("f", tool=kind == "tool")(function)
    try:
        app._add_handlers(agent)
    except sluice.Error:
        return "unsupported", []
    if kind == "tool":
        payload = '{"id":1,"method":"tools/call","params":{"name":"f","arguments":%s}}' % payload
    handler = agent._handlers.by_capability["mcp/f" if kind == "tool" else "f"]
    for _ in range(2):
        link = agent._handlers.agent = testing._Requester()
        message = testing.message(payload)
        await agent._handlers.run(message, handler, _options.Handling(link, message))
    reply, logged = link.result(), [one.getMessage() for one in log.buffer]
    if any(one.exc_info for one in log.buffer):
        return "fails", [repr(log.buffer[-1].exc_info[1])]
    if kind == "tool":
        result = reply.json()["result"]
        return "invalid" if result.get("isError") else result["content"][0]["text"], logged
    return "invalid" if reply.code == 400 else reply.text, logged


class SignatureTest(unittest.TestCase):
    def test_table(self):
        warnings.filterwarnings("ignore", "Pydantic serializer warnings")
        for function, kind, payload, wanted in rows():
            with self.subTest(f"{function} {kind} {payload}"):
                names = {**vars(typing), **globals(), "timedelta": timedelta, "stored": Stored(name="a", hash="h")}
                exec("def function" + function, names)
                outcome, logged = asyncio.run(call_twice(names["function"], kind, payload))
                wanted, _, word = wanted.partition(" warns ")
                self.assertEqual(outcome, wanted, logged)
                word = "does not match" if wanted == "fails" and not word else word
                words = word.split(" and ") if word else []
                self.assertEqual(len(logged), len(words), logged)
                for word, line in zip(words, logged):
                    self.assertIn(word, line)
                self.assertEqual(names["stored"].hash, "h")


unittest.main()
