"""The table, for the sentences about a call: delivery, turns, deadlines and errors. rows_service.py has the others.

A row names its sentences of config/manual/reference/guarantees.md, and gets a Scene with a way for the caller and one
for the server. The machine may be slow, so a row judges by order and counts, and by times only from below."""

import asyncio
import itertools

from table import row
from world import C

CLIENTS = "python-gateway", "typescript"
LONG_S = 300  # a timeout that no row reaches
_chats = itertools.count(1)  # contract.sh gives these capabilities the policy hash


async def settle(caller, server):
    """Lets the caller's earlier calls reach the server, and makes them older than the next one."""
    for _ in range(2):
        await caller.echo(server.id).done()
        await asyncio.sleep(0.1)


async def occupied(s, **options):
    """Returns a caller, a server with one place, and the job that has it."""
    caller, server = await s.both(parallel=1, **options)
    return caller, server, await server.begins(caller.request())


async def lossy(s, **options):
    caller, server = await s.caller(on_line=True), await s.server(on_line=True, **options)
    await caller.echo().done()
    caller.line.loses_every, server.line.loses_every = 13, 17
    return caller, server


async def turns(s, server, calls):
    """Answers each of these calls when it has begun, and returns them in that order."""
    left, order = {call.name: call for call in calls}, []
    while left:
        [name] = await s.until("the next turn", lambda: [name for name in server.jobs() if name in left])
        order.append(left.pop(name))
        (await server.begins(order[-1])).reply()
        await order[-1].done()
    return order


# ---- Delivery and order.

@row(1, lasts_s=5)
async def once_despite_loss(s):
    caller, server = await lossy(s)
    calls = [caller.echo(kind=kind, more="x" * size, silence=LONG_S)
             for kind in ("request", "send") for size in (0, 4000) for _ in range(6)]
    for call in calls:
        await call.done()
        await server.begins(call)
    caller.line.loses_every = server.line.loses_every = None
    await settle(caller, server)
    assert [server.has_begun(call) for call in calls] == [1] * len(calls)
    assert caller.line.lost + server.line.lost > 0 or caller.way.at_gateway and server.way.at_gateway


@row(1, 16, lasts_s=3)
async def delivered_or_not(s):
    caller, server = await s.both()
    nobody, failing = caller.request("e2e/test/nobody/1"), caller.request()
    (await server.begins(failing)).tell("fail", text="no")
    await failing.fails("refused", delivered="yes", retryable=False)
    await nobody.fails("unreachable", delivered="no", retryable=True)


@row(1, lasts_s=3, no_server=CLIENTS)
async def delivered_unknown(s):
    caller, server = await s.caller(), await s.server(on_line=True)
    await caller.echo(server.id).done()
    server.line.cut()
    await caller.echo(server.id, "send", timeout=2).fails("timeout", delivered="unknown", retryable=False)


@row(2, lasts_s=6)
async def repeatable_outlives_its_member(s):
    caller, server = await s.both()
    call = caller.request(repeatable=True, timeout=LONG_S)
    await server.begins(call)
    other = await s.other_member()
    server.kill()
    (await other.begins(call)).reply()
    await call.done(sender=other.id)


@row(3, lasts_s=4)
async def nothing_is_stored(s):
    caller = await s.caller()
    patient = caller.echo(wait=LONG_S)
    lost = [caller.echo(kind=kind, timeout=30) for kind in ("request", "send")] + [caller.echo(wait=3)]
    for call, wait_s in zip(lost, (2, 2, 3)):
        await call.fails("unreachable", delivered="no")
        assert call.took() >= wait_s - 0.1
    server = await s.server()
    await patient.done(sender=server.id)
    await settle(caller, server)
    assert not any(server.has_begun(call) for call in lost)


@row(4, lasts_s=5)
async def parts_keep_their_order(s):
    caller, server = await lossy(s, parts=True)
    words = [str(number) for number in range(20)]
    upload = caller.echo(more=" ".join(words), pieces=True, silence=LONG_S)
    await upload.done()
    assert (await server.begins(upload)).message.text.split()[1:] == words
    for is_failing in False, True, True, True:
        stream = caller.call("stream", silence=LONG_S)
        job = await server.begins(stream)
        for word in words:
            job.tell("part", text=word)
        job.tell("fail" if is_failing else "reply", text="last")
        await (stream.fails("refused", text="last") if is_failing else stream.done())
        assert [part.text for part in stream.parts()] == words + ["last"] * (not is_failing)


@row(5, lasts_s=11)
async def all_members_with_failures(s):
    caller, full = await s.caller(), await s.server(max_waiting=1)
    await full.begins(caller.request())
    good, failing, unfinished = await s.other_member(), await s.server(), await s.server(parts=True)
    call = caller.call("stream", "*" + s.capability)
    (await failing.begins(call)).tell("fail", text="out of paper")
    (await unfinished.begins(call)).tell("part", text="half")
    (await good.begins(call)).reply("whole")
    lines = (await call.fails("refused")).text.splitlines()[1:]
    assert sorted(line.partition(":")[0] for line in lines) == sorted([full.id, failing.id, unfinished.id])
    assert f"{failing.id}: out of paper" in lines
    assert (good.id, "whole") in [(part.sender, part.text) for part in call.parts()]


@row(5, lasts_s=11)
async def all_members_without_failures(s):
    caller, members = await s.caller(), [await s.server(), await s.other_member()]
    call = caller.echo("*" + s.capability, "stream")
    await call.done()
    assert sorted(part.sender for part in call.parts()) == sorted(member.id for member in members)


# ---- Turns.

@row(6, lasts_s=2)
async def places_are_kept(s):
    caller, server = await s.both(parallel=2, threads=4)
    calls = {call.name: call for call in (caller.request(timeout=LONG_S) for _ in range(5))}

    def begun():
        return [name for name in server.jobs() if name in calls]
    for ended in range(5):
        await s.until("both places to be taken", lambda: len(begun()) >= min(ended + 2, 5))
        await settle(caller, server)
        assert len(begun()) == min(ended + 2, 5)
        (await server.begins(calls[begun()[ended]])).reply()
    for call in calls.values():
        await call.done()


@row(6)
async def a_free_member_is_preferred(s):
    caller, _, _ = await occupied(s)
    free = await s.other_member()
    for _ in range(6):
        await caller.echo().done(sender=free.id)


@row(7, lasts_s=14)
async def the_longest_wait_goes_first(s):
    caller, server, job = await occupied(s)
    other, calls = await s.agent(C), []
    for each in other, caller, caller, other, caller:
        calls.append(each.request(timeout=LONG_S))
        await settle(each, server)
    await asyncio.sleep(11)  # longer than the time to accept a message
    job.reply()
    calls.append(caller.request(timeout=LONG_S))
    order = await turns(s, server, calls)
    assert order == calls, [calls.index(call) for call in order]


@row(7, 16, lasts_s=4)
async def busy_at_the_timeout(s):
    caller, server, job = await occupied(s)
    call = caller.echo(timeout=4)
    await call.fails("busy", delivered="no", retryable=True)
    assert call.took() >= 3.9
    job.reply()
    await caller.echo().done()
    assert not server.has_begun(call)


@row(8, lasts_s=6)
async def priority_without_starving(s):
    caller, server, job = await occupied(s)
    low = caller.request(priority=0, timeout=LONG_S)
    await settle(caller, server)
    usual = caller.request(timeout=LONG_S)
    urgent = [caller.request(priority=6, type=9, timeout=LONG_S) for _ in range(10)]
    await settle(caller, server)
    await asyncio.sleep(4)  # a caller that has waited long gets more time to take its place
    job.reply()
    order = await turns(s, server, [low, usual, *urgent])
    assert 0 < order.index(low) < 8 and order[-1] is usual, [call.name for call in order]
    for call, priority, kind in (low, 0, 0), (usual, 3, 0), (urgent[0], 6, 9):
        (await server.begins(call)).message.has(priority=priority, type=kind, capability=s.capability, wants_reply=True)


@row(9, lasts_s=4)
async def send_is_queued(s):
    caller, server, job = await occupied(s, max_waiting=4)
    sent = [caller.echo(kind="send") for _ in range(3)]
    for call in sent:
        await call.done()
    await caller.echo(kind="send", timeout=4).fails("busy", delivered="no")
    assert not any(server.has_begun(call) for call in sent)
    job.reply()
    for call in sent:
        (await server.begins(call)).message.has(wants_reply=False)


@row(25, lasts_s=3)
async def a_conversation_stays_with_its_member(s):
    s.capability = f"chat/{next(_chats)}"
    s.to = "@" + s.capability
    caller, other = await s.caller(), await s.agent(C)
    members = {each.id: each for each in (await s.server(), await s.other_member(), await s.other_member())}

    async def a_name_for_each_member():
        calls = {f"größe-{number}": other.echo(conversation=f"größe-{number}") for number in range(40)}
        names = {(await call.done()).sender: name for name, call in calls.items()}
        return len(names) == len(members) and names
    await s.eventually("all members have conversations", a_name_for_each_member)
    for member, name in (await a_name_for_each_member()).items():
        for kind in "request", "send", "post":
            await members[member].begins(caller.echo(kind=kind, conversation=name))


# ---- Deadlines and cancelling.

@row(10, 11, 16, lasts_s=6)
async def the_deadline_passes(s):
    caller, server = await s.both(parallel=2)
    calls = {repeatable: caller.request(timeout=6, repeatable=repeatable) for repeatable in (False, True)}
    for repeatable, call in calls.items():
        job = await server.begins(call)
        assert 0 < int(job.message.time_left) <= 6000
        await call.fails("timeout", retryable=repeatable)
        assert call.took() >= 5.9
        await job.cancelled()
    await caller.echo().done()


@row(10, 13, lasts_s=17)
async def no_deadline(s):
    caller, server = await s.both()
    call = caller.request()
    job = await server.begins(call)
    job.message.has(time_left=None)
    await asyncio.sleep(16)  # longer than all fixed times
    job.reply()
    await call.done(text="done")
    assert not job.is_cancelled()


@row(11)
async def the_caller_cancels(s):
    caller, server = await s.both(parallel=1)
    call = caller.request()
    job = await server.begins(call)
    call.cancel()
    await call.fails("cancelled")
    await job.cancelled()
    await caller.echo().done()


@row(6, 11, lasts_s=2)
async def a_cancelled_handler_keeps_its_slot(s):
    caller, server = await s.both(parallel=1)
    call = caller.request(name="lingering")
    job = await server.begins(call)
    call.cancel()
    await job.cancelled()
    other = await s.other_member()
    for _ in range(6):
        await caller.echo(timeout=LONG_S).done(sender=other.id)
    other.tell("drain")
    await other.says("ended")
    job.reply()
    await caller.echo(timeout=LONG_S).done(sender=server.id)


@row(11, lasts_s=16)
async def the_caller_is_killed(s):
    caller, server = await s.both(parallel=2)
    jobs = [await server.begins(caller.request(timeout=timeout)) for timeout in (None, LONG_S)]
    caller.kill()
    for job in jobs:
        await job.cancelled()
    await (await s.agent(C)).echo().done()


async def nesting(s, kind="request", **options):
    """Returns a call, its job, and the agent that this calls."""
    (caller, server), inner = await s.both(), await s.bystander()
    call = caller.call(kind, **options)
    return call, await server.begins(call), inner


@row(12)
async def nested_requests_follow(s):
    call, job, inner = await nesting(s, timeout=LONG_S, priority=5)
    detached = job.request(inner.id, detached=True, aside=True)
    free = await inner.begins(detached)
    free.message.has(time_left=None, priority=3)
    nested = await inner.begins(job.request(inner.id, timeout=2 * LONG_S))
    assert 0 < int(nested.message.has(priority=5).time_left) <= 1000 * LONG_S
    call.cancel()
    await nested.cancelled()
    await job.cancelled()
    free.reply()
    await detached.done()


@row(12)
async def a_message_passes_its_priority_on(s):
    call, job, inner = await nesting(s, "send", timeout=LONG_S, priority=5)
    nested = await inner.begins(job.request(inner.id))
    nested.message.has(priority=5, time_left=None)


@row(12)
async def nested_requests_outlive_the_reply(s):
    call, job, inner = await nesting(s)
    nested = job.request(inner.id, aside=True)
    inner_job = await inner.begins(nested)
    job.reply()
    await call.done()
    await settle(job.agent, inner)
    inner_job.reply()
    await nested.done()


@row(13, 16, lasts_s=32)
async def the_server_is_silent(s):
    caller, server = await s.caller(), await s.server(on_line=True)
    usual, patient = caller.request(), caller.request(silence=LONG_S)
    await server.begins(usual)
    job = await server.begins(patient)
    await settle(caller, server)
    server.line.cut()
    await usual.fails("lost contact", retryable=False)
    assert usual.took() >= 4.9
    if server.way.at_gateway:  # the contract's exception: it has taken 30 s, and the client counts as gone
        return await patient.fails("lost contact")
    await asyncio.sleep(2)
    server.line.mend()
    job.reply()
    return await patient.done()


@row(13, lasts_s=8)
async def no_router_answers(s):
    caller, server = await s.caller(on_line=True), await s.server()
    call = caller.request(timeout=LONG_S)
    job = await server.begins(call)
    caller.line.cut()
    await asyncio.sleep(7)
    caller.line.mend()
    job.reply()
    await call.done()


@row(14, lasts_s=2)
async def a_post_expires(s):
    caller, server, job = await occupied(s)
    short, *others = (caller.echo(kind="post", lifetime=lifetime, priority=4, type=9) for lifetime in (0.2, 100, None))
    await settle(caller, server)
    await asyncio.sleep(1)
    job.reply()
    for call in others:
        (await server.begins(call)).message.has(wants_reply=False, priority=4, type=9)
    await caller.echo().done()
    await short.done()
    assert not server.has_begun(short)


# ---- Errors.

@row(15)
async def a_handler_fails(s):
    caller, server = await s.both()
    for code, status, text in ((404, 404, "no such order"), (None, 502, "größer\nals gedacht"), (7, 502, "x" * 8192),
                               (32767, 502, "x" + "ü" * 5000)):
        call = caller.request()
        (await server.begins(call)).tell("fail", code=code, text=text)
        error = await call.fails("refused", code=code or 0, status=status if caller.way.name == "http" else None)
        if len(text.encode()) <= 8192:
            error.has(text=text)
        else:
            assert error.text.endswith("...") and text.startswith(error.text[:-3])
            assert 8180 < len(error.text.encode()) <= 8192


@row(15)
async def a_code_is_not_passed_on(s):
    call, job, inner = await nesting(s)
    nested = job.request(inner.id)
    (await inner.begins(nested)).tell("fail", code=404, text="no such order")
    await nested.fails("refused", code=404)
    await call.fails("refused", code=0, text="no such order")


@row(17, lasts_s=3)
async def not_to_itself(s):
    caller, server = await s.both()
    await caller.echo().done(sender=server.id)
    assert "only member" in (await server.echo().fails("unreachable", delivered="no")).text
    other = await s.other_member()
    for _ in range(4):
        await server.echo().done(sender=other.id)
