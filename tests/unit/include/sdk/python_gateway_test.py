"""The Python package against a gateway that each test plays itself: python_gateway_test.py SOURCE."""

import asyncio
import gc
import itertools
import json
import logging
import os
import pathlib
import random
import sys
import tempfile
import unittest
import unittest.mock
from socket import SHUT_RDWR

from aiohttp import WSMsgType, web

SOURCE = pathlib.Path(sys.argv[1])
sys.path.insert(0, f"{SOURCE}/include/sdk/python")
sys.modules["cffi"] = None  # as on a laptop
import sluice  # noqa: E402
from sluice import _connection  # noqa: E402
from sluice._frames import (ALIVE, CALL, CANCEL, CREDIT, FAIL, HELLO, OFFER, PART, READY, decode,  # noqa: E402
                            encode)

PASS = "sluice-pass1.a.b"
FROM = "0f8fad5b-d9cb-469f-a165-70867728950e"
QUARTER = b"q" * (256 << 10)


def rows(name):
    lines = (SOURCE / "tests/golden/gateway" / name).read_text(encoding="utf-8").splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


class Peer:
    """One connection, as the gateway sees it."""

    def __init__(self, socket, transport):
        self.socket, self.transport, self.frames = socket, transport, asyncio.Queue()

    async def send(self, kind, call, fields=None, payload=b"", last=False):
        await self.socket.send_bytes(encode(kind, call, fields, payload, last))

    async def ask(self, call, payload=b"", last=True, **fields):
        await self.send(CALL, call, {"from": FROM, "mode": "request", **fields}, payload, last)

    async def expect(self, kind):
        while (frame := await asyncio.wait_for(self.frames.get(), 60)).kind == ALIVE != kind:
            pass
        assert frame.kind == kind, frame
        return frame

    async def confirm(self, kind=OFFER):
        frame = await self.expect(kind)
        await self.send(READY, frame.call, {"name": "a/b/c/chosen", "id": FROM})
        return frame.fields

    async def confirm_until(self, capabilities):
        while (offer := await self.confirm())["capabilities"] != capabilities:
            pass
        return offer


class Case(unittest.IsolatedAsyncioTestCase):
    async def gateway(self):
        """Returns its URL, and a queue of its connections."""
        peers, transports = asyncio.Queue(), []

        async def connect(request):
            socket = web.WebSocketResponse(protocols=["sluice.1"], max_msg_size=0)
            await socket.prepare(request)
            transports.append(request.transport)
            peers.put_nowait(peer := Peer(socket, request.transport))
            async for message in socket:
                if message.type == WSMsgType.BINARY:
                    peer.frames.put_nowait(decode(message.data))
            return socket

        application = web.Application()
        application.router.add_get("/connect", connect)
        runner = web.AppRunner(application)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        self.addAsyncCleanup(runner.cleanup)
        self.addCleanup(lambda: [transport.abort() for transport in transports])
        return f"ws://127.0.0.1:{runner.addresses[0][1]}", peers

    async def open(self, others="", file=None):
        url, self.peers = await self.gateway()
        agent = sluice.Agent(file, routers=url + others, pass_=None if file else PASS, open_timeout_ms=60000)
        opening = asyncio.create_task(agent.__aenter__())
        peer = await self.peers.get()
        self.hello = await peer.confirm(HELLO)
        await opening
        self.addAsyncCleanup(agent.close, 0)
        return agent, peer

    async def fails(self, call, reason, delivered=None):
        with self.assertRaises(sluice.Error) as caught:
            await call
        self.assertEqual(caught.exception.reason, reason, caught.exception)
        self.assertIn(delivered, (None, caught.exception.delivered))
        return str(caught.exception)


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
        self.assertEqual(self.hello, {"pass": PASS, "parallel": 1000})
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
                         {"pass": "sluice-pass1.new", "instance": "chosen", "parallel": 1000})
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
            self.assertIn("nothing has come", await self.fails(request, "lost contact"))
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


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
