"""Serves capabilities, and answers with its short name. The request "hold" occupies it for good."""
import asyncio
import sys

import sluice


async def main():
    async with sluice.Agent(sys.argv[1]) as agent:
        async def handle(message):
            print("ran", message.text)
            if message.text == "hold":
                await asyncio.Event().wait()
            return agent.name.split("/")[2]

        for capability in sys.argv[2:]:
            agent.serve(capability, parallel=1 if capability == "nearby" else 100)(handle)
        await agent.ready()
        print("serving")
        await agent.run()

asyncio.run(main())
