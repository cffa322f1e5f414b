"""The services of incident.sh, with one replica at each router. Usage: incident_fleet.py list|INCIDENT.

While the file "fault" exists, the service ledger stops or has 15 % errors, or one of its replicas crashes, is slow,
hangs, or blocks callers that have no timeout. With "none", all replicas are replaced in turn."""
import asyncio
import contextlib
import itertools
import logging
import os
import random
import sys

import sluice

CALLS = {"web": ["checkout"], "checkout": ["payments"], "payments": ["ledger"], "ledger": [], "search": ["catalog"],
         "catalog": ["stock", "price"], "stock": [], "price": [], "mail": [], "cache": [], "admin": [], "chat": [],
         "near": [], "far": []}
SECONDS = {"ledger": 0.05, "near": 1.2, "far": 3}
incident = sys.argv[1]
tasks = set()


def has_fault(*kinds):
    return incident in kinds and os.path.exists("fault")


async def disturb(router):
    if (has_fault("errors") and random.random() < 0.15) or (has_fault("crashes") and router == 2):
        raise RuntimeError("the database refuses connections")
    if has_fault("slow") and router == 2:
        await asyncio.sleep(9 * SECONDS["ledger"])
    while has_fault("hangs", "blocks") and router == 2:
        await asyncio.sleep(1)


async def replica(name, router):
    agent = await sluice.Agent(f"{name}-{router}.agent").__aenter__()

    async def handle(message):
        if name == "cache":
            raise sluice.HandlerError(404, "no such key")
        if name == "ledger":
            await disturb(router)
        await asyncio.sleep(SECONDS.get(name, 0.05))
        for callee in CALLS[name]:
            await agent.request(f"@{callee}")

    async def stream(message):
        for _ in range(15):
            yield "word"
            await asyncio.sleep(1)

    agent.serve(name, callers=["e2e/shop/root"] if name == "admin" else None)(stream if name == "chat" else handle)
    await agent.ready()
    return agent


async def repeat(rate, call):
    async def once():
        with contextlib.suppress(sluice.Error):
            await call()

    while True:
        tasks.add(task := asyncio.create_task(once()))
        task.add_done_callback(tasks.discard)
        await asyncio.sleep(random.expovariate(rate))


async def use(router):
    async def buy():
        trace = f"00-{random.randbytes(16).hex()}-00f067aa0ba902b7-01"
        await user.request("@web", timeout=None if incident == "blocks" else 5, traceparent=trace)

    async def hedge():
        calls = [asyncio.ensure_future(user.request(to)) for to in ("@near", "@far")]
        for late in (await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED))[1]:
            late.cancel()

    async def browse():
        await user.send("@mail", "hello")
        await asyncio.gather(*map(user.request, ("@search", "@cache", "@admin")), return_exceptions=True)

    async def listen():
        return [part async for part in user.stream("@chat")]

    async with sluice.Agent(f"user-{router}.agent") as user:
        await asyncio.gather(repeat(5, buy), repeat(0.5, hedge), repeat(0.5, browse), repeat(0.2, listen))


async def deploy(replicas):
    for key in itertools.cycle(list(replicas)):
        await asyncio.sleep(5 if incident == "none" else 0.2)
        if incident == "none":
            await replicas[key].close()
            replicas[key] = await replica(*key)
        elif has_fault("stops"):
            await asyncio.gather(*(replicas["ledger", router].close() for router in (1, 2)))
            while has_fault("stops"):
                await asyncio.sleep(0.2)
            replicas.update({("ledger", router): await replica("ledger", router) for router in (1, 2)})


async def main():
    replicas = {key: await replica(*key) for key in itertools.product(CALLS, (1, 2))}
    print("running")
    await asyncio.gather(use(1), use(2), deploy(replicas))


logging.disable()
print(*CALLS) if incident == "list" else asyncio.run(main())
