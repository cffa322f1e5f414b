"""Contains the agents of circuit-breaker.sh.

    serve FILE CAPABILITY...   fails the calls to a capability while the file NAME.CAPABILITY exists
    call FILE CAPABILITY...    calls each one 50 times a second, and prints each call's outcome and start time
    broadcast FILE CAPABILITY  prints the replicas that answer a broadcast, up to a second after the third
"""
import asyncio
import contextlib
import itertools
import os
import sys
import time

import sluice


async def serve(agent, capabilities):
    name = agent.name.split("/")[2]

    def handler_of(capability):
        async def handle(message):
            if message.text != "everyone" and os.path.exists(f"{name}.{capability}"):
                raise RuntimeError("broken")
            return name
        return handle

    for capability in capabilities:
        agent.serve(capability)(handler_of(capability))
    await agent.ready()
    print("serving")
    await agent.run()


async def call(agent, capabilities):
    for capability in itertools.cycle(capabilities):
        begun = time.time()
        try:
            print(capability, (await agent.request("@" + capability, "", timeout=30)).text, begun)
        except sluice.Error:
            print(capability, "failed", begun)
        await asyncio.sleep(0.02 / len(capabilities))


async def broadcast(agent, capabilities):
    names = []
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(None) as limit:
            async for reply in agent.stream("*" + capabilities[0], "everyone", timeout=20):
                names.append(reply.text)
                if len(names) == 3:
                    limit.reschedule(asyncio.get_running_loop().time() + 1)
    print(*sorted(names))


async def main(role, file, *capabilities):
    async with sluice.Agent(file) as agent:
        run = {"serve": serve, "call": call, "broadcast": broadcast}[role]
        await run(agent, capabilities)

asyncio.run(main(*sys.argv[1:]))
