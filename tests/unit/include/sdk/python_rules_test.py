"""Runs the shared tables for jobs, failback and queued records against Python: python_rules_test.py SOURCE."""

import asyncio
import itertools
import sys
import types
import unittest
import unittest.mock

from python_peer import FROM, SOURCE, Case

import sluice
from sluice import _job_protocol, _move_schedule
from sluice._frames import CALL, FAIL, PART
from sluice._job_protocol import Operation

EMPTY_RECORD_BYTES = 14  # three lengths and "{}"


def rows(name):
    lines = (SOURCE / "tests/golden/gateway" / name).read_text(encoding="utf-8").splitlines()
    found = [["" if cell == "-" else cell for cell in line.split("\t")] for line in lines if not line.startswith("#")]
    assert found, name
    return found


def seconds(ms):
    return int(ms) / 1000 if ms else None


def summary(error):
    return f"{error.reason}:{error.delivered}:{error.code}:{str(error.retryable).lower()}"


def reply_from(service, text):
    return sluice.testing.message(text, caller=f"{service}/1" if service else None)


class RulesTest(unittest.TestCase):
    def setUp(self):
        self.now = 0
        clock = types.SimpleNamespace(monotonic=lambda: self.now)
        for module in _job_protocol, _move_schedule:
            self.enterContext(unittest.mock.patch.object(module, "time", clock))

    def check_rows(self, name, check):
        for row in rows(name):
            self.now = 0
            with self.subTest(row):
                check(*row)

    def test_job_retries(self):
        def check(sdks, op, key, timeout, wait, failures, pauses, error):
            if sdks != "all" and "python" not in sdks:
                return
            operation = Operation(op, {"key": key or None}, timeout=seconds(timeout), wait=seconds(wait))
            failures, taken = failures.split(","), []
            with self.assertRaises(sluice.Error) as caught:
                for failure in failures + failures[-1:] * 100:
                    reason, delivered, code = failure.split(":")
                    pause = operation.pause_after(sluice.Error("no", reason, delivered, code=int(code)))
                    taken.append(f"{pause * 1000:g}")
                    self.now += pause
            self.assertEqual((" ".join(taken), summary(caught.exception)), (pauses, error))

        self.check_rows("job_retries.tsv", check)

    def test_job_calls(self):
        def check(op, timeout, wait, elapsed, line, call_timeout, call_wait, next_step):
            operation = Operation(op, {}, timeout=seconds(timeout), wait=seconds(wait))
            self.now = seconds(elapsed)
            self.assertEqual(operation.next_call(), (f"{line}\n".encode(), seconds(call_timeout), seconds(call_wait)))
            answer = operation.answer_in(reply_from("sluice/jobs/daemon", "state=running\n"))
            self.assertEqual("ends" if answer else "polls", next_step)

        self.check_rows("job_calls.tsv", check)

    def test_job_replies(self):
        def check(sender, reply, error, text):
            message = reply_from(sender, reply.replace("\\n", "\n"))
            try:
                outcome = "", Operation("result", {}, timeout=0).answer_in(message).result().text
            except sluice.Error as raised:
                outcome = summary(raised), str(raised)[:len(text)]
            self.assertEqual(outcome, (error, text))

        self.check_rows("job_replies.tsv", check)

    def test_conversations(self):
        for name, key in rows("conversations.tsv"):
            self.assertEqual(_job_protocol._conversation_key(name), int(key), name)

    def test_failback(self):
        def check(_rule, outages, multiples):
            schedule, delays = _move_schedule.MoveSchedule(), []
            for outage in outages.split():
                for _ in range(int(outage)):  # The client keeps looking for its first gateway.
                    self.now += 1
                    schedule.take_attempt()
                delays.append(schedule.failback_s())
                self.now += delays[-1]
                schedule.note_return()
                schedule.restart()
            self.assertEqual(delays, [10 * int(multiple) for multiple in multiples.split()])

        self.check_rows("failback.tsv", check)


def payloads_in(batch):
    fields, rest = [], memoryview(batch)
    while rest:
        end = 4 + int.from_bytes(rest[:4], "big")
        fields.append(rest[4:end])
        rest = rest[end:]
    return fields[1::3]


class RecordQueueTest(Case):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.agent, self.peer = await self.open(revision=2)
        self.batches, self.serials, self.last_serial = [], itertools.count(1), 0

    async def answer(self, call, text=""):
        await self.peer.send(PART, call, {"from": FROM}, text.encode(), True)

    async def reject(self, call):
        await self.peer.send(FAIL, call, {"reason": "busy", "delivered": "no", "detail": "no"})

    def enqueue(self, size):
        self.agent.enqueue("{}", next(self.serials).to_bytes(4, "big").ljust(size - EMPTY_RECORD_BYTES))

    async def perform(self, action, first=0, second=0):
        if action == "add":
            for _ in range(first):
                self.enqueue(second)
        elif action == "oversize":
            with self.assertRaises(sluice.Error) as caught:
                self.enqueue(first)
            self.assertEqual(caught.exception.reason, "too large")
        elif action in ("accept", "reject"):
            for _ in range(first):
                await (self.answer if action == "accept" else self.reject)(self.batches.pop(0))
        elif action == "flush":
            self.flushing = asyncio.create_task(self.agent.flush())
        elif action == "flushed":
            await self.answer(self.flush_call, str(first))
            self.assertEqual(await self.flushing, second)
        else:
            self.assertEqual(action, "unflushed")
            await self.reject(self.flush_call)
            await self.fails(self.flushing, "busy")

    def take(self, frame):
        """Notes an open call, and returns it as the table writes it."""
        if frame.fields["mode"] == "flush":
            self.flush_call = frame.call
            return "flush"
        self.batches.append(frame.call)
        serials = [int.from_bytes(payload[:4], "big") for payload in payloads_in(frame.payload)]
        for serial in serials:
            self.assertGreater(serial, self.last_serial, "records must stay in order")
            self.last_serial = serial
        return str(len(serials))

    async def sent_calls(self, step):
        calls = []
        while step == "flush" and "flush" not in calls:  # It starts in another thread.
            calls.append(self.take(await self.peer.expect(CALL)))
        # After one round trip, the client has seen the step. The next request follows all that the step has caused.
        for _ in range(2):
            request = asyncio.ensure_future(self.agent.request("@marker", ""))
            while (frame := await self.peer.expect(CALL)).fields.get("to") != "@marker":
                calls.append(self.take(frame))
            await self.answer(frame.call)
            await request
        return " ".join(calls)

    async def test_queue(self):
        total = 0
        with self.assertLogs("sluice", "WARNING"):
            for number, (step, calls, dropped) in enumerate(rows("record_queue.tsv"), 1):
                action, *numbers = step.split()
                await self.perform(action, *map(int, numbers))
                total += int(dropped)
                self.assertEqual((await self.sent_calls(step), self.agent.counters().get("dropped_records", 0)),
                                 (calls, total), f"step {number}: {step}")

    async def test_encoding(self):
        for record, payload, traceparent, tracestate, encoded in rows("record_encoding.tsv"):
            self.agent.enqueue(record, payload, traceparent=traceparent or None, tracestate=tracestate or None)
            frame = await self.peer.expect(CALL)
            self.assertEqual(frame.payload.hex(), encoded)
            await self.answer(frame.call)
        await self.perform("flush")  # Otherwise close() would wait for one.
        await self.sent_calls("flush")
        await self.perform("flushed")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
