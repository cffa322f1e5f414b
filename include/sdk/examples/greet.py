"""The agent of the README. Start it under `sluice dev`, then run: sluice ask @greet --data Ada"""

import asyncio

import sluice


async def main() -> None:
    async with sluice.Agent() as agent:
        @agent.serve("greet")
        async def greet(message: sluice.Message) -> str:
            return f"Hello, {message.text}"
        await agent.run()


asyncio.run(main())
