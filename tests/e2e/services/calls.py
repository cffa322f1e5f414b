"""Agents for the scenarios on failover, narrow paths and faults: calls.py ROLE AGENT-FILE ARGUMENT...

Each role but `serve` prints its result as JSON.
"""
import asyncio
import collections
import json
import os
import random
import signal
import sys
import time

import sluice


def stop_event():
    event = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, event.set)
    return event


async def serve(agent, journal):
    """Answers, and appends the beginning of each request to `work` to the journal."""
    log = os.open(journal, os.O_WRONLY | os.O_APPEND | os.O_CREAT)

    @agent.serve()
    @agent.serve("echo")
    async def echo(message):
        return bytes(message)

    @agent.serve("tick")
    async def tick(message):
        while True:
            yield str(time.monotonic())
            await asyncio.sleep(0.01)

    @agent.serve("count", parts=True)
    async def count(message):
        async for part in message:
            yield bytes(part)

    @agent.serve("post")
    async def post(message):
        os.write(log, f"{time.monotonic()}\n".encode())

    @agent.serve("work")
    async def work(message):
        os.write(log, bytes(message)[:8] + b"\n")
        await asyncio.sleep(random.random() * 0.03)
        return bytes(message)[::-1]

    await agent.run()


async def steps(agent, kind, name):
    """Makes calls of one kind without end, and yields after each answer."""
    async def numbers():
        for number in range(sys.maxsize):
            yield str(number)
            await asyncio.sleep(0.01)

    if kind == "stream":
        async for _ in agent.stream("@tick", "go"):
            yield
    elif kind == "parts":
        wanted = 0
        async for part in agent.stream("@count", numbers()):
            assert part.text == str(wanted)
            wanted += 1
            yield
    while True:
        if kind == "post":
            agent.post("@post", "x")
        elif kind == "all":
            replies = agent.stream("*echo", "x", timeout=60)
            assert (await anext(replies)).text == "x"
            await replies.aclose()
        else:
            assert (await agent.request(name if kind == "name" else "@echo", "x")).text == "x"
        yield
        await asyncio.sleep(0.01)


async def keep(agent, kind, name):
    """Calls until SIGUSR1, and reports the longest pause. An error ends the program."""
    stopped, last, longest = stop_event(), None, 0.0
    async for _ in steps(agent, kind, name):
        now = time.monotonic()
        if last is None:
            print("calling", file=sys.stderr, flush=True)
        longest, last = max(longest, now - (last or now)), now
        if stopped.is_set():
            break
    return {"longest_ms": round(longest * 1000)}


async def once(agent, size):
    data, began = random.randbytes(int(size)), time.monotonic()
    reply = await agent.request("@echo", data, timeout=60)
    return {"same": bytes(reply) == data, "ms": round((time.monotonic() - began) * 1000)}


async def numbered(agent, journal):
    """Sends numbered requests until SIGUSR1, and compares their ends with the members' journal."""
    ends = {}

    async def one(number):
        data = b"%08d" % number + random.randbytes(random.choice((20, 20, 20, 4000)))
        try:
            reply = await agent.request("@work", data, timeout=random.choice((0.05, 0.5, 3, 6)))
            ends[number] = "answered" if bytes(reply) == data[::-1] else "wrong"
        except sluice.Error as error:
            ends[number] = error.delivered

    stopped, calls = stop_event(), []
    print("calling", file=sys.stderr, flush=True)
    while not stopped.is_set():
        calls.append(asyncio.create_task(one(len(calls))))
        await asyncio.sleep(0.005)
    await asyncio.gather(*calls)
    await asyncio.sleep(1)  # for messages that are still on their way
    with open(journal) as lines:
        handled = collections.Counter(map(int, lines))
    return {"requests": len(ends), "ends": collections.Counter(ends.values()),
            "twice": sum(times > 1 for times in handled.values()),
            "handled_after_no": sum(end == "no" and n in handled for n, end in ends.items()),
            "not_handled": sum(end == "answered" and n not in handled for n, end in ends.items())}


async def main(role, file, *arguments):
    roles = {"serve": serve, "keep": keep, "once": once, "numbered": numbered}
    async with sluice.Agent(file, open_timeout_ms=60000) as agent:
        print(json.dumps(await roles[role](agent, *arguments)), flush=True)


asyncio.run(main(*sys.argv[1:]))
