"""Follows a plan of ledger_plan.py, serves the other agents, and records both in the ledger: ledger_agent.py NAME

SIGUSR2 starts a surge, SIGHUP starts the long calls, and SIGTERM drains the agent. SIGUSR1 ends its traffic: the agent
prints "finished", and then "recovered" once it has reached all others. ledger.py describes the rows.
"""
import asyncio
import contextlib
import itertools
import json
import logging
import os
import pathlib
import random
import signal
import sys
import time

import sluice

NAME = sys.argv[1]
PROCESS = f"{NAME}.{os.getpid()}"
PLAN = json.loads(pathlib.Path(NAME + ".plan").read_text())
LEDGER = os.open("ledger", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)


def record(event, **fields):
    os.write(LEDGER, json.dumps({"event": event, "process": PROCESS, "time": time.time(), **fields}).encode() + b"\n")


def describe(error):
    return {"reason": error.reason, "delivered": error.delivered, "retryable": error.retryable, "text": str(error)}


class WarningRecorder(logging.Handler):
    def emit(self, entry):
        record("warning", text=entry.getMessage())


async def handle(message):
    body = message.json()
    if "call" not in body:
        return f"e2e/test/ledger/{NAME}"
    seconds = body["seconds"] if time.time() < body["slow_until"] else 0
    record("handled", call=body["call"], encrypted=message.caller is not None,
           intact=body["data"] == "x" * body["size"], seconds=seconds, sender=message.sender)
    if seconds:
        await asyncio.sleep(seconds)
    return body["call"]


async def handle_stream(message):
    await handle(message)
    for number in range(message.json()["chunks"]):
        yield str(number + 1)
        await asyncio.sleep(PLAN["chunk_interval_s"])


async def persist(function, *arguments, **options):
    """Repeats an operation until it succeeds."""
    while True:
        try:
            return await function(*arguments, **options)
        except sluice.Error as error:
            record("warning", text=f"{function.__name__} failed: {error}")
            await asyncio.sleep(0.2)


async def serve(agent):
    async def offer(capability, handler, **options):
        agent.serve(capability, **options)(handler)
        await agent.ready()

    if PLAN["capabilities"]:
        for capability in [*PLAN["capabilities"], "identify"]:
            await persist(offer, capability, handle)
        await persist(offer, "work", handle, parallel=1)
        await persist(offer, "chunks", handle_stream)
    for topic in PLAN["topics"]:
        await persist(agent.want, f"topic={topic}", group="workers" if topic == "group" else None)
    record("subscribed", id=agent.id, topics=PLAN["topics"])
    print("serving")


class Traffic:
    def __init__(self, agent):
        self.agent = agent
        self.numbers = itertools.count()
        self.calls, self.results = set(), set()
        self.flushing = asyncio.Lock()

    @staticmethod
    def spawn(tasks, work):
        task = asyncio.create_task(work)
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        return task

    def start(self, steps):
        return [self.spawn(self.calls, self.enqueue(step) if step["kind"] == "enqueue" else self.call(step))
                for step in steps]

    async def run(self):
        while not os.path.exists("go"):
            await asyncio.sleep(0.1)
        await asyncio.gather(self.run_steady(), *map(self.run_flow, PLAN["flows"]))

    async def run_flow(self, flow):
        while True:
            await asyncio.wait(self.start([flow["step"]] * flow["at_once"]))
            await asyncio.sleep(flow["pause"])

    async def run_steady(self):
        for step in itertools.cycle(PLAN["steady"]):
            if step["kind"] != "enqueue" or not self.flushing.locked():
                self.start([step])
            await asyncio.sleep(step["pause"])

    def begin(self, step):
        call = f"{PROCESS}-{next(self.numbers)}"
        record("began", call=call, kind=step["kind"], to=step["to"], timeout=step["timeout"], chunks=step["chunks"])
        return {"call": call, "size": step["size"], "data": "x" * step["size"], "seconds": step["seconds"],
                "chunks": step["chunks"], "slow_until": time.time() + PLAN["backlog_s"]}

    async def enqueue(self, step):
        """Queues nothing during a flush, so that each count belongs to known records."""
        async with self.flushing:
            for _ in range(step["records"]):
                self.agent.enqueue({"topic": step["to"]}, self.begin(step))
            record("flushed", count=await persist(self.agent.flush))

    async def call(self, step):
        body, outcome = self.begin(step), {"replies": []}
        try:
            await self.perform(step, body, outcome)
            record("succeeded", call=body["call"], **outcome)
        except sluice.Error as error:
            record("failed", call=body["call"], **outcome, **describe(error))

    async def perform(self, step, body, outcome):
        agent, kind, to, timeout = self.agent, step["kind"], step["to"], step["timeout"]
        key = step.get("conversation")
        if kind == "post":
            agent.post(to, body)
        elif kind == "send":
            await agent.send(to, body, timeout, conversation=key)
        elif kind == "publish":
            found = await agent.publish({"topic": to}, body, timeout)
            outcome.update(agents=found.agents, silent_routers=found.silent_routers,
                           failed={id: describe(error) for id, error in found.failed.items()})
        elif kind == "job":
            self.spawn(self.results, self.await_result(await agent.submit(to, body, wait=60), body["call"]))
        elif kind in ("stream", "broadcast"):
            async for reply in agent.stream(to, body, timeout):
                outcome["replies"].append(reply.text)
        else:
            reply = await agent.request(to, body, timeout, conversation=key, repeatable=kind == "repeatable",
                                        eager=kind == "eager")
            outcome["replies"].append(reply.text)

    async def await_result(self, job, call):
        try:
            record("result", call=call, reply=(await job.result()).text)
        except sluice.Error as error:
            record("result", call=call, **describe(error))


async def reach_all(missing, attempt):
    """Repeats the attempt until its results have included everything that is missing."""
    missing = set(missing)
    while missing:
        print("waiting for", *missing)
        with contextlib.suppress(sluice.Error):
            missing.discard(await attempt())
        await asyncio.sleep(random.random() / 10)  # Callers in lockstep would always get the same turns.


async def recover(agent):
    async def ask(to):
        return (await agent.request(to, {}, timeout=3)).text

    async def count_subscribers():
        return len(set((await agent.publish({"topic": "all"}, {})).agents) - {agent.id})

    await reach_all(PLAN["replicas"], lambda: ask("@identify"))
    await reach_all([len(PLAN["replicas"])], count_subscribers)
    for name in PLAN["receivers"]:  # These requests queue behind the backlogs.
        await reach_all([name], lambda: ask(name))


async def take_part(agent):
    loop, traffic, endings = asyncio.get_running_loop(), Traffic(agent), asyncio.Queue()
    loop.add_signal_handler(signal.SIGUSR2, traffic.start, PLAN["surge"])
    loop.add_signal_handler(signal.SIGHUP, traffic.start, PLAN["long"])
    for ending in signal.SIGUSR1, signal.SIGTERM:
        loop.add_signal_handler(ending, endings.put_nowait, ending)
    await serve(agent)
    steady = asyncio.create_task(traffic.run())
    ending = await endings.get()
    steady.cancel()
    if ending == signal.SIGTERM:
        record("draining")
        agent.drain()
        await asyncio.gather(*traffic.calls)
        for result in traffic.results:
            result.cancel()
    else:
        await asyncio.gather(*traffic.calls)
        await asyncio.gather(*traffic.results)
        print("finished")
        await recover(agent)
        print("recovered")


async def main():
    logging.getLogger("sluice").addHandler(WarningRecorder())
    record("started", client=PLAN["client"])
    options = {"failback": True} if PLAN["client"] else {}
    agent = sluice.Agent(NAME + ".agent", open_timeout_ms=60000, max_waiting=PLAN["max_waiting"], **options)
    agent.serve(parallel=1)(handle)
    async with agent:
        await (take_part(agent) if "steady" in PLAN else serve(agent))
        await agent.run()

asyncio.run(main())
