"""The agents of datagrams.sh. They run with the current SDK and with that of 0.6.0.

    datagrams_agent.py FILE serve CAPABILITY      answers each request, and each chunk to CAPABILITY/chunks
    datagrams_agent.py FILE upload TO             sends 4 MB of text, and prints whether it has arrived intact
    datagrams_agent.py FILE overrule TO           does so with compress_encrypted=False
    datagrams_agent.py FILE download TO           fetches 4 MB of text, and prints whether it is intact
    datagrams_agent.py FILE kill_named TO PID     kills the only replica, and prints `delivered` of a call to its name
    datagrams_agent.py FILE kill_replica TO PID   kills one replica, and then makes small repeatable requests"""

import asyncio
import os
import select
import signal
import sys

import sluice

TEXT = "".join(f"order {number % 1000:03} is paid.\n" for number in range(11_000)).encode()[:200_000]
WORD = b"orders"


def answer(message):
    """Only one direction is large, so that the traffic shows whether it was compressed."""
    payload = bytes(message.data)
    return {TEXT: WORD, WORD: TEXT}.get(payload, payload)


async def serve(agent, capability):
    async def handle(message):
        return answer(message)

    async def handle_chunks(message):
        async for chunk in message:
            yield answer(chunk)

    agent.serve(capability)(handle)
    agent.serve(f"{capability}/chunks", parts=True)(handle_chunks)
    agent.serve()(handle)
    await agent.ready()
    print("serving", flush=True)
    await agent.run()


async def exchange(agent, to, sent, expected):
    is_connected = asyncio.Event()

    async def chunks():
        """Chunks are compressed only after the first one has reached its receiver."""
        yield b"first"
        await is_connected.wait()
        for _ in range(10):
            yield sent

    await agent.request(to, "", 60, wait=30)  # The agents learn each other's features.
    replies = [bytes((await agent.request(to, sent, 60)).data) for _ in range(10)]
    async for chunk in agent.stream(f"{to}/chunks", chunks(), 60):
        is_connected.set()
        replies.append(bytes(chunk.data))
    print("intact" if b"".join(replies) == expected * 10 + b"first" + expected * 10 else "damaged")


async def upload(agent, to):
    await exchange(agent, to, TEXT, WORD)


async def download(agent, to):
    await exchange(agent, to, WORD, TEXT)


async def kill(victim):
    process = os.pidfd_open(int(victim))
    signal.pidfd_send_signal(process, signal.SIGKILL)
    select.select([process], [], [])
    await asyncio.sleep(0.03)  # A local port needs a moment to detach the program.


async def kill_named(agent, to, victim):
    name = (await agent.request(to, "", 60, wait=30)).sender
    await agent.request(name, "", 60)
    await kill(victim)
    try:
        await agent.request(name, "", 4)
    except sluice.Error as error:
        print(error.delivered)


async def kill_replica(agent, to, victim):
    async def request():
        return (await agent.request(to, "small", 60, wait=30, repeatable=True)).text

    await request()
    await kill(victim)
    print("intact" if [await request() for _ in range(4)] == ["small"] * 4 else "damaged")


async def main(file, role, *arguments):
    options = {"compress_encrypted": False} if role == "overrule" else {}
    async with sluice.Agent(file, **options) as agent:
        await globals()["upload" if options else role](agent, *arguments)


asyncio.run(main(*sys.argv[1:]))
