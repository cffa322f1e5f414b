"""What applications need from the Python SDK: blocking handlers, payload types, clear errors and gevent.

python_application_test.py SOURCE BUILD"""

import asyncio
import dataclasses
import datetime
import decimal
import enum
import json
import os
import pathlib
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock

from python_service_test import SERVER, SOURCE, WithRouter, sluice
from sluice import _native

UNDER_GEVENT = """
from gevent import monkey
monkey.patch_all()
import gevent, sluice, sys, threading
server, asker = (sluice.sync.Agent(name=f"python/test/{name}/1", tenant=1, routers=sys.argv[1]) for name in "ab")
with server, asker:
    all_running = threading.Barrier(20)

    @server.serve(parallel=20)
    def meet(message):
        all_running.wait(60)
        raise sluice.HandlerError(409, "x" * 400)

    def ask():
        try:
            asker.request(server.name, timeout=60)
        except sluice.Error as error:
            return error.code, len(str(error))

    gevent.spawn(server.run)
    with gevent.Timeout(0.01, False):
        asker.request("@nobody", wait=600)
    print({job.get() for job in [gevent.spawn(ask) for _ in range(20)]})
"""


class PayloadTest(unittest.TestCase):
    def test_common_types_are_sent_as_json(self):
        day, line = datetime.date(2026, 1, 2), dataclasses.make_dataclass("Line", ["price", "tags"])
        for payload, expected in (
                ([line(decimal.Decimal("1.10"), {"a"})], [{"price": "1.10", "tags": ["a"]}]),
                ({day: datetime.datetime(2026, 1, 2, 3)}, {"2026-01-02": "2026-01-02T03:00:00"}),
                ([enum.Enum("Colour", "RED").RED, datetime.timedelta(minutes=1), pathlib.Path("a")], [1, 60, "a"]),
                (memoryview(b"1-2-")[::2], 12)):
            self.assertEqual(sluice.testing.message(payload).json(), expected)
        for payload in object(), line, {"a": b"bytes"}, {(1, 2): 3}, pathlib.Path("a"):
            self.assertRaises(TypeError, sluice.testing.message, payload)

    def test_a_model_can_be_rebuilt_from_its_payload(self):
        import pydantic

        class Order(pydantic.BaseModel):
            due: datetime.date = pydantic.Field(alias="dueOn")

        self.assertEqual(sluice.testing.message([Order(dueOn="2026-01-02")]).json(), [{"dueOn": "2026-01-02"}])

    def test_the_items_of_a_joined_stream_are_separable(self):
        for items in [], [{"a": 1}], [{"a": "}{"}, [2], {}]:
            reply = sluice.testing.handle_sync(lambda _: iter(items), sluice.testing.message())
            self.assertEqual(reply.json_items(), items)
        self.assertEqual(reply.json(), items)
        self.assertRaises(json.JSONDecodeError, sluice.testing.message("{}{}").json)
        self.assertRaises(json.JSONDecodeError, sluice.testing.message("{}{").json_items)


class ArgumentTest(unittest.TestCase):
    def test_errors_say_what_to_do(self):
        with unittest.mock.patch.dict(os.environ, clear=True):
            self.assertRaisesRegex(sluice.Error, "sluice dev --env", sluice.sync.Agent)
        for kind in sluice.Agent, sluice.sync.Agent:
            self.assertRaisesRegex(sluice.Error, "routers=", kind, "router.invalid:7600")
            self.assertRaisesRegex(TypeError, "not both", kind, "ws://a.invalid", routers="b.invalid")
            self.assertRaisesRegex(TypeError, "mean 'routers'", kind, url="ws://a.invalid")
            self.assertRaisesRegex(TypeError, "keyword", kind, {"name": "a"})
            self.assertRaisesRegex(sluice.Error, "max_waiting", kind, max_waiting=-1)
            self.assertRaisesRegex(TypeError, "True or False", kind, compress_encrypted="false")
        self.assertRaisesRegex(ValueError, "parallel", sluice.Agent().serve, print, parallel=0)


class AgentTest(WithRouter, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.asker, self.server = await self.agent("asker", sluice.connect), await self.agent("server", sluice.connect)
        self.go_on = threading.Event()

    async def asyncTearDown(self):
        self.go_on.set()
        await self.asker.close()
        await self.server.close()

    async def test_compress_encrypted_reaches_the_library_with_its_threshold(self):
        with self.assertRaisesRegex(sluice.Error, "'compress-encrypted' needs a threshold"):
            await self.agent("other", sluice.connect, compress_encrypted=True)
        plaintext_only = _native.lib.SLUICE_COMPRESS_PLAINTEXT_ONLY
        cases = [({"compress": 4096, "compress_encrypted": True}, _native.lib.SLUICE_COMPRESS_ENCRYPTED + 4096),
                 ({"compress": 4096, "compress_encrypted": False}, plaintext_only + 4096),
                 ({"compress_encrypted": False}, plaintext_only), ({"compress_encrypted": None}, 0),
                 ({"compress": _native.lib.SLUICE_COMPRESS_ENCRYPTED + 4096}, (16 << 20) + 1),
                 ({"compress": 4096}, 4096)]
        for options, field in cases:
            with unittest.mock.patch.object(_native, "_call", wraps=_native._call) as call:
                await (await self.agent("other", sluice.connect, **options)).close()
            self.assertEqual(call.call_args_list[0].args[1].compress, field)

    async def occupy_a_thread(self):
        """Returns the stream of a request whose handler runs until `go_on` is set."""
        @self.server.serve("work", parallel=1, thread=True)
        def work(message):
            yield message
            self.go_on.wait(60)

        await self.server.ready()
        stream = self.asker.stream("@work", "begun", wait=60)
        await anext(stream)
        return stream

    async def test_threads_run_concurrently_and_stream_both_ways(self):
        all_running = threading.Barrier(3)

        @self.server.serve(parallel=3, parts=True, thread=True)
        def upper(message):
            thread = threading.get_ident()
            all_running.wait(60)
            for part in message:
                yield part.text.upper()
                self.assertEqual(threading.get_ident(), thread)

        replies = await asyncio.gather(*(self.asker.request(SERVER, iter("abc")) for _ in range(3)))
        self.assertEqual([reply.text for reply in replies], ["ABC"] * 3)

    async def test_a_cancelled_thread_keeps_its_slot(self):
        await (await self.occupy_a_thread()).aclose()
        with self.assertRaises(sluice.Error) as caught:
            await self.asker.request("@work", timeout=1)
        self.assertNotEqual(caught.exception.delivered, "yes")
        self.go_on.set()
        self.assertEqual((await self.asker.request("@work", "next", timeout=60)).text, "next")

    async def test_cancellation_closes_a_generator_in_its_thread(self):
        @self.server.serve(thread=True)
        def endless(_):
            try:
                while True:
                    yield bytes(100000)
            finally:
                self.go_on.set()

        stream = self.asker.stream(SERVER)
        await anext(stream)
        await stream.aclose()
        self.assertTrue(await asyncio.to_thread(self.go_on.wait, 60))

    async def test_a_thread_does_not_outlast_the_timeout_of_close(self):
        stream = await self.occupy_a_thread()
        with self.assertLogs("sluice"):
            await self.server.close(0)
        with self.assertRaises(sluice.Error):
            await anext(stream)

    async def test_an_interrupted_agent_says_that_it_is_draining(self):
        stream = await self.occupy_a_thread()
        with self.assertLogs("sluice") as logs, self.assertRaises(asyncio.CancelledError):
            async with self.server:
                self.go_on.set()
                raise asyncio.CancelledError
        self.assertIn("draining: waiting for 1 running handler", logs.output[0])
        self.assertEqual([part async for part in stream], [])

    async def test_a_blocking_handler_is_named_once(self):
        def convert(_):
            time.sleep(0.11)

        def pages(_):
            yield "first"
            time.sleep(0.11)

        for handler in convert, pages:
            self.server.serve(handler)
            with self.assertLogs("sluice") as logs:
                for _ in range(2):
                    await self.asker.request(SERVER)
            [warning] = logs.output
            self.assertRegex(warning, f"{handler.__name__} blocked.*thread=True")

    async def test_invalid_destinations_do_not_reach_the_library(self):
        for to, conversation in (None, None), (SERVER + "\0x", None), (SERVER, -1):
            self.assertRaisesRegex(sluice.Error, "must be", self.asker.post, to, conversation=conversation)
            with self.assertRaisesRegex(sluice.Error, "must be"):
                await self.asker.request(to, conversation=conversation)


class InterruptTest(WithRouter, unittest.TestCase):
    def test_ctrl_c_cancels_a_call_that_has_just_begun(self):
        begun, cancelled = threading.Semaphore(0), threading.Semaphore(0)

        def interrupt(frame, event, _):
            if (event, frame.f_code.co_name) == ("return", "submit") and begun.acquire(timeout=60):
                raise KeyboardInterrupt

        with self.sync_agent("server") as server, self.sync_agent("asker") as asker:
            @server.serve
            def wait(message):
                begun.release()
                while not message.cancelled:
                    time.sleep(0.01)
                cancelled.release()

            threading.Thread(target=server.run).start()
            for call in asker.request, lambda to: next(asker.stream(to)):
                sys.setprofile(interrupt)  # The exception removes the profiler.
                self.assertRaises(KeyboardInterrupt, call, SERVER)
                self.assertTrue(cancelled.acquire(timeout=20))


class GeventTest(WithRouter, unittest.TestCase):
    def test_calls_overlap_and_keep_their_errors(self):
        output = subprocess.check_output([sys.executable, "-B", "-c", UNDER_GEVENT, self.address], text=True,
                                         cwd=f"{SOURCE}/include/sdk/python", timeout=100)
        self.assertEqual(output, "{(409, 400)}\n")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
