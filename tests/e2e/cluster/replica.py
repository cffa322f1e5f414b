"""Serves capabilities, and answers with its short name.

The request "hold" occupies it for good. "call ADDRESS" returns the replicas that answer 40 keys there.
"""
import asyncio
import sys

import sluice


async def main():
    async with sluice.Agent(sys.argv[1]) as agent:
        async def handle(message):
            print("ran", message.text)
            if message.text == "hold":
                await asyncio.Event().wait()
            if message.text.startswith("call "):
                calls = (agent.request(message.text[5:], conversation=f"order-{n}", timeout=60) for n in range(40))
                return " ".join(sorted({reply.text for reply in await asyncio.gather(*calls)}))
            return agent.name.split("/")[2]

        for capability in sys.argv[2:]:
            agent.serve(capability, parallel=1 if capability == "nearby" else 100)(handle)
        await agent.ready()
        print("serving")
        await agent.run()

asyncio.run(main())
