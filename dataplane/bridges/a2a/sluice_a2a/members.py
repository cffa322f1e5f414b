"""The agents behind one of the bridge's addresses: who they are, and how to pass a call to one of them."""

import asyncio
import contextlib
import time
from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass
from typing import NamedTuple

import sluice

from . import framing, rpc
from .errors import Failure
from .recent import Recent

ANSWER_S = 5.0  # for a question of the bridge itself
GREETING_LASTS_S = 10  # an agent can come back as another release
CENSUS_S = 0.25
NAMED_AGAIN_S = 30  # until an agent that others name, and that did not answer, is greeted again
MOST_MEMBERS = 1024  # a router makes no more copies of a message


class Head(NamedTuple):
    """The server's status and headers."""

    status: int
    headers: dict[str, str]


class Body(NamedTuple):
    """A reply or an event. `sender`: the id of the agent."""

    data: bytes
    sender: str


Reply = AsyncGenerator[Head | Body, None]


@dataclass
class Member:
    id: str
    takes_frames: bool
    greeted_at: float


async def greet_all(agent: sluice.Agent, address: str, kind: int, seconds: float,
                    take: Callable[[sluice.Message], None]) -> None:
    """Gives `take` the replies to an empty message to all members."""
    async def listen(delay: float) -> None:
        await asyncio.sleep(delay)
        with contextlib.suppress(sluice.Error):  # nobody has answered
            async for reply in agent.stream(address, b"", seconds - delay, type=kind):
                take(reply)

    await asyncio.gather(listen(0), listen(seconds / 4))  # the library does not repeat a lost message to all


class Members:
    """`address`: "@" and a capability, or an agent. All methods raise Failure."""

    def __init__(self, agent: sluice.Agent, address: str) -> None:
        self.address = address
        self.capability = address[1:] if address.startswith("@") else None
        self._agent = agent
        self._known: Recent[str, Member] = Recent(MOST_MEMBERS)
        self._plain_until = 0.0
        self._round_trip_s = 0.0
        self._censuses: dict[float, asyncio.Task[None]] = {}
        self._named: Recent[str, tuple[float, asyncio.Task[None]]] = Recent(MOST_MEMBERS)  # when each was greeted

    def known(self) -> list[str]:
        return [member.id for member in self._known.values()]

    def forget(self, member: str) -> None:
        self._known.forget(member)

    async def choose(self, conversation: str | None = None) -> str | None:
        """Returns the member that the router's policy chooses; None if that one takes no frames."""
        if time.monotonic() < self._plain_until:
            return None
        member = await self._greet(self.address, conversation)
        if member is not None and member.takes_frames:
            return member.id
        self._plain_until = time.monotonic() + GREETING_LASTS_S
        return None

    async def takes_frames(self, member: str) -> bool:
        known = self._known.get(member)
        if known is None or time.monotonic() > known.greeted_at + GREETING_LASTS_S:
            known = await self._greet(member) or self._known.put(member, Member(member, False, time.monotonic()))
        return known.takes_frames

    async def _greet(self, to: str, conversation: str | None = None) -> Member | None:
        """Returns None if the agent refuses, as one without a card does."""
        begin = time.monotonic()
        try:
            reply = await self._agent.request(to, b"", ANSWER_S, conversation=conversation, type=framing.HELLO)
        except sluice.Error as error:
            if error.reason == "refused":
                return None
            raise Failure(str(error), error.reason) from error  # the client's call was not sent
        self._round_trip_s = min(time.monotonic() - begin, 1)
        return self._note(reply)

    def _note(self, reply: sluice.Message) -> Member:
        takes_frames = bytes(reply).startswith(framing.GREETING)
        return self._known.put(reply.sender, Member(reply.sender, takes_frames, time.monotonic()))

    def _meet(self, name: str) -> None:
        """Greets an agent that a member has named. Nobody waits for that, because it may have ended long ago."""
        async def greet() -> None:
            with contextlib.suppress(sluice.Error):
                self._note(await self._agent.request(name, b"", ANSWER_S, type=framing.HELLO))
                self._named.forget(name)

        before = self._named.get(name)
        if self._known.get(name) is None and (before is None or time.monotonic() > before[0] + NAMED_AGAIN_S):
            self._named.put(name, (time.monotonic(), asyncio.create_task(greet())))

    async def census(self, seconds: float = CENSUS_S) -> None:
        """Adds the members that answer a message to all of them. Nobody knows how many there are, so this takes all of
        the time, or more on a slow path. Concurrent callers share one census."""
        if not self.known():
            await self.choose()  # fails if there is no member, and measures the path
        if seconds not in self._censuses:
            self._censuses[seconds] = asyncio.create_task(self._count(max(seconds, 3 * self._round_trip_s)))
            self._censuses[seconds].add_done_callback(lambda _: self._censuses.pop(seconds))
        await asyncio.shield(self._censuses[seconds])

    async def _count(self, seconds: float) -> None:
        def take(reply: sluice.Message) -> None:
            if self._note(reply).takes_frames:
                for name in bytes(reply).removeprefix(framing.GREETING).split()[:MOST_MEMBERS]:
                    self._meet(name.decode(errors="replace"))

        await greet_all(self._agent, f"*{self.capability}", framing.HELLO, seconds, take)

    async def has_served(self, member: str, subject: rpc.Subject) -> bool:
        """Whether the member's bridge remembers a message of the task or context."""
        if not await self.takes_frames(member):
            return False
        question = framing.pack(b"", capability=self.capability, served=subject.key)
        try:
            return bytes(await self._agent.request(member, question, ANSWER_S, type=framing.FRAMED)) == framing.YES
        except sluice.Error as error:
            raise Failure(str(error), Failure.of(error).reason) from error

    async def ask(self, member: str, call: rpc.Call, timeout: float | None) -> bytes:
        """Returns the whole reply."""
        return b"".join([part.data async for part in self.send(member, call, timeout) if isinstance(part, Body)])

    async def send(self, member: str | None, call: rpc.Call, timeout: float | None,
                   conversation: str | None = None) -> Reply:
        """Without a member, sends a plain message to the address."""
        has_head = member is not None and await self.takes_frames(member)
        payload, kind = call.body, call.version
        if has_head:
            payload = framing.pack(call.body, capability=self.capability, version=call.version, headers=call.headers)
            kind = framing.FRAMED
        stream = self._agent.stream(member or self.address, payload, timeout, conversation=conversation, type=kind,
                                    traceparent=call.trace.get("traceparent"), tracestate=call.trace.get("tracestate"))
        try:
            async for part in stream:
                yield self._head_of(part) if has_head else Body(bytes(part), part.sender)
                has_head = False
        except sluice.Error as error:
            raise Failure.of(error) from error
        finally:
            await stream.aclose()

    def _head_of(self, part: sluice.Message) -> Head:
        head = rpc.parse(bytes(part))
        if head.get("status") not in range(200, 600):
            self.forget(part.sender)
            raise Failure("the other bridge was replaced by an older release; try again", "restarted")
        return Head(int(head["status"]),
                    framing.select(rpc.object_of(head.get("headers")).items(), framing.REPLY_HEADERS))
