#!/usr/bin/python3
"""Requests per second of one Python program with asyncio: python_peer.py FILE BYTES SECONDS [AT-ONCE]"""

import asyncio
import os
import sys
import time

import sluice

SERVER = os.environ.get("SERVER", "bench/agent/server/1")


async def ask(agent, payload, until):
    """Sends requests one after the other, and returns how many were answered."""
    count = 0
    while time.monotonic() < until:
        if len(await agent.request(SERVER, payload)) != len(payload):
            sys.exit("a wrong reply")
        count += 1
    return count


async def main(file, size, seconds, at_once="64"):
    payload = b"x" * int(size)
    async with sluice.Agent(file) as agent:
        begin = time.monotonic()
        counts = await asyncio.gather(*(ask(agent, payload, begin + float(seconds)) for _ in range(int(at_once))))
        print(sum(counts) / (time.monotonic() - begin))


asyncio.run(main(*sys.argv[1:]))
