"""Submits jobs to worker.py, and checks their outcomes. Usage: submitter.py FILE CASE [ARGUMENT...]"""
import asyncio
import itertools
import signal
import sys
import time

import sluice


async def in_parallel(function, items):
    async def work():
        for item in remaining:
            await function(item)
    remaining = iter(items)
    await asyncio.gather(*(work() for _ in range(32)))


async def stream(agent, count, pause):
    """Submits until SIGUSR1. Each run has a unique result, so a second stored outcome would show."""
    stop, confirmed, seen, times = asyncio.Event(), {}, {}, [time.monotonic()]
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, stop.set)

    async def submit(number):
        try:
            confirmed[number] = await agent.submit("@work", f"unique {number}", key=str(number))
            times.append(time.monotonic())
            if len(confirmed) == int(count):
                print("enough")
            if number - 200 in confirmed:
                seen[number - 200] = (await confirmed[number - 200].result(timeout=0.05)).text
        except sluice.Error as error:
            assert error.reason not in ("refused", "invalid"), error
        await asyncio.sleep(float(pause))

    async def verify(number):
        text = (await confirmed[number].result(timeout=300)).text
        assert text.split()[0] == str(number) and text == seen.get(number, text), (number, text)

    await in_parallel(submit, itertools.takewhile(lambda _: not stop.is_set(), itertools.count()))
    await in_parallel(verify, confirmed)
    gap = max(b - a for a, b in zip(times, times[1:]))
    print(f"{len(confirmed)} jobs, {len(seen)} of them read twice; the longest gap in submissions was {gap:.1f} s")


async def live_calls(agent, to, worker_log):
    """Prints how many of 1,000 jobs start while a live call waits, leaving out the two slowest of ten calls."""
    jobs, waits = [], []

    async def submit(_):
        jobs.append(await agent.submit(to, "sleep 0.2"))

    await in_parallel(submit, range(1000))
    for _ in range(10):
        await asyncio.sleep(0.33)
        with open(worker_log) as log:
            log.read()
            await agent.request(to, "echo live", timeout=20)
            waits.append(log.read().partition("echo live")[0].count("sleep"))
    assert (await jobs[-1].status()).state == "waiting"
    await in_parallel(lambda job: job.cancel(), jobs)
    print(sorted(waits)[-3])  # A busy machine can delay a call before it reaches the worker.


async def poison(agent):
    neighbours = [await agent.submit("@fragile", "sleep 2", attempts=3) for _ in range(7)]
    culprit = await agent.submit("@fragile", "crash", attempts=3)
    print("submitted")
    for job in neighbours:
        assert (await job.result()).text == "2"
    (error,) = await asyncio.gather(culprit.result(), return_exceptions=True)
    assert isinstance(error, sluice.Error) and (await culprit.status()).attempt == 3, error


async def churn(agent, count):
    async def run(number):
        await (await agent.submit("@work", f"unique {number}")).result(timeout=60)

    await in_parallel(run, range(int(count)))


async def largest(agent):
    text = "x" * ((15 << 20) - 5)
    assert (await (await agent.submit("@work", "echo " + text)).result(timeout=60)).text == text


async def main():
    async with sluice.Agent(sys.argv[1]) as agent:
        await globals()[sys.argv[2]](agent, *sys.argv[3:])

asyncio.run(main())
