"""The table, for the sentences about callers. rows.py says what a row is."""

import asyncio

from rows import settle
from table import row
from world import CLEAR, GUEST, SEALED, WAYS, C

USUAL = "e2e/test/usual"


async def pass_of(s, service, *options, tenant=SEALED):
    return await s.world.make_pass(service, *options, tenant=tenant)


async def only_handler(s, callers, parallel=None, **options):
    server = await s.agent(s.server_way, threads=3, **options)
    (await server.serve(s.capability, callers=callers, parallel=parallel)).has(what="done")
    server.id = (await server.about()).agent
    return server


async def is_denied(caller, server, to=None, kind="request"):
    call = caller.echo(to, kind)
    error = await call.fails("denied", delivered="no", retryable=False)
    assert not server.has_begun(call)
    return error.text


@row(26, lasts_s=3, tenant=SEALED)
async def the_caller_is_named(s):
    service = s.capability.replace("/", "-")
    caller, server = await s.caller(pass_=await pass_of(s, service)), await s.server(parts=True)
    calls = [caller.echo(to, kind, more="x" * size) for to, kind, size in (
        (None, "request", 0), (server.id, "request", 4000), (None, "send", 0), (None, "post", 0))]
    calls += [caller.echo(more="a b", pieces=True), caller.echo(repeatable=True),
              caller.echo("*" + s.capability, "stream", timeout=3), caller.echo(kind="stream")]
    [seen] = {(await server.begins(call)).message.caller for call in calls}
    ids = {used["service"]: used["id"] for used in (await s.world.query("pass", "list"))["passes"]
           if used["tenant"] == SEALED}
    name, *others = seen.split(" ")
    assert others == ["e2e/test/" + service, str(SEALED), ids["e2e/test/" + service]], seen
    assert name.rpartition("/")[0] == others[0]
    for call in calls:
        await call.done()
    if caller.way.serves:
        assert name == (await caller.about()).name
        answering = f"{(await server.about()).name} {USUAL} {SEALED} {ids[USUAL]}"
        for reply in calls[0].result(), calls[1].result(), calls[-2].parts()[0], calls[-1].parts()[0]:
            reply.has(caller=answering)


@row(26, tenant=SEALED)
async def only_a_pass_for_users_names_one(s):
    server = await s.server()
    for service, options, user in ("desk", ["--users"], ["zoë@x"]), ("plain", [], []):
        name = f"e2e/test/{service}/zo:c3:ab:40x.gw-{s.capability.partition('/')[2]}"
        caller = await s.agent(WAYS["python-gateway"], await pass_of(s, service, *options), name=name)
        assert (await server.begins(caller.echo())).message.caller.split(" ")[4:] == user


@row(26, 27, tenant=CLEAR)
async def nobody_is_named_in_clear(s):
    caller, server = await s.both()
    call = caller.echo()
    (await server.begins(call)).message.has(caller=None)
    await call.done(caller=None)
    (await server.serve(s.capability + "/pay", callers="**")).has(what="done")
    await is_denied(caller, server, s.to + "/pay")
    await caller.echo().done()


@row(27, lasts_s=4, tenant=SEALED)
async def only_listed_callers_get_in(s):
    server, friend = await only_handler(s, f"e2e/*/usual,e2e/test/guest@{GUEST}"), await s.caller()
    stranger = await s.caller(pass_=await pass_of(s, "guest"))
    unconfirmed = [stranger.echo(kind="post"), stranger.echo("*" + s.capability, "stream", timeout=2)]
    for to in s.to, server.id:
        for kind in "request", "send":
            assert "e2e/test/guest" in await is_denied(stranger, server, to, kind)
            await server.begins(friend.echo(to, kind))
    await (await s.agent(C, await pass_of(s, "guest", tenant=GUEST))).echo(server.id).done()
    await is_denied(await s.agent(C, await pass_of(s, "usual", tenant=GUEST)), server, server.id)
    (await server.serve(s.capability + "/open")).has(what="done")
    await stranger.echo(s.to + "/open").done()
    await is_denied(stranger, server)
    for call in unconfirmed:
        await call.end()
        assert not server.has_begun(call)


@row(27, lasts_s=4, tenant=SEALED)
async def the_list_outlasts_a_connection(s):
    server, friend = await only_handler(s, USUAL, on_line=True), await s.caller()
    stranger = await s.agent(C, await pass_of(s, "stranger"))
    server.line.end_connections()
    calls = []
    for _ in range(40):
        calls.append(stranger.echo(server.id, timeout=2))
        await asyncio.sleep(0.02)

    async def is_back():
        return (await friend.echo(timeout=2).end()).what == "done"
    await s.eventually("the server is back", is_back)
    await is_denied(stranger, server)
    for call in calls:
        (await call.end()).has(what="failed")
        assert not server.has_begun(call)


@row(28, lasts_s=2, tenant=SEALED)
async def a_pass_calls_only_what_it_names(s):
    caller, server = await s.caller(pass_=await pass_of(s, "limited", "--call", s.capability)), await s.server()
    (await server.serve(s.capability + "/other")).has(what="done")
    await caller.echo().done(sender=server.id)
    post = caller.echo(s.to + "/other", "post")
    for to in s.to + "/other", server.id, f"@{s.capability}/*":
        for kind in "request", "send":
            await is_denied(caller, server, to, kind)
    await settle(await s.agent(C), server)
    assert not server.has_begun(post)


@row(18, 27, 28, lasts_s=2, tenant=SEALED)
async def draining_keeps_what_was_allowed(s):
    caller = await s.caller(pass_=await pass_of(s, "limited", "--call", s.capability))
    server = await only_handler(s, "e2e/test/limited", parallel=1)
    job = await server.begins(caller.request())
    queued = caller.echo(kind="send")
    await queued.done()
    server.tell("drain")

    async def refuses():
        return (await caller.echo(kind="send", timeout=1).end()).delivered == "no"
    await s.eventually("it refuses messages", refuses)
    job.reply()
    await server.says("ended")
    assert server.has_begun(queued)
