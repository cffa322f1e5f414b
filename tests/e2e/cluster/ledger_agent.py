"""Calls the other agents of random-faults.sh at random, serves their calls, and records both in a ledger.

SIGUSR1 ends the random calls. The agent then prints "finished", and "recovered" once it has reached all others.
"""
import asyncio
import contextlib
import json
import os
import random
import signal
import sys
import time
import uuid

import sluice
from sluice import _connector

NAME, *NAMES = sys.argv[1:]
OTHERS = [name for name in NAMES if name != NAME]
POLICIES = ["turn", "least", "hash", "range"]
LEDGER = os.open("ledger", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
CHUNKS = list("1234")


def record(event, call, **fields):
    row = {"event": event, "call": call, "agent": NAME, "process": os.getpid(), "time": time.time(), **fields}
    os.write(LEDGER, json.dumps(row).encode() + b"\n")


def newest_connection():
    """Returns when the latest connection to a gateway was opened."""
    times = [connection.began for connector in _connector._open for connection in connector.connections]
    return max(times, default=0) + time.time() - time.monotonic()


async def handle(message):
    job = message.json()
    record("handled", job["call"], encrypted=message.caller is not None, intact=job["data"] == "x" * job["size"],
           connection=newest_connection())
    await asyncio.sleep(job["seconds"])
    return job["call"]


async def handle_stream(message):
    await handle(message)
    for chunk in CHUNKS:
        yield chunk
        await asyncio.sleep(0.1)


async def identify(_):
    return NAME


async def random_call(agent, dice):
    kind = dice.choices(["request", "repeatable", "send", "stream", "broadcast"], [10, 3, 3, 2, 1])[0]
    to = dice.choice([f"e2e/test/{dice.choice(OTHERS)}/1", *("@" + policy for policy in POLICIES)])
    to = {"stream": "@chunks", "broadcast": "*turn"}.get(kind, to)
    size = 0 if kind == "broadcast" else dice.choice([0, 0, 9000])
    call = uuid.uuid4().hex
    job = {"call": call, "size": size, "data": "x" * size, "seconds": dice.choice([0, 0, 0.3, 1])}
    options = {"timeout": 3 if kind == "broadcast" else dice.choice([3, 30])}
    if to in ("@hash", "@range"):
        options["conversation"] = f"key-{dice.randrange(100)}"
    record("began", call, kind=kind, to=to, timeout=options["timeout"])
    try:
        if kind == "send":
            await agent.send(to, job, **options)
            correct = True
        elif kind in ("stream", "broadcast"):
            replies = [reply.text async for reply in agent.stream(to, job, **options)]
            correct = replies == CHUNKS if kind == "stream" else set(replies) <= {call}
        else:
            correct = (await agent.request(to, job, repeatable=kind == "repeatable", **options)).text == call
        record("succeeded", call, correct=correct)
    except sluice.Error as error:
        record("failed", call, reason=error.reason, delivered=error.delivered, retryable=error.retryable,
               text=str(error))


async def reach_all(agent):
    missing = set(OTHERS)
    while missing:
        with contextlib.suppress(sluice.Error):
            missing.discard((await agent.request("@identify", timeout=3)).text)
        await asyncio.sleep(0.05)


async def main():
    dice, stop, calls = random.Random(os.environ["SEED"] + NAME), asyncio.Event(), []
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, stop.set)
    async with sluice.Agent(NAME + ".agent", open_timeout_ms=60000) as agent:
        for capability in [None, *POLICIES, f"shard:{NAMES.index(NAME) % 2}/2"]:
            agent.serve(capability)(handle)
        agent.serve("chunks")(handle_stream)
        agent.serve("identify")(identify)
        print("serving")
        while not stop.is_set():
            calls.append(asyncio.create_task(random_call(agent, dice)))
            await asyncio.sleep(dice.expovariate(5))
        await asyncio.gather(*calls)
        print("finished")
        await reach_all(agent)
        print("recovered")
        await agent.run()

asyncio.run(main())
