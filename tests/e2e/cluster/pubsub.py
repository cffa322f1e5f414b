"""Usage: pubsub.py CASE PID PID, with the control planes of routers 1 and 2. Runs one case of pubsub.sh."""
import asyncio
import contextlib
import os
import signal
import sys
import unittest

import sluice

agents = contextlib.AsyncExitStack()
expect = unittest.TestCase()


async def agent_at(place, **options):
    return await agents.enter_async_context(sluice.Agent(f"{place}.agent", **options))


async def subscriber(place, *selectors, group=None, gate=None, **options):
    agent = await agent_at(place, **options)
    agent.got = []

    @agent.serve(parallel=1)
    async def handle(message):
        if gate:
            await gate.wait()
        agent.got.append(int(message.text))

    await agent.want(*selectors, group=group)
    return agent


async def until(condition):
    for _ in range(6000):
        if condition():
            return
        await asyncio.sleep(0.01)
    raise TimeoutError


async def receives(agent, numbers):
    with contextlib.suppress(TimeoutError):
        await until(lambda: len(agent.got) >= len(numbers))
    assert agent.got == list(numbers), agent.got[-60:]


async def subscriptions_take_effect():
    publishers = [await agent_at(place) for place in (1, 2, "g1")]

    async def toggle(agent, value):
        for n in range(6):
            for change, wanted in (agent.want, [agent.id]), (agent.unwant, []):
                await change(f"f{n // 2}={value}")
                for publisher in publishers:
                    result = await publisher.publish({f"f{n // 2}": value, "f0": value, "f2": value}, "0")
                    assert result.agents == wanted or result.silent_routers, result

    await asyncio.gather(*[toggle(await subscriber(place), place) for place in (1, 2, "g1")])


async def many_values_and_subscribers():
    subscribers = [await subscriber(1 + n % 2, "all=1", *(f"id={v}" for v in range(n, 3000, 60))) for n in range(60)]
    for place in 1, "g1":
        publisher = await agent_at(place)
        for n in range(3000):
            publisher.enqueue({"id": n, "unwanted": n}, str(n))
        result = await publisher.publish({"all": 1, "id": list(range(900))}, "-1")
        assert len(result.agents) == 60, (place, result.silent_routers, set(map(str, result.failed.values())))
        assert await publisher.flush() == 0
        publisher.enqueue({"all": 1}, "-2")
        await publisher.close()
        for n, agent in enumerate(subscribers):
            await receives(agent, [*range(n, 3000, 60), -1, -2])
            agent.got.clear()


async def caches_leave_room_for_messages():
    await subscriber(1, "long=0")
    for _ in range(60):  # Together, these caches would exceed the memory limit of the pass.
        client = await agent_at("g1")
        for first in range(0, 5000, 1000):
            await client.publish({"long": [f"{first + n:0220}" for n in range(1000)]}, "0")
    assert len((await client.publish({"long": 0}, "0")).agents) == 1


async def slow_subscriber():
    gate = asyncio.Event()
    healthy, slow = await subscriber(1, "t=1"), await subscriber(2, "t=1", gate=gate, max_waiting=10)
    publisher = await agent_at(1, max_memory=4 << 20, accept_timeout_ms=120_000)
    for first in range(0, 3000, 200):
        for n in range(first, first + 200):
            publisher.enqueue({"t": 1}, f"{n:<1000}")
        await receives(healthy, range(first + 200))
    with expect.assertRaisesRegex(sluice.Error, "timed out"):
        await publisher.flush(0.05)
    gate.set()
    dropped = await publisher.flush()
    assert 1500 < dropped == publisher.counters()["dropped_records"], dropped
    await until(lambda: 2999 in slow.got)
    assert len(slow.got) == 3000 - dropped and slow.got == sorted(slow.got)


async def rolling_group():
    members = [await subscriber(place, "t=2", group="billing") for place in (1, 2, "g1")]
    publisher, count = await agent_at(1), 0
    assert len((await publisher.affected({"t": 2})).agents) == 1

    async def replace():
        for old, place in enumerate((2, "g1", 1, 2)):
            members.append(await subscriber(place, "t=2", group="billing"))
            await until(lambda: members[-1].got)
            await members[old].close()

    replacing = asyncio.create_task(replace())
    while not replacing.done():
        for _ in range(10):
            publisher.enqueue({"t": 2}, str(count))
            count += 1
        await asyncio.sleep(0.005)
    await replacing
    assert await publisher.flush() == 0
    await until(lambda: sum(len(member.got) for member in members) >= count)
    assert sorted(n for member in members for n in member.got) == list(range(count))


async def bad_input():
    direct, client = await subscriber(1, "t=3"), await agent_at("g1")
    with expect.assertRaisesRegex(sluice.Error, "the record"):
        direct.enqueue("[]")
    for n, record in enumerate([{"t": 3}] * 3 + ["[]", {"t": 3}]):
        client.enqueue(record, str(n))
    assert await client.flush() == 1
    await receives(direct, [0, 1, 2, 4])
    with expect.assertRaisesRegex(sluice.Error, "at most 16 subscriber groups"):
        for n in range(17):
            await direct.want("t=3", group=str(n))
    await client.publish({"t": 3}, "5")
    await client.publish({"t": 3}, "6")
    await receives(direct, [0, 1, 2, 4, 5, 6])


async def control_plane_stalls():
    reader, publisher = await subscriber(1, *(f"s={n}" for n in range(10))), await agent_at(1)
    await publisher.publish({"s": 0}, "0")
    os.kill(int(sys.argv[2]), signal.SIGSTOP)
    try:
        for n in range(1, 20):
            publisher.enqueue({"s": n // 2 * (n % 2)}, str(n))  # Known and new values alternate.
            await asyncio.sleep(0.1)
    finally:
        os.kill(int(sys.argv[2]), signal.SIGCONT)
    assert await publisher.flush() == 0
    await receives(reader, range(20))


async def control_planes_down():
    subscribers = [await subscriber(place, "t=4") for place in (1, 2)]
    unknown, publisher = await subscriber(1, "t=5"), await agent_at(1)
    await publisher.publish({"t": 4}, "0")
    count = 1
    for pid in map(int, reversed(sys.argv[2:])):
        os.kill(pid, signal.SIGSTOP)
        try:
            for n in range(count, count + 15):
                result = await publisher.publish({"t": 4, "serial": n}, str(n))
                await asyncio.sleep(0.1)
            assert len(result.agents) == 2 and result.silent_routers, result
            publisher.enqueue({"t": 5 if count > 1 else 6}, "0")  # It waits, but must not block the next record.
            await publisher.publish({"t": 4}, str(count + 15), timeout=3)
            count += 16
        finally:
            os.kill(pid, signal.SIGCONT)
    for agent in subscribers:
        await receives(agent, range(count))
    await receives(unknown, [0])


async def main():
    async with agents:
        await globals()[sys.argv[1]]()


asyncio.run(main())
