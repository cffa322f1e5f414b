"""Serves @front, which submits a job, and @work, which describes its user and metadata: users_worker.py FILE"""

import asyncio
import sys

import sluice


async def main():
    async with sluice.Agent(sys.argv[1]) as agent:
        async def front(message):
            return (await agent.submit("@work", "x")).id

        async def work(message):
            user = message.user
            who = f"{user.service} {user.name} {user.delegated}" if user else "nobody"
            return f"{who} {message.metadata.get('request')}"

        agent.serve("front")(front)
        agent.serve("work")(work)
        print("serving", flush=True)
        await asyncio.Event().wait()


asyncio.run(main())
