"""One replica of a slow service. Like a language model, it goes on with a text, word by word. It knows nothing of other
replicas, of its callers or of MCP."""

import asyncio
import signal
from collections.abc import AsyncIterator

import sluice

PROVERBS = [
    "A journey of a thousand miles begins with one step.",
    "People in glass houses should not throw any stones.",
    "You can lead a horse to water, but not make it drink.",
    "Never put off till tomorrow what you can do today.",
]


async def complete(message: sluice.Message) -> AsyncIterator[str]:
    proverb = next((text for text in PROVERBS if text.startswith(message.text)), None)
    if proverb is None:
        raise ValueError("no proverb begins like this")
    for word in proverb.removeprefix(message.text).split():
        await asyncio.sleep(0.25)
        yield " " + word


async def main() -> None:
    async with sluice.Agent() as agent:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, agent.drain)
        agent.serve("complete", parallel=1)(complete)  # while it is busy, calls go to the others
        await agent.ready()
        print(agent.id[:6], flush=True)
        await agent.run()


asyncio.run(main())
