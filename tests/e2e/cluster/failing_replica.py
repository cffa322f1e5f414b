"""Contains the agents of circuit-breaker.sh.

    serve FILE CAPABILITY...   fails the calls to a capability while the file NAME.CAPABILITY exists
    call FILE CAPABILITY...    calls each one 50 times a second, and prints one line for each call
    broadcast FILE CAPABILITY  prints the replicas that answer a broadcast
"""
import asyncio
import itertools
import os
import sys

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
        try:
            print(capability, (await agent.request("@" + capability, "", timeout=30)).text)
        except sluice.Error:
            print(capability, "failed")
        await asyncio.sleep(0.02 / len(capabilities))


async def broadcast(agent, capabilities):
    replies = agent.stream("*" + capabilities[0], "everyone", timeout=3)
    print(*sorted([reply.text async for reply in replies]))


async def main(role, file, *capabilities):
    async with sluice.Agent(file) as agent:
        run = {"serve": serve, "call": call, "broadcast": broadcast}[role]
        await run(agent, capabilities)

asyncio.run(main(*sys.argv[1:]))
