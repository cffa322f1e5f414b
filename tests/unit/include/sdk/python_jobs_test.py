"""Jobs in Python, with a daemon that the test plays behind its gateway: part of python_gateway_test.py."""

import asyncio
import urllib.parse

from python_callers_test import READY, caller
from python_peer import FROM, Case

import sluice
from sluice._frames import CALL, CANCEL, FAIL, HELLO, PART

DAEMON = caller("sluice/jobs/daemon")
JOB = {"id": FROM, "attempt": 2, "token": "18446744073709551615"}


def request_in(frame):
    line, _, data = bytes(frame.payload).partition(b"\n")
    return dict(urllib.parse.parse_qsl(line.decode()), data=data)


async def answer(peer, text, sender=DAEMON):
    frame = await peer.expect(CALL)
    await peer.send(PART, frame.call, {"from": FROM, "caller": sender}, f"id={FROM}&{text}".encode(), True)
    return request_in(frame)


async def reject(peer, code=0, reason="refused", delivered="yes"):
    frame = await peer.expect(CALL)
    await peer.send(FAIL, frame.call, {"reason": reason, "code": code, "delivered": delivered, "detail": "no"})
    return request_in(frame)


async def count(message):
    await message.job.save(int(await message.job.load() or 0) + message.job.attempt)
    return message.job.id


def count_in_thread(message: sluice.Message):
    message.job.save(int(message.job.load() or 0) + message.job.attempt)
    return message.job.id


class JobsTest(Case):
    async def test_a_submission_is_resent_unchanged_and_warns_once_per_pass(self):
        agent, peer = await self.open(**READY)
        with self.assertLogs("sluice") as logs:
            for ends in "99.999", "100.001", "200":
                job = asyncio.create_task(agent.submit("@a", {"n": 1}, delay=1e-5, conversation="chat"))
                sent = await reject(peer, 503)
                self.assertEqual(await answer(peer, f"state=waiting&ends={ends}&warning=soon\n"), sent)
                self.assertEqual((await job).id, FROM)
        self.assertEqual(len(logs.output), 2)
        self.assertEqual(sent, {"op": "submit", "to": "@a", "delay": "0.000", "key": sent["key"], "data": b'{"n":1}',
                                "conversation": "14974538168083983303"})

    async def test_errors_of_a_submission(self):
        agent, peer = await self.open(**READY)
        for code, reason, delivered in (422, "invalid", "no"), (429, "busy", "no"), (507, "busy", "unknown"):
            await asyncio.gather(self.fails(agent.submit("@a"), reason, delivered), reject(peer, code))
        for sender in None, caller("a/b/c"):
            await asyncio.gather(self.fails(agent.submit("@a"), "denied"), answer(peer, "state=waiting\n", sender))
        text, _ = await asyncio.gather(self.fails(agent.submit("@a", wait=0.01), "unreachable", "no"),
                                       reject(peer, 0, "unreachable", "no"))
        self.assertIn("sluice setup --jobs", text)
        await self.fails(agent.submit("@a", iter("ab")), "invalid")
        await self.fails(agent.submit("@a", delay="soon"), "invalid")
        await self.fails(agent.submit("@a", bytes((15 << 20) + 1)), "too large")

    async def test_a_result_outlasts_outages_but_not_its_agent(self):
        agent, peer = await self.open(**READY)
        result = asyncio.create_task(agent.job(FROM).result())
        await answer(peer, "state=running\n")
        await reject(peer, 507)
        await reject(peer, 0, "closed")
        await peer.expect(CALL)
        peer.transport.abort()
        peer = await self.peers.get()
        await peer.confirm(HELLO, **READY)
        await answer(peer, 'state=done&type=7\n{"a":1}{"a":2}')
        self.assertEqual(((await result).json(), (await result).type), ([{"a": 1}, {"a": 2}], 7))
        result = asyncio.create_task(agent.job(FROM).result())
        await peer.expect(CALL)
        await asyncio.gather(self.fails(result, "closed"), agent.close(0))

    async def test_checkpoints_in_tasks_and_threads(self):
        agent, peer = await self.open(**READY)
        agent.serve("task")(count)
        agent.serve("thread", thread=True)(count_in_thread)
        await peer.confirm_until(["task", "thread"])
        for number, name, sender in (2, "task", DAEMON), (4, "thread", DAEMON), (6, "task", None):
            await peer.ask(number, capability=name, job=JOB, caller=sender and caller("a/b/c"))
            await answer(peer, "found=1\n40", sender)
            saved = await answer(peer, "x=1\n", sender)
            self.assertEqual((saved["op"], saved["token"], saved["data"]), ("save", JOB["token"], b"42"))
            self.assertEqual(bytes((await peer.expect(PART)).payload).decode(), FROM)
        await peer.ask(8, capability="thread", job=JOB)
        await peer.expect(CALL)
        await peer.send(CANCEL, 8)
        await peer.expect(CANCEL)
        self.assertEqual((await peer.expect(FAIL)).call, 8)

    async def test_a_job_that_is_made_by_hand(self):
        self.assertIsNone(sluice.testing.message().job)
        first, second = sluice.testing.message(job="j"), sluice.testing.message(job="j", attempt=2, checkpoint=40)
        self.assertEqual((await sluice.testing.handle(count, first)).text, "j")
        self.assertEqual(sluice.testing.handle_sync(count_in_thread, second).text, "j")
        self.assertEqual((first.checkpoint, second.checkpoint), (b"1", b"42"))

    async def test_only_its_own_oversized_output_ends_a_job(self):
        async def saves(message):
            await message.job.save(bytes(2 << 20))

        async def calls(_):
            raise sluice.Error("a nested reply", "too large")
        for handler, code in (saves, 413), (calls, 0):
            with self.assertLogs("sluice"):
                reply = await sluice.testing.handle(handler, sluice.testing.message(job="j"))
            self.assertEqual(reply.code, code)
