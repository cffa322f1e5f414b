"""The way to a server, by any transport. A Channel is one on which all requests share a stream in each direction."""

import abc
import asyncio
import dataclasses
from collections.abc import AsyncGenerator, Callable

from .messages import PREFIX, Down, Message, Refused, cancellation_of, unreadable

MOST_WAITING_BYTES = 4 << 20  # of notifications for a request whose caller is slow; further ones are dropped
PAUSE_S, COST_PER_PAUSE = 0.01, 100_000
COST_OF_MESSAGE = 1000  # beside its bytes


class Pace:
    """Keeps a server that writes without end from the time of others: 10,000 messages or 10 MB a second."""

    def __init__(self) -> None:
        self._cost = 0

    async def spend(self, size: int) -> None:
        self._cost += COST_OF_MESSAGE + size
        if self._cost >= COST_PER_PAUSE:
            pauses, self._cost = divmod(self._cost, COST_PER_PAUSE)
            await asyncio.sleep(pauses * PAUSE_S)


class Link(abc.ABC):
    """Methods raise Down or Refused."""

    is_metered = False  # requests may count against a quota

    def __init__(self) -> None:
        self.version: str | None = None  # what was agreed with an older server; None: none was
        self.heard = 0  # counts the server's messages
        self.is_doubted = False  # a connection has failed; the Watch resets it
        self.doubts_session = False  # a ping will tell whether the server has forgotten it
        self.quiet_until = 0.0  # by time.monotonic(): the server has asked for a pause
        # Gets the requests of an older server, and their cancellations. The number is that of the bridge's request to
        # which one belongs, if the transport tells.
        self.on_request: Callable[[Message, int | None], None] = lambda message, number: None
        self.end: asyncio.Future[str] = asyncio.get_running_loop().create_future()  # why the link has ended
        self._open: dict[int, "Open"] = {}

    @abc.abstractmethod
    def exchange(self, request: Message) -> AsyncGenerator[Message, None]:
        """Yields the notifications of a request whose id is a number, and its response. Closing it cancels the rest."""

    @abc.abstractmethod
    async def notify(self, message: Message) -> None:
        """Sends a message that has no response."""

    @abc.abstractmethod
    def tell(self, message: Message) -> None:
        """The same without waiting, and without an error."""

    def give_up(self, why: str) -> None:
        """Ends the link, and fails the open requests."""
        if not self.end.done():
            self.end.set_result(why)

    async def expect_requests(self) -> None:
        """Returns when the server has a way to send what is no part of a reply."""

    @property
    def has_issued_session(self) -> bool:
        """Whether the server tells this link from those of other clients, and so may keep state for it."""
        return False

    def is_frozen(self) -> bool:
        """Whether the server is known to be unable to work."""
        return False

    def _check_open(self) -> None:
        if self.end.done():
            raise Down(self.end.result(), has_run=False)


@dataclasses.dataclass
class Open:
    request: Message
    replies: asyncio.Queue[Message | Down | Refused] = dataclasses.field(default_factory=asyncio.Queue)
    waiting_bytes: int = 0

    def put(self, message: Message) -> None:
        if message.is_response or self.waiting_bytes <= MOST_WAITING_BYTES:
            self.waiting_bytes += len(message.text)
            self.replies.put_nowait(message)

    async def get(self) -> Message:
        if isinstance(message := await self.replies.get(), Exception):
            raise message
        self.waiting_bytes -= len(message.text)
        return message


class Channel(Link):
    async def exchange(self, request: Message) -> AsyncGenerator[Message, None]:
        number = request.get("id")
        waiting = self._open[number] = Open(request)
        is_open = True
        try:
            await self.notify(request)
            while is_open:
                try:
                    message = await waiting.get()
                except (Down, Refused):
                    is_open = False
                    raise
                is_open = not message.is_response
                yield message
        finally:
            del self._open[number]
            if is_open and (cancellation := cancellation_of(request)):
                self.tell(cancellation)

    def give_up(self, why: str) -> None:
        super().give_up(why)
        for waiting in self._open.values():
            waiting.replies.put_nowait(Down(self.end.result()))

    def _take(self, message: Message) -> bool:
        """Returns whether it is the response to an open request."""
        self.heard += 1
        if message.is_response and message.get("id") is None and "error" in message.value:
            self._note(f"the server sent an error without a request id: {message.get('error', 'code')!s:.20} "
                       f"{message.get('error', 'message')!s:.200}")
            if len(self._open) == 1:
                message = message.patched({"id": next(iter(self._open))})
        if message.is_request or self.version and message.get("method") == "notifications/cancelled":
            self.on_request(message, None)
            return False
        number = self._number_of(message)
        waiting = self._open.get(number) if isinstance(number, int) else None
        if waiting is None:
            return False
        waiting.put(message)
        return message.is_response

    def _take_unreadable(self, data: bytes, why: str) -> None:
        """Fails only the request that it answers. `data` may lack its middle."""
        number = unreadable(data)
        if number is not None and number in self._open:
            self.heard += 1
            self._open[number].replies.put_nowait(Refused(f"its reply {why}"))
        else:
            self._note(f"the server's output {why}")

    @abc.abstractmethod
    def _note(self, text: str) -> None:
        """Writes to the log."""

    def _number_of(self, message: Message) -> object:
        """Returns the id of the request that a message is about. One caller must never get those of another."""
        if message.is_response:
            return message.get("id")
        if message.get("method") == "notifications/message":  # names none; a new server logs only for who wants it
            wanting = [number for number, waiting in self._open.items()
                       if waiting.request.get("params", "_meta", PREFIX + "logLevel")]
            return wanting[0] if len(self._open) == len(wanting) == 1 else None
        return (message.get("params", "progressToken") or message.get("params", "_meta", PREFIX + "subscriptionId")
                or message.get("params", "requestId"))
