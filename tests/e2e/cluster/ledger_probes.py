"""Measures operations whose path is known, for ledger_bystanders.py. Usage: ledger_probes.py SEAL

Each router and each gateway is the `place` of one probe, which has no other place to move to. The probes call each
other, publish to each other, submit jobs, and start short-lived agents. Their handlers answer at once, so nothing but
the path can delay an operation. SIGTERM lets the running operations end.

All probes also serve the capabilities slow_replica and failing_replica. While the file PLACE.CAPABILITY exists, that
handler does what its name says.
"""
import asyncio
import contextlib
import itertools
import json
import os
import random
import signal
import sys
import time

import sluice

from ledger_bystanders import PLACES, SHARED

TIMEOUT_S = 10
SLOW_HANDLER_S = 1
LEDGER = os.open("ledger", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)


class NotDelivered(Exception):
    pass


def name_of(place):
    return f"e2e/test/probe/probe-{place}"


def open_agent(place, **options):
    return sluice.Agent(f"probe-{place}.agent", open_timeout_ms=TIMEOUT_S * 1000, close_timeout_ms=1000, **options)


async def answer(_):
    return "ok"


class Probes:
    def __init__(self):
        self.agents = {}
        self.numbers = itertools.count()
        self.handled_at = {}  # The place of the replica, by the number of a call to a shared capability.
        self.is_recording = False
        self.ended = asyncio.Event()

    async def serve(self, place, agent):
        async def slow_replica(message):
            self.handled_at[message.text] = place
            if os.path.exists(f"{place}.slow_replica"):
                await asyncio.sleep(SLOW_HANDLER_S)

        async def failing_replica(message):
            self.handled_at[message.text] = place
            if os.path.exists(f"{place}.failing_replica"):
                raise sluice.HandlerError(500, "this replica is broken")

        self.agents[place] = agent
        agent.serve()(answer)
        for handler in slow_replica, failing_replica:
            agent.serve(handler.__name__)(handler)
        await agent.ready()
        await agent.want(f"probe={place}")

    async def measure(self, kind, place, to, operation):
        """Returns whether the operation has succeeded. `to` may be a function, which is called afterwards."""
        began, error = time.time(), ""
        try:
            await asyncio.wait_for(operation, TIMEOUT_S + 1)
        except (sluice.Error, NotDelivered, asyncio.TimeoutError) as failure:
            error = repr(failure)
        row = {"event": "probed", "time": time.time(), "seconds": round(time.time() - began, 3), "kind": kind,
               "place": place, "to": to() if callable(to) else to, "error": error}
        if self.is_recording:
            os.write(LEDGER, json.dumps(row).encode() + b"\n")
        return not error

    async def call(self, place, to):
        return await self.measure("call", place, to, self.agents[place].request(name_of(to), "", TIMEOUT_S))

    async def record(self, place, to):
        async def publish():
            found = await self.agents[place].publish({"probe": to}, "", TIMEOUT_S)
            if not found.agents or found.failed:
                raise NotDelivered(found)

        return await self.measure("record", place, to, publish())

    async def shared_call(self, place, capability):
        number = str(next(self.numbers))
        return await self.measure(capability, place, lambda: self.handled_at.pop(number, None),
                                  self.agents[place].request("@" + capability, number, TIMEOUT_S))

    async def job(self, place):
        return await self.measure("job", place, None, self.agents[place].submit("@identify", {}, TIMEOUT_S))

    async def newcomer(self, place):
        name, caller = f"e2e/test/probe/new-{next(self.numbers)}", random.choice(PLACES)
        agent = open_agent(place, name=name)
        agent.serve()(answer)
        async with contextlib.AsyncExitStack() as stack:
            return (await self.measure("registration", place, None, stack.enter_async_context(agent)) and
                    await self.measure("first call", caller, place,
                                       self.agents[caller].request(name, "", TIMEOUT_S)) and
                    await self.measure("subscription", place, None, agent.want(f"probe={name}")))

    async def repeat(self, pause_s, operation, *arguments):
        while not self.ended.is_set():
            await asyncio.sleep(pause_s * random.uniform(0.5, 1.5))
            await operation(*arguments)


async def warm_up(_, operation, *arguments):
    while not await operation(*arguments):
        await asyncio.sleep(0.2)


async def main(seal):
    probes = Probes()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, probes.ended.set)
    # Each flow has its mean pause, its operation and the arguments.
    flows = [(1, operation, *pair) for operation in (probes.call, probes.record)
             for pair in itertools.permutations(PLACES, 2)]
    flows += [(0.25, probes.shared_call, place, capability) for place in PLACES for capability in SHARED]
    flows += [(1, probes.newcomer, place) for place in PLACES]
    flows += [(2, probes.job, place) for place in PLACES if seal != "off"]  # Jobs need encryption.
    async with contextlib.AsyncExitStack() as stack:
        for place in PLACES:
            await probes.serve(place, await stack.enter_async_context(open_agent(place)))
        await asyncio.gather(*itertools.starmap(warm_up, flows))
        probes.is_recording = True
        print("probing")
        await asyncio.gather(*itertools.starmap(probes.repeat, flows))


asyncio.run(main(*sys.argv[1:]))
