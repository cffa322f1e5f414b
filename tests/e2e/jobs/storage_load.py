"""Submits and serves the jobs of jobs-expiry.sh and jobs-steady.sh. Usage: storage_load.py WORK CASE [NUMBER...]"""
import asyncio
import itertools
import os
import signal
import sys
import time

import sluice


async def fill(web, megabytes):
    """Stores results of 1 MB each."""
    async def work():
        for _ in remaining:
            job = await web.submit("@bytes", "1000000")
            while (await job.status()).state != "done":
                await asyncio.sleep(0.05)
    remaining = iter(range(megabytes))
    await asyncio.gather(*(work() for _ in range(8)))


async def run(web, clients, largest):
    """Runs jobs of mixed sizes until SIGUSR1, and stops at any error. Prints the milliseconds that each one took."""
    async def work():
        while not stop.is_set():
            size, began = next(sizes), time.monotonic()
            job = await web.submit("@bytes", str(size))
            assert len((await job.result(timeout=60)).data) == size
            print(round(1000 * (time.monotonic() - began)))
    stop, sizes = asyncio.Event(), itertools.cycle([100] * 15 + [largest // 10] * 4 + [largest])
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, stop.set)
    await asyncio.gather(*(work() for _ in range(clients)))


async def main():
    async with sluice.Agent(f"{sys.argv[1]}/web.agent") as web, sluice.Agent(f"{sys.argv[1]}/worker.agent") as worker:
        worker.serve("bytes")(lambda message: os.urandom(int(message.text)))
        await worker.ready()
        await globals()[sys.argv[2]](web, *map(int, sys.argv[3:]))

asyncio.run(main())
