"""The programs of killed-replica.sh.

killed_replica.py serve FILE CAPABILITY             answers each request with its process id
killed_replica.py KIND FILE CAPABILITY PID ROUTER   kills that router's replica amid calls, and prints how many failed

KIND is eager, repeatable, or http for eager calls with `reroute=1` to the gateway in the file. The variable PAUSE
names a control plane's process, which is stopped for 300 ms after the kill, so that its notice is late."""

import asyncio
import os
import select
import signal
import socket
import sys
import urllib.error
import urllib.request
from collections.abc import Awaitable, Callable
from pathlib import Path

import sluice

PAYLOAD = "x" * 2000


async def serve(agent: sluice.Agent, capability: str) -> None:
    @agent.serve(capability)
    async def answer(_message: sluice.Message) -> str:
        return str(os.getpid())

    await agent.ready()
    await agent.run()


def await_local_port(path: str) -> None:
    """Returns when the port knows of all programs that have exited. It greets a new program only after that."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection:
        connection.connect(path)
        connection.recv(1)


async def call(request: Callable[[], Awaitable[int]], victim: int, router: str) -> None:
    # The replicas take turns, so the victim has accepted the request after one of the other replica's.
    for _ in range(20):
        await request()
    while await request() == victim:
        pass
    process = os.pidfd_open(victim)
    signal.pidfd_send_signal(process, signal.SIGKILL)
    select.select([process], [], [])
    if router.startswith("/"):
        await_local_port(router)
    if control_plane := int(os.environ.get("PAUSE", "0")):
        os.kill(control_plane, signal.SIGSTOP)
        asyncio.get_running_loop().call_later(0.3, os.kill, control_plane, signal.SIGCONT)
    failed = 0
    for _ in range(4):
        try:
            await request()
        except (sluice.Error, urllib.error.HTTPError) as error:
            print(error, file=sys.stderr)
            failed += 1
    if control_plane:
        os.kill(control_plane, signal.SIGCONT)
    print(failed)


def post(file: str, capability: str) -> int:
    lines = dict(line.split(": ", 1) for line in Path(file).read_text(encoding="utf-8").splitlines() if ": " in line)
    request = urllib.request.Request(f"{lines['routers']}/any/{capability}?eager=1&reroute=1&timeout=30",
                                     PAYLOAD.encode(), {"Authorization": f"Bearer {lines['pass']}"})
    with urllib.request.urlopen(request, timeout=60) as reply:
        return int(reply.read())


async def main(role: str, file: str, capability: str, victim: str = "0", router: str = "") -> None:
    if role == "http":
        await call(lambda: asyncio.to_thread(post, file, capability), int(victim), router)
        return
    async with sluice.Agent(file) as agent:
        async def request() -> int:
            payload = PAYLOAD if role == "eager" else "small"
            return int((await agent.request(f"@{capability}", payload, 30, **{role: True})).text)

        await (serve(agent, capability) if role == "serve" else call(request, int(victim), router))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
