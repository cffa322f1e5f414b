"""The table, for the sentences about durable jobs. rows.py says what a row is."""

import asyncio
import itertools
import time

from rows import LONG_S
from rows_service import own_pass, revoke
from rows_traces import context
from scene import Call, Job
from table import row
from world import SEALED, C

_names = itertools.count(1)


class Stored:
    """A durable job and the agent that asks about it. Durations are in milliseconds."""

    def __init__(self, agent, to=None, name="stored", **options):
        self.agent, self.name, self.id = agent, f"{name}-{next(_names)}", None
        self._options = {"to": to or agent.scene.to, "data": self.name, **options}

    def submit(self, **changed):
        return Call(self.agent, "durable", op="submit", **{**self._options, **changed})

    def ask(self, op, by=None, **fields):
        return Call(by or self.agent, "durable", op=op, of=self.id, **fields)

    def result(self, by=None):
        return self.ask("result", by, timeout=LONG_S * 1000)

    async def runs(self, server, nth=1):
        begun = await server.scene.until(f"run {nth} of {self.name}",
                                         lambda: server.all("begun", job=self.name)[nth - 1:])
        return Job(server, begun[0])

    def checkpoint(self, server, op, text=None):
        return Call(server, op, job=self.name, text=text)


async def submitted(*arguments, **options):
    job = Stored(*arguments, **options)
    job.id = (await job.submit().done()).text
    return job


@row(40, 41, 43, lasts_s=5, tenant=SEALED)
async def a_job_waits_for_its_worker(s):
    caller, trace = await s.caller(), context()
    job = await submitted(caller, key=f"{s.capability} ü&=+%", attempts=1, priority=6, type=7, traceparent=trace,
                          conversation="chat")
    await job.submit().done(text=job.id)
    for changed in {"data": "other"}, {"to": s.to + "/other"}:
        await job.submit(**changed).fails("invalid", code=422, delivered="no", retryable=False)
    for wrong in {"to": "*" + s.capability}, {"attempts": 1001}, {"key": "k" * 256}:
        await Stored(caller, **wrong).submit().fails("invalid", delivered="no")
    await job.ask("result", timeout=300).fails("timeout")
    await job.ask("status").done(state="waiting", attempt=0, to=s.to, error=None)

    server = await s.server(parallel=1, parts=True)
    run = await job.runs(server)
    run.message.has(attempt=f"{job.id} 1", priority=6, type=7, traceparent=trace, text=job.name)
    queued = await submitted(caller, name="echo", attempts=1)
    await queued.ask("result", timeout=500).fails("timeout")
    run.tell("part", text="a\n")
    run.reply("b")
    for _ in range(2):
        await job.result().done(text="a\nb", sender=server.id)
    await queued.result().done(text=queued.name)
    await job.submit().done(text=job.id)
    await job.ask("cancel").done(state="done", attempt=1)
    (await server.begins(caller.echo())).message.has(attempt=None)
    assert server.has_begun(job) == 1


@row(40, 44, 45, lasts_s=6, tenant=SEALED)
async def a_job_resumes_from_its_checkpoint(s):
    caller, server = await s.both()
    job = await submitted(caller)
    run = await job.runs(server)
    await job.checkpoint(server, "load").done(text=None)
    for text in "page 1", "page\n2":
        await job.checkpoint(server, "save", text).done()
    failed_at = time.monotonic()
    run.tell("fail", text="later", code=429)
    run = await job.runs(server, 2)
    assert run.message.has(attempt=f"{job.id} 2").at - failed_at >= 0.5
    await job.checkpoint(server, "load").done(text="page\n2")
    run.tell("fail", text="no such order", code=404)
    await job.result().fails("refused", code=404, text="no such order", delivered="yes", retryable=False)
    await job.ask("status").done(state="failed", attempt=2, error="no such order")

    await job.ask("retry").done()
    run, result = await job.runs(server, 3), job.result()
    await job.ask("cancel").done(state="cancelled")
    await result.fails("cancelled")
    await run.cancelled()
    slow = await submitted(caller, attempts=1, attempt_timeout=300)
    await slow.result().fails("timeout")


@row(41, tenant=SEALED)
async def a_submitter_reviews_its_jobs(s):
    caller = await s.caller()
    keys = [f"{s.capability} {name}" for name in ("ü&=", "b", "c")]
    first, cancelled, last = [await submitted(caller, key=key) for key in keys]
    await cancelled.ask("cancel").done()
    await Call(caller, "durable", op="list", to=s.to).done(
        text=f"{keys[0]}:{len(first.name)},{keys[2]}:{len(last.name)},")
    await cancelled.ask("payload").done(text=cancelled.name)
    await cancelled.submit().done(text=cancelled.id)
    await caller.warns("nothing will run")


@row(42, 44, lasts_s=3, tenant=SEALED)
async def a_handler_decides_when_its_job_is_repeated(s):
    caller, server = await s.both()
    job = await submitted(caller, attempt_timeout=300_000)
    run = await job.runs(server)
    assert 200_000 < int(run.message.time_left) <= 300_000
    await Call(server, "retry_delay", job=job.name, delay=900_000).done()
    run.tell("fail", text="later", code=429)

    async def due():
        status = await job.ask("status").done()
        return status.state == "waiting" and int(status.due)
    assert 800 < await s.eventually("the job waits", due) / 1000 - time.time() < 901
    for part in "result", "checkpoint":
        job = await submitted(caller)
        (await job.runs(server)).tell("oversize", text=part)
        await job.result().fails("refused", code=413)
        await job.ask("status").done(state="failed", attempt=1)


@row(45, tenant=SEALED, together=True)
async def a_superseded_attempt_cannot_save(s):
    """An SDK refuses such a save itself, so this row sends the request by hand."""
    caller, server = await s.agent(C), await s.other_member()
    job = await submitted(caller)

    def save(run, text):
        return Call(server, "call", kind="request", to="@sluice/jobs",
                    data=f"op=save&id={job.id}&token={run.message.token}\n{text}")
    first = await job.runs(server)
    await save(first, "kept").done()
    first.tell("fail", text="again")
    second = await job.runs(server, 2)
    await save(first, "late").fails("refused", code=409)
    await job.checkpoint(server, "load").done(text="kept")
    second.reply()


@row(42, lasts_s=25, together=True)
async def an_attempt_lasts_as_long_as_its_worker(s):
    caller, heir = await s.agent(C), await s.bystander(threads=8)

    async def check(patient, doomed):
        capability = f"{s.capability}/{doomed.way.name}"
        await doomed.serve(capability)
        long, lost = await submitted(caller, patient.id), await submitted(caller, "@" + capability)
        run = await long.runs(patient)
        await lost.runs(doomed)
        await lost.checkpoint(doomed, "save", "half").done()
        await heir.serve(capability)
        doomed.kill()
        await long.ask("result", timeout=21_000).fails("timeout")  # This also takes more than one poll.
        resumed = await lost.runs(heir)
        await lost.checkpoint(heir, "load").done(text="half")
        for job, attempt, count in (long, run, 1), (lost, resumed, 2):
            attempt.reply()
            await job.result().done(text="done")
            await job.ask("status").done(attempt=count)
    async with s.turn_to_start():
        workers = [(await s.bystander(way), await s.bystander(way)) for way in {server for _, server in s.pairs}]
    await asyncio.gather(*itertools.starmap(check, workers))


@row(46, lasts_s=5, together=True)
async def a_job_has_the_rights_of_its_pass(s):
    server = await s.other_member()

    async def check(caller):
        job = await submitted(caller, name="echo")
        assert (await job.runs(server)).message.caller.split(" ")[1] == "e2e/test/" + s.capability.replace("/", "-")
        await Stored(caller, server.id).submit().fails("denied", delivered="no")
        await job.ask("status", by=server).fails("refused", code=404)
        later = await submitted(caller, delay=1800_000)
        status = await later.ask("status").done(state="waiting")
        assert time.time() + 1500 < int(status.due) / 1000 < int(status.ends) / 1000 <= time.time() + 3601, status
        await caller.warns("pass expires")
        assert len(caller.all("warning")) == 1 or not caller.way.serves
        await revoke(s, caller)
        await later.result(by=colleague).fails("denied")
    colleague = await s.agent(C, await own_pass(s))
    limits = "--lasts", 3600, "--call", s.capability, "--call", "sluice/jobs"
    async with s.turn_to_start():
        callers = [await s.agent(way, await own_pass(s, *limits)) for way in {caller for caller, _ in s.pairs}]
    await asyncio.gather(*map(check, callers))


@row(39, 47, together=True, alone=True)
async def jobs_outlast_the_daemon_until_their_retention_ends(s):
    server = await s.other_member(threads=8)

    async def before(way):
        caller = await s.agent(way, on_line=way.at_gateway and way.serves)
        done, failed = await submitted(caller, name="echo"), await submitted(caller)
        run = await failed.runs(server)
        await failed.checkpoint(server, "save", "half").done()
        run.tell("fail", text="stop", code=400)
        await failed.result().fails("refused")
        await done.result().done()
        waiting = await submitted(caller, s.to + "/later", "echo")
        return done, failed, waiting, waiting.result()

    async def after(done, failed, waiting, result):
        await result.done(text=waiting.name)
        await done.result().done(text=done.name)
        assert server.has_begun(done) == 1
        await failed.ask("retry").done()
        run = await failed.runs(server, 2)
        await failed.checkpoint(server, "load").done(text="half")
        run.reply()

    stored = await asyncio.gather(*map(before, {caller for caller, _ in s.pairs}))
    s.world.kill_jobs()
    for agent in s.agents:
        if agent.line:
            agent.line.end_connections()
    s.world.start_jobs()
    await server.serve(s.capability + "/later")
    await asyncio.gather(*(after(*each) for each in stored))

    await s.world.keep_done_jobs(1)
    pairs = []

    async def survivor():
        """The daemon gets the setting shortly after the reload, and applies it to the jobs that end afterwards."""
        failed = await submitted(server, s.to + "/nobody", lifetime=10)
        await failed.result().end()
        pairs.append((failed, await submitted(server, name="echo")))
        return [failed for failed, done in pairs if (await done.ask("status").end()).code == "404"]
    for failed in await s.eventually("a job is deleted", survivor):
        await failed.ask("status").done(state="failed")
