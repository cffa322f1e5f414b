"""The table, for the sentences about an agent: stop, health and credentials. rows.py says what a row is."""

import asyncio
import time

from rows import LONG_S
from scene import Agent
from table import row
from world import GATEWAY, LEAVING_GATEWAY

HTTP = "http",


async def own_pass(s, *options):
    return await s.world.make_pass(s.capability.replace("/", "-"), *options, tenant=s.tenant)


async def with_own_pass(s, *options, **fields):
    """Returns a caller and a server that share a new pass."""
    async with s.turn_to_start():
        pass_ = await own_pass(s, *options)
        return await s.caller(pass_=pass_, **fields), await s.server(pass_=pass_, **fields)


async def revoke(s, agent):
    await s.world.command("revoke", "--file", agent.file, "--wait", 60)


# ---- Stop and health.

@row(1, 18, lasts_s=2)
async def eager_requests_leave_a_draining_replica(s):
    caller, server = await s.both()
    other = await s.other_member()
    calls = []
    for number in range(16):
        if number == 8:
            server.tell("drain")
        calls.append(caller.echo(eager=True))
        await calls[-1].done()
    await server.says("ended")
    await caller.echo(eager=True).done(sender=other.id)
    assert [server.has_begun(call) + other.has_begun(call) for call in calls] == [1] * len(calls)


@row(18, lasts_s=2)
async def draining(s):
    caller, server = await s.both(parallel=1)
    call = caller.request()
    job = await server.begins(call)
    queued = caller.echo(kind="send")
    await queued.done()
    waiting = caller.echo(timeout=LONG_S)
    other = await s.other_member()
    server.tell("drain")

    async def refuses():
        return (await caller.echo(server.id, timeout=1).end()).delivered == "no"
    await s.eventually("it refuses messages", refuses)
    for _ in range(6):
        await caller.echo().done(sender=other.id)
    assert not server.all("ended")
    job.reply()
    await call.done(sender=server.id)
    await waiting.done()
    (await server.says("ended")).has(reason=None)
    assert server.has_begun(queued)


@row(19, lasts_s=4)
async def a_stuck_member_is_passed_over(s):
    async with s.turn_to_start():  # a blocked client counts as gone after 30 s
        caller, server = await s.both(threads=1)
        await (await server.begins(caller.request())).block()
        accepted = [caller.echo(timeout=LONG_S) for _ in range(3)]
        other = await s.other_member()
    for call in accepted + [caller.echo(timeout=LONG_S) for _ in range(6)]:
        await call.done(sender=other.id)


@row(20, 16, lasts_s=6)
async def a_member_is_killed(s):
    caller, server = await s.both()
    call = caller.request(timeout=LONG_S)
    await server.begins(call)
    other = await s.other_member()
    server.kill()
    await call.fails("lost contact", retryable=False)
    for _ in range(4):
        await caller.echo().done(sender=other.id)
    assert not other.has_begun(call)


# ---- Credentials.

def both_gateways(way):
    return f"{way.address(LEAVING_GATEWAY)},{way.address(GATEWAY)}" if way.at_gateway else None


class Load:
    """Keeps a request open from each caller to each server that it is paired with."""

    def __init__(self, s, pairs):
        self.s = s
        self.answered = [0] * len(pairs)
        self.tasks = [asyncio.create_task(self._ask(index, *pair)) for index, pair in enumerate(pairs)]
        for task in self.tasks:
            s.cleanup.callback(task.cancel)

    async def _ask(self, index, caller, server, to):
        try:
            while True:
                call = caller.request(to, timeout=LONG_S)
                job = await server.begins(call)
                await asyncio.sleep(0.2)
                job.reply()
                await call.done()
                assert server.has_begun(call) == 1
                self.answered[index] += 1
        except AssertionError as error:
            self.s.changed(f"{caller.label} to {server.label}: {error}")

    async def goes_on(self):
        before = list(self.answered)
        await self.s.until("further replies", lambda: all(now >= then + 3 for now, then in zip(self.answered, before)))


@row(18, 21, lasts_s=40, together=True)
async def changes_under_load(s):
    """A pass is renewed, the tenant's key is changed, and one of two gateways is stopped: no call fails."""
    old_key, new_key = "ffeeddccbbaa99887766554433221100", "0123456789abcdef0123456789abcdef"
    world, pairs = s.world, []
    leaving = await world.start_leaving_gateway()
    s.cleanup.callback(leaving.kill)

    async def make_passes():  # the gateway keeps the agent of an HTTP caller, which therefore has a pass of its own
        return {serves: await world.make_pass("load" if serves else "web", tenant=2) for serves in (True, False)}

    async def passes_in_use():
        return [used["id"] for used in (await world.query("pass", "list"))["passes"] if "/load" in used["service"]]

    async def renew():
        new = await make_passes()
        for agent in s.agents:
            agent.set_pass(new[agent.way.serves])

        async def all_follow():
            used = await passes_in_use()
            return len(used) == 1 and used[0] not in known and used[0]
        known.append(await s.eventually("all agents have the new pass", all_follow))
        await load.goes_on()

    passes = await make_passes()
    async with s.turn_to_start():
        for number, ways in enumerate(s.pairs):
            caller, server = [await s.agent(way, passes[way.serves], both_gateways(way), threads=2) for way in ways]
            (await server.serve(f"load/{number}")).has(what="done")
            pairs.append((caller, server, f"@load/{number}"))
    known = await passes_in_use()
    ids = [(await server.about()).agent for _, server, _ in pairs]
    load = Load(s, pairs)
    await load.goes_on()

    await renew()
    await world.command("revoke", "--tenant", 2, known[0], "--wait", 60)
    await load.goes_on()
    await world.set_keys(old_key, new_key)
    await world.set_keys(new_key, old_key)
    await renew()
    await world.set_keys(new_key)
    await load.goes_on()
    leaving.terminate()
    await s.until("the gateway to end", lambda: leaving.poll() is not None)
    assert leaving.returncode == 0
    await load.goes_on()
    for (caller, _, _), known_as in zip(pairs, ids):
        await caller.echo(known_as, wait=30).done(sender=known_as)


@row(21, lasts_s=31, no_caller=HTTP)
async def a_call_outlasts_its_pass(s):
    caller, server = await with_own_pass(s, "--lasts", 30)
    ends = time.monotonic() + 30
    call = caller.request()
    job = await server.begins(call)
    renewed = await own_pass(s)
    for agent in caller, server:
        agent.set_pass(renewed)
    await asyncio.sleep(ends + 1 - time.monotonic())
    job.reply()
    await call.done()
    await caller.echo().done()


@row(21, lasts_s=26, no_caller=HTTP)
async def an_ending_pass_is_announced(s):
    for agent in await with_own_pass(s, "--lasts", 30):
        await agent.warns("pass", "expires")


@row(21, lasts_s=4, no_caller=HTTP)
async def a_refused_renewal_is_not_taken(s):
    caller, server = await s.both()
    call = caller.request()
    job = await server.begins(call)
    head, _, signature = s.usual_pass.rpartition(".")
    forged = "BA"[signature[0] == "B"] + signature[1:]
    s.world.secrets.add(forged)
    for agent in caller, server:
        agent.set_pass(f"{head}.{forged}")
    for agent in caller, server:
        await agent.warns("pass")
        (await agent.about()).has(registered=True)
    job.reply()
    await call.done()
    await caller.echo().done()


@row(22, lasts_s=10)
async def denied_until_a_new_pass(s):
    caller, server = await with_own_pass(s)
    agents = [agent for agent in (caller, server) if agent.way.serves]
    other = await s.bystander()
    await caller.echo().done()
    await revoke(s, caller)
    for agent in caller, server:
        async def is_denied():
            return (await agent.echo(other.id).end()).reason == "denied"
        await s.eventually("it is denied", is_denied)
        # No timer can end this call.
        error = await agent.echo("@nobody", wait=LONG_S).fails("denied", delivered="no")
        assert "revoked" in error.text
    for agent in agents:
        (await agent.about()).has(registered=False)
    renewed = await own_pass(s)
    for agent in caller, server:
        agent.set_pass(renewed)
    for agent in agents:
        async def is_registered():
            return (await agent.about()).registered
        await s.eventually("it is registered again", is_registered)
    await caller.echo(wait=30).done()
    assert not any(agent.all("ended") for agent in agents)


@row(24, lasts_s=10, no_caller=HTTP)
async def run_fails_without_hope(s):
    agents = await with_own_pass(s, by_file=False)
    await revoke(s, agents[0])
    for agent in agents:
        assert "revoked" in (await agent.says("ended")).has(reason="denied", retryable=False).text


@row(23)
async def a_refused_capability(s):
    pass_ = await s.world.make_pass("picky", tenant=s.tenant, offer=s.capability + "/*")
    caller, server = await s.caller(), await s.agent(s.server_way, pass_)
    (await server.serve(s.capability + "/before")).has(what="done")
    assert "forbidden" in (await server.serve("forbidden")).has(what="failed", reason="denied").text
    await server.serve(s.capability + "/after")
    for name in "before", "after":
        await caller.echo(f"{s.to}/{name}", wait=30).done()


@row(23)
async def a_pass_is_never_shown(s):
    """Every row fails if a program shows a pass. Here each has cause to."""
    pass_ = s.usual_pass
    for way in s.caller_way, s.server_way:
        if way.serves:
            (await Agent(s, way, None).start(file=pass_, threads=1)).has(what="failed", reason="invalid")
    await (await s.caller()).request(pass_).fails("invalid")


@row(24, no_caller=HTTP)
async def name_and_id(s):
    caller, server = await s.both()
    asking, serving = [(await agent.about()).has(registered=True) for agent in (caller, server)]
    assert asking.name.startswith("e2e/test/usual/") and asking.name != serving.name
    for to in serving.name, serving.agent:
        call = caller.echo(to)
        await call.done(sender=serving.agent)
        (await server.begins(call)).message.has(sender=asking.agent, capability=None)
