"""Usage: numbered_traffic.py NAME OTHER. Exchanges numbered posts and records until the file "stop" exists."""
import asyncio
import collections
import os
import sys

import sluice

KINDS = ("name", "any", "all", "record")


async def main(name, other):
    received = collections.Counter()
    total = asyncio.get_running_loop().create_future()

    async def handle(message):
        kind, number = message.json()
        if kind == "total":
            total.set_result(number)
        received[kind, number] += 1

    async with sluice.Agent(f"{name}.agent", max_waiting=100_000) as agent:
        agent.serve()(handle)
        agent.serve(name)(handle)
        await agent.want(*(f"a.long.field.name={n}" for n in range(3000)), f"to={name}")
        await agent.send(f"@{other}", ["hello", 0], wait=60)
        while not (await agent.affected({"to": other})).agents:
            await asyncio.sleep(0.1)
        print("sending")
        number = 0
        while not os.path.exists("stop"):
            for kind, to in (("name", f"e2e/test/{other}/1"), ("any", f"@{other}"), ("all", f"*{other}")):
                agent.post(to, [kind, number])
            agent.enqueue({"to": other}, ["record", number])
            number += 1
            await asyncio.sleep(0.01)
        await agent.flush()
        await agent.send(f"@{other}", ["total", number])
        expected = [(kind, n) for n in range(await total) for kind in KINDS]
    print(f"lost {[key for key in expected if not received[key]]}, "
          f"repeated {[key for key in expected if received[key] > 1]}")


asyncio.run(main(*sys.argv[1:]))
