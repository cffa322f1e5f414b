"""A server that the bridge starts, and that speaks on its standard input and output, a message in each line."""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator
from typing import Any

from sluice_bridge_common import MAX_BYTES

from .description import Description
from .link import Channel, Pace
from .messages import EDGE_BYTES, TOO_LARGE, Message, why_unreadable
from .process import Process, running
from .server_log import ServerLog

CHUNK_BYTES = 1 << 16
ENDLESS_LINE_BYTES = 512 << 20
MOST_LINES_BEFORE_MESSAGE = 50_000
MOST_PROCESSES = 500
COUNT_EVERY_S = 2
LAST_OUTPUT_S = 0.5  # between the end of the process and that of its output, in either order


class Stdio(Channel):
    def __init__(self, process: Process, server_log: ServerLog) -> None:
        super().__init__()
        self._process = process
        self._log = server_log
        self._lines = 0
        self._pace = Pace()
        self._reading = asyncio.create_task(self._read())
        self._logging = asyncio.create_task(self._copy_errors())
        self._tasks = [self._reading, self._logging, asyncio.create_task(self._wait_for_end())]

    async def notify(self, message: Message) -> None:
        while not self._process.has_room.is_set() and not self.end.done():
            await self._process.has_room.wait()
        self._check_open()
        self._write(message)

    def tell(self, message: Message) -> None:
        if self._process.input.get_write_buffer_size() < 2 * MAX_BYTES:  # a server may ask without ever reading
            self._write(message)

    def give_up(self, why: str) -> None:
        super().give_up(why)
        self._process.is_patient = False
        self._process.has_room.set()

    def is_frozen(self) -> bool:
        return any(status.state == b"T" for status in self._process.family().values())

    def _note(self, text: str) -> None:
        self._log.write(text, logging.WARNING)

    def _write(self, message: Message) -> None:
        if not self._process.input.is_closing():  # valid JSON has line ends only between its tokens
            self._process.input.write(message.text.replace("\n", " ").replace("\r", " ").encode() + b"\n")

    async def _wait_for_end(self) -> None:
        exited = self._process.exited
        ends: set[asyncio.Future[Any]] = {exited, self._reading}
        while not (await asyncio.wait(ends, timeout=COUNT_EVERY_S, return_when=asyncio.FIRST_COMPLETED))[0]:
            if len(self._process.family()) > MOST_PROCESSES:
                self.give_up(f"the server started more than {MOST_PROCESSES} processes")
                return
            if self._process.input.is_closing():
                break
        await asyncio.wait(ends | {self._logging}, timeout=LAST_OUTPUT_S)
        self.give_up(exited.result() if exited.done() else
                     f"the server closed its {'output' if self._reading.done() else 'input'}")

    async def _read(self) -> None:
        """Of a line that is too long, only both ends are kept."""
        line, size = bytearray(), 0
        while chunk := await self._process.output.read(CHUNK_BYTES):
            *ends, rest = chunk.split(b"\n")
            for end in ends:
                await self._take_line(bytes(line + end) if line else end, size + len(end))
                line, size = bytearray(), 0
            line += rest
            size += len(rest)
            if size > MAX_BYTES:
                del line[EDGE_BYTES:-EDGE_BYTES]
            if size > ENDLESS_LINE_BYTES:
                self.give_up("the server wrote a line that is too long")
            if self.end.done() or size > MAX_BYTES:
                await asyncio.sleep(0.01 if self.end.done() else 0)
        if size:
            await self._take_line(bytes(line), size)

    async def _take_line(self, line: bytes, size: int) -> None:
        self._lines += 1
        if self._lines > MOST_LINES_BEFORE_MESSAGE and not self.heard:
            self.give_up(f"the server wrote {MOST_LINES_BEFORE_MESSAGE} lines but no MCP message")
        if size > MAX_BYTES:
            self._take_unreadable(line, TOO_LARGE)
        elif not self._take_text(line.strip()):
            await self._pace.spend(size)

    def _take_text(self, line: bytes) -> bool:
        """A server may print words before a message. What follows them may be a tool's result, and is never logged.
        Returns whether the line has ended a request."""
        words, brace, rest = line.partition(b"{")
        if words:
            self._log.write(words[:1000].decode(errors="replace").rstrip())
        if not brace:
            return False
        message = Message.read(brace + rest, "replace")
        if message is None:
            self._take_unreadable(brace + rest, why_unreadable(brace + rest))
        elif "jsonrpc" not in message.value and (words or not (message.is_response and "id" in message.value)):
            self._note(f"the server wrote {len(brace + rest)} bytes that are not an MCP message")
        elif not words or all(message.value != waiting.request.value for waiting in self._open.values()):  # no echo
            return self._take(message)
        return False

    async def _copy_errors(self) -> None:
        rest, pace = b"", Pace()
        while True:
            chunk = await self._process.errors.read(4096)
            *lines, rest = (rest + chunk).split(b"\n")
            if len(rest) >= 4096 or not chunk:
                lines, rest = [*lines, rest], b""
            for line in lines:
                if text := line.decode(errors="replace").rstrip():
                    self._log.write_stderr(text)
                await pace.spend(len(line))
            if not chunk:
                return

    async def close(self) -> None:
        self.give_up("the bridge stopped the server")
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._log.flush()


@contextlib.asynccontextmanager
async def started(description: Description, server_log: ServerLog) -> AsyncIterator[Stdio]:
    """The pipes are read until the process has ended."""
    link = None
    try:
        async with running(description) as process:
            link = Stdio(process, server_log)
            yield link
    finally:
        if link is not None:
            await link.close()
