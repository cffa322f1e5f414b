"""The chain of many-users.sh: many_users.py WORK

Each service holds all calls until the last one has arrived, and then continues them in another order. A value that is
kept per agent, connection or thread instead of per call therefore reaches the wrong handler."""

import asyncio
import dataclasses
import random
import sys

import aiohttp
from lines import entries_in
from rows import LONG_S
from rows_jobs import Stored
from scene import Scene
from world import GATEWAY, SEALED, WAYS, C, World

PEOPLE = "e2e/test/people"
USERS, ANONYMOUS = 100, 10
CALLS = USERS + ANONYMOUS
# Each service, and how it calls the next one.
CHAIN = [("typescript", "request"), ("c", "request"), ("python", "request"), ("cxx", "request"),
         ("python-gateway", "request"), ("typescript", "http"), ("python-sync", "job")]
WORKER = "python"


@dataclasses.dataclass
class Visit:
    """One call through the chain. An anonymous one has neither value, and must not acquire another call's."""

    name: str  # The latest message begins with this word.
    user: str | None
    metadata: dict
    handlers: list = dataclasses.field(default_factory=list)
    calls: list = dataclasses.field(default_factory=list)


async def enter(session, credential, to, visit):
    headers = {"Authorization": "Bearer " + credential,
               "Sluice-Metadata": ",".join(f"{key}={value}" for key, value in visit.metadata.items())}
    url = "http://%s:%d/any/" % GATEWAY + f"{to}?silence={LONG_S}"
    async with session.post(url, data=visit.name, headers=headers) as response:
        return await response.text()


async def check_arrivals(server, visits, is_first=False):
    await server.scene.until(f"all calls at {server.label}", lambda: len(server.jobs()) >= CALLS)
    begun = {message.job: message for message in server.all("begun")}
    wrong = []
    for visit in visits:
        message = begun[visit.name]
        seen = message.user, "delegated" in message, entries_in(message.metadata)
        if seen != (visit.user, bool(visit.user) and not is_first, visit.metadata):
            wrong.append(f"  {visit.user} with {visit.metadata} has arrived as {seen}")
        visit.handlers.append((server, visit.name))
    print(f"{'no' if wrong else 'yes'} {server.label} sees the user and metadata of {CALLS} calls", *wrong, sep="\n")
    return begun


def pass_on(server, by_http, how, to, message):
    """Returns the name of the next message, and the call that carries it."""
    if how == "job":
        stored = Stored(server, to, "echo", job=message.job)
        return stored.name, stored.submit()
    call = (by_http.request(to, headers=message.headers, silence=LONG_S) if how == "http" else
            server.request(to, job=message.job, silence=LONG_S))
    return call.name, call


async def start_service(scene, index, way):
    pass_ = await scene.world.make_pass(f"service{index}", "--act-for", PEOPLE, tenant=SEALED)
    server = await scene.agent(WAYS[way], pass_, threads=CALLS)
    (await server.serve(f"work/step{index}", parallel=CALLS)).has(what="done")
    return server


async def cross(scene, session):
    ways = [way for way, _ in CHAIN] + [WORKER]
    servers = await asyncio.gather(*(start_service(scene, index, way) for index, way in enumerate(ways)))
    by_http = await scene.agent(WAYS["http"], servers[[how for _, how in CHAIN].index("http")].pass_)
    visits = [Visit(f"user{n}", f"{PEOPLE}/user{n}", {"request": str(n), f"only{n}": "x" * n}) for n in range(USERS)]
    credentials = [await (await session.get("http://127.0.0.1:9000/token/" + visit.name)).json() for visit in visits]
    visits += [Visit(f"anonymous{n}", None, {}) for n in range(ANONYMOUS)]
    credentials += [scene.usual_pass] * ANONYMOUS
    names = [visit.name for visit in visits]
    replies = asyncio.gather(*(enter(session, credential, "work/step0", visit)
                               for credential, visit in zip(credentials, visits)))
    for index, (server, (_, how)) in enumerate(zip(servers, CHAIN)):
        begun = await check_arrivals(server, visits, is_first=index == 0)
        for visit in random.Random(index).sample(visits, CALLS):
            visit.name, call = pass_on(server, by_http, how, f"@work/step{index + 1}", begun[visit.name])
            visit.calls.append(call)
    await check_arrivals(servers[-1], visits)
    for name, visit in zip(names, visits):
        for server, job in visit.handlers[:-1]:
            server.tell("reply", job=job, text=name)
    for visit in visits:
        for call in visit.calls:
            await call.done()
    print("yes" if await replies == names else "no", "every caller gets its own reply")


async def main(work):
    world = World(work)
    world.usual_passes[SEALED] = await world.make_pass("usual", tenant=SEALED)
    scene = Scene(world, [(C, C)], SEALED)
    with scene.cleanup:
        try:
            async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as session:
                await cross(scene, session)
        finally:
            (world.work / "transcript.txt").write_text("\n".join(scene.transcript))
    print("end")


asyncio.run(main(*sys.argv[1:]))
