"""The table, for the sentences about publish/subscribe. rows.py says what a row is."""

import asyncio
import json
import os
import signal

from rows_traces import context
from scene import Call
from table import row
from world import C

NO_HTTP = {"no_caller": ("http",)}


async def subscriber(s, field="topic", group=None, way=None, parallel=1, **options):
    """By default, it handles one record at a time, so that its reports show their order."""
    pass_ = await s.world.make_pass("listener", "--want", "*", tenant=s.tenant)
    router = 1 + len(s.agents) % 2 if len(s.world.routers) > 1 else 0
    agent = await s.agent(way or s.server_way, pass_, router=router, **options)
    (await agent.serve(None, parallel=parallel)).has(what="done")
    await Call(agent, "want", selector=f"{field}={s.capability}", group=group).done()
    return agent


def publish(s, publisher, data, how="publish", **fields):
    record = json.dumps({"topic": s.capability, s.capability: s.capability})
    return Call(publisher, how, record=record, data=data, **fields)


async def enqueue(s, publisher, payloads, **fields):
    """Returns the result of the flush."""
    await publish(s, publisher, ",".join(payloads), "enqueue", **fields).done()
    return int(publisher.all("flushed")[-1].text)


def numbered(count, prefix="echo"):
    return [f"{prefix}{n}" for n in range(count)]


@row(32, **NO_HTTP)
async def a_new_subscriber_gets_the_next_record(s):
    publisher, first = await s.caller(), await subscriber(s)
    late = await subscriber(s, "unused")
    for n, agent, field in (0, late, "topic"), (1, await subscriber(s, "unused"), s.capability):
        await publish(s, publisher, f"echo-before{n}").done()
        await Call(agent, "want", selector=f"{field}={s.capability}").done()
        await publish(s, publisher, f"echo-after{n}").done()
        for each in first, agent:
            await each.says("begun", job=f"echo-after{n}")
        assert agent.jobs() == [f"echo-after{n}"]


@row(33, 34, lasts_s=4, **NO_HTTP)
async def records_stay_in_order(s):
    publisher, agent = await s.caller(on_line=True), await subscriber(s, on_line=True)
    await publish(s, publisher, "echo").done()
    publisher.line.loses_every, agent.line.loses_every = 13, 17
    names = numbered(100)
    sizes = {10: 3000, 20: 70_000, 50: 70_000}
    assert await enqueue(s, publisher, [f"{name} {'x' * sizes.get(n, 1)}" for n, name in enumerate(names)]) == 0
    await s.until("all records", lambda: len(agent.jobs()) > len(names))
    assert agent.jobs() == ["echo", *names]


@row(34, 35, lasts_s=12, **NO_HTTP)
async def an_unresponsive_subscriber_is_awaited_once(s):
    publisher, healthy = await s.caller(), await subscriber(s)
    lost = await subscriber(s, way=C, on_line=True)
    lost.line.cut()
    first = publish(s, publisher, "echo-first")
    await healthy.says("begun", job="echo-first")
    assert first.result() is None
    await first.done()
    for name in numbered(10):
        await publish(s, publisher, name).done()
    assert await enqueue(s, publisher, numbered(3, "echo-queued")) == 3
    await healthy.says("begun", job="echo-queued2")
    assert healthy.said[-1].at - first.result().at < 50, "each record has waited for the timeout"
    lost.line.mend()
    await publish(s, publisher, "echo-last").done()
    await lost.says("begun", job="echo-last")


@row(36, **NO_HTTP)
async def one_member_of_a_group_gets_each_record(s):
    publisher, other = await s.caller(), await subscriber(s, group="audit")
    members = [await subscriber(s, group="billing") for _ in range(2)]
    names, later = numbered(40), numbered(40, "echo-later")
    assert await enqueue(s, publisher, names) == 0
    members[0].tell("drain")
    assert await enqueue(s, publisher, later) == 0
    await s.until("all records", lambda: len(other.jobs()) == 80 and len(members[0].jobs() + members[1].jobs()) >= 80)
    assert sorted(members[0].jobs() + members[1].jobs()) == sorted(names + later)
    assert all(set(member.jobs()) & set(names) for member in members)


@row(37, **NO_HTTP)
async def records_carry_their_context(s):
    publisher, agent, given = await s.caller(), await subscriber(s), context()
    await publish(s, publisher, "echo", traceparent=given, tracestate="a=1").done()
    for prefix in "echo-single", "echo-batched":
        await enqueue(s, publisher, numbered(5, prefix), traceparent=given, tracestate="a=1")
    await s.until("all records", lambda: len(agent.jobs()) == 11)
    assert {(said.traceparent, said.tracestate) for said in agent.all("begun")} == {(given, "a=1")}


@row(38, together=True, alone=True, **NO_HTTP)
async def records_flow_without_the_control_plane(s):
    publishers = [await s.agent(way) for way in {pair[0] for pair in s.pairs}]
    agents = [await subscriber(s, way=way) for way in {pair[1] for pair in s.pairs}]
    for publisher in publishers:
        await publish(s, publisher, "echo").done()
    pid = int((s.world.work / "control-plane.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    s.cleanup.callback(os.kill, pid, signal.SIGCONT)
    await asyncio.sleep(1.1)  # The leases of the cached subscribers expire.
    for call in [publish(s, publisher, "echo") for publisher in publishers]:
        await call.done()
    await s.until("all records", lambda: all(len(agent.jobs()) == 2 * len(publishers) for agent in agents))


@row(32, 35, 36, 37, 38, together=True, alone=True, only_caller="http")
async def records_over_http(s):
    """An HTTP caller's record is also its message, so these handlers never return."""
    publisher, given = await s.agent(s.pairs[0][0]), context()

    def post(number):
        record = json.dumps({"topic": s.capability, "number": number}, separators=(",", ":"))
        return Call(publisher, "publish", record=record, data=record, traceparent=given)

    members = [await subscriber(s, group="billing", way=C, parallel=4, threads=4) for _ in range(2)]
    await post(0).done()
    late = await subscriber(s, way=C, parallel=4, threads=4)
    lost = await subscriber(s, way=C, on_line=True)
    lost.line.cut()
    first = post(1)
    await s.until("the record for a new subscriber", late.jobs)
    assert first.result() is None
    pid = int((s.world.work / "control-plane.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    s.cleanup.callback(os.kill, pid, signal.SIGCONT)
    await asyncio.sleep(1.1)  # The leases of the cached subscribers expire.
    post(2)
    await s.until("all records", lambda: len(late.jobs()) == 2 and len(members[0].jobs() + members[1].jobs()) >= 3)
    assert sorted(json.loads(job)["number"] for job in members[0].jobs() + members[1].jobs()) == [0, 1, 2]
    assert {said.traceparent for said in late.all("begun")} == {given}
