"""Calls the given addresses with 20 affinity keys until SIGTERM. Prints each failure and each key that moves."""
import asyncio
import datetime
import itertools
import signal
import sys

import sluice


async def main(file, *addresses):
    owners, calls, stop = {}, [], asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)

    async def call(key, to):
        try:
            owner = (await agent.request(to, conversation=f"key-{key}", timeout=60)).text
        except sluice.Error as error:
            print(datetime.datetime.now(), "failed", to, error)
            return
        if to in ("@hash", "@range") and owners.setdefault((key, to), owner) != owner:
            print(datetime.datetime.now(), "moved", to, key, "from", owners[key, to], "to", owner)

    async with sluice.Agent(file, open_timeout_ms=60000) as agent:
        print("calling")
        targets = itertools.cycle(itertools.product(range(20), addresses))
        while not stop.is_set():
            calls.append(asyncio.create_task(call(*next(targets))))
            await asyncio.sleep(0.02)
        await asyncio.gather(*calls)
        print(len(calls), "calls")

asyncio.run(main(*sys.argv[1:]))
