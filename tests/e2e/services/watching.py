"""The steps of watching.sh. Prints "yes" or "no" before each check."""

import asyncio
import json
import math
import subprocess
import sys
import time

from scene import Job, Scene
from world import WAYS, C, World

ROUTERS = "r", "s", "t"
CALLS_PER_WAY = 20
SHOWN_WITHIN_S = 15
FAST_S, SLOW_S = 0.4, 1.6  # every tenth call is slow
work = sys.argv[1]


def check(what, holds, got=""):
    print("yes" if holds else "no", what, "" if holds else f"(got {got})")


async def run(router, *words):
    command = [f"{work}/sluice", "--socket", f"/run/{router}/api.sock", "--timeout", "30", *words]
    return await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)


async def query(router, *words):
    """On a busy machine, another router may answer too late."""
    for _ in range(10):
        answer = json.loads((await run(router, "--json", *words)).stdout or "null")
        if not (answer or {}).get("coverage", {}).get("silent_routers"):
            break
    return answer


async def problems(router, command="status"):
    found = (await query(router, command))["problems"]
    return [each for each in found if each["tenant"] == 1]


async def soon(scene, what, attempt):
    """The time is only noted: a busy machine may stand still."""
    began = time.monotonic()
    value = await scene.eventually(what, attempt)
    check(what, True)
    print(f"after {time.monotonic() - began:.1f} s; wanted: {SHOWN_WITHIN_S} s")
    return value


async def problem_is(scene, what, name, *words):
    """Router t has no caller."""
    async def is_there(router="t", command="status"):
        found = await problems(router, command)
        return [each["name"] for each in found] == [name] and all(word in str(found) for word in words)

    async def is_logged():
        with open(f"{work}/s-cp.log") as log:
            return any(f"event={name}" in line and all(word in line for word in words) for line in log)

    await soon(scene, what, is_there)
    await scene.eventually("it is logged", is_logged)
    for router, command in ("r", "doctor"), ("s", "status"):
        what = f"it is the one problem in {command} at {router}"
        check(what, await scene.eventually(what, lambda: is_there(router, command)))


async def problem_ends(scene, what):
    async def has_none():
        return not await problems("t")
    await soon(scene, what, has_none)


def quantile(values, share):
    return sorted(values)[math.ceil(share * len(values)) - 1]


async def make_agent(scene, service, way, router, tenant=1):
    pass_ = await scene.world.make_pass(service, tenant=tenant)
    return await scene.agent(way, pass_, None if way.at_gateway else f"/run/{router}/local/local")


async def make_member(scene, router):
    member = await make_agent(scene, "orders", WAYS["python"], router)
    for capability in "load", "price", "unused":
        await member.serve(capability)
    member.name = (await member.about()).name
    return member


async def begun(scene, members, call):
    member = await scene.until("a member to begin", lambda: next((m for m in members if m.has_begun(call)), None))
    return Job(member, member.all("begun", job=call.name)[0])


async def known_load(scene, members):
    """A call has taken longer than its handler was held, and less than this program has waited for it."""
    held, waited = [], []

    async def one_call(caller, number):
        await asyncio.sleep(number * 0.1)
        call = caller.request("@load")
        job = await begun(scene, members, call)
        await asyncio.sleep(SLOW_S if number % 10 == 0 else FAST_S)
        held.append(time.monotonic() - job.message.at)
        job.tell("fail", text="<b>no</b>", code=503) if number == 7 else job.reply()
        await call.end()
        waited.append(call.took())

    callers = [await make_agent(scene, way.name, way, ROUTERS[n % 3]) for n, way in enumerate(WAYS.values())]
    stranger = await make_agent(scene, "stranger", C, "r", tenant=2)
    strange_calls = [stranger.echo("@load").end() for _ in range(5)]
    await asyncio.gather(*strange_calls, *(one_call(caller, n) for caller in callers for n in range(CALLS_PER_WAY)))
    print("calls", len(held))

    async def is_counted():
        shown = await query("t", "service", "show", "load", "--tenant", "one")
        return shown["service"]["total"]["calls"] >= len(held) and shown
    shown = await soon(scene, "the calls of all ways are counted", is_counted)
    total = shown["service"]["total"]
    check("each once, and none of the second tenant", total["calls"] == len(held), total)
    check("failures have their reason", total["failures"] == [{"reason": "handler_error", "calls": len(WAYS)}], total)
    for key, share in ("p50_ns", 0.5), ("p99_ns", 0.99):
        least, got, most = quantile(held, share), total["taken"][key] / 1e9, quantile(waited, share)
        print(f"{key[:3]}: {got:.3f} s; it is between {least:.3f} and {most:.3f}")
        check(f"{key[:3]} is within 25 %", 0.75 * least <= got <= 1.25 * most, got)
    got = {each["name"]: each["calls"] for each in shown["service"]["callers"]}
    check("each way is a caller", got == {f"e2e/test/{way}": CALLS_PER_WAY for way in WAYS}, got)
    got = {each["name"]: (each["router"], each["calls"]) for each in shown["members"]}
    wanted = {member.name: (router, len(member.all("begun"))) for member, router in zip(members, ROUTERS)}
    check("members have their names, routers and calls", got == wanted, got)
    for router in "r", "s":
        rows = {(each["tenant"], each["name"]): each for each in (await query(router, "service", "list"))["services"]}
        check(f"router {router} has the same figures", rows[1, "load"]["total"] == total, rows[1, "load"])
    check("the second tenant has its own row", rows[2, "load"]["health"] == "missing", rows[2, "load"])
    unused = rows[1, "unused"]
    check("a service without calls is listed", (unused["health"], unused["members"]) == ("idle", 3), unused)


async def outages(scene, members):
    failing = []

    async def serve():
        answered = set()
        while True:
            for member in members:
                for said in member.all("begun", capability="price"):
                    if said.job not in answered:
                        answered.add(said.job)
                        Job(member, said).tell("fail" if member in failing else "reply", text="no", code=500)
            await asyncio.sleep(0.05)

    async def call(shop):
        while True:
            shop.request("@price", timeout=5)
            await asyncio.sleep(0.1)

    tasks = asyncio.gather(serve(), call(await make_agent(scene, "shop", WAYS["python"], "s")))
    failing.append(members[0])
    await problem_is(scene, "one of three members fails", "service_degraded", "price", members[0].name, "e2e/test/shop")
    failing.clear()
    await problem_ends(scene, "it is mended")

    for member in members:
        member.tell("drain")
    await problem_is(scene, "all members are stopped", "service_missing", "price", "e2e/test/shop")
    said = (await run("t", "capability", "show", "price")).stderr
    check("capability show does not say that nobody uses it", "nobody uses" not in said, said)
    members.append(await make_member(scene, "t"))
    await problem_ends(scene, "one is back")
    tasks.cancel()
    await asyncio.wait([tasks])
    tasks.exception()


async def causes(scene):
    """Each way serves one link of a chain that ends at "root". It also serves a service that fails by itself, after
    a detached call to "root"."""
    ways = [way for way in WAYS.values() if way.serves]
    agents = [await make_agent(scene, f"link-{way.name}", way, ROUTERS[n % 3]) for n, way in enumerate(ways)]
    links, own = ([f"{kind}/{way.name}" for way in ways] for kind in ("link", "own"))
    user, root = [await make_agent(scene, name, C, "t") for name in ("user", "root")]
    for agent, capability in [*zip(agents, links), *zip(agents, own), (root, "root")]:
        await agent.serve(capability)

    async def fail_at_root(call):
        (await root.begins(call)).tell("fail", text="no")
        await call.end()

    async def call_all():
        call = first = user.request("@" + links[0])
        for agent, callee in zip(agents, [*links[1:], "root"]):
            call = (await agent.begins(call)).request("@" + callee)
        await fail_at_root(call)
        await first.end()
        for agent, capability in zip(agents, own):
            job = await agent.begins(call := user.request("@" + capability))
            await fail_at_root(job.request("@root", detached=True, aside=True))
            job.tell("fail", text="no")
            await call.end()

    wanted = dict.fromkeys(links, "root") | dict.fromkeys([*own, "root"], "")

    async def has_verdicts():
        await call_all()
        await problems("r")  # This query finds the causes.
        rows = (await query("r", "service", "list"))["services"]
        return wanted == {row["name"]: row["affected_by"] for row in rows
                          if row["name"] in wanted and row["health"] == "failing" and row["recent"]["errors"] >= 10}
    await soon(scene, "in each way, only the handler that waits for a failing service is affected", has_verdicts)


async def main():
    world = World(work)
    world.usual_passes[1] = None
    scene = Scene(world, [(C, C)], 1)
    scene.changed = lambda fault=None, tell=scene.changed: tell()  # members end on purpose
    with scene.cleanup:
        members = [await make_member(scene, router) for router in ROUTERS]

        async def all_are_known():
            shown = [await query(router, "service", "show", "unused") for router in ROUTERS]
            return all(each and each["service"]["members"] == 3 for each in shown)
        await scene.eventually("all routers know the members", all_are_known)
        await known_load(scene, members)
        await outages(scene, members)
        await causes(scene)
    print("end")


asyncio.run(main())
