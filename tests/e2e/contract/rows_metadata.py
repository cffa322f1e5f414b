"""The table, for the sentences about metadata and users. rows.py says what a row is."""

import secrets

from lines import entries_in, lines_of
from rows import LONG_S, lossy, settle
from rows_jobs import Stored, submitted
from rows_traces import context
from table import row
from world import CLEAR, GUEST, SEALED, WAYS

PEOPLE = "e2e/test/people"
ZOE, BOB = PEOPLE + "/zoë@x/1", PEOPLE + "/bob"
ENTRIES = {"request": "7", "City.name": ' Köln, "a=b"; 100%41 + \\ 😀', "empty": "", "__proto__": "x"}
# These 64 entries have exactly 8192 bytes when they are encoded.
LARGEST = {f"k{index:02}": "v" * (123 + (index == 0)) for index in range(64)}


def attached(metadata=None, user=None):
    """Returns the options of a call. None inherits, and an empty value means none."""
    return {"metadata": None if metadata is None else lines_of(metadata) or "", "for_user": user}


def carries(message, metadata, user=None, delegated=True):
    assert entries_in(message.metadata) == metadata, f"the metadata is {message.metadata!r:.200}"
    return message.has(user=user, delegated=bool(user) and delegated)


async def arrives(server, call, metadata, user=None, delegated=True):
    message = carries((await server.begins(call)).message, metadata, user, delegated)
    await call.done()
    return message


async def desk_pass(s, tenant=SEALED):
    return await s.world.make_pass("desk", "--act-for", PEOPLE, tenant=tenant)


async def signed_in(s, tenant=SEALED):
    name = f"{PEOPLE}/bob.gw-{s.capability.partition('/')[2]}"
    return await s.agent(WAYS["python-gateway"], await s.world.make_pass("people", "--users", tenant=tenant), name=name)


def nested(job, to, kind="request", **options):
    return job.agent.echo(to, kind, job=job.message.job, **options)


@row(49, 51, 29, lasts_s=5, tenant=SEALED)
async def metadata_and_the_user_arrive(s):
    caller, server = await s.caller(pass_=await desk_pass(s)), await s.server(parts=True)
    shapes = [{"to": to, "kind": kind} for to in (None, server.id) for kind in ("request", "stream", "send")]
    shapes += [{"repeatable": True}, {"eager": True}, {"more": "a b c", "pieces": True},
               {"to": "*" + s.capability, "kind": "stream", "timeout": 3}]
    sent = [({**ENTRIES, "request": str(index)}, f"{ZOE}{index}") for index in range(len(shapes))]
    calls = [caller.echo(**shape, **attached(*values)) for shape, values in zip(shapes, sent)]
    for call, shape, values in zip(calls, shapes, sent):
        message = (await arrives(server, call, *values)).has(text=f"{call.name} {shape.get('more', '')}".rstrip())
        assert message.caller.split(" ")[1:2] + message.caller.split(" ")[4:] == ["e2e/test/desk"]
    await arrives(server, caller.echo(**attached(user=BOB)), {}, BOB)
    state = "k=" + "v" * 92
    traced = caller.echo(traceparent=context(), tracestate=state, **attached(ENTRIES))
    (await arrives(server, traced, ENTRIES)).has(tracestate=state)
    (await arrives(server, caller.echo(), {})).has(headers=None)


@row(49, 1, lasts_s=8, tenant=SEALED)
async def metadata_leaves_the_payload_alone(s):
    """With the small metadata, the sizes are around that of a full datagram."""
    caller, server = await lossy(s)
    for size, metadata in *((size, ENTRIES) for size in range(1100, 1460, 60)), (2, LARGEST), (20_000, LARGEST):
        more = secrets.token_hex(size // 2)
        call = caller.echo(more=more, timeout=LONG_S, silence=LONG_S, **attached(metadata))
        (await arrives(server, call, metadata)).has(text=f"{call.name} {more}")


@row(49, 51, tenant=SEALED)
async def invalid_metadata_and_users_are_refused(s):
    caller, server = await s.caller(pass_=await desk_pass(s)), await s.server()
    wrong = [attached(metadata) for metadata in (
        {**LARGEST, "k01": "v" * 124}, {f"k{index}": "" for index in range(65)}, {"k": " " * 2731}, {"a b": "c"})]
    for options in *wrong, attached(user="bob"), attached(user=f"{PEOPLE}/{'x' * 255}"):
        for call in caller.echo(**options), caller.echo(kind="send", **options), Stored(caller, **options).submit():
            await call.fails("invalid", delivered="no", retryable=False)
    assert not server.jobs()


@row(49, 51, tenant=CLEAR)
async def metadata_and_users_need_encryption(s):
    caller, server = await s.caller(pass_=await desk_pass(s, CLEAR)), await s.server()
    for options in attached(ENTRIES), attached(user=BOB):
        for kind in "request", "send":
            await caller.echo(kind=kind, **options).fails("invalid", delivered="no", retryable=False)
    assert not server.jobs()
    await arrives(server, (await signed_in(s, CLEAR)).echo(), {})


@row(49, 51, lasts_s=2, tenant=SEALED)
async def another_tenant_gets_only_the_payload(s):
    guest, server = await s.caller(pass_=await desk_pass(s, GUEST)), await s.server()
    call = guest.echo(server.id, more="x", **attached(ENTRIES, BOB))
    (await arrives(server, call, {})).has(text=call.name + " x")
    message = await arrives(server, (await signed_in(s, GUEST)).echo(server.id), {})
    assert message.caller.endswith(" bob")


@row(51, lasts_s=2, tenant=SEALED)
async def only_covered_users_can_be_named(s):
    plain, desk, server = await s.caller(), await s.caller(pass_=await desk_pass(s)), await s.server()
    person = await signed_in(s)
    for caller, user in (plain, BOB), (desk, "e2e/test/staff/bob"), (desk, PEOPLE + "2/bob"), (person, ZOE):
        for call in (caller.echo(for_user=user), caller.echo(kind="send", for_user=user),
                     Stored(caller, for_user=user).submit()):
            await call.fails("denied", delivered="no", retryable=False)
    assert not server.jobs()
    await arrives(server, person.echo(**attached(ENTRIES)), ENTRIES, BOB, delegated=False)


@row(49, 51, 41, lasts_s=4, tenant=SEALED)
async def a_job_keeps_its_metadata_and_user(s):
    caller, server = await s.caller(pass_=await desk_pass(s)), await s.server()
    job = await submitted(caller, key=s.capability, **attached(LARGEST, ZOE))
    await job.submit().done(text=job.id)
    for other in BOB, "":
        await job.submit(for_user=other).fails("invalid", code=422)
    await job.ask("user").done(user=ZOE)
    run = await job.runs(server)
    carries(run.message, LARGEST, ZOE).has(text=job.name)
    run.tell("fail", text="no such order", code=404)
    await job.result().fails("refused", code=404)
    await job.ask("retry").done()
    run = await job.runs(server, 2)
    carries(run.message, LARGEST, ZOE)
    run.reply()
    await job.result().done()


@row(50, lasts_s=5, tenant=SEALED)
async def a_handler_passes_metadata_and_the_user_on(s):
    desk = await desk_pass(s)
    caller, server, inner = await s.caller(pass_=desk), await s.server(pass_=desk), await s.bystander()
    for origin, kind, user in (caller, "request", ZOE), (caller, "send", ZOE), (await signed_in(s), "request", BOB):
        job = await server.begins(origin.call(kind, **attached(ENTRIES, user if origin is caller else None)))
        for inner_kind in "request", "stream", "send":
            await arrives(inner, nested(job, inner.id, inner_kind), ENTRIES, user)
        stored = await submitted(server, inner.id, name="echo", job=job.message.job)
        carries((await stored.runs(inner)).message, ENTRIES, user)
        job.reply()

    job = await (await submitted(caller, **attached(ENTRIES, ZOE))).runs(server)
    await arrives(inner, nested(job, inner.id, **attached({"step": "2"})), {"step": "2"}, ZOE)
    await arrives(inner, nested(job, inner.id, **attached(user=BOB)), ENTRIES, BOB)
    await arrives(inner, nested(job, inner.id, **attached({}, "")), {})
    by_http = await s.agent(WAYS["http"], desk)
    await arrives(inner, by_http.echo(inner.id, headers=job.message.headers), ENTRIES, ZOE)
    job.reply()


@row(50, lasts_s=4, tenant=SEALED)
async def independent_calls_inherit_nothing(s):
    desk = await desk_pass(s)
    caller, server, inner = await s.caller(pass_=desk), await s.server(pass_=desk), await s.bystander()
    call = caller.request(**attached(ENTRIES, ZOE))
    job = await server.begins(call)
    await arrives(inner, nested(job, inner.id, detached=True), {})
    await arrives(inner, nested(job, inner.id, "post"), {})
    await arrives(inner, server.echo(inner.id), {})
    job.tell("spawn", task="survivor")
    job.reply()
    await call.done()
    await settle(caller, server)
    await arrives(inner, server.echo(inner.id, job="survivor"), {})


@row(50, 51, lasts_s=2, tenant=SEALED)
async def a_handler_without_the_claim_passes_no_user_on(s):
    caller, server, inner = await s.caller(pass_=await desk_pass(s)), await s.server(), await s.bystander()
    job = await server.begins(caller.request(**attached(ENTRIES, ZOE)))
    carries(job.message, ENTRIES, ZOE)
    await arrives(inner, nested(job, inner.id), ENTRIES)
    stored = await submitted(server, inner.id, name="echo", job=job.message.job)
    carries((await stored.runs(inner)).message, ENTRIES)
    await nested(job, inner.id, for_user=ZOE).fails("denied")
