"""Lets agents come and go at one router until SIGTERM. Usage: ledger_churn.py CREDENTIALS-FILE

Each agent has capabilities of its own, so that few agents cause much replication traffic.
"""
import asyncio
import itertools
import os
import signal
import sys

import sluice

AGENTS_AT_ONCE = 10
LIFETIME_S = 0.4
CAPABILITIES = 16


async def answer(_):
    return "ok"


async def come_and_go(file, numbers, ended):
    while not ended.is_set():
        task = f"task-{os.getpid()}-{next(numbers)}"
        agent = sluice.Agent(file, name=f"e2e/test/probe/{task}")
        for number in range(CAPABILITIES):
            agent.serve(f"{task}/{number}")(answer)
        async with agent:
            await asyncio.sleep(LIFETIME_S)


async def main(file):
    numbers, ended = itertools.count(), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, ended.set)
    await asyncio.gather(*(come_and_go(file, numbers, ended) for _ in range(AGENTS_AT_ONCE)))
    print(next(numbers), "agents came and went")


asyncio.run(main(*sys.argv[1:]))
