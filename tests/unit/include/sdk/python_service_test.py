"""Services in Python over the toy router: their end, their limits, and the borders of process and event loop.

python_service_test.py SOURCE BUILD"""

import asyncio
import concurrent.futures
import copy
import os
import pickle
import queue
import re
import resource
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

SERVER = "python/test/server/1"


async def reaches(agent, counter, value):
    async with asyncio.timeout(20):
        while agent.counters()[counter] < value:
            await asyncio.sleep(0.002)


class WithRouter:
    def setUp(self):
        self.router = subprocess.Popen([f"{BUILD}/tests/unit/include/sdk/toy-router"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.address = self.router.stdout.readline().strip()

    def tearDown(self):
        self.router.communicate()

    def agent(self, name, kind=sluice.Agent, **options):
        return kind(name=f"python/test/{name}/1", tenant=1, routers=self.address, **options)

    def sync_agent(self, name, **options):
        return self.agent(name, sluice.sync.Agent, **options)

    def echo_server(self):
        server = self.enterContext(self.sync_agent("server"))
        server.serve(lambda message: message.text)
        threading.Thread(target=server.run).start()
        return server


class AsyncTest(WithRouter, unittest.IsolatedAsyncioTestCase):
    async def test_the_end_of_async_with_finishes_the_work_with_its_own_calls(self):
        noted = []
        async with self.agent("asker") as asker:
            asker.serve(lambda message: noted.append(message.text))
            async with self.agent("server") as server:
                @server.serve(parallel=2)
                async def work(message):
                    await asyncio.sleep(0.05)
                    await server.request("python/test/asker/1", message.text)
                    return "done"

                calls = asyncio.gather(*(call(SERVER, str(n), batch=True)
                                         for n, call in enumerate([asker.request, asker.send] * 3)))
                await reaches(server, "received", 6)
                last = asyncio.create_task(server.send("python/test/asker/1", "6"))
            await last
            self.assertEqual([reply and reply.text for reply in await calls], ["done", None] * 3)
        self.assertEqual(sorted(noted), list("0123456"))

    async def test_after_the_limit_handlers_are_cancelled_and_logged(self):
        told = []
        async with self.agent("asker") as asker:
            asker.serve(lambda _: None)
            with self.assertLogs("sluice") as logs:
                async with self.agent("server", close_timeout_ms=100) as server:
                    @server.serve
                    async def hang(message):
                        try:
                            await asyncio.sleep(60)
                        finally:
                            await server.send("python/test/asker/1", "interrupted")
                            told.append(message.wants_reply)

                    request = asyncio.create_task(asker.request(SERVER))
                    await asker.send(SERVER)
                    await reaches(server, "received", 2)
            with self.assertRaisesRegex(sluice.Error, "closed before it answered"):
                await request
        self.assertEqual(sorted(told), [False, True])
        self.assertIn("requests left unanswered at shutdown: 1", logs.output[0])
        self.assertIn("handlers cancelled at shutdown", logs.output[1])

    async def test_a_handler_may_close_its_agent(self):
        async with self.agent("asker") as asker, self.agent("server") as server:
            @server.serve
            async def quit_(_):
                await server.close()
                return "bye"

            running = asyncio.create_task(server.run())
            self.assertEqual((await asker.request(SERVER, timeout=10)).text, "bye")
            await asyncio.wait_for(running, 10)

    async def test_a_handler_may_close_its_agent_in_another_task(self):
        async with self.agent("asker") as asker, self.agent("server") as server:
            @server.serve
            async def quit_(_):
                await asyncio.create_task(server.close())
                return "bye"

            self.assertEqual((await asker.request(SERVER, timeout=10)).text, "bye")

    async def test_closing_goes_on_if_one_caller_is_cancelled(self):
        go_on = asyncio.Event()
        async with self.agent("asker") as asker, self.agent("server") as server:
            @server.serve
            async def work(_):
                await go_on.wait()
                return "done"

            request = asyncio.create_task(asker.request(SERVER, timeout=10))
            await reaches(server, "received", 1)
            patient = asyncio.create_task(server.close())
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(server.close(), 0.05)
            go_on.set()
            self.assertEqual((await request).text, "done")
            await patient

    async def test_a_timeout_cuts_closing_short(self):
        async with self.agent("asker") as asker, self.agent("server", close_timeout_ms=600_000) as server:
            @server.serve
            async def hang(_):
                await asyncio.sleep(600)

            request = asyncio.create_task(asker.request(SERVER))
            await reaches(server, "received", 1)
            running, patient = asyncio.create_task(server.run()), asyncio.create_task(server.close())
            await asyncio.sleep(0)
            with self.assertLogs("sluice"):
                await asyncio.wait_for(asyncio.gather(server.close(timeout=0), patient, running), 30)
            with self.assertRaisesRegex(sluice.Error, "the handler was cancelled"):
                await request

    async def test_no_handler_starts_after_the_timeout_of_close(self):
        for method in "send", "request":
            with self.subTest(method):
                started = []
                async with self.agent("asker") as asker, self.agent("server", close_timeout_ms=600_000) as server:
                    @server.serve(parallel=2)
                    async def hang(message):
                        started.append(message.text)
                        try:
                            await asyncio.sleep(600)
                        finally:
                            if message.text == started[0]:  # Meanwhile, the other handler frees its slot.
                                await server.request("python/test/asker/1")

                    asker.serve(lambda _: None)
                    calls = asyncio.gather(*(getattr(asker, method)(SERVER, str(n)) for n in range(9)),
                                           return_exceptions=True)
                    await reaches(server, "received", 9)
                    while len(started) < 2:
                        await asyncio.sleep(0)
                    with self.assertLogs("sluice"):
                        await server.close(timeout=0)
                    await asyncio.wait_for(calls, 30)
                self.assertEqual(len(started), 2)

    async def test_a_timeout_does_not_interrupt_the_clean_up_of_a_handler(self):
        for strict, own_s, call_s in (True, 1.5, 0), (False, 0, 2.5):
            async with self.agent("asker") as asker, self.agent("server", close_timeout_ms=600_000) as server:
                begun, reported = asyncio.Event(), []

                @asker.serve
                async def save(_):
                    return await asyncio.sleep(call_s, "saved")

                @server.serve
                async def hang(_):
                    try:
                        begun.set()
                        await asyncio.sleep(600)
                    finally:
                        await asyncio.sleep(own_s)
                        reported.append((await server.request("python/test/asker/1")).text)

                await asyncio.gather(asker.send(SERVER), begun.wait())
                with self.assertLogs("sluice"):
                    await server.close(timeout=0, strict=strict)
            self.assertEqual(reported, ["saved"], strict)

    async def test_a_strict_timeout_also_ends_the_waits_for_a_silent_network(self):
        async with self.agent("asker") as asker, self.agent("server", close_timeout_ms=600_000,
                                                            accept_timeout_ms=600_000) as server:
            @server.serve
            async def hang(_):
                try:
                    await asyncio.sleep(600)
                finally:
                    await server.send("python/test/asker/1", "never confirmed", silence=600)

            asker.serve(lambda _: None)
            await asker.want("topic=news")
            await asyncio.gather(asker.send(SERVER), server.publish({"topic": "news"}), reaches(server, "received", 1))
            self.router.send_signal(signal.SIGSTOP)
            try:
                os.waitid(os.P_PID, self.router.pid, os.WSTOPPED)
                others = asyncio.gather(server.publish({"topic": "news"}), server.flush(), return_exceptions=True)
                with self.assertLogs("sluice"):
                    await asyncio.wait_for(server.close(timeout=0, strict=True), 8)
                await asyncio.wait_for(others, 8)
            finally:
                self.router.send_signal(signal.SIGCONT)

    async def test_calls_beyond_max_memory_share_their_payload_and_release_it(self):
        document, changing = os.urandom(100_000), bytearray(100_000)
        async with self.agent("asker", max_memory=250_000) as asker, self.agent("server") as server:
            go_on = asyncio.Event()

            @server.serve(parallel=1)
            async def compare(message):
                await go_on.wait()
                return str(bytes(message.data) in (document, bytes(100_000)))

            calls = [asyncio.create_task(asker.request(SERVER, data, 30)) for data in [document] * 20 + [changing]]
            await reaches(asker, "sent", 21)
            changing[:] = b"changed"
            calls.pop(0).cancel()
            go_on.set()
            self.assertEqual([reply.text for reply in await asyncio.gather(*calls)], ["True"] * 20)
            self.assertEqual([part.text async for part in asker.stream(SERVER, document)], ["True"])
            self.assertEqual(asker._agent._lent, {})

    async def test_handlers_that_an_open_agent_adds_share_their_registrations(self):
        async with self.agent("asker") as asker, self.agent("server") as server:
            link, declared = server._agent, threading.Event()

            def slowly(names, serve_all=link.serve_all):
                declared.wait()
                return serve_all(names)

            with unittest.mock.patch.object(link, "serve_all", side_effect=slowly) as registration:
                for number in range(30):
                    server.serve(f"plugin/{number}")(lambda message: message.capability)
                declared.set()
                await server.ready()
            self.assertLessEqual(registration.call_count, 2)
            for name in "plugin/0", "plugin/29":
                self.assertEqual((await asker.request("@" + name, timeout=10)).text, name)

    async def test_messages_count_until_their_handlers_end_even_if_they_are_kept(self):
        kept, go_on = [], asyncio.Event()
        async with self.agent("asker") as asker, self.agent("server", max_waiting=2) as server:
            @server.serve
            async def keep(message):
                kept.append(message)
                await go_on.wait()

            sending = asyncio.gather(*(asker.send(SERVER, timeout=20) for _ in range(5)))
            await reaches(server, "refused_full", 6)
            self.assertEqual(len(kept), 2)
            go_on.set()
            await sending
        self.assertEqual(len(kept), 5)

    async def test_dropped_datagrams_are_counted_and_logged(self):
        async with self.agent("asker") as asker:
            with self.assertLogs("sluice") as logs:
                async with self.agent("server", max_waiting=3) as server:
                    go_on = asyncio.Event()
                    server.serve(lambda _: go_on.wait())
                    for _ in range(10):
                        asker.post(SERVER)
                    await reaches(server, "dropped_full", 7)
                    go_on.set()
        self.assertEqual(sum(int(line.rpartition(" ")[2]) for line in logs.output), 7)

    async def test_another_running_loop_is_refused_before_anything_is_sent(self):
        async with self.agent("asker") as asker:
            async def stream():
                return [part async for part in asker.stream(SERVER)]

            for use in lambda: asker.request(SERVER), stream, asker.run, asker.close:
                with self.assertRaisesRegex(RuntimeError, "another event loop"):
                    await asyncio.to_thread(asyncio.run, use())
            self.assertEqual(asker.counters()["sent"], 0)


class SyncTest(WithRouter, unittest.TestCase):
    def test_closing_finishes_the_work_after_an_exception_has_ended_run(self):
        handled = []
        with self.sync_agent("asker") as asker, self.assertRaises(KeyboardInterrupt):
            with self.sync_agent("server") as server:
                @server.serve
                def work(message):
                    handled.append(message.text)
                    if len(handled) == 1:
                        raise KeyboardInterrupt

                asker.send_many(SERVER, map(str, range(600)))
                server.run()
        self.assertEqual(sorted(map(int, handled)), list(range(600)))

    def test_an_exit_in_an_asyncio_handler_refuses_the_request(self):
        async def serve(kind):
            async with self.agent("server") as server:
                @server.serve
                async def leave(_):
                    raise kind

                requests.append(threads.submit(asker.request, SERVER, timeout=10))
                await server.run()

        requests = []
        with self.sync_agent("asker") as asker, concurrent.futures.ThreadPoolExecutor(1) as threads:
            for kind in SystemExit, KeyboardInterrupt:
                with self.assertRaises(kind):
                    asyncio.run(serve(kind))
                with self.assertRaisesRegex(sluice.Error, "the handler was interrupted"):
                    requests.pop().result()

    def test_parallel_handlers_have_threads_and_their_requests_end_with_their_own(self):
        both, seen = threading.Barrier(3), queue.Queue()
        with self.sync_agent("asker") as asker, self.sync_agent("server") as server, self.sync_agent("last") as last:
            @last.serve(parallel=2)
            def inner(message):
                seen.put((message.priority, message.time_left is not None))
                both.wait(30)
                while not message.cancelled:
                    time.sleep(0.002)
                seen.put("cancelled")

            @server.serve(parallel=2)
            def outer(message):
                yield "begun"
                caller = {"own": server, "other": asker}[message.text]
                for _ in range(2):
                    try:
                        caller.request("python/test/last/1")
                    except sluice.Error as error:
                        seen.put(error.reason)

            for agent in server, last:
                threading.Thread(target=agent.run).start()
            streams = [asker.stream(SERVER, who, 60, priority=5) for who in ("own", "other")]
            self.assertEqual([next(stream).text for stream in streams], ["begun"] * 2)
            both.wait(30)
            streams.clear()
            self.assertEqual([seen.get(timeout=30) for _ in range(8)], [(5, True)] * 2 + ["cancelled"] * 6)

    def test_all_members_are_named_with_their_whole_errors(self):
        def fail(_):
            yield "before"
            raise sluice.HandlerError(409, "x" * 400)

        with self.sync_agent("asker") as asker, self.sync_agent("server") as server:
            server.serve("fail")(fail)
            threading.Thread(target=server.run).start()
            for to, code, members in ("@fail", 409, {}), ("*fail", 0, {server.id: "x" * 400}):
                stream = asker.stream(to, timeout=30 if code else 2)
                self.assertEqual(next(stream).text, "before")
                with self.assertRaisesRegex(sluice.Error, "x{400}$") as caught:
                    next(stream)
                self.assertEqual((caught.exception.code, caught.exception.members), (code, members))
            server.serve("well")(lambda _: iter("ab"))
            self.assertEqual([part.text for part in asker.stream("*well", timeout=2)], ["a", "b"])

            async def first():
                async with sluice.Agent(name="a/b/c/first", tenant=1, routers=self.address) as agent:
                    return (await agent.request("*well")).text
            self.assertEqual(asyncio.run(first()), "ab")

    def test_closing_with_a_timeout_leaves_a_hanging_handler_behind(self):
        begun, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)
        server = self.sync_agent("server", close_timeout_ms=600_000)
        server.serve(parallel=1)(lambda _: begun.set() or released.wait() and None)
        threading.Thread(target=server.run, daemon=True).start()
        with self.sync_agent("asker") as asker, concurrent.futures.ThreadPoolExecutor() as pool:
            request = pool.submit(asker.request, SERVER)
            self.assertTrue(begun.wait(20))
            with self.assertLogs("sluice") as logs:
                server.close(timeout=0.05)
            self.assertIn("handlers abandoned at shutdown: 1", logs.output[0])
            with self.assertRaisesRegex(sluice.Error, "closed before it answered"):
                request.result(20)
            asker.close(timeout=600)
            self.assertFalse(asker.registered)

    def test_closing_with_a_timeout_counts_a_handler_in_the_thread_of_run(self):
        begun, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)
        server = self.sync_agent("server", close_timeout_ms=600_000)
        server.serve(lambda _: begun.set() or released.wait() and None)
        threading.Thread(target=server.run, daemon=True).start()
        with self.sync_agent("asker") as asker:
            asker.send(SERVER)
        self.assertTrue(begun.wait(20))
        with self.assertLogs("sluice") as logs:
            server.close(timeout=0)
        self.assertIn("handlers abandoned at shutdown: 1", logs.output[0])

    def test_the_end_of_an_event_loop_accounts_for_every_confirmed_message(self):
        done = subprocess.run([sys.executable, "-B", "-c", f"""if True:
            import asyncio, sluice
            async def main():
                server, asker = [await sluice.connect(name=f"a/b/c/{{n}}", tenant=1, routers="{self.address}")
                                 for n in "12"]
                begun = asyncio.Semaphore(0)
                @server.serve(parallel=2)
                async def hang(_):
                    begun.release()
                    await asyncio.sleep(600)
                await asyncio.gather(*(asker.send("a/b/c/1") for _ in range(9)), begun.acquire(), begun.acquire())
            asyncio.run(main())"""], cwd=sys.path[0], check=True, capture_output=True, text=True)
        self.assertIn("their tasks were cancelled: 2", done.stderr)
        counts = re.findall(r"(?:cancelled|has ended|at shutdown|interrupted): (\d+)", done.stderr)
        self.assertEqual(sum(map(int, counts)), 9, done.stderr)

    def test_the_clean_up_of_an_abandoned_handler_can_use_its_message(self):
        for call in "send", "request":
            done = subprocess.run([sys.executable, "-B", "-c", f"""if True:
                import asyncio, gc, sluice
                async def main():
                    server, asker = [await sluice.connect(name=f"a/b/{call}/{{n}}", tenant=1, routers="{self.address}",
                                                          close_timeout_ms=1) for n in "12"]
                    begun = asyncio.Event()
                    @server.serve()
                    async def hang(message):
                        begun.set()
                        try:
                            await asyncio.Future()
                        finally:
                            print(message.text)
                    asyncio.ensure_future(asker.{call}("a/b/{call}/1", "payload"))
                    await begun.wait()
                loop = asyncio.new_event_loop()
                loop.run_until_complete(main())
                loop.close()
                gc.collect()"""], cwd=sys.path[0], capture_output=True, text=True, check=False,
                                  env=os.environ | {"MALLOC_PERTURB_": "35"})
            self.assertEqual((done.returncode, done.stdout), (0, "payload\n"), done.stderr)

    def test_closing_fails_the_calls_of_other_threads(self):
        with self.sync_agent("server", close_timeout_ms=1) as server, \
                concurrent.futures.ThreadPoolExecutor(1) as threads:
            with self.sync_agent("asker") as asker:
                request = threads.submit(asker.request, SERVER)
                asyncio.run(reaches(server, "received", 1))
                self.assertTrue(asker.registered)
            self.assertEqual((request.exception().reason, asker.registered), ("closed", False))

    def test_a_forgotten_agent_is_closed_and_a_program_may_end_in_the_middle_of_calls(self):
        self.echo_server()
        before = len(os.listdir("/proc/self/fd"))
        with self.assertWarnsRegex(ResourceWarning, "python/test/asker/1 was not closed"):
            self.sync_agent("asker").request(SERVER)
        self.assertEqual(len(os.listdir("/proc/self/fd")), before)
        subprocess.run([sys.executable, "-B", "-c", f"""if True:
            import threading, sluice
            idle, busy = (sluice.sync.Agent(name=f"a/b/c/{{n}}", tenant=1, routers="{self.address}") for n in "12")
            threading.Thread(target=lambda: [busy.request("{SERVER}") for _ in iter(int, 1)], daemon=True).start()
            kept = idle.request("{SERVER}")"""], cwd=sys.path[0], check=True)

    def test_a_signal_lets_run_finish(self):
        handled = []
        with self.sync_agent("asker") as asker, self.sync_agent("server") as server:
            self.addCleanup(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, lambda *_: server.drain()))
            server.serve(lambda message: (signal.raise_signal(signal.SIGTERM), handled.append(message.text)))
            asker.send_many(SERVER, "abc")
            server.run()
            self.assertEqual(sorted(handled), list("abc"))

    def test_an_agent_moves_on_when_its_loop_has_ended(self):
        self.echo_server()
        asker = asyncio.run(self.agent("asker").__aenter__())

        async def stream():
            return [part.text async for part in asker.stream(SERVER, "two", timeout=10)]

        self.assertEqual(asyncio.run(asker.request(SERVER, "one", timeout=10)).text, "one")
        self.assertEqual(asyncio.run(stream()), ["two"])
        asyncio.run(asker.close())

    def test_errors_can_be_pickled_and_copied_and_the_rest_says_why_not(self):
        self.echo_server()
        with self.sync_agent("asker") as asker:
            with self.assertRaises(sluice.Error) as caught:
                asker.request("no name")
            error = caught.exception
            for same in pickle.loads(pickle.dumps(error)), copy.copy(error), copy.deepcopy(error):
                self.assertEqual((type(same), str(same), vars(same)), (sluice.Error, str(error), vars(error)))
            for thing in asker, self.agent("other"), asker.request(SERVER):
                with self.assertRaisesRegex(TypeError, "another process"):
                    pickle.dumps(thing)

    def test_a_child_of_fork_is_told_and_leaves_the_parent_alone(self):
        server = self.echo_server()
        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        asker = loop.run_until_complete(self.agent("asker").__aenter__())
        child = os.fork()
        if child == 0:
            signal.alarm(10)
            try:
                for use in server.run, lambda: server.request(SERVER), lambda: asyncio.run(asker.request(SERVER)):
                    with self.assertRaisesRegex(sluice.Error, "fork"):
                        use()
                server.close()
                asyncio.run(asker.close())
                os._exit(0)
            finally:
                os._exit(1)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assertEqual(loop.run_until_complete(asker.request(SERVER, "still", timeout=10)).text, "still")
        loop.run_until_complete(asker.close())

    def test_without_descriptors_opening_fails_at_once_and_leaks_none(self):
        async def open_with(spare):
            files = []
            try:
                while True:
                    files.append(os.dup(0))
            except OSError:
                for _ in range(spare):
                    os.close(files.pop())
            try:
                async with self.agent("asker") as asker:
                    return (await asker.request(SERVER, "works", timeout=10)).text
            except sluice.Error as error:
                return f"{error.reason}: {error}"
            finally:
                for file in files:
                    os.close(file)

        self.echo_server()
        asyncio.run(open_with(20))  # imports what it needs
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (100, limits[1]))
        before, begun = len(os.listdir("/proc/self/fd")), time.monotonic()
        results = [asyncio.run(open_with(spare)) for spare in range(8)]
        self.assertLess(time.monotonic() - begun, 5)
        self.assertEqual(results[-1], "works")
        for result in results[:6]:
            self.assertRegex(result, "^system: .*Too many open files")
        self.assertEqual(len(os.listdir("/proc/self/fd")), before)

    def test_asking_from_a_shell(self):
        self.echo_server()
        with tempfile.NamedTemporaryFile("w") as file:
            print(f"name: python/test/asker/1\ntenant: 1\nrouters: {self.address}", file=file, flush=True)
            done = [subprocess.run([sys.executable, "-B", "-m", "sluice", file.name, to], input="hello", text=True,
                                   capture_output=True, cwd=sys.path[0], check=False) for to in (SERVER, "no name")]
        self.assertEqual([(one.returncode, one.stdout) for one in done], [(0, "hello"), (1, "")])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
