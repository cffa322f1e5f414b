"""Agents for the scenarios on NAT, clocks, conversations and selectors: sessions.py ROLE AGENT-FILE ARGUMENT..."""
import asyncio
import collections
import json
import signal
import sys
import time

import sluice


async def serve(agent, answer, *capabilities):
    """Replies with a fixed text."""
    for capability in (None, *capabilities):
        agent.serve(capability)(lambda message: answer)
    await agent.run()


async def work(agent, seconds):
    """Replies after some time."""
    @agent.serve
    async def slowly(_):
        print("working", file=sys.stderr, flush=True)
        await asyncio.sleep(float(seconds))
        return "done"

    print("serving", file=sys.stderr, flush=True)
    await agent.run()


async def ask(agent, to):
    """Begins a request every 4 ms until SIGUSR1, and reports the waits. An error ends the program."""
    async def wait():
        began = time.monotonic()
        await agent.request(to, "x", timeout=60)
        return round((time.monotonic() - began) * 1000)

    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, stopped.set)
    await wait()
    print("asking", file=sys.stderr, flush=True)
    calls = []
    while not stopped.is_set():
        calls.append(asyncio.create_task(wait()))
        await asyncio.sleep(0.004)
    waits = sorted(await asyncio.gather(*calls))
    return {"median_ms": waits[len(waits) // 2], "longest_ms": waits[-1]}


def key_of_last_release(name):
    key = 0xcbf29ce484222325
    for byte in name.encode():
        key = (key ^ byte) * 0x100000001b3 % 2**64
    return key


async def converse(agent, to):
    """Reports how many names each member gets, and for how many it differs from that of release 0.2.0."""
    members, moved = collections.Counter(), 0
    for name in (f"order-{number}" for number in range(1000, 1400)):
        new, old = [(await agent.request(to, "x", 8, conversation=key)).text
                    for key in (name, key_of_last_release(name))]
        members[new] += 1
        moved += new != old
    return {"members": len(members), "least": min(members.values()), "moved": moved}


async def main(role, file, *arguments):
    roles = {"serve": serve, "work": work, "ask": ask, "converse": converse}
    async with sluice.Agent(file) as agent:
        print(json.dumps(await roles[role](agent, *arguments)))


asyncio.run(main(*sys.argv[1:]))
