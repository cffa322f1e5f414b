"""One run of a row: its agents, their calls and their jobs. All that is said in it is kept, to be shown if it fails."""

import asyncio
import contextlib
import itertools
import os
import signal
import time

from lines import TIMES, compose, parse
from world import PATIENCE_S, C, Line

_numbers = itertools.count(1)


class Said(dict):
    """A line of a program. A field that it lacks is None."""

    __getattr__ = dict.get

    def has(self, **wanted):
        """Asserts the values of fields. True and False are for flags."""
        for key, value in wanted.items():
            got = key in self if isinstance(value, bool) else self.get(key)
            assert got == (str(value) if type(value) is int else value), f"{key} is {got!r:.200}, not {value!r:.200}"
        return self


class Scene:
    def __init__(self, world, pairs, tenant, uses_app=False):
        self.uses_app = uses_app
        self.world = world
        self.pairs = pairs
        self.tenant = tenant
        self.usual_pass = world.usual_passes[tenant]
        self.caller_way, self.server_way = pairs[0]
        self.capability = f"work/{next(_numbers)}"
        self.to = "@" + self.capability
        self.agents = []
        self.transcript = []
        self.cleanup = contextlib.ExitStack()
        self._began = time.monotonic()
        self._waiting = set()
        self._fault = None
        self._may_start = False

    def note(self, text):
        self.transcript.append(f"{time.monotonic() - self._began:6.2f} {text[:400]}")

    def changed(self, fault=None):
        self._fault = self._fault or fault
        for event in self._waiting:
            event.set()

    def check(self):
        assert not self._fault, self._fault

    async def until(self, what, condition):
        """Returns the first value of the condition that is true. Counts seconds, so a machine may stand still."""
        event, waited_s = asyncio.Event(), 0
        self._waiting.add(event)
        tick = time.monotonic()
        try:
            while not (value := condition()):
                self.check()
                assert waited_s < PATIENCE_S, f"waited {PATIENCE_S} s in vain for {what}"
                event.clear()
                timer = asyncio.get_running_loop().call_later(1, event.set)
                await event.wait()
                timer.cancel()
                waited_s, tick = waited_s + min(time.monotonic() - tick, 2), time.monotonic()
            return value
        finally:
            self._waiting.discard(event)

    async def eventually(self, what, attempt):
        """Returns the first result of the attempt that is true."""
        for _ in range(2 * PATIENCE_S):
            if value := await attempt():
                return value
            await asyncio.sleep(0.5)
        raise AssertionError(f"waited in vain until {what}")

    @contextlib.asynccontextmanager
    async def turn_to_start(self):
        """Few programs start at a time, so that those that run are not slowed down. Within, none waits again."""
        async with contextlib.nullcontext() if self._may_start else self.world.starting:
            before, self._may_start = self._may_start, True
            try:
                yield
            finally:
                self._may_start = before

    async def agent(self, way, pass_=None, routers=None, on_line=False, by_file=True, threads=1, name=None, router=0,
                    **options):
        """`on_line`: the agent gets a Line. `by_file`: otherwise its pass is an option."""
        agent = Agent(self, way, routers or way.address(way.endpoint(router)))
        agent.name = name
        if on_line:
            agent.line = self.cleanup.enter_context(contextlib.closing(Line(way.endpoint(router))))
            agent.routers = await agent.line.lay(way)
        agent.set_pass(pass_ or self.usual_pass)
        given = {"file": agent.file} if by_file else {"pass": agent.pass_, "routers": agent.routers}
        options.setdefault("app", self.uses_app and way.has_app)
        (await agent.start(**given, threads=threads, **options)).has(what="opened")
        return agent

    async def caller(self, **options):
        return await self.agent(self.caller_way, **options)

    async def bystander(self, way=C, threads=3, **options):
        """An agent that serves only its own name."""
        router = 1 + len(self.agents) % 2 if len(self.world.routers) > 1 else 0
        agent = await self.agent(way, threads=threads, router=router, **options)
        (await agent.serve(None)).has(what="done")
        agent.id = (await agent.about()).agent
        return agent

    async def server(self, way=None, parallel=None, parts=False, **options):
        """An agent that also serves the scene's capability."""
        server = await self.bystander(way or self.server_way, **options)
        (await server.serve(self.capability, parallel=parallel, parts=parts)).has(what="done")
        return server

    async def other_member(self, **options):
        return await self.server(C, **options)

    async def both(self, **options):
        return await self.caller(), await self.server(**options)


class Agent:
    def __init__(self, scene, way, routers):
        self.scene = scene
        self.way = way
        self.routers = routers
        self.label = f"{way.name}#{len(scene.agents)}"
        self.file = scene.world.work / f"{next(_numbers)}.agent"
        self.id = self.name = self.line = self.pass_ = None
        self.said = []
        self._by_id = {}
        self._pid = self._writer = self._reading = None
        scene.agents.append(self)

    def set_pass(self, pass_):
        self.pass_ = pass_
        new = self.file.with_suffix(".new")
        new.touch(0o600)
        new.write_text(f"pass: {pass_}\nrouters: {self.routers}\n" + f"name: {self.name}\n" * bool(self.name))
        new.rename(self.file)

    async def start(self, **fields):
        async with self.scene.turn_to_start():
            self._pid, line = await self.scene.world.spawn(self.way)
            reader, self._writer = await asyncio.open_unix_connection(sock=line, limit=1 << 20)
            self.scene.cleanup.callback(self.kill)
            self._reading = asyncio.create_task(self._read(reader))
            self.tell("open", **fields)
            ends = await self.scene.until(f"{self.label} to open", lambda: self.all("opened") + self.all("failed"))
            return ends[0]

    async def _read(self, reader):
        with contextlib.suppress(ConnectionError):
            async for raw in reader:
                line = raw.decode(errors="replace")
                self.scene.note(f"{self.label} says {line.rstrip()}")
                self.said.append(Said(parse(line), at=time.monotonic()))
                self._by_id.setdefault(self.said[-1].id, []).append(self.said[-1])
                shows_pass = any(secret in line for secret in self.scene.world.secrets)
                self.scene.changed(shows_pass and f"{self.label} has shown a pass")
        self.scene.changed(bool(self.all("opened") or not self.all("failed")) and f"{self.label} has ended")

    def kill(self):
        if self._reading.cancel():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._pid, signal.SIGKILL)
            self.scene.note(f"{self.label} is killed")
        self._writer.close()

    def tell(self, what, **fields):
        line = compose(what, **fields)
        self.scene.note(f"{self.label} is told {line.rstrip()}")
        self._writer.write(line.encode())

    def all(self, what, **fields):
        return [said for said in self.said if said.what == what and fields.items() <= said.items()]

    def about_call(self, number):
        return self._by_id.get(number, [])

    async def says(self, what, **fields):
        return (await self.scene.until(f"{self.label} to say {what} {fields}", lambda: self.all(what, **fields)))[0]

    async def warns(self, *words):
        await self.scene.until(f"{self.label} to warn of {words}", lambda: any(
            all(word in said.text for word in words) for said in self.all("warning")))

    async def about(self):
        return await Call(self, "about").end()

    async def serve(self, capability, **fields):
        end = await Call(self, "serve", capability=capability, **fields).end()
        if len(self.scene.world.routers) > 1:
            await asyncio.sleep(0.25)  # See the exception "New replicas in a cluster".
        return end

    def call(self, kind, to=None, name="job", more="", **fields):
        """Times are in seconds. `more`: what the message has behind the name of its job."""
        fields.update({key: round(fields[key] * 1000) for key in TIMES if fields.get(key)})
        name = f"{name}{next(_numbers)}"
        call = Call(self, "call", kind=kind, to=to or self.scene.to, data=f"{name} {more}".rstrip(), **fields)
        call.name = name
        return call

    def request(self, to=None, **fields):
        return self.call("request", to, **fields)

    def echo(self, to=None, kind="request", **fields):
        return self.call(kind, to, "echo", **fields)

    def has_begun(self, call):
        return len(self.all("begun", job=call.name))

    def jobs(self):
        """The names of those that have begun, in this order."""
        return [said.job for said in self.all("begun")]

    async def begins(self, call):
        def begun():
            assert self.has_begun(call) or not call.has_failed(), f"{call.name} has failed before it began"
            return self.all("begun", job=call.name)
        return Job(self, (await self.scene.until(f"{self.label} to begin {call.name}", begun))[0])


class Call:
    """An order that ends with `done` or `failed`."""

    def __init__(self, agent, what, **fields):
        self.agent = agent
        self.number = str(next(_numbers))
        self.name = what
        self.began = time.monotonic()
        agent.tell(what, id=self.number, **fields)

    def result(self):
        return next((said for said in self.agent.about_call(self.number) if said.what != "part"), None)

    def has_failed(self):
        return self.result() is not None and self.result().what == "failed"

    def parts(self):
        return [said for said in self.agent.about_call(self.number) if said.what == "part"]

    def took(self):
        return self.result().at - self.began

    async def end(self):
        return await self.agent.scene.until(f"the end of {self.name} at {self.agent.label}", self.result)

    async def done(self, **wanted):
        end = await self.end()
        assert end.what == "done", f"{self.name} has failed as {end.reason}: {end.text}"
        return end.has(**wanted)

    async def fails(self, reason, **wanted):
        return (await self.end()).has(what="failed", reason=reason, **wanted)

    def cancel(self):
        self.agent.tell("cancel", id=self.number)


class Job:
    """A handler that waits for orders."""

    def __init__(self, agent, message):
        self.agent = agent
        self.message = message

    def tell(self, what, **fields):
        self.agent.tell(what, job=self.message.job, **fields)

    def reply(self, text="done"):
        self.tell("reply", text=text)

    def request(self, to, **fields):
        return self.agent.request(to, job=self.message.job, **fields)

    def is_cancelled(self):
        return bool(self.agent.all("cancelled", job=self.message.job))

    async def cancelled(self):
        return await self.agent.says("cancelled", job=self.message.job)

    async def block(self):
        self.tell("block")
        await self.agent.says("blocked")
