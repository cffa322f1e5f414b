"""The table, for the sentences about traces. rows.py says what a row is."""

import secrets

from rows import LONG_S, lossy, nesting
from table import row

IDS = "4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7"
INVALID = ("nonsense", f"00-{IDS}-01-more", f"00-{IDS}-1", f"ff-{IDS}-01", f"00-{IDS.upper()}-01", "x" * 5000,
           f"00-{'0' * 32}-{IDS[33:]}-01", f"00-{IDS[:32]}-{'0' * 16}-01", f"00_{IDS}_01")


def context(flags="01"):
    return f"00-{secrets.token_hex(16)}-{secrets.token_hex(8)}-{flags}"


def traced(caller, to=None, kind="request", more="", **options):
    """Returns a call, and what its handler must see."""
    given = context(secrets.choice(("00", "01", "03")))
    call = caller.echo(to, kind, more=more, traceparent=given, **options)
    return call, {"traceparent": given, "text": f"{call.name} {more}".rstrip()}


async def arrives(server, call, wanted, **more):
    (await server.begins(call)).message.has(**wanted, **more)
    await call.done(traceparent=None)
    for part in call.parts():
        part.has(traceparent=None)


@row(29, lasts_s=4)
async def the_context_arrives(s):
    caller, server = await s.both(parts=True)
    calls = [traced(caller, to, kind) for to in (None, server.id) for kind in ("request", "stream", "send", "post")]
    calls += [traced(caller, repeatable=True), traced(caller, more="a b c", pieces=True),
              traced(caller, more="x" * 3000 + " " + "y" * 3000, pieces=True),
              traced(caller, "*" + s.capability, "stream", timeout=3), traced(caller, "*" + s.capability, "post")]
    for each in calls:
        await arrives(server, *each)
    plain = caller.echo()
    await arrives(server, plain, {"traceparent": None})


@row(29, 1, lasts_s=6)
async def the_context_leaves_the_payload_alone(s):
    """The sizes are around that of a full datagram."""
    caller, server = await lossy(s)
    for size in *range(1100, 1460, 30), 20_000:
        await arrives(server, *traced(caller, more=secrets.token_hex(size // 2), timeout=LONG_S, silence=LONG_S))


@row(29, 8, 14)
async def the_context_goes_with_priority_and_lifetime(s):
    caller, server = await s.both()
    for kind, priority, more in ("request", 7, {}), ("send", 0, {}), ("post", 5, {"lifetime": 100}):
        await arrives(server, *traced(caller, kind=kind, priority=priority, **more), priority=priority)


@row(29)
async def an_invalid_context_is_left_out(s):
    caller, server = await s.both()
    for call in [caller.echo(kind=kind, traceparent=text) for text in INVALID for kind in ("request", "post")]:
        await arrives(server, call, {"traceparent": None})
    await arrives(server, caller.echo(traceparent=f"cc-{IDS}-01-later"), {"traceparent": f"00-{IDS}-01"})


@row(30)
async def nested_calls_stay_in_the_trace(s):
    given, other = context(), context()
    _, job, inner = await nesting(s, traceparent=given)
    for kind in "request", "stream", "send", "post":
        await arrives(inner, job.agent.echo(inner.id, kind, job=job.message.job), {"traceparent": given})
    for text, wanted in (other, other), ("nonsense", given):
        await arrives(inner, job.agent.echo(inner.id, job=job.message.job, traceparent=text), {"traceparent": wanted})
    await arrives(inner, job.agent.echo(inner.id), {"traceparent": None})


@row(29)
async def tracestate_arrives_and_is_bounded(s):
    caller, server = await s.both()
    longest = "a=1,k=" + "v" * 104
    for kind in "request", "send", "post":
        await arrives(server, *traced(caller, kind=kind, tracestate=longest + ",b=2"), tracestate=longest)
    await arrives(server, caller.echo(tracestate="a=1"), {"tracestate": None})


@row(30)
async def tracestate_is_inherited_only_with_its_traceparent(s):
    _, job, inner = await nesting(s, traceparent=context(), tracestate="a=1")
    await arrives(inner, job.agent.echo(inner.id, job=job.message.job), {"tracestate": "a=1"})
    await arrives(inner, job.agent.echo(inner.id, job=job.message.job, traceparent=context()), {"tracestate": None})


@row(30, no_server=("c", "cxx"))
async def a_detached_call_stays_in_the_trace(s):
    given = context()
    _, job, inner = await nesting(s, traceparent=given)
    (await inner.begins(job.request(inner.id, detached=True))).message.has(traceparent=given)


@row(30)
async def a_message_passes_its_context_on(s):
    given = context()
    _, job, inner = await nesting(s, "send", traceparent=given)
    (await inner.begins(job.request(inner.id))).message.has(traceparent=given)


@row(31, lasts_s=2)
async def routers_record_a_call_that_asks(s):
    caller, server = await s.both()
    call = caller.echo(server.id)
    sender = (await server.begins(call)).message.sender
    await call.done()

    async def is_recorded():
        recent = (await s.world.query("trace", "--recent"))["messages"]
        return any((one["source"], one["destination"]) == (sender, server.id) for one in recent)

    async def is_recorded_when_asked():
        await caller.echo(server.id, trace=True).done()
        return await is_recorded()
    assert not await is_recorded()
    await s.eventually("the router has a record", is_recorded_when_asked)
