"""Checks how jobs reach the slots of workers. Usage: scheduling.py SUBMITTER-FILE WORKER-FILE CASE [ARGUMENT...]"""
import asyncio
import contextlib
import http.client
import json
import sys

import sluice

agents = contextlib.AsyncExitStack()
started = []


async def start_worker(capability, name="worker", slots=1, shard=None):
    """The payload starts with the seconds for which the handler sleeps."""
    async def handle(message):
        started.append(name)
        await asyncio.sleep(float(message.text.split()[0]))
        return name

    worker = await agents.enter_async_context(sluice.Agent(sys.argv[2], close_timeout_ms=300))
    worker.serve(capability, parallel=slots)(handle)
    if shard:
        worker.serve(shard)(handle)
    await worker.ready()
    return worker


async def until(condition):
    while not condition():
        await asyncio.sleep(0.05)


async def slots(web, capability, size):
    """Fast calls make a worker accept a queue, in which the time limit of jobs must not run."""
    worker = await start_worker(capability or None)
    to = f"@{capability}" if capability else worker.name
    for _ in range(50):
        await web.request(to, "0")
    for seconds in "0", "0.5":
        jobs = await asyncio.gather(*(web.submit(to, seconds + " " * int(size), attempts=1, attempt_timeout=4)
                                      for _ in range(12)))
        for job in jobs:
            await job.result()
    assert len(started) == 50 + 24, started


async def fairness(web, capability):
    """Live calls keep the only slot occupied."""
    worker = await start_worker(capability or None)
    to = f"@{capability}" if capability else worker.name

    async def run_jobs():
        await until(lambda: len(started) > 10)
        for size in 0, 0, 300_000:
            await (await web.submit(to, "0" + " " * size, attempts=1)).result()

    async def call():
        while not jobs.done():
            await web.request(to, "0.005")

    jobs = asyncio.create_task(run_jobs())
    await asyncio.gather(jobs, *(call() for _ in range(4)))


async def shards(web, capability):
    await start_worker(capability, "idle", shard="shard:0/2")
    await start_worker(capability, "other", shard="shard:1/2")
    keys, number = {}, 0
    while len(keys) < 2:
        number += 1
        keys[(await web.request(f"@{capability}", "0", conversation=str(number))).text] = str(number)
    stuck = await asyncio.gather(*(web.submit(f"@{capability}", "999", conversation=keys["other"])
                                   for _ in range(200)))
    for _ in range(5):
        assert (await (await web.submit(f"@{capability}", "0", conversation=keys["idle"])).result()).text == "idle"
    assert sorted([(await job.status()).state for job in stuck]) == ["running"] + 199 * ["waiting"]


async def scaling(web):
    await start_worker("scaling")
    await asyncio.gather(*(web.submit("@scaling", "999") for _ in range(40)))
    await until(lambda: started)
    for _ in range(3):
        await start_worker("scaling", slots=8)
    await until(lambda: len(started) == 25)


async def shutdown(web, capability):
    old = await start_worker(capability, "old")
    job = await web.submit(f"@{capability}", "999", attempts=1)
    await until(lambda: started)
    await old.close()
    await start_worker(capability, "new")
    await until(lambda: started == ["old", "new"])
    assert (await job.status()).error is None


async def bad_replica(web, fault):
    """One replica denies or fails every job at once, beside one that works through a backlog."""
    def fail(message):
        raise sluice.HandlerError(500, "broken")

    async def work(message):
        started.append("good")
        await has_failed.wait()
        await asyncio.sleep(0.05)
        return ""

    has_failed = asyncio.Event()
    good, bad = [await agents.enter_async_context(sluice.Agent(sys.argv[2])) for _ in range(2)]
    good.serve(fault, parallel=2)(work)
    jobs = await asyncio.gather(*(web.submit(f"@{fault}", "", attempts=1) for _ in range(150)))
    await until(lambda: started)
    bad.serve(fault, callers=["e2e/test/other"] if fault == "denies" else None)(fail)
    while not [status async for status in web.jobs(state="failed", to=f"@{fault}")]:
        await asyncio.sleep(0.05)
    has_failed.set()
    results = await asyncio.gather(*(job.result() for job in jobs), return_exceptions=True)
    failed = sum(isinstance(result, sluice.Error) for result in results)
    print(f"{failed} of {len(jobs)} jobs have failed")
    assert 0 < failed <= 30, failed


async def streamed(web, url, token):
    """The result is larger than the gateway's buffer for one client."""
    chunks = [f"{number} " * 300 for number in range(1000)]
    worker = await agents.enter_async_context(sluice.Agent(sys.argv[2]))

    @worker.serve("streamed")
    async def stream(message):
        for chunk in chunks:
            yield chunk

    job = await web.submit("@streamed", "")
    assert (await job.result()).text == "".join(chunks)
    gateway = http.client.HTTPConnection(url, timeout=60)
    gateway.request("GET", f"/jobs/{job.id}/result?chunks=1",
                    headers={"Authorization": f"Bearer {token}", "Accept": "application/x-ndjson"})
    assert [json.loads(line) for line in gateway.getresponse()] == chunks


async def main():
    async with sluice.Agent(sys.argv[1]) as web, agents:
        await asyncio.wait_for(globals()[sys.argv[3]](web, *sys.argv[4:]), 90)

asyncio.run(main())
