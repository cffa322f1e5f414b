"""The Python package over the toy router: python_test.py SOURCE BUILD."""

import asyncio
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import unittest.mock

SOURCE, BUILD = sys.argv[1:3]
os.environ.setdefault("SLUICE_AGENT_LIBRARY", os.path.abspath(f"{BUILD}/include/sdk/core/libsluice-agent.so.0"))
sys.path.insert(0, f"{SOURCE}/include/sdk/python")
import sluice  # noqa: E402  pylint: disable=wrong-import-position
import sluice._native  # noqa: E402  pylint: disable=wrong-import-position


async def ask(asker, capability, payload=b""):
    """Asks again while no router knows the capability, which takes a moment on a busy machine."""
    for _ in range(10):  # each takes two seconds
        try:
            return await asker.request(capability, payload)
        except sluice.Error as error:
            if error.reason != "unreachable":
                raise
    raise TimeoutError(f"no router knows {capability}")


class SlowLibrary:
    """The C library, of which one function returns when it is told to."""

    def __init__(self, slow):
        self._lib = sluice._native.lib  # pylint: disable=protected-access
        self._slow = slow
        self.begun = threading.Event()
        self.may_return = threading.Event()
        self.closed = threading.Event()

    def __getattr__(self, name):
        function = getattr(self._lib, name)
        return self._wait(function) if name == self._slow else function

    def _wait(self, function):
        def call(*arguments):
            result = function(*arguments)
            self.begun.set()
            self.may_return.wait(30)
            return result
        return call

    def sluice_close(self, agent):
        self._lib.sluice_close(agent)
        self.closed.set()

    def instead(self):
        return unittest.mock.patch.object(sluice._native, "lib", self)  # pylint: disable=protected-access


class AgentTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.router = subprocess.Popen([f"{BUILD}/tests/unit/include/sdk/toy-router"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.address = self.router.stdout.readline().strip()

    def tearDown(self):
        self.router.communicate()

    def sync_agent(self, name):
        return sluice.sync.Agent(name=f"python/test/{name}/1", tenant=1, routers=self.address)

    def agent(self, name):
        return sluice.Agent(name=f"python/test/{name}/1", tenant=1, routers=self.address)

    def test_a_conversation_has_the_same_key_as_in_other_languages(self):
        self.assertEqual(sluice._native.hash_of("order-1000"), 0x3eea954bd040ef8f)
        self.assertEqual(sluice._native.hash_of(7), 7)

    def test_the_library_uses_the_routers_of_the_environment_before_its_gateway(self):
        with unittest.mock.patch.dict(os.environ, SLUICE_ROUTERS=self.address, SLUICE_URL="http://127.0.0.1:0"), \
                sluice.sync.Agent(name="python/test/direct/1", tenant=1) as agent:
            self.assertIn("resent", agent.counters())  # a client of a gateway has no such counter

    async def test_an_agent_knows_its_name_and_id(self):
        async with self.agent("server") as server:
            server.serve("who")(lambda message: message.sender)
            await server.ready()
            with self.sync_agent("asker") as asker:
                reply = await asyncio.to_thread(asker.request, "@who")
                self.assertEqual((server.name, asker.name), ("python/test/server/1", "python/test/asker/1"))
                self.assertEqual((server.id, asker.id), (reply.sender, reply.text))
                server.name = asker.id = "mine"  # as programs for earlier releases may do
                self.assertEqual((server.name, asker.id), ("mine", "mine"))

    def test_the_package_does_without_what_release_0_3_0_lacks(self):
        newer = "allow|caller_of|error_text|fail|is_cancelled|name|post_call|registered|traceparent"
        with open(f"{SOURCE}/include/sluice/agent.h", encoding="utf-8") as header:
            text = re.sub(rf"SLUICE_API [^;(]*sluice_({newer})\([^;]*;", "", header.read())
        program = f"""if True:
            import asyncio, sluice
            async def main():
                one, other = (sluice.Agent(name=f"a/b/c/{{n}}", tenant=1, routers="{self.address}") for n in "12")
                async with one, other:
                    other.serve(lambda message: message.json() + [message.traceparent, message.caller])
                    print((await one.request(other.name, [1], traceparent="00-{'1' * 32}-{'2' * 16}-01")).text)
                    print(*await asyncio.gather(one.request(other.name, "7"), return_exceptions=True))
                    other.serve("pay", callers=["**"])(print)
            asyncio.run(main())"""
        with tempfile.NamedTemporaryFile("w", encoding="utf-8") as older:
            print(text, file=older, flush=True)
            done = subprocess.run([sys.executable, "-Bc", program], cwd=sys.path[0], capture_output=True, text=True,
                                  env=os.environ | {"SLUICE_AGENT_HEADER": older.name}, timeout=30, check=False)
        self.assertRegex(done.stdout, r"^\[1,null,null\]\n.*unsupported operand", done.stderr)
        self.assertIn("older than release 0.4.0, and does not support callers", done.stderr)

    async def test_a_record_reaches_those_who_want_it(self):
        async with self.agent("billing") as billing, self.agent("shop") as shop:
            got = asyncio.Queue()
            billing.serve()(lambda message: got.put_nowait(bytes(message)))
            await billing.want("order.customer=4711", "order.paid=true")
            record = {"order": {"paid": True}}
            affected = await shop.affected(record)
            self.assertEqual((len(affected.agents), affected.failed, affected.silent_routers), (1, {}, ["far"]))
            self.assertEqual(await shop.publish(record), affected)
            self.assertEqual(await got.get(), b'{"order":{"paid":true}}')
            with self.sync_agent("plain") as plain:
                plain.want("order.paid=true")
                self.assertEqual(len(plain.affected(record).agents), 2)
                plain.unwant("order.paid=true")
                self.assertEqual(plain.publish(record, "paid"), affected)
            self.assertEqual(await got.get(), b"paid")
            await billing.unwant("order.paid=true")
            self.assertEqual((await shop.publish(record)).agents, [])

    async def test_subscriptions_change_in_the_order_of_the_calls(self):
        async with self.agent("reloads") as agent:
            for n in range(20):
                changes = [agent.unwant, agent.want] if n % 2 else [agent.want, agent.unwant]
                await asyncio.gather(*(change(f"user={n}") for change in changes * 3))
                self.assertEqual(len((await agent.affected({"user": n})).agents), n % 2)

    async def test_numbers_out_of_range_are_invalid(self):
        async with self.agent("asker") as asker:
            for option in "type", "priority", "lifetime":
                with self.assertRaisesRegex(sluice.Error, option):
                    asker.post("@a", **{option: -1})

    async def test_bad_selectors_and_lost_recipients_are_named(self):
        async with self.agent("gone") as gone:
            with self.assertRaisesRegex(sluice.Error, "selector 'nothing'"):
                await gone.want("nothing")
            with self.assertRaisesRegex(TypeError, "selectors must be strings"):
                await gone.want(["a=1"])
            await gone.want("a=1")
        async with self.agent("shop") as shop:
            publishing = asyncio.create_task(shop.publish({"a": 1}, timeout=0.5))
            await asyncio.sleep(0)
        [error] = (await publishing).failed.values()  # closing has waited for it
        self.assertEqual(error.delivered, "no")

    def test_ctrl_c_ends_a_call_without_a_time_limit(self):
        done = threading.Event()
        with self.sync_agent("server") as server, self.sync_agent("asker") as asker:
            server.serve(lambda _: done.wait(30), parts=True)
            thread = threading.Thread(target=server.run)
            thread.start()
            signal.signal(signal.SIGALRM, signal.default_int_handler)

            def parts():  # which the server does not read
                while not done.is_set():
                    yield bytes(256 << 10)

            for payload in b"x", parts():
                signal.setitimer(signal.ITIMER_REAL, 1)
                begun = time.monotonic()
                with self.assertRaises(KeyboardInterrupt):
                    asker.request("python/test/server/1", payload)
                self.assertLess(time.monotonic() - begun, 10)
            done.set()
            server.stop()
            thread.join()

    async def test_requests_and_errors(self):
        async with self.agent("server") as server, self.agent("asker") as asker:
            @server.serve("upper")
            async def upper(message):
                return message.text.upper()

            @server.serve
            def direct(message):
                return {"got": message.json()}

            @server.serve("broken")
            async def broken(_):
                raise ValueError("no dictionary")

            @server.serve("translate")
            async def translate(message):
                return {"Good morning": "Bonjour"}[message.text]

            self.assertEqual((await ask(asker, "@upper", "hello")).text, "HELLO")
            self.assertEqual((await asker.request("python/test/server/1", [1, "two"])).json(), {"got": [1, "two"]})
            large = os.urandom(3_000_000).hex()
            self.assertEqual((await asker.request("@upper", large)).text, large.upper())
            with self.assertLogs("sluice") as logs, self.assertRaises(sluice.Error) as caught:
                await ask(asker, "@broken")
            self.assertIn("ValueError: no dictionary", logs.output[0])
            self.assertEqual((str(caught.exception), caught.exception.reason, caught.exception.delivered),
                             ("no dictionary", "refused", "yes"))
            with self.assertLogs("sluice"), self.assertRaisesRegex(sluice.Error, "^KeyError: 'Good night'$"):
                await ask(asker, "@translate", "Good night")

    async def test_a_cancelled_task_cancels_the_handler(self):
        begun, cancelled = asyncio.Event(), asyncio.Event()
        async with self.agent("server") as server, self.agent("asker") as asker:
            @server.serve()
            async def sleep(_):
                begun.set()
                try:
                    await asyncio.sleep(60)
                except asyncio.CancelledError:
                    cancelled.set()
                    raise

            request = asyncio.create_task(asker.request("python/test/server/1"))
            await asyncio.wait_for(begun.wait(), 20)
            request.cancel()
            await asyncio.wait_for(cancelled.wait(), 20)

    async def test_messages_in_parts(self):
        async with self.agent("server") as server, self.agent("asker") as asker:
            @server.serve("upper", parts=True)
            async def upper(message):
                async for part in message:
                    yield part.text.upper()

            @server.serve("size", parts=True)
            async def size(message):
                return {"size": sum([len(part) async for part in message])}

            @server.serve("whole")
            def whole(message):
                return message.text

            await ask(asker, "@whole")
            await ask(asker, "@size")
            heard = asyncio.Event()

            async def words():
                yield "one"
                await heard.wait()  # the answer to it
                yield "two"

            parts = []
            async for part in asker.stream("@upper", words()):
                parts.append(part.text)
                heard.set()
            self.assertEqual(parts, ["ONE", "TWO"])
            self.assertEqual((await asker.request("@whole", iter(["a", "b", "c"]))).text, "abc")
            with tempfile.TemporaryFile() as file:
                file.write(bytes(20 << 20))
                file.seek(0)
                self.assertEqual((await asker.request("@size", file)).json(), {"size": 20 << 20})
                file.seek(0)
                await asker.send("@size", file)
            read, write = os.pipe()
            with open(read, "rb") as pipe:
                os.write(write, b"live")
                parts = asker.stream("@upper", pipe)
                self.assertEqual((await anext(parts)).text, "LIVE")
                os.close(write)
                self.assertEqual([part.text async for part in parts], [])

            def broken():
                yield "one"
                raise KeyError("no more")
            with self.assertRaises(KeyError):
                await asker.request("@size", broken())

    async def test_parts(self):
        async with self.agent("server") as server, self.agent("asker") as asker:
            @server.serve("count")
            async def count(message):
                for number in range(int(message.text)):
                    yield str(number)

            await ask(asker, "@count", "0")
            parts = [part.text async for part in asker.stream("@count", "300")]
            self.assertEqual(parts, [str(number) for number in range(300)])
            async for part in asker.stream("@count", "100000"):
                self.assertEqual(part.text, "0")
                break

    async def test_a_slow_reader_slows_the_writer(self):
        all_written = asyncio.Event()
        async with self.agent("server") as server, self.agent("asker") as asker:
            @server.serve()
            async def count(_):
                for number in range(1000):
                    yield str(number)
                all_written.set()

            parts = asker.stream("python/test/server/1")
            self.assertEqual((await anext(parts)).text, "0")
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(all_written.wait(), 0.5)
            self.assertEqual([part.text async for part in parts], [str(number) for number in range(1, 1000)])

    async def test_closing_fails_open_calls_and_lets_handlers_send(self):
        got = asyncio.Queue()
        async with self.agent("server") as server, self.agent("asker") as asker, self.agent("log") as log:
            log.serve()(lambda message: got.put_nowait(message.text))

            @server.serve()
            async def work(_):
                try:
                    yield "begun"
                    await asyncio.sleep(60)
                finally:
                    await server.send("python/test/log/1", "interrupted")

            async def read(stream):
                return [part.text async for part in stream]

            parts = asker.stream("python/test/server/1")
            self.assertEqual((await anext(parts)).text, "begun")
            reading = asyncio.create_task(read(parts))
            request = asyncio.create_task(asker.request("python/test/log/2", timeout=30))
            await asyncio.sleep(0)
            await asker.close()
            for call in reading, request:
                with self.assertRaises(sluice.Error) as caught:
                    await call
                self.assertEqual(caught.exception.reason, "closed")
            self.assertEqual(await asyncio.wait_for(got.get(), 20), "interrupted")

    async def test_a_handler_that_yields_gets_messages_without_reply(self):
        got = asyncio.Queue()
        async with self.agent("server") as server, self.agent("asker") as asker:
            @server.serve()
            async def note(message):
                yield "first"
                got.put_nowait(message.text)

            await asker.send("python/test/server/1", "event")
            self.assertEqual(await asyncio.wait_for(got.get(), 20), "event")

    async def test_without_asyncio(self):
        names = {"tenant": 1, "routers": self.address}

        def ask():
            with sluice.sync.Agent(name="python/test/server/1", **names) as server:
                server.serve("twice")(lambda message: message.text * 2)
                thread = threading.Thread(target=server.run)
                thread.start()
                with sluice.sync.Agent(name="python/test/asker/1", **names) as asker:
                    reply = asker.request("@twice", "ab", timeout=5).text
                server.stop()
                thread.join()
                return reply

        self.assertEqual(await asyncio.to_thread(ask), "abab")

    async def test_without_asyncio_a_handler_may_return_anything(self):
        names = {"tenant": 1, "routers": self.address}

        def ask():
            with sluice.sync.Agent(name="python/test/server/1", **names) as server:
                server.serve()(lambda message: object() if message.text == "odd" else "even")
                thread = threading.Thread(target=server.run)
                thread.start()
                with sluice.sync.Agent(name="python/test/asker/1", **names) as asker:
                    with self.assertRaisesRegex(sluice.Error, "not JSON serializable"):
                        asker.request("python/test/server/1", "odd", timeout=5)
                    reply = asker.request("python/test/server/1", "", timeout=5).data
            thread.join()  # closing has ended it
            return reply

        self.assertEqual(bytes(await asyncio.to_thread(ask)), b"even")  # after its message and agent are gone

    async def test_without_asyncio_stopping_ends_a_handler_that_waits_for_a_part(self):
        names = {"tenant": 1, "routers": self.address}
        begun = threading.Event()

        def ask():
            with sluice.sync.Agent(name="python/test/server/1", **names) as server:
                @server.serve(parts=True)
                def size(message):
                    begun.set()
                    return sum(len(part) for part in message)

                thread = threading.Thread(target=server.run)
                thread.start()

                def parts():
                    yield "one"
                    begun.wait(20)
                    server.stop()
                    thread.join(20)

                with sluice.sync.Agent(name="python/test/asker/1", **names) as asker:
                    with self.assertRaisesRegex(sluice.Error, "the agent was closed"):
                        asker.request("python/test/server/1", parts(), timeout=30)
                return thread.is_alive()

        self.assertFalse(await asyncio.to_thread(ask))

    async def test_messages_without_reply(self):
        got = asyncio.Queue()
        async with self.agent("server") as server, self.agent("asker") as asker:
            server.serve()(lambda message: got.put_nowait(message.text))
            await asker.send("python/test/server/1", "event")
            asker.post("python/test/server/1", "tick")
            self.assertEqual([await got.get(), await got.get()], ["event", "tick"])

    async def test_handlers_given_before_the_agent_is_open(self):
        server = self.agent("server")
        server.serve("early")(lambda message: "yes")
        with self.assertRaisesRegex(RuntimeError, "use 'async with'"):
            server.post("python/test/asker/1", "tick")
        async with server, self.agent("asker") as asker:
            self.assertEqual((await ask(asker, "@early")).text, "yes")

    async def test_a_failing_handler_of_a_message_without_reply(self):
        errors = asyncio.Queue()
        asyncio.get_running_loop().set_exception_handler(lambda _, context: errors.put_nowait(context["exception"]))
        async with self.agent("server") as server, self.agent("asker") as asker:
            server.serve()(lambda message: message.json())
            await asker.send("python/test/server/1", "no JSON")
            self.assertIsInstance(await asyncio.wait_for(errors.get(), 20), ValueError)

    async def test_closing_waits_for_a_capability_on_its_way(self):
        slow = SlowLibrary("sluice_serve")
        with slow.instead():
            async with self.agent("server") as server:
                server.serve("late")(lambda message: "")
                closing = asyncio.create_task(server.close())
                done, _ = await asyncio.wait({closing}, timeout=0.3)
                slow.may_return.set()
                await closing
        self.assertFalse(done)

    async def serve_and_close(self):
        async with self.agent("server") as server:
            server.serve("late")(lambda message: "")

    async def test_cancelling_gives_up_the_registration(self):
        for function, waits in ("sluice_open", self.agent("server").__aenter__), ("sluice_serve", self.serve_and_close):
            slow = SlowLibrary(function)
            with self.subTest(function), slow.instead():
                task = asyncio.create_task(waits())
                self.assertTrue(await asyncio.to_thread(slow.begun.wait, 20))
                task.cancel()
                with self.assertRaises(asyncio.CancelledError):
                    await task
                self.assertFalse(slow.closed.is_set())
                slow.may_return.set()
                self.assertTrue(await asyncio.to_thread(slow.closed.wait, 20))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
