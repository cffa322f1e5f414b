"""The programs of the scenarios with replicas.

service.py replica FILE NAME    offers "work" and "least", and answers with NAME. The request "hang" blocks it for ever,
                                and after "fail" it fails every request at once
service.py load FILE TO COUNT   keeps COUNT requests open until SIGTERM, then prints what became of them as JSON.
                                A further argument is their size in bytes
service.py paced FILE TO COUNT  the same for COUNT requests, of which it begins 100 a second"""

import asyncio
import collections
import json
import signal
import sys
import time

import sluice


async def replica(agent, name):
    fails = False

    @agent.serve()
    @agent.serve("work")
    @agent.serve("least")
    async def work(message):
        nonlocal fails
        fails = fails or message.text == "fail"
        if fails:
            raise ValueError(name)
        if message.text == "hang":
            print("hanging", flush=True)
            time.sleep(3600)
        await asyncio.sleep(0.1)
        return name

    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, agent.drain)
    await agent.run()


class Outcomes:
    def __init__(self):
        self.answered, self.errors, self.longest = collections.Counter(), collections.Counter(), 0

    async def ask(self, agent, to, timeout, size=1):
        begun = time.monotonic()
        try:
            replica = (await agent.request(to, "x" * size, timeout)).text
            if replica not in self.answered:
                print("first answer of", replica, flush=True)
            self.answered[replica] += 1
        except sluice.Error as error:
            self.errors[f"{error.reason}: {error}"] += 1
        self.longest = max(self.longest, time.monotonic() - begun)

    def report(self):
        print(json.dumps({"answered": self.answered.total(), "replicas": len(self.answered),
                          "failed": self.errors.total(), "errors": self.errors,
                          "longest_ms": round(self.longest * 1000)}))


async def load(agent, to, count, size=1):
    outcomes, ended = Outcomes(), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, ended.set)

    async def client():
        while not ended.is_set():
            await outcomes.ask(agent, to, 30, int(size))

    print("asking", flush=True)
    await asyncio.gather(*(client() for _ in range(int(count))))
    outcomes.report()


async def paced(agent, to, count):
    outcomes, tasks = Outcomes(), []
    for _ in range(int(count)):
        tasks.append(asyncio.create_task(outcomes.ask(agent, to, 10)))
        await asyncio.sleep(0.01)
    await asyncio.gather(*tasks)
    outcomes.report()


async def main(role, file, *arguments):
    async with sluice.Agent(file) as agent:
        roles = {"replica": replica, "load": load, "paced": paced}
        await roles[role](agent, *arguments)


asyncio.run(main(*sys.argv[1:]))
