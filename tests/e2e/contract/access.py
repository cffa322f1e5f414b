"""The access matrix, for access.sh: access.py WORK [CALLER:SERVER...]

Each row of RESTRICTIONS tries every address with every kind of call. The handler must run for exactly the classes of
address that the row lists. Each SDK takes part as a caller of the C driver, and as its server."""

import asyncio
import dataclasses
import functools
import itertools
import json
import os
import re
import sys

import aiohttp
from scene import Agent, Call, Scene
from world import GATEWAY, SEALED, WAYS, C, World

# The classes of addresses.
MAIN = "the main capability"
OTHER = "another capability"
EXPRESSION = "a pattern or expression"
AGENT = "the agent"
SUBSCRIPTION = "a subscription"
TOOL = "the tool whoami at an MCP endpoint"
CAPABILITIES = {MAIN, OTHER, TOOL}
EVERYTHING = CAPABILITIES | {EXPRESSION, AGENT, SUBSCRIPTION}


@dataclasses.dataclass
class Restriction:
    name: str
    reaches: set
    service: str = "friend"
    tenant: int = SEALED
    options: tuple = ()
    user: str = ""
    credential: str = ""

    @property
    def needs_gateway(self):
        return self.user or "--tool" in self.options


# access.sh has the servers' list of callers, the grants and the tenants.
RESTRICTIONS = [
    Restriction("callers, listed", EVERYTHING),
    Restriction("callers, not listed", set(), service="stranger"),
    Restriction("callers, listed with its tenant", EVERYTHING, service="partner", tenant=6),
    Restriction("callers, same name in another tenant", set(), tenant=6),
    Restriction("--call", {MAIN}, options=("--call", "work/*/main")),
    Restriction("--tool", {TOOL}, options=("--tool", "desk/whoami")),
    Restriction("grant of all capabilities", CAPABILITIES, user="admin"),
    Restriction("grant of one capability", {MAIN}, user="caller"),
    Restriction("grant of one tool", {TOOL}, user="tool"),
    Restriction("no grant", set(), user="nobody"),
    Restriction("blocked user", set(), user="blocked"),
    # Any entry of `allow` permits messages to an agent's name or id.
    Restriction("allow, one capability", {MAIN, AGENT}, tenant=4),
    Restriction("allow, no entry", set(), tenant=5),
]
HTTP = WAYS["http"]
jobs = (f"echo-{number}" for number in itertools.count())


def addresses(server, way):
    main, second, label, weight = server.offers
    yield from ((MAIN, prefix + main) for prefix in "@*")
    yield from ((OTHER, prefix + name) for prefix in "@*" for name in (second, label, weight))
    pattern = main.replace("main", "*")
    yield from ((EXPRESSION, prefix + text) for prefix in "@*" for text in (pattern, f"{main} and {label}"))
    yield from ((AGENT, server.name), (AGENT, server.id))
    if way is HTTP:
        yield from ((MAIN, f"@{main}/@{server.id}"), (OTHER, f"@{second}/@{server.id}"))


def kinds_of_call(to):
    if to.startswith("*"):
        return "stream", "post"
    return ("request", "stream", "send") if "/@" in to else ("request", "stream", "send", "post")


def rpc(method, **params):
    return json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})


def tool_call(name, **arguments):
    return rpc("tools/call", name=name, arguments=arguments)


def bridge_routes(desk, poet):
    """Yields a class, a path, a body, and a pattern that only the server's own reply contains."""
    for kind, tool, proof in (TOOL, "whoami", "sluice/caller"), (OTHER, "wipe.all", r'text[\\": ]+wipe\.all'):
        yield kind, "/mcp/desk", tool_call(tool), proof
        yield kind, "/mcp", tool_call("desk__" + tool), proof
        yield kind, "/mcp?servers=desk", tool_call("desk__" + tool), proof
        yield OTHER, "/mcp", tool_call("ask", to="mcp/desk", text=tool_call(tool)), proof
        for other, path in ((OTHER, "/any/mcp/desk"), (OTHER, "/all/mcp/desk?timeout=2"), (EXPRESSION, "/any/mcp/*"),
                            (OTHER, f"/any/mcp/desk/@{desk}"), (AGENT, f"/agent/{desk}")):
            yield other, path, tool_call(tool), proof
    for kind, path in ((MAIN, "/any/work/a2a/main"), (OTHER, "/any/poet"), (EXPRESSION, "/any/work/a2a/*"),
                       (OTHER, f"/any/poet/@{poet}"), (AGENT, f"/agent/{poet}")):
        yield kind, path, rpc("SendMessage"), "a poem"
    for kind, to in (MAIN, "work/a2a/main"), (OTHER, "poet"):
        yield kind, "/mcp", tool_call("ask", to=to, text=rpc("SendMessage")), "a poem"


async def judge(title, row, cells):
    """A cell is a class, a description, and a function that makes a call and returns a test of whether it has run."""
    async def attempt(kind, _, call):
        has_run = await call()
        for _ in range(20 if kind in row.reaches else 0):  # A busy machine can miss the time limit of a broadcast.
            if has_run() or await asyncio.sleep(0.5) or has_run():
                break
            has_run = await call()
        return has_run

    tests = await asyncio.gather(*(attempt(*cell) for cell in cells))

    def report():
        wrong = [f"  {text} has {'run' if has_run() else 'not run'}"
                 for (kind, text, _), has_run in zip(cells, tests) if bool(has_run()) != (kind in row.reaches)]
        print(f"{'no' if wrong else 'yes'} {title}: {row.name} ({len(cells)} calls)", *wrong, sep="\n")
    return report


async def post(session, row, path, body):
    headers = {"Authorization": "Bearer " + row.credential, "Content-Type": "application/json"}
    async with session.post("http://%s:%d" % GATEWAY + path, data=body, headers=headers) as response:
        return await response.text()


async def start_server(scene, weight):
    """One function serves all offers, and only the main capability has a list."""
    server = await scene.agent(scene.server_way, threads=2)
    server.offers = scene.capability + "/main", f"second{weight}", f"zone:{weight}", f"weight:{weight}"
    # The C API does not know functions, so it takes a second plain name without a list for a public capability.
    restricted = server.offers[:2 if server.way is C else 1]
    for name in server.offers:
        callers = os.environ["ACCESS_CALLERS"] if name in restricted else None
        (await server.serve(name, shared=True, callers=callers)).has(what="done")
    about = await server.about()
    server.name, server.id, server.number = about.name, about.agent, weight
    await Call(server, "want", selector=f"server={weight}").done()
    return server


async def check_row(session, scene, server, row):
    way = scene.caller_way
    caller, title = Agent(scene, way, way.address()), f"{way.name}:{server.way.name}"
    opened = await caller.start(**{"pass": row.credential}, routers=caller.routers, threads=1)
    if opened.what == "failed":
        is_right = row.user and not row.reaches and opened.reason == "denied"
        return lambda: print("yes" if is_right else "no", f"{title}: {row.name} ({opened.text})")

    async def call(to, kind):
        made = caller.echo(to, kind, timeout=2 if to[0] == "*" and kind != "post" else None)
        await made.end()
        return lambda: server.has_begun(made)

    async def publish():
        job = next(jobs)
        record = json.dumps({"server": server.number, "job": job}, separators=(",", ":"))
        if way is HTTP:  # The record is also the payload, so the handler waits for an order.
            await post(session, row, "/publish", job := record)
            server.tell("reply", job=job, text="done")
        else:
            await Call(caller, "publish", record=record, data=job).end()
        return lambda: server.all("begun", job=job)

    cells = [(address, f"{kind} to {to}", functools.partial(call, to, kind)) for address, to in addresses(server, way)
             for kind in kinds_of_call(to)]
    return await judge(title, row, [*cells, (SUBSCRIPTION, "publish", publish)])


async def check_pair(world, session, places, pair, weight):
    async with places:
        scene = Scene(world, [pair], SEALED)
        with scene.cleanup:
            server = await start_server(scene, weight)
            # The gateway enforces its own restrictions before any server is involved.
            rows = [row for row in RESTRICTIONS if pair[0].at_gateway or not row.needs_gateway]
            for report in await asyncio.gather(*(check_row(session, scene, server, row) for row in rows)):
                report()
            (world.work / f"{pair[0].name}-{pair[1].name}.txt").write_text("\n".join(scene.transcript))


async def check_bridges(world, session):
    async def member_of(capability):
        listing = await post(session, RESTRICTIONS[0], f"/all/{capability}?timeout=1", rpc("ping"))
        return (found := re.search(r"^id: (\S+)", listing, re.M)) and found[1]

    async def call(row, path, body, proof):
        reply = await post(session, row, path, body)
        return lambda: re.search(proof, reply)

    scene = Scene(world, [(HTTP, C)], SEALED)
    ids = [await scene.eventually(name, functools.partial(member_of, name)) for name in ("mcp/desk", "poet")]
    for report in await asyncio.gather(*(judge("MCP and A2A", row, [
            (kind, f"{path} {body}", functools.partial(call, row, path, body, proof))
            for kind, path, body, proof in bridge_routes(*ids)]) for row in RESTRICTIONS)):
        report()


async def main(work, *chosen):
    world, places = World(work), asyncio.Semaphore(3)
    world.usual_passes[SEALED] = await world.make_pass("server", "--weight", 100, "--want", "server", tenant=SEALED)
    pairs = [(caller, server) for caller, server in itertools.product(WAYS.values(), repeat=2)
             if server.serves and (f"{caller.name}:{server.name}" in chosen if chosen else C in (caller, server))]
    async with aiohttp.ClientSession() as session:
        for row in RESTRICTIONS:
            if row.user:
                row.credential = await (await session.get("http://127.0.0.1:9000/token/" + row.user)).json()
            else:
                row.credential = await world.make_pass(row.service, *row.options, tenant=row.tenant)
        await asyncio.gather(check_bridges(world, session), *(
            check_pair(world, session, places, pair, weight) for weight, pair in enumerate(pairs, 2)))
    print("end")


asyncio.run(main(*sys.argv[1:]))
