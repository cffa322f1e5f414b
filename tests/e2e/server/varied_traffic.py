"""Makes healthy traffic of many kinds, for dissector.sh: varied_traffic.py SERVER-FILE CALLER-FILE."""

import asyncio
import contextlib
import os
import pathlib
import sys

import sluice

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


async def until(condition):
    while not condition():
        await asyncio.sleep(0.02)


async def calls(server, caller):
    @server.serve("echo")
    async def echo(message):
        if message.type == 1:
            raise sluice.HandlerError(404, "[not] found [here]")
        return message.data

    @server.serve("chunks")
    async def chunks(message):
        for number in range(20):
            yield {"number": number}

    async def upload():
        for _ in range(5):
            yield os.urandom(3000)

    await server.ready()
    for payload in (b"", {"a": 1}, "[not] JSON [at all]", os.urandom(20_000), "compressible " * 5000, upload()):
        await caller.request("@echo", payload, timeout=60, traceparent=TRACE, tracestate="a=1")
    for _ in range(5):  # These share datagrams once the router has said that they may.
        await asyncio.gather(*(caller.request(server.name, {"n": n}, timeout=60, batch=True) for n in range(20)))
    await caller.send("@echo", "one way", timeout=60)
    with contextlib.suppress(sluice.Error):
        await caller.request("@echo", type=1, timeout=60)
    assert len([chunk async for chunk in caller.stream("@chunks", timeout=60)]) == 20
    async with contextlib.aclosing(caller.stream("*echo", "to all", timeout=60)) as replies:
        await anext(replies)


async def busy_replica(server, caller):
    release = asyncio.Event()

    @server.serve("slow", parallel=1)
    async def slow(message):
        await release.wait()

    await server.ready()
    waiting = [asyncio.create_task(caller.request("@slow", "x", timeout=60)) for _ in range(4)]
    await until(lambda: server.counters()["refused_places"] > 2 * len(waiting))
    waiting.pop().cancel()
    release.set()
    await asyncio.gather(*waiting)


async def records(server, caller, received):
    await server.want("order.city=Bern")
    for _ in range(3):
        await caller.publish({"order": {"city": "Bern"}}, timeout=60)
        for number in range(30):
            caller.enqueue({"order": {"city": "Bern", "number": number}})
        assert await caller.flush(60) == 0
    if "payload-keys" not in pathlib.Path(sys.argv[2]).read_text(encoding="utf-8"):  # Those keys forbid posts.
        caller.post(server.name, "a post")
        await until(lambda: b"a post" in received)


async def main():
    async with sluice.Agent(sys.argv[1]) as server, sluice.Agent(sys.argv[2]) as caller:
        received = []

        @server.serve()
        async def own(message):
            received.append(bytes(message.data))

        await calls(server, caller)
        await busy_replica(server, caller)
        await records(server, caller, received)
        for number in range(40):
            server.serve(f"a-list-that-needs/more-than-one-datagram/{number}")(own)
            await server.ready()


asyncio.run(main())
