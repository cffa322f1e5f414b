"""The Python package against a gateway that each test plays itself: python_gateway_test.py SOURCE."""

import asyncio
import gc
import itertools
import json
import logging
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import threading
import unittest
import unittest.mock
from socket import SHUT_RDWR

from python_bridging_test import BridgingTest  # noqa: F401
from python_callers_test import CallersTest  # noqa: F401
from python_closing_test import ClosingTest  # noqa: F401
from python_eager_test import EagerTest  # noqa: F401
from python_jobs_test import JobsTest  # noqa: F401
from python_lifetime_test import LifetimeTest  # noqa: F401
from python_metadata_test import MetadataTest  # noqa: F401
from python_peer import FROM, PASS, SOURCE, Case

import sluice
from sluice import _connection, _connector, _credentials
from sluice._frames import ALIVE, CALL, CANCEL, CREDIT, FAIL, HELLO, OFFER, PART, READY, decode, encode

QUARTER = b"q" * (256 << 10)


def rows(name):
    lines = (SOURCE / "tests/golden/gateway" / name).read_text(encoding="utf-8").splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


class FramesTest(unittest.TestCase):
    def test_golden_frames(self):
        self.assertGreater(len(rows("frames.tsv")), 10)
        for name, kind, flags, call, text, payload, whole in rows("frames.tsv"):
            fields, data = {} if text == "-" else json.loads(text), bytes.fromhex(payload.strip("-"))
            self.assertEqual(encode(int(kind), int(call), fields, data, flags == "1").hex(), whole, name)
            self.assertEqual(decode(bytes.fromhex(whole)), (int(kind), flags == "1", int(call), fields, data), name)
        for name, data in rows("bad.tsv"):
            with self.assertRaises(ValueError, msg=name):
                decode(bytes.fromhex(data))

    def test_a_damaged_frame_is_read_or_refused(self):
        chance, golden = random.Random(33), [bytes.fromhex(row[6]) for row in rows("frames.tsv")]
        for _ in range(5000):
            data = bytearray(chance.choice(golden))
            data[chance.randrange(len(data))] = chance.randrange(256)
            try:
                frame = decode(bytes(data))
            except ValueError:
                continue
            self.assertEqual(8 + int.from_bytes(data[2:4], "big") + len(frame.payload), len(data))
            self.assertIsInstance(frame.error().reason, str)


class AgentTest(Case):
    async def test_opening_fails_with_the_reason(self):
        def opened(file=None, **options):
            return sluice.Agent(file, **options).__aenter__()

        url, peers = await self.gateway()
        self.assertIn("libsluice-agent", await self.fails(opened(routers="10.0.0.1", pass_=PASS), "system"))
        self.assertIn("cannot be read", await self.fails(opened("/no/such.agent"), "invalid"))
        for secret in PASS, "f" * 64:
            self.assertRegex(await self.fails(opened(secret, routers=url), "invalid"), r"^(sluice-pass1.)?\*\*\* can")
        self.assertIn("URL", await self.fails(opened(routers=f"{url},10.0.0.1", pass_=PASS), "invalid"))
        self.assertIn("needs a pass", await self.fails(opened(routers=url, token="f" * 64), "invalid"))
        await self.fails(opened(routers=f"{url}/other", pass_=PASS, open_timeout_ms=300), "unreachable")
        with tempfile.NamedTemporaryFile("w") as file:
            print(f"---\n{PASS}\nrouters: {url}\npayload-keys: keys", file=file, flush=True)
            self.assertIn("sees all payloads", await self.fails(opened(file.name), "invalid"))
        with self.assertLogs("asyncio", "ERROR") as logs:  # where aiohttp reports what was left open
            opening = asyncio.create_task(opened(routers=url, pass_=PASS, open_timeout_ms=60000))
            await (await peers.get()).send(FAIL, 1, {"reason": "denied", "detail": "it has ended", "retryable": False})
            self.assertEqual(await self.fails(opening, "denied"), "it has ended")
            del opening
            gc.collect()
            logging.getLogger("asyncio").error("the end")
        self.assertEqual([line for line in logs.output if "Unclosed" in line], [])

    async def test_the_options_for_compression_are_accepted_and_have_no_effect(self):
        with tempfile.NamedTemporaryFile("w") as file:
            print(f"{PASS}\ncompress: 4096\ncompress-encrypted: true", file=file, flush=True)
            await self.open(file=file.name)
        self.assertEqual(self.hello["pass"], PASS)
        url, _ = await self.gateway()
        with self.assertLogs("sluice", "WARNING") as logs:
            await self.fails(sluice.connect(url, token="f" * 64, compress_encrypted=True), "invalid")
        self.assertIn("'compress_encrypted' has no effect", logs.output[0])

    def test_agents_share_their_certificates_until_these_change(self):
        first = _connector._default_tls()
        self.assertIs(_connector._default_tls(), first)
        with tempfile.NamedTemporaryFile() as file, unittest.mock.patch.dict(os.environ, {"SSL_CERT_FILE": file.name}):
            self.assertIsNot(_connector._default_tls(), first)

    async def test_the_variables_name_a_gateway_unless_options_or_file_name_routers(self):
        url, peers = await self.gateway()
        url, other = url.replace("ws:", "http:"), url + "/other"
        for variables in ({"SLUICE_URL": url}, {"SLUICE_ROUTERS": "/run/local", "SLUICE_URL": url},
                          {"SLUICE_ROUTERS": url, "SLUICE_URL": other}, {"SLUICE_ROUTERS": url, "SLUICE_URL": ""}):
            with unittest.mock.patch.dict(os.environ, {"SLUICE_PASS": PASS, **variables}, clear=True):
                opening = asyncio.create_task(sluice.Agent(open_timeout_ms=60000).__aenter__())
                self.assertEqual((await (await peers.get()).confirm(HELLO))["pass"], PASS)
                await (await opening).close(0)
        with unittest.mock.patch.dict(os.environ, {"SLUICE_PASS": PASS, "SLUICE_URL": url}, clear=True), \
                tempfile.NamedTemporaryFile("w") as file:
            print("routers: 10.0.0.1", file=file, flush=True)
            for agent in sluice.Agent(file.name), sluice.Agent(routers="10.0.0.1"):
                self.assertIn("libsluice-agent", await self.fails(agent.__aenter__(), "system"))

    async def test_the_gateway_gives_name_and_id_and_ready_waits_for_its_answer_to_an_offer(self):
        agent, peer = await self.open()
        self.assertEqual((agent.name, agent.id), ("a/b/c/chosen", FROM))
        agent.serve("a")(str)
        ready = asyncio.create_task(agent.ready())
        while (offer := await peer.expect(OFFER)).fields["capabilities"] != ["a"]:
            pass
        self.assertFalse(ready.done())
        await peer.send(READY, offer.call)
        await ready
        agent.serve("b")(str)
        while (offer := await peer.expect(OFFER)).fields["capabilities"] != ["a", "b"]:
            pass
        await peer.send(FAIL, offer.call, {"reason": "denied", "detail": "not b"})
        self.assertEqual(await self.fails(agent.ready(), "denied"), "not b")

    async def test_subscriptions_change_in_the_order_of_the_calls(self):
        agent, peer = await self.open(revision=2)
        modes = ["unwant", "want"] * 50
        changes = asyncio.gather(*(getattr(agent, mode)("a=1") for mode in modes))
        calls = [await peer.expect(CALL) for _ in modes]
        for call in calls:
            await peer.send(PART, call.call, None, b"", True)
        await changes
        self.assertEqual([call.fields["mode"] for call in calls], modes)

    async def test_a_request_has_its_options_and_its_reply_is_joined(self):
        agent, peer = await self.open()
        request = asyncio.create_task(agent.request("@a", {"b": 1}, 50, conversation=7, type=5, repeatable=True))
        call = await peer.expect(CALL)
        self.assertTrue(0 < call.fields.pop("timeout_ms") <= 50000)
        self.assertEqual(call.fields, {"to": "@a", "mode": "request", "conversation": 7, "type": 5, "repeatable": True})
        self.assertEqual((call.payload, call.last), (b'{"b":1}', True))
        await peer.send(PART, call.call, {"from": FROM}, b"[1,")
        await peer.send(PART, call.call, None, b"2]", True)
        reply = await request
        self.assertEqual((reply.json(), reply.sender, reply.type, reply.data), ([1, 2], FROM, 0, b"[1,2]"))
        await self.fails(agent.request("*a"), "invalid")
        await self.fails(agent.send("@a", type=65535), "invalid")
        await self.fails(agent.send("@a", bytes((16 << 20) + 1)), "too large", "no")
        await self.fails(agent.want("a=1"), "invalid")
        with self.assertRaisesRegex(sluice.Error, "older than release 0.4.0"):
            agent.post("@a", lifetime=1)
        with self.assertRaisesRegex(sluice.Error, "not negative"):
            agent.post("@a", lifetime=-1)
        await self.fails(agent.request("@a", timeout=0.001), "timeout", "unknown")
        self.assertEqual((await peer.expect(CALL)).call, (await peer.expect(CANCEL)).call)

    async def test_a_stream_gives_credit_only_for_what_is_read_and_leaving_it_cancels(self):
        agent, peer = await self.open()
        stream = agent.stream("@a")
        first = asyncio.ensure_future(stream.__anext__())
        number = (await peer.expect(CALL)).call
        for _ in range(4):
            await peer.send(PART, number, {"from": FROM}, QUARTER)
        await first
        await peer.ask(2)  # its refusal shows that all before it has arrived
        self.assertEqual((await peer.expect(CREDIT)).fields, {"bytes": len(QUARTER)})
        await peer.expect(FAIL)
        await stream.aclose()
        self.assertEqual((await peer.expect(CANCEL)).call, number)

    async def test_parts_wait_for_credit_in_both_directions(self):
        agent, peer = await self.open()
        taken = asyncio.Queue()

        async def endless(message=None):
            try:
                for count in itertools.count(1):
                    taken.put_nowait(count)
                    yield QUARTER
            finally:
                if message is not None:
                    taken.put_nowait("ended")

        async def sends_five(first, end):
            for kind in PART, PART, PART:
                await peer.expect(kind)
            while await taken.get() != 5:
                pass
            await peer.send(CREDIT, first.call, {"bytes": 1})
            await peer.expect(PART)
            self.assertEqual(await taken.get(), 6)
            await peer.send(end, first.call, {"reason": "lost_contact", "delivered": "unknown"})

        agent.serve("a")(endless)
        await peer.confirm_until(["a"])
        sending = asyncio.create_task(agent.send("@b", endless()))
        await sends_five(await peer.expect(CALL), FAIL)
        await self.fails(sending, "lost contact", "unknown")
        await peer.ask(2)
        await sends_five(await peer.expect(PART), CANCEL)
        self.assertEqual(await taken.get(), "ended")
        self.assertTrue(peer.frames.empty())

    async def test_handlers_fail_with_their_text_and_get_whole_messages(self):
        agent, peer = await self.open()
        got = []

        @agent.serve("a", parallel=3)
        def handler(message):
            got.append((message.text, message.sender, message.capability, message.wants_reply))
            return {"fail": lambda: {}["key"]}.get(message.text, lambda: message.data)()

        self.assertEqual(await peer.confirm_until(["a"]), {"capabilities": ["a"], "limits": {"": 3, "a": 3}})
        with self.assertLogs("sluice", "ERROR"):
            await peer.ask(2, b"fail", capability="a")
            self.assertEqual((await peer.expect(FAIL)).fields["detail"], "KeyError: 'key'")
        await peer.ask(4, b"a", last=False)
        await peer.send(PART, 4, None, b"b", True)
        self.assertEqual((await peer.expect(PART))[1:], (True, 4, {}, b"ab"))
        await peer.ask(6, b"posted", mode="post")
        await peer.ask(8, b"sent", mode="send")
        self.assertEqual((await peer.expect(PART))[1:], (True, 8, {}, b""))
        self.assertEqual(got, [("fail", FROM, "a", True), ("ab", FROM, None, True), ("posted", FROM, None, False),
                               ("sent", FROM, None, False)])
        await peer.ask(10, bytes(16 << 20), last=False)
        await peer.expect(CREDIT)
        await peer.send(PART, 10, None, b"x", True)
        self.assertEqual((await peer.expect(FAIL)).fields["reason"], "too large")

    async def test_a_handler_that_never_waits_is_cancelled(self):
        agent, peer = await self.open()
        ended = asyncio.Event()

        @agent.serve("a")
        async def endless(_):
            try:
                peer.transport.get_extra_info("socket").shutdown(SHUT_RDWR)  # at once, without the event loop
                while agent.counters()["waiting"]:
                    pass
                while True:
                    yield "more"
            finally:
                ended.set()

        await peer.confirm_until(["a"])
        await peer.ask(2)
        await ended.wait()

    async def test_a_call_that_arrives_during_opening_waits_for_the_first_handlers(self):
        url, peers = await self.gateway()

        async def program():
            agent = await sluice.Agent(routers=url, pass_=PASS, open_timeout_ms=60000).__aenter__()
            agent.serve("a")(lambda _: "served")
            return agent

        opening = asyncio.create_task(program())
        await (peer := await peers.get()).confirm(HELLO)
        await peer.ask(2)
        self.addAsyncCleanup((await opening).close, 0)
        while (frame := await peer.frames.get()).call != 2:
            pass
        self.assertEqual(bytes(frame.payload), b"served")

    async def test_a_refused_capability_ends_run(self):
        agent, peer = await self.open()
        agent.serve("bad")(print)
        while not (offer := await peer.expect(OFFER)).fields["capabilities"]:
            pass
        await peer.send(FAIL, offer.call, {"reason": "denied"})
        await self.fails(agent.run(), "denied")
        self.assertEqual((await peer.confirm())["capabilities"], [])

    async def test_closing_finishes_handlers_and_sends_and_cancels_requests(self):
        agent, peer = await self.open()

        @agent.serve("a")
        async def handler(_):
            return (await agent.request("@inner")).text

        await peer.confirm_until(["a"])
        request, send = asyncio.create_task(agent.request("@a")), asyncio.create_task(agent.send("@a"))
        _, sent = await peer.expect(CALL), await peer.expect(CALL)
        closing = asyncio.create_task(agent.close())
        offer = await peer.expect(OFFER)
        self.assertEqual(offer.fields, {"capabilities": [], "draining": True})
        await peer.ask(2, b"on its way")
        inner = await peer.expect(CALL)
        await peer.send(READY, offer.call)
        await peer.ask(4, b"late")
        self.assertEqual((await peer.expect(FAIL)).fields["reason"], "busy")
        await peer.send(PART, inner.call, None, b"done", True)
        self.assertEqual((await peer.expect(PART)).payload, b"done")
        await peer.send(PART, sent.call, None, b"", True)
        await asyncio.gather(send, self.fails(request, "closed"), closing, peer.expect(CANCEL))
        self.assertEqual(peer.socket.close_code, 1000)

    async def test_the_next_gateway_gets_name_new_pass_offers_and_the_calls_that_have_waited(self):
        url, peers = await self.gateway()
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        file = pathlib.Path(folder.name) / "web.agent"
        file.write_text(f"# a comment\r\n{PASS}\r\n", encoding="utf-16")
        agent, peer = await self.open(f", {url}", file)
        self.assertEqual(self.hello, {"pass": PASS, "parallel": 1000, "revision": 2, "confirms_cancel": True})
        handlers = asyncio.Queue()

        @agent.serve("a")
        async def handler(_):
            handlers.put_nowait(asyncio.current_task())
            await asyncio.Event().wait()

        await peer.confirm_until(["a"])
        await peer.ask(2)
        running = await handlers.get()
        request = asyncio.create_task(agent.request("@a"))
        await peer.expect(CALL)
        file.write_text("pass: 'sluice-pass1.new' # renewed\n")
        peer.transport.abort()
        await self.fails(request, "lost contact", "unknown")
        await asyncio.wait({running})
        await self.fails(agent.request("@a", timeout=0.001), "unreachable", "no")
        waited = asyncio.create_task(agent.request("@a", iter(["later"])))
        peer = await peers.get()
        self.assertEqual(await peer.confirm(HELLO),
                         {"pass": "sluice-pass1.new", "instance": "chosen", "parallel": 1000, "revision": 2,
                          "confirms_cancel": True})
        self.assertEqual((await peer.confirm())["capabilities"], ["a"])
        call = await peer.expect(CALL)
        self.assertTrue((await peer.expect(PART)).last)
        await peer.send(PART, call.call, None, call.payload, True)
        self.assertEqual(((await waited).text, agent.counters()["reconnects"]), ("later", 1))

    async def test_silence_and_a_revoked_pass_end_the_connection_and_closing_does_not_wait_for_a_new_one(self):
        agent, peer = await self.open()
        with unittest.mock.patch.object(_connection, "_ALIVE_S", 0.1):
            await peer.expect(ALIVE)
        request = asyncio.create_task(agent.request("@a"))
        await peer.expect(CALL)
        with unittest.mock.patch.object(_connection, "_SILENCE_S", 0.5):
            self.assertIn("nothing was received", await self.fails(request, "lost contact"))
        request = asyncio.create_task(agent.request("@a"))
        peer = await self.peers.get()
        await peer.confirm(HELLO)
        await peer.expect(CALL)
        await peer.send(FAIL, 0, {"reason": "denied", "detail": "revoked", "retryable": False})
        await self.fails(request, "denied", "unknown")
        await self.fails(agent.request("@a"), "denied", "no")
        await self.peers.get()
        await agent.close()

    async def test_without_asyncio(self):
        url, peers = await self.gateway()

        def program():
            with sluice.sync.Agent(routers=url, pass_=PASS, open_timeout_ms=60000) as agent:
                reply = agent.request("@a", iter([QUARTER] * 5))

                @agent.serve("count", parts=True)
                def count(message):
                    agent.drain()
                    return [reply.text, *(part.text for part in message)]

                agent.run()

        running = asyncio.ensure_future(asyncio.to_thread(program))
        peer = await peers.get()
        await peer.confirm(HELLO)
        number = (await peer.expect(CALL)).call
        await peer.send(CREDIT, number, {"bytes": 1})
        self.assertEqual([(await peer.expect(PART)).last for _ in range(5)], [False] * 4 + [True])
        await peer.send(PART, number, None, b"five", True)
        await peer.confirm_until(["count"])
        await peer.ask(2, b"a", last=False)
        self.assertTrue((await peer.confirm())["draining"])
        await peer.send(PART, 2, None, b"b", True)
        self.assertEqual((await peer.expect(PART)).payload, b'["five","a","b"]')
        await running


class RevisionTest(Case):
    """What only a gateway of revision 2 can do."""

    async def test_nested_calls_name_their_parent_until_it_is_cancelled_or_answered(self):
        agent, peer = await self.open(revision=2)
        kept = []

        @agent.serve("a")
        async def handler(message):
            kept.append(message)
            await agent.request("@detached", detached=True, wait=7, silence=8)
            try:
                await agent.request("@nested", message)
            finally:
                await agent.request("@clean-up")
            raise sluice.HandlerError(404, "\u00e4" * 5000)

        async def answer(to):
            call = await peer.expect(CALL)
            self.assertEqual(call.fields.pop("to"), to)
            await peer.send(PART, call.call, None, b"", True)
            return call.fields

        await peer.confirm_until(["a"])
        await peer.ask(2, priority=6)
        self.assertEqual(await answer("@detached"), {"mode": "request", "wait_ms": 7000, "silence_ms": 8000})
        self.assertEqual(await answer("@nested"), {"mode": "request", "priority": 6, "parent": 2})
        await answer("@clean-up")
        fields = (await peer.expect(FAIL)).fields
        self.assertEqual((fields["code"], fields["detail"]), (404, "\u00e4" * 4094 + "..."))
        await peer.ask(4, b"passed on")
        await answer("@detached")
        self.assertEqual((await peer.expect(CALL)).payload, b"passed on")
        await peer.send(CANCEL, 4)
        await peer.expect(CANCEL)
        self.assertEqual(await answer("@clean-up"), {"mode": "request"})
        self.assertEqual([(one.priority, one.cancelled) for one in kept], [(6, False), (3, True)])

    async def test_a_cancellation_is_confirmed_when_no_handler_runs(self):
        agent, peer = await self.open(revision=2)
        go_on = threading.Event()

        @agent.serve("a", parallel=1, thread=True)
        def work(_):
            yield "begun"
            go_on.wait(60)

        await peer.confirm_until(["a"])
        await peer.ask(2)
        await peer.expect(PART)
        await peer.send(CANCEL, 2)
        for number, is_whole in (4, True), (6, False):  # One waits for the slot, and one for its other chunks.
            await peer.ask(number, last=is_whole)
            await peer.send(CANCEL, number)
            self.assertEqual((await peer.expect(FAIL)).call, number)
        go_on.set()
        self.assertEqual((await peer.expect(FAIL)).call, 2)

    async def test_failed_replicas_come_from_the_text_only_without_data(self):
        agent, peer = await self.open(revision=2)
        for fields, expected in ({"members": {FROM: "data"}}, "data"), ({}, "text"):
            first = asyncio.ensure_future(anext(agent.stream("*a")))
            await peer.send(FAIL, (await peer.expect(CALL)).call,
                            {"reason": "refused", "detail": f"failed:\n{FROM}: text", **fields})
            await self.fails(first, "refused")
            self.assertEqual(first.exception().members, {FROM: expected})

    async def test_the_first_argument_can_be_a_url(self):
        url, peers = await self.gateway()
        opening = asyncio.create_task(sluice.connect(url, pass_=PASS, open_timeout_ms=60000))
        await (await peers.get()).confirm(HELLO)
        agent = await opening
        self.addAsyncCleanup(agent.close, 0)
        self.assertEqual(agent.id, FROM)

    async def test_a_stuck_program_hands_back_what_is_movable_and_holds_its_pong(self):
        url, peers = await self.gateway()
        opening = asyncio.ensure_future(
            asyncio.to_thread(sluice.sync.Agent, routers=url, pass_=PASS, open_timeout_ms=60000))
        await (peer := await peers.get()).confirm(HELLO, revision=2)
        agent, go_on, got = await opening, threading.Event(), []
        agent.serve(lambda message: got.append(message.text) or go_on.wait(60))
        running = asyncio.ensure_future(asyncio.to_thread(agent.run))
        await peer.ask(2, b"first")
        await peer.send(ALIVE, 0, {"ping": True})
        self.assertEqual(await peer.signal(), {"pong": True})
        await peer.ask(4, b"movable", movable=True)
        await peer.ask(6, b"late", mode="post", timeout_ms=1)
        await peer.ask(8, b"by name")
        await peer.send(ALIVE, 0, {"ping": True})
        frame = await peer.frames.get()
        self.assertEqual((frame.kind, frame.call, frame.fields["stalled"]), (FAIL, 4, True))
        go_on.set()
        self.assertEqual({(await peer.frames.get()).call for _ in range(4)}, {2, 6, 0, 8})
        self.assertEqual(got, ["first", "by name"])
        await asyncio.gather(asyncio.to_thread(agent.close), peer.confirm(), running)

    async def test_a_stand_in_serves_until_the_name_has_left_the_gateway_that_stops(self):
        url, peers = await self.gateway()
        agent, old = await self.open(f",{url}", revision=2)

        @agent.serve("a")
        async def handler(_):
            await agent.request("@first")
            return await agent.request("@second")

        async def answer(peer, expected):
            call = await peer.expect(CALL)
            self.assertEqual((call.fields.get("to"), bytes(call.payload)), expected)
            await peer.send(PART, call.call, None, b"", True)

        await old.confirm_until(["a"])
        await asyncio.gather(agent.want("x=1", "x=2"), answer(old, (None, b"x=1\nx=2")))
        await asyncio.gather(agent.unwant("x=1"), answer(old, (None, b"x=1")))
        await old.ask(2)
        first = await old.expect(CALL)
        await old.send(ALIVE, 0, {"stopping": True})
        stand_in = await peers.get()
        self.assertNotIn("instance", await stand_in.confirm(HELLO, revision=2, name="a/b/c/other"))
        await stand_in.confirm_until(["a"])
        self.assertEqual(await old.signal(), {"moved": True})
        await asyncio.gather(agent.request("@new"), answer(stand_in, ("@new", b"")))
        await old.send(PART, first.call, None, b"", True)
        await answer(old, ("@second", b""))
        await old.expect(PART)
        self.assertTrue((await old.confirm())["draining"])
        new = await peers.get()
        self.assertEqual((await new.confirm(HELLO, revision=2))["instance"], "chosen")
        await new.confirm_until(["a"])
        await answer(new, (None, b"x=2"))
        self.assertEqual(await stand_in.signal(), {"moved": True})
        self.assertTrue((await stand_in.confirm())["draining"])
        self.assertEqual((agent.name, agent.registered), ("a/b/c/chosen", True))

    async def test_the_file_is_followed_and_a_refused_pass_displaces_no_good_one(self):
        self.enterContext(unittest.mock.patch.object(_credentials, "_LOOK_S", 0))
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "web.agent"

        def write(pass_, url):
            file.with_suffix(".new").write_text(f"pass: {pass_}\nrouters: {url}\n")
            file.with_suffix(".new").replace(file)

        (url, peers), (other_url, others) = await self.gateway(), await self.gateway()
        write(PASS, url)
        opening = asyncio.create_task(sluice.Agent(file, open_timeout_ms=60000).__aenter__())
        await (peer := await peers.get()).confirm(HELLO, revision=2)
        self.addAsyncCleanup((await opening).close, 0)
        with self.assertLogs("sluice") as logs:
            await peer.send(ALIVE, 0, {"renew": True, "warning": "it ends soon"})
            await peer.send(ALIVE, 0, {"ping": True})
            await peer.signal()
            write("sluice-pass1.good", url)
            self.assertEqual(await peer.confirm(HELLO), {"pass": "sluice-pass1.good"})
            write("sluice-pass1.bad", other_url)
            await peer.send(FAIL, (await peer.expect(HELLO)).call, {"reason": "denied", "detail": "revoked"})
            await peer.socket.close()
            self.assertEqual((await (await others.get()).confirm(HELLO))["pass"], "sluice-pass1.good")
        self.assertRegex("".join(logs.output), "it ends soon.*keeps its earlier pass.*revoked")

    async def test_a_refusal_concerns_one_capability_and_one_of_the_agent_ends_run(self):
        agent, peer = await self.open(revision=2)
        for name in "abc":
            agent.serve(name)(str)
        with self.assertLogs("sluice") as logs:
            ready, offered = asyncio.create_task(agent.ready()), []
            while sorted(offered) != ["a", "c"] or not ready.done():
                if peer.frames.empty():
                    await asyncio.sleep(0.01)
                    continue
                offer = await peer.expect(OFFER)
                offered = offer.fields["capabilities"]
                await peer.send(FAIL if "b" in offered else READY, offer.call, {"reason": "denied"})
        self.assertEqual(logs.output, ["ERROR:sluice:'b' is not offered: denied"])
        await self.fails(ready, "denied")
        await peer.send(FAIL, 0, {"reason": "denied", "detail": "revoked", "retryable": False})
        self.assertEqual(await self.fails(agent.run(), "denied"), "revoked")
        self.assertFalse(agent.registered)

    async def test_a_program_goes_on_without_its_main_thread_and_may_end_without_close(self):
        url, peers = await self.gateway()
        program = await asyncio.create_subprocess_exec(sys.executable, "-B", "-Wd", "-c", f"""if True:
            import asyncio, threading, sluice
            options = dict(routers="{url.replace("127.0.0.1", "localhost")}", pass_="{PASS}", open_timeout_ms=60000)
            def work():
                global kept
                threading.main_thread().join()
                sluice.sync.Agent(**options)
                kept = asyncio.run(sluice.Agent(**options).__aenter__())
                kept.post("@a", "last words")
            threading.Thread(target=work).start()""", cwd=sys.path[0], stderr=subprocess.PIPE)
        for _ in range(2):
            await (peer := await peers.get()).confirm(HELLO)
        self.assertEqual((await peer.expect(CALL)).payload, b"last words")
        self.assertIn(b"the agent a/b/c/chosen was not closed", (await program.communicate())[1])
        self.assertEqual(program.returncode, 0)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
