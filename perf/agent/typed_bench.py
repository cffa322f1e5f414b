#!/usr/bin/python3
"""Compares a typed function of sluice.App with a handler of sluice.Agent that does its own JSON.

One server process has both, as async functions and in threads. A second process keeps 64 requests in flight through a
development router, and alternates between them. Prints one JSON object per result, for scripts/bench."""

import argparse
import asyncio
import json
import os
import statistics
import subprocess
import sys
import time
from typing import Any

import pydantic

IN_FLIGHT = 64


class Order(pydantic.BaseModel):
    item: str
    count: int
    unit_price: int


class Quote(pydantic.BaseModel):
    item: str
    total: int


def typed(order: Order) -> Quote:
    return Quote(item=order.item, total=order.count * order.unit_price)


def untyped(message: Any) -> dict[str, Any]:
    order = message.json()
    return {"item": order["item"], "total": order["count"] * order["unit_price"]}


async def typed_async(order: Order) -> Quote:
    return typed(order)


async def untyped_async(message: Any) -> dict[str, Any]:
    return untyped(message)


async def serve(app: Any) -> None:
    app.serve("typed/async")(typed_async)
    app.serve("typed/thread")(typed)
    async with app:
        app.agent.serve("untyped/async")(untyped_async)
        app.agent.serve("untyped/thread", thread=True)(untyped)
        app.agent.serve("cpu")(lambda _: time.process_time())
        await app.agent.run()


async def rate(agent: Any, to: str, seconds: float) -> tuple[float, float]:
    """Returns the requests per second, and per second of the server's CPU time, which other load affects less."""
    async def call() -> int:
        count = 0
        while count == 0 or time.monotonic() < began + seconds:
            assert (await agent.request(to, order, 60)).json() == {"item": "tea", "total": 8}
            count += 1
        return count

    order = {"item": "tea", "count": 2, "unit_price": 4}
    await agent.request(to, order, 60, wait=60)
    cpu_before = (await agent.request("@cpu", "", 60, wait=60)).json()
    began = time.monotonic()
    total = sum(await asyncio.gather(*(call() for _ in range(IN_FLIGHT))))
    return total / (time.monotonic() - began), total / ((await agent.request("@cpu", "", 60)).json() - cpu_before)


def report(name: str, unit: str, handler: str, values: list[float]) -> None:
    print(json.dumps({"name": name, "unit": unit, "params": {"handler": handler, "pydantic": pydantic.VERSION},
                      "min": min(values), "median": statistics.median(values), "max": max(values),
                      "runs": len(values)}), flush=True)


async def measure(agent: Any, runs: int, seconds: float) -> None:
    async with agent:
        for handler in "async", "thread":
            pairs = [(await rate(agent, f"@typed/{handler}", seconds),
                      await rate(agent, f"@untyped/{handler}", seconds)) for _ in range(1 + runs)][1:]
            report("typed", "requests/s", handler, [pair[0][0] for pair in pairs])
            report("untyped", "requests/s", handler, [pair[1][0] for pair in pairs])
            report("typed_to_untyped", "ratio", handler, [pair[0][0] / pair[1][0] for pair in pairs])
            report("typed_to_untyped_by_cpu", "ratio", handler, [pair[0][1] / pair[1][1] for pair in pairs])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", required=True, help="the build directory")
    parser.add_argument("--smoke", action="store_true", help="a quick run; its figures are meaningless")
    parser.add_argument("--python", default=sys.executable, help="an interpreter with another version of Pydantic")
    parser.add_argument("--role", choices=["caller", "server"], help=argparse.SUPPRESS)
    options = parser.parse_args()
    again = [options.python, "-B", *sys.argv, "--role"]
    if options.role is None:
        command = f"{options.programs}/controlplane/cli/sluice"
        os.execv(command, [command, "dev", "--", *again, "caller"])
    import sluice  # The development router has put the SDK on the search path.
    if options.role == "server":
        asyncio.run(serve(sluice.App()))
        return
    with subprocess.Popen([*again, "server"]) as server:
        try:
            asyncio.run(measure(sluice.Agent(), *((3, 0.1) if options.smoke else (15, 0.5))))
        finally:
            server.terminate()


if __name__ == "__main__":
    main()
