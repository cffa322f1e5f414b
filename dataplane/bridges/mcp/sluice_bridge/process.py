"""The process of a server, its pipes, and the processes that it starts: it is often only a script that starts the real
one. They end with it, and with the bridge, even if that is killed."""

import asyncio
import contextlib
import os
import signal
import subprocess
from collections.abc import AsyncIterator
from typing import Any, NamedTuple, cast

from .description import Description
from .messages import Down

END_S = 2  # for the server to end after its input has, and again after SIGTERM
# It reads the server's process group, and then waits for the end of its input, which only the bridge holds open. The
# kernel's signal at a parent's death would reach only the first process of the server.
KEEPER = 'read group || exit; read _; kill -s TERM -- "-$group" && sleep 2 && kill -s KILL -- "-$group"'


class Status(NamedTuple):
    state: bytes  # as in proc(5)
    began: bytes  # tells it from a later process with its id


def status_of(pid: int) -> Status | None:
    """Returns None for one that has ended."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
    except OSError:
        return None
    return Status(fields[0], fields[19]) if len(fields) > 19 and fields[0] != b"Z" else None


def children_of(pid: int) -> list[int]:
    children: list[int] = []
    with contextlib.suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{thread}/children", "rb") as file:
                children += map(int, file.read().split())
    return children


class Process(asyncio.SubprocessProtocol):
    """asyncio's own class would wait for the end of the pipes, which a child can hold open."""

    def __init__(self) -> None:
        self.output, self.errors = asyncio.StreamReader(), asyncio.StreamReader()
        self.exited: asyncio.Future[str] = asyncio.get_running_loop().create_future()  # how
        self.has_room = asyncio.Event()  # in the input, or that is closed
        self.has_room.set()
        self.is_patient = True  # the server gets time to end by itself
        self._family: dict[int, Status] = {}

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.SubprocessTransport, transport)
        self.input = cast(asyncio.WriteTransport, self._transport.get_pipe_transport(0))
        for number, reader in ((1, self.output), (2, self.errors)):
            reader.set_transport(cast(asyncio.ReadTransport, self._transport.get_pipe_transport(number)))

    def pipe_data_received(self, fd: int, data: Any) -> None:
        (self.output if fd == 1 else self.errors).feed_data(data)

    def pipe_connection_lost(self, fd: int, exc: Exception | None) -> None:
        if fd == 0:
            self.has_room.set()
        else:
            (self.output if fd == 1 else self.errors).feed_eof()

    def pause_writing(self) -> None:
        self.has_room.clear()

    def resume_writing(self) -> None:
        self.has_room.set()

    def process_exited(self) -> None:
        status = self._transport.get_returncode() or 0
        names = {-number: number.name for number in signal.Signals}
        self.exited.set_result(f"the process exited with status {status}" if status >= 0 else
                               f"the process was killed by {names.get(status, f'signal {-status}')}")

    def family(self) -> dict[int, Status]:
        """Returns the server and its descendants, also those that have lost their parent since an earlier call."""
        known = [pid for pid, earlier in self._family.items() if (now := status_of(pid)) and now.began == earlier.began]
        unseen, self._family = known if self.exited.done() else [self._transport.get_pid(), *known], {}
        while unseen:
            if (pid := unseen.pop()) not in self._family and (status := status_of(pid)):
                self._family[pid] = status
                unseen += children_of(pid)
        return self._family

    def _signal(self, number: int) -> None:
        group = self._transport.get_pid()
        family = list(self.family())
        with contextlib.suppress(OSError):
            os.killpg(group, number)
        for pid in family:
            with contextlib.suppress(OSError):
                if os.getpgid(pid) != group:
                    os.kill(pid, number)

    async def _wait_for_all(self) -> None:
        for _ in range(round(END_S / 0.05)):
            if self.exited.done() and self.output.at_eof() and not self.family():
                return
            await asyncio.sleep(0.05)

    async def end(self) -> None:
        try:
            self.family()
            self.input.close()
            if self.is_patient:
                await asyncio.wait({self.exited}, timeout=END_S)
            self._signal(signal.SIGTERM)
            await self._wait_for_all()
        finally:
            self._signal(signal.SIGKILL)
            try:
                await asyncio.wait({self.exited}, timeout=END_S)
            finally:
                if self.input.get_write_buffer_size():
                    self.input.abort()
                self._transport.close()


@contextlib.asynccontextmanager
async def running(description: Description) -> AsyncIterator[Process]:
    """The server gets neither the bridge's pass nor the signals of its terminal: it must outlast the running calls."""
    variables: dict[str, str | None] = {**os.environ, "SLUICE_PASS": None, **description.env}
    async with contextlib.AsyncExitStack() as stack:
        try:
            keeper = await asyncio.create_subprocess_exec(
                "/bin/sh", "-c", KEEPER, "sluice-bridge-keeper", stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL, env={"PATH": os.defpath}, cwd="/", start_new_session=True)
            stack.push_async_callback(dismiss, keeper)
            transport, process = await asyncio.get_running_loop().subprocess_exec(
                Process, *description.command, cwd=description.cwd, start_new_session=True,
                env={name: value for name, value in variables.items() if value is not None})
        except OSError as error:
            if description.cwd is not None and error.filename == description.cwd:
                raise Down(f"its working directory {description.cwd} cannot be entered: {error.strerror}") from error
            raise Down(f"{description.command[0]} cannot be started: {error.strerror}") from error
        except ValueError as error:
            raise Down(f"its command or environment is not valid: {error}") from error
        stack.push_async_callback(process.end)
        assert keeper.stdin
        keeper.stdin.write(b"%d\n" % transport.get_pid())
        yield process


async def dismiss(keeper: asyncio.subprocess.Process) -> None:
    with contextlib.suppress(ProcessLookupError):
        if keeper.returncode is None:
            os.kill(keeper.pid, signal.SIGKILL)
    await keeper.wait()
