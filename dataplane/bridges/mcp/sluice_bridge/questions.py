"""An older server asks the user or the model by a request of its own, and waits in the middle of its call. A client of
2026-07-28 knows only a result that requires input, and calls again with the answers. So the bridge gives that result,
keeps the server's call open, and goes on with it when the caller is back.

On a shared stream, a question does not name its call, and must never reach another caller. Its call is among those that
were open when it came, and cannot end before the answer; so the question waits until only one of them is left."""

import asyncio
import contextlib
import dataclasses
import itertools
import secrets
import time
from collections.abc import AsyncGenerator, Collection

from .caller import Origin, Party, without_claims
from .link import Link
from .messages import (INTERNAL, INVALID_PARAMS, METHOD_NOT_FOUND, PREFIX, Down, Json, Message, Refused, error_for,
                       member_text)
from .waiting import first_of

ASKING = ("tools/call", "prompts/get", "resources/read")  # the methods whose result may require input
STATE = "sluice:"  # then the agent's id and a colon: a gateway sends the next request to that member
ANSWER_S = 600  # for a caller to come back
UNCLEAR_S = 30  # for the other calls to end
CANCELLED_S = 60  # for which a call that was given up may still ask
HEAD_START_S, TURN_S = 0.3, 1.0  # of a call that may ask, before the next such; the longest wait for that
MOST_QUESTIONS = 1000
MOST_QUESTION_BYTES = 32 << 20  # of all together
UNCLEAR = "the bridge cannot tell which of its callers this request is for; try again"


def capabilities_for(kinds: Collection[str]) -> Json:
    """Roots are never announced: a server keeps them, and callers may share it."""
    found: Json = {"sampling": {}} if "sampling" in kinds else {}
    if "url" in kinds:
        found["elicitation"] = {kind: {} for kind in ("form", "url") if kind in kinds}
    elif "form" in kinds:
        found["elicitation"] = {}  # the form of 2025-06-18, which some servers insist on
    return found


def kinds_of(request: Message) -> set[str]:
    """Returns what its caller can answer."""
    can = request.get("params", "_meta", PREFIX + "clientCapabilities")
    if not isinstance(can, dict):
        return set()
    kinds = {"sampling"} if isinstance(can.get("sampling"), dict) else set()
    if isinstance(modes := can.get("elicitation"), dict):
        kinds |= {"form", "url"} & modes.keys() or {"form"}
    return kinds


def kind_of(question: Message) -> str:
    if question.get("method") == "elicitation/create":
        return "url" if question.get("params", "mode") == "url" else "form"
    return "sampling" if question.get("method") == "sampling/createMessage" else ""


def for_caller(question: Message) -> Message:
    patch: Json = {"id": None, "jsonrpc": None}
    if question.get("params", "_meta", "progressToken") is not None:
        patch["params"] = {"_meta": {"progressToken": None}}
    return question.patched(patch)


@dataclasses.dataclass(eq=False)
class Call:
    request: Message
    origin: Origin
    kinds: set[str]
    name: str  # of its tool or prompt
    number: int = 0  # of its request to the server
    shown: int = 0  # counts the questions that its caller has seen
    # Only for a caller who can answer:
    replies: asyncio.Queue[Message | Exception] = dataclasses.field(default_factory=asyncio.Queue)
    was_read: asyncio.Event = dataclasses.field(default_factory=asyncio.Event)
    was_asked: asyncio.Event = dataclasses.field(default_factory=asyncio.Event)
    task: asyncio.Task[None] | None = None
    expiry: asyncio.TimerHandle | None = None  # while its caller is away


@dataclasses.dataclass(eq=False)
class Question:
    message: Message
    calls: set[Call]  # of which it may be
    expiry: asyncio.TimerHandle | None = None  # while they are several
    label: str = ""  # its key in `inputRequests`, once its caller has seen it


class Questions:
    """`kinds`: those that the server was told of."""

    def __init__(self, link: Link, kinds: Collection[str]) -> None:
        self.agent_id = ""
        self._link = link
        self._kinds = set(kinds)
        self._calls: set[Call] = set()
        self._away: dict[str, Call] = {}  # by the state that their caller has got
        self._open: dict[int, Question] = {}
        self._keys = itertools.count()
        self._cancelled: dict[Party, float] = {}  # when a party last gave a call up; the latest comes last
        self._has_asked: dict[str, bool] = {}  # by the name of a tool or prompt that has run
        self._ahead: Call | None = None
        self._ahead_until = 0.0
        link.on_request = self._take

    @property
    def are_open(self) -> bool:
        return bool(self._open)

    @property
    def are_pending(self) -> bool:
        """Whether a caller may still come back, if only for a response that has arrived meanwhile."""
        return bool(self._open or self._away)

    @staticmethod
    def is_answer(request: Message) -> bool:
        return request.get("method") in ASKING and str(request.get("params", "requestState")).startswith(STATE)

    def new_call(self, request: Message, origin: Origin) -> Call:
        return Call(request, origin, kinds_of(request) & self._kinds, str(request.get("params", "name"))[:200])

    async def begin(self, call: Call, replies: AsyncGenerator[Message, None]) -> AsyncGenerator[Message, None]:
        """Yields the replies of the server up to its response, or a response that requires input."""
        await self._link.expect_requests()
        if call.kinds:
            await self._take_turn(call)
            call.task = asyncio.create_task(self._collect(call, replies))
        async with contextlib.aclosing(self._attend(call) if call.kinds else self._run(call, replies)) as passed:
            async for reply in passed:
                yield reply

    async def go_on(self, request: Message, origin: Origin) -> AsyncGenerator[Message, None]:
        """The same for the request with which a caller comes back. A plaintext call has no principal to compare."""
        state = request.get("params", "requestState")
        call = self._away.get(state)
        if call is None or call.origin.principal not in (None, origin.principal) or any(
                call.request.get(*path) != request.get(*path)
                for path in (["method"], ["params", "name"], ["params", "uri"])):
            yield error_for(0, INVALID_PARAMS, "the server no longer waits for this input, or it is another replica; "
                                               "the call may have run in part")
            return
        self._take_back(state)
        for key, question in self._questions_of(call).items():
            if question.label and isinstance(request.get("params", "inputResponses", question.label), dict):
                del self._open[key]
                result = member_text(request.text, "params", "inputResponses", question.label)
                answer = Message.of(id=question.message.get("id")).with_text("result", result)
                self._link.tell(without_claims(answer, "result"))
        async with contextlib.aclosing(self._attend(call)) as replies:
            async for reply in replies:
                yield reply

    def close(self) -> None:
        for state in list(self._away):
            self._expire(state)

    async def _take_turn(self, call: Call) -> None:
        """Two calls that ask at once cannot be told apart, and most ask as soon as they begin."""
        until = time.monotonic() + TURN_S
        while self._has_asked.get(call.name, True):
            if self._ahead is None or time.monotonic() > min(until, self._ahead_until):
                self._ahead, self._ahead_until = call, time.monotonic() + HEAD_START_S
                return
            await asyncio.sleep(0.005)

    def _learn(self, call: Call, has_asked: bool) -> None:
        if self._ahead is call:
            self._ahead = None
        if call.kinds and (call.name in self._has_asked or len(self._has_asked) < MOST_QUESTIONS):
            self._has_asked[call.name] = has_asked or self._has_asked.get(call.name, False)

    async def _run(self, call: Call, replies: AsyncGenerator[Message, None]) -> AsyncGenerator[Message, None]:
        self._calls.add(call)
        has_ended = False
        try:
            async with contextlib.aclosing(replies):
                async for reply in replies:
                    has_ended = reply.is_response
                    yield reply
        except (Down, Refused):
            has_ended = True
            raise
        finally:
            self._calls.discard(call)
            self._forget(call, has_ended)

    async def _collect(self, call: Call, replies: AsyncGenerator[Message, None]) -> None:
        try:
            async with contextlib.aclosing(self._run(call, replies)) as passed:
                async for reply in passed:
                    if reply.is_response or call.expiry is None:
                        call.replies.put_nowait(reply)
                    if not reply.is_response and call.expiry is None:
                        call.was_read.clear()
                        await call.was_read.wait()
        except (Down, Refused, RecursionError) as error:
            call.replies.put_nowait(error)

    async def _attend(self, call: Call) -> AsyncGenerator[Message, None]:
        assert call.task
        is_away = False
        try:
            while True:
                call.was_asked.clear()
                if call.replies.empty() and (asked := self._questions_of(call)):
                    is_away = True
                    yield self._send_away(call, asked)
                    return
                if isinstance(reply := await first_of(call.replies.get(), call.was_asked.wait()), Exception):
                    raise reply
                if isinstance(reply, Message):
                    yield reply
                    call.was_read.set()
                    if reply.is_response:
                        return
        finally:
            if not is_away:
                call.task.cancel()

    def _send_away(self, call: Call, asked: dict[int, Question]) -> Message:
        """Questions are numbered within their call, because some clients resume by repeating the call from its start,
        and expect the same keys. Only the state is a secret."""
        for question in asked.values():
            if not question.label:
                call.shown += 1
                question.label = f"input-{call.shown}"
        state = f"{STATE}{self.agent_id}:{secrets.token_urlsafe(24)}"
        self._away[state] = call
        call.expiry = asyncio.get_running_loop().call_later(ANSWER_S, self._expire, state)
        if len(self._away) > MOST_QUESTIONS:
            self._expire(next(iter(self._away)))
        requests = ",".join(f'"{question.label}":{for_caller(question.message).text}' for question in asked.values())
        result = f'{{"resultType":"input_required","requestState":"{state}","inputRequests":{{{requests}}}}}'
        return Message.of(id=0).with_text("result", result)

    def _take_back(self, state: str) -> Call:
        call = self._away.pop(state)
        assert call.expiry
        call.expiry.cancel()
        call.expiry = None
        return call

    def _expire(self, state: str) -> None:
        call = self._take_back(state)
        assert call.task
        for key in self._questions_of(call):
            self._refuse(key, INTERNAL, "the client has not answered")
        call.task.cancel()

    def _questions_of(self, call: Call) -> dict[int, Question]:
        return {key: question for key, question in self._open.items() if question.calls == {call}}

    def _take(self, message: Message, number: int | None) -> None:
        if not message.is_request:  # a cancellation
            for key, question in list(self._open.items()):
                if question.message.get("id") == message.get("params", "requestId"):
                    self._drop(key)
        elif message.get("method") == "ping":
            self._link.tell(Message.of(id=message.get("id"), result={}))
        elif (len(self._open) >= MOST_QUESTIONS
              or sum(len(question.message.text) for question in self._open.values()) > MOST_QUESTION_BYTES):
            self._link.tell(error_for(message.get("id"), INTERNAL, "too many requests wait for an answer"))
        else:
            self._add(message, number)

    def _add(self, message: Message, number: int | None) -> None:
        key, calls = next(self._keys), self._possible_calls(number)
        question = self._open[key] = Question(message, calls)
        rivals = [other for other, its in self._open.items() if its.calls == calls and kind_of(its.message)]
        if key in rivals and 1 < len(calls) <= len(rivals):  # none of the calls will end
            for call in calls:
                self._learn(call, True)
            for rival in rivals:
                self._refuse(rival, INTERNAL, UNCLEAR)
        elif key in rivals and number is None and self._may_be_cancelled(calls):
            self._refuse(key, INTERNAL, UNCLEAR)
        else:
            question.expiry = asyncio.get_running_loop().call_later(UNCLEAR_S, self._refuse, key, INTERNAL, UNCLEAR)
            self._settle(key)

    def _possible_calls(self, number: int | None) -> set[Call]:
        """A call that waits for an answer does not ask, unless it is the only one."""
        if number is not None:
            return {call for call in self._calls if call.number == number}
        waiting = {call for question in self._open.values() if len(question.calls) == 1 for call in question.calls}
        return self._calls - waiting or set(self._calls)

    def _may_be_cancelled(self, calls: set[Call]) -> bool:
        """Whether the question may be that of a call which another party has given up."""
        since = time.monotonic() - CANCELLED_S
        return any(at > since and any(call.origin.party != party for call in calls)
                   for party, at in self._cancelled.items())

    def _settle(self, key: int) -> None:
        question = self._open[key]
        if not any(kind_of(question.message) in call.kinds for call in question.calls):
            self._refuse(key, METHOD_NOT_FOUND, "the client does not support this method")
        elif len(question.calls) == 1 and question.expiry:
            question.expiry.cancel()
            (call,) = question.calls
            call.was_asked.set()
            self._learn(call, True)

    def _forget(self, call: Call, has_ended: bool) -> None:
        self._learn(call, False)
        if not has_ended:
            self._cancelled.pop(call.origin.party, None)
            self._cancelled[call.origin.party] = time.monotonic()
            if len(self._cancelled) > 2:  # of two parties, one is always another
                del self._cancelled[next(iter(self._cancelled))]
        for key, question in list(self._open.items()):
            if call in question.calls and not has_ended:
                self._refuse(key, INTERNAL, UNCLEAR if len(question.calls) > 1 else "the call was cancelled")
            elif call in question.calls:
                question.calls.remove(call)
                self._settle(key)

    def _drop(self, key: int) -> Message:
        question = self._open.pop(key)
        if question.expiry:
            question.expiry.cancel()
        return question.message

    def _refuse(self, key: int, code: int, text: str) -> None:
        self._link.tell(error_for(self._drop(key).get("id"), code, text))
