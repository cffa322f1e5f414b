"""The program of README.md in Python with asyncio. Its file says whether it uses the library or a gateway."""

import asyncio
import collections
import functools
import threading

import in_python as shared
import sluice
from lines import orders, say


class Program:
    def __init__(self, agent, uses_app):
        self.uses_app, self.app = uses_app, None
        self.agent = agent
        self.tasks = {}  # by the id of their order
        self.jobs = collections.defaultdict(asyncio.Queue)

    async def call(self, order):
        arguments, options = (order["to"], shared.payload_of(order)), shared.options_of_call(order)
        reply = None
        try:
            if order["kind"] == "stream":
                async for part in self.agent.stream(*arguments, **options):
                    shared.say_message("part", order, part)
            elif order["kind"] == "post":
                self.agent.post(*arguments, **options)
            else:
                reply = await getattr(self.agent, order["kind"])(*arguments, **options)
        except sluice.Error as error:
            shared.say_error("failed", order, error)
            return error
        except asyncio.CancelledError:
            shared.say_cancelled(order)
            raise
        return shared.say_message("done", order, reply)

    async def in_parts(self, message):
        job = shared.job_of(message)
        shared.say_begun(message)
        if job.startswith("echo"):
            yield job
            return
        try:
            while (order := await self.jobs[job].get())["what"] != "reply":
                if order["what"] == "part":
                    yield order["text"]
                elif order["what"] == "oversize":
                    yield "x" * (17 << 20) if order["text"] == "result" else await message.job.save(bytes(17 << 20))
                    return
                elif order["what"] in ("load", "save", "retry_delay"):
                    with shared.reported(order) as fields:
                        fields.update(shared.fields_of(await shared.checkpoint_operation(message, order)))
                else:
                    await self.follow(order)
        except asyncio.CancelledError:
            if message.cancelled:
                say("cancelled", job=job)
                if job.startswith("lingering"):
                    await self.jobs[job].get()
            raise
        yield order["text"]

    async def whole(self, message: sluice.Message):
        return "".join([part async for part in self.in_parts(message)])

    async def call_later(self, task):
        await self.call(await self.jobs[task].get())

    async def follow(self, order):
        if order["what"] == "fail":
            raise sluice.HandlerError(int(order["code"]), order["text"]) if "code" in order else OSError(order["text"])
        if order["what"] == "block":
            say("blocked", job=order["job"])
            threading.Event().wait()
        elif order["what"] == "durable":
            await self.durable(order)
        elif order["what"] == "spawn":
            self.tasks[order["task"]] = asyncio.create_task(self.call_later(order["task"]))
        elif "aside" in order:
            self.tasks[order["id"]] = asyncio.create_task(self.call(order))
        elif error := await self.call(order):
            raise error

    async def serve(self, order):
        handler = self.in_parts if "parts" in order else self.whole
        if "shared" not in order:
            handler = functools.partial(handler)
        with shared.reported(order):
            if self.uses_app and "capability" in order:
                self.declare_in_app(order, handler)
            else:
                shared.declare(self.agent, order, handler)
            await self.agent.ready()

    def declare_in_app(self, order, handler):
        """The rows add handlers to an open agent, for which App has no public method."""
        self.app = self.app or sluice.App(mask_errors="mask_errors" in order)
        shared.declare(self.app, order, handler)
        if "more" not in order:
            app, self.app = self.app, None
            app._add_handlers(self.agent)

    async def durable(self, order):
        with shared.reported(order) as fields:
            if order["op"] == "list":
                jobs = self.agent.jobs(state="waiting", to=order["to"])
                fields["text"] = "".join([f"{job.key}:{job.size}," async for job in jobs])
                return
            fields.update(shared.fields_of(await shared.job_operation(self.agent, order)))

    async def want(self, order):
        with shared.reported(order):
            await self.agent.want(order["selector"], group=order.get("group"))

    async def publish(self, order):
        with shared.reported(order):
            await self.agent.publish(order["record"], order["data"], traceparent=order.get("traceparent"),
                                     tracestate=order.get("tracestate"))

    async def enqueue(self, order):
        with shared.reported(order):
            for data in order["data"].split(","):
                self.agent.enqueue(order["record"], data, traceparent=order.get("traceparent"),
                                   tracestate=order.get("tracestate"))
            say("flushed", text=str(await self.agent.flush()))

    async def run(self):
        try:
            await self.agent.run()
            say("ended")
        except sluice.Error as error:
            shared.say_error("ended", {}, error)

    def take(self, order):
        if "job" in order:
            self.jobs[order["job"]].put_nowait(order)
        elif order["what"] == "about":
            shared.say_about(order, self.agent)
        elif order["what"] == "cancel":
            self.tasks[order["id"]].cancel()
        elif order["what"] == "drain":
            self.agent.drain()
        else:
            self.tasks[order["id"]] = asyncio.create_task(getattr(self, order["what"])(order))


async def main():
    given = orders()
    first = await given.__anext__()
    try:
        async with sluice.Agent(**shared.arguments_of_agent(first)) as agent:
            program = Program(agent, "app" in first)
            program.tasks["run"] = asyncio.create_task(program.run())
            say("opened")
            async for order in given:
                program.take(order)
    except sluice.Error as error:
        shared.say_error("failed", {}, error)


asyncio.run(main())
