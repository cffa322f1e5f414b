"""The services in the console's picture; see scripts/screenshot. Usage: screenshot_fleet.py SLUICE-COMMAND.

It stages two faults: nobody serves payments/charge, and one of the three replicas of orders/price fails every call."""
import asyncio
import contextlib
import logging
import os
import random
import subprocess
import sys
from collections.abc import Awaitable, Callable

import sluice

# For each program, its capabilities with their typical duration in seconds and the capabilities that they call.
PROGRAMS: dict[str, dict[str, tuple[float, list[str]]]] = {
    "checkout": {"checkout/start": (0.02, ["orders/price", "orders/place"])},
    "orders": {"orders/price": (0.01, ["stock/level"]), "orders/place": (0.04, ["stock/reserve"])},
    "stock": {"stock/level": (0.01, []), "stock/reserve": (0.02, [])},
    "search": {"search/query": (0.01, ["embed/text"])},
    "embedder": {"embed/text": (0.02, [])},
    "assistant": {"assistant/chat": (0.6, ["search/query", "planner/plan"])},
    "planner": {"planner/plan": (0.3, ["embed/text", "docs/read"])},
    "library": {"docs/read": (0.02, [])},
}
# The caller, the capability and the calls per second.
TRAFFIC = [("storefront", "checkout/start", 4), ("storefront", "search/query", 8), ("storefront", "assistant/chat", 1),
           ("billing", "payments/charge", 2)]


async def connect(program: str) -> sluice.Agent:
    create = [sys.argv[1], "pass", "create", f"acme/prod/{program}", "--tenant", "1", "--offer", "**"]
    credential = await asyncio.to_thread(subprocess.check_output, create, text=True)
    return await sluice.connect(routers=[os.environ["SLUICE_ROUTERS"]], pass_=credential.strip())


def handler(agent: sluice.Agent, seconds: float, callees: list[str],
            fails: bool) -> Callable[[sluice.Message], Awaitable[str]]:
    async def handle(message: sluice.Message) -> str:
        if fails:
            raise RuntimeError("the price database refuses connections")
        await asyncio.sleep(seconds * random.uniform(0.5, 1.5))
        await asyncio.gather(*(agent.request(f"@{callee}", "") for callee in callees), return_exceptions=True)
        return message.text
    return handle


async def replica(program: str, failing: str = "") -> sluice.Agent:
    agent = await connect(program)
    for capability, (seconds, callees) in PROGRAMS[program].items():
        agent.serve(capability)(handler(agent, seconds, callees, capability == failing))
    await agent.ready()
    return agent


async def keep_calling(program: str, capability: str, rate: float) -> None:
    async def call() -> None:
        with contextlib.suppress(sluice.Error):
            await agent.request(f"@{capability}", "", timeout=10)

    agent = await connect(program)
    async with asyncio.TaskGroup() as calls:
        while True:
            calls.create_task(call())
            await asyncio.sleep(random.expovariate(rate))


async def main() -> None:
    logging.disable()
    replicas = [await replica(program) for program in [*PROGRAMS, "orders"]]
    replicas.append(await replica("orders", failing="orders/price"))
    # A service that never had a replica is taken for a mistyped name, which is only a note.
    async with await connect("payments") as payments:
        payments.serve("payments/charge")(handler(payments, 0, [], False))
        await payments.ready()
    await asyncio.gather(*(keep_calling(*row) for row in TRAFFIC))


asyncio.run(main())
