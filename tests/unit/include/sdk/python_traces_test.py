"""Trace context and spans in Python, with OpenTelemetry's SDK or its stand-in, through a gateway that the test plays:
python_traces_test.py SOURCE."""

import asyncio
import subprocess
import sys
import unittest

from python_peer import FROM, PASS, SOURCE, Case

import sluice
from sluice._frames import CALL, CANCEL, FAIL, HELLO, PART
from sluice._traces import is_caller_fault

if subprocess.run([sys.executable, "-c", "import opentelemetry.sdk.trace"], capture_output=True).returncode != 0:
    sys.path.insert(0, str(SOURCE / "tests/support/telemetry"))
from opentelemetry import trace  # noqa: E402
from opentelemetry.sdk.trace import TracerProvider, export  # noqa: E402
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter  # noqa: E402

GIVEN = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
exporter, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(export.SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)
tracer = trace.get_tracer("test")


def rows(name):
    lines = (SOURCE / "tests/golden/gateway" / name).read_text(encoding="utf-8").splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


def text_of(ids):
    return ids and f"00-{ids.trace_id:032x}-{ids.span_id:016x}-{ids.trace_flags:02x}"


class SpansTest(Case):
    def setUp(self):
        exporter.clear()

    async def span(self, name):
        async with asyncio.timeout(30):
            while not (found := [span for span in exporter.get_finished_spans() if span.name == name]):
                await asyncio.sleep(0.005)
        self.assertEqual(len(found), 1)
        return found[0]

    async def has_failed(self, name, kind, status="ERROR", **more):
        span = await self.span(name)
        self.assertEqual((span.status.status_code, span.status.description), (trace.StatusCode[status], None))
        wanted = {"error.type": kind, **{"sluice." + key: value for key, value in more.items()}}
        self.assertLessEqual(wanted.items(), dict(span.attributes).items())

    async def open_sync(self, **options):
        url, peers = await self.gateway()
        opening = asyncio.create_task(asyncio.to_thread(sluice.sync.Agent, routers=url, pass_=PASS, **options))
        peer = await peers.get()
        await peer.confirm(HELLO, revision=2)
        agent = await opening

        async def close():
            agent.drain()
            await peer.confirm_until([])
            await asyncio.to_thread(agent.close)
        self.addAsyncCleanup(close)
        return agent, peer

    async def test_a_call_has_a_span_whose_context_goes_along(self):
        agent, peer = await self.open(revision=2)
        with tracer.start_as_current_span("outer") as outer:
            asking = asyncio.create_task(agent.request("@a/b", trace=True))
            frame = await peer.expect(CALL)
            agent.post("x/y/z/1", traceparent=GIVEN)
        await peer.send(PART, frame.call, {"from": FROM, "traceparent": GIVEN}, b"x", True)
        self.assertIsNone((await asking).traceparent)
        span = await self.span("send a/b")
        self.assertEqual((span.parent, span.kind, frame.fields["traceparent"], frame.fields["trace"]),
                         (outer.get_span_context(), trace.SpanKind.CLIENT, text_of(span.context), True))
        self.assertEqual(span.attributes, {"messaging.system": "sluice", "messaging.operation.name": "send",
                                           "messaging.operation.type": "send",
                                           "messaging.destination.name": "a/b", "sluice.member": FROM})
        span = await self.span("send")
        self.assertEqual((text_of(span.parent), span.kind, (await peer.expect(CALL)).fields["traceparent"]),
                         (GIVEN, trace.SpanKind.PRODUCER, text_of(span.context)))

    async def test_a_call_that_fails_or_is_cancelled_says_so(self):
        agent, peer = await self.open(revision=2)
        asking = asyncio.create_task(agent.request("@fails"))
        await peer.send(FAIL, (await peer.expect(CALL)).call, {"reason": "refused", "delivered": "yes", "code": 404})
        await self.fails(asking, "refused")
        await self.has_failed("send fails", "refused", delivered="yes", code=404)
        await self.fails(agent.send("@wrong", priority=9), "invalid")
        await self.has_failed("send wrong", "invalid", delivered="no")
        asking = asyncio.create_task(agent.request("@cancelled"))
        await peer.expect(CALL)
        asking.cancel()
        await self.has_failed("send cancelled", "cancelled")

    async def test_a_stream_has_one_span_that_is_not_current_between_its_parts(self):
        agent, peer = await self.open(revision=2)
        stream = agent.stream("*all", iter(["a"]))
        first = asyncio.ensure_future(stream.__anext__())
        await peer.send(PART, (await peer.expect(CALL)).call, {"from": FROM}, b"x")
        await first
        self.assertEqual((exporter.get_finished_spans(), trace.get_current_span()), ((), trace.INVALID_SPAN))
        await stream.aclose()
        span = await self.span("send all")
        self.assertTrue(span.status.is_ok and "sluice.member" not in span.attributes)

    async def test_a_tool_call_has_the_span_of_its_function(self):
        agent, peer = await self.open(revision=2)
        app, errors = sluice.App(), [KeyError(), sluice.HandlerError(404)]

        @app.serve("shop/find", tool=True)
        async def find():
            raise errors.pop()
        app._add_handlers(agent)
        while set((await peer.confirm())["capabilities"]) != {"mcp/shop", "shop/find"}:
            pass
        request = b'{"id":1,"method":"tools/call","params":{"name":"find"}}'
        await peer.ask(2, request, capability="mcp/shop")
        await self.has_failed("process shop/find", "refused", "UNSET", code=404)
        exporter.clear()
        with self.assertLogs("sluice"):
            await peer.ask(4, request, capability="mcp/shop")
            await self.has_failed("process shop/find", "KeyError")

    async def test_a_handler_has_a_span_for_its_parts_tasks_and_threads(self):
        with tracer.start_as_current_span("opener"):
            agent, peer = await self.open(revision=2)

        async def later():
            await self.span("process work")
            agent.post("@later")

        @agent.serve("work", parts=True)
        async def work(message):
            yield message.traceparent or "none"
            if message.traceparent:
                await asyncio.to_thread(agent.post, "@thread")
                self.task = asyncio.create_task(later())
        await peer.confirm_until(["work"])
        await peer.ask(2, capability="work", traceparent=GIVEN)
        self.assertEqual((await peer.expect(PART)).payload, GIVEN.encode())
        span = await self.span("process work")
        self.assertEqual((text_of(span.parent), span.kind, span.attributes["sluice.sender"]),
                         (GIVEN, trace.SpanKind.SERVER, FROM))
        for name in "send thread", "send later":
            self.assertEqual((await self.span(name)).parent, span.context)
        exporter.clear()
        await peer.ask(4, capability="work", traceparent=7)
        self.assertIsNone((await self.span("process work")).parent)

    async def test_a_handler_that_fails_or_is_cancelled_says_so(self):
        agent, peer = await self.open(revision=2)
        begun = asyncio.Event()

        @agent.serve()
        async def work(message):
            if message.text == "wait":
                begun.set()
                await asyncio.Event().wait()
            raise sluice.HandlerError(404, "secret") if message.text == "code" else KeyError("secret")
        await peer.ask(2, b"code")
        await self.has_failed("process", "refused", "UNSET", code=404)
        exporter.clear()
        with self.assertLogs("sluice"):
            await peer.ask(4)
            await self.has_failed("process", "KeyError")
        exporter.clear()
        await peer.ask(6, b"wait")
        await begun.wait()
        await peer.send(CANCEL, 6)
        await self.has_failed("process", "cancelled", "UNSET")

    async def test_a_timeout_or_an_escaped_error_is_the_handlers_fault(self):
        agent, peer = await self.open(revision=2)

        @agent.serve()
        async def work(message):
            if message.time_left is None:
                raise sluice.Error("a nested call has failed", "refused", "yes", False, 404)
            while message.time_left > 0:
                await asyncio.sleep(0.01)
            await peer.send(CANCEL, 4)
            await asyncio.Event().wait()
        with self.assertLogs("sluice"):
            await peer.ask(2)
            await self.has_failed("process", "refused", code=404)
        exporter.clear()
        await peer.ask(4, timeout_ms=2000)
        await self.has_failed("process", "cancelled")

    def test_the_tables_that_all_languages_share(self):
        for reason, code, fault in rows("faults.tsv"):
            self.assertEqual(is_caller_fault(reason, int(code)), fault == "caller", (reason, code))
        for given, kept in rows("tracestate.tsv"):
            self.assertEqual(sluice.testing.message(traceparent=GIVEN, tracestate=given).tracestate or "-", kept)

    async def test_tracestate_passes_through_spans(self):
        agent, peer = await self.open(revision=2)

        @agent.serve()
        async def work(_):
            agent.post("@inner")
        await peer.confirm()
        await peer.ask(2, traceparent=GIVEN, tracestate="a=1,b=2")
        self.assertEqual((await peer.expect(CALL)).fields["tracestate"], "a=1,b=2")
        self.assertEqual((await self.span("process")).context.trace_state.to_header(), "a=1,b=2")

    async def test_without_asyncio(self):
        agent, peer = await self.open_sync()

        @agent.serve(parallel=2)
        def work(message):
            yield from agent.stream("@inner")
        self.running = asyncio.create_task(asyncio.to_thread(agent.run))
        await peer.confirm()
        await peer.ask(2, traceparent=GIVEN)
        frame = await peer.expect(CALL)
        await peer.send(PART, frame.call, {"from": FROM}, b"x", True)
        outer, inner = await self.span("process"), await self.span("send inner")
        self.assertEqual((text_of(outer.parent), inner.parent, frame.fields["traceparent"]),
                         (GIVEN, outer.context, text_of(inner.context)))
        self.assertTrue(outer.status.is_ok and inner.attributes["sluice.member"] == FROM)
        while not (await peer.expect(PART)).last:
            pass
        exporter.clear()
        await peer.ask(4)
        await peer.expect(CALL)
        await peer.send(CANCEL, 4)
        await self.has_failed("process", "cancelled", "UNSET")
        await self.has_failed("send inner", "cancelled")
        await peer.expect(CANCEL)
        await peer.expect(FAIL)  # It confirms the cancellation.

    async def test_a_trace_that_is_not_sampled_goes_on_without_spans(self):
        agent, peer = await self.open(revision=2)
        agent.post("@a", traceparent=GIVEN[:-1] + "0")
        self.assertRegex((await peer.expect(CALL)).fields["traceparent"], GIVEN[:36] + ".{16}-00")
        self.assertEqual(exporter.get_finished_spans(), ())

    async def test_the_option_turns_spans_off_or_names_another_provider(self):
        own, other = InMemorySpanExporter(), TracerProvider()
        other.add_span_processor(export.SimpleSpanProcessor(own))
        for telemetry in False, other:
            agent, peer = await self.open_sync(telemetry=telemetry)
            with tracer.start_as_current_span("outer") as outer:
                agent.post("@a")
            ids = own.get_finished_spans()[0].context if telemetry else outer.get_span_context()
            self.assertEqual((await peer.expect(CALL)).fields["traceparent"], text_of(ids))
        self.assertEqual([span.name for span in exporter.get_finished_spans()], ["outer"] * 2)
        self.assertRaises(TypeError, sluice.Agent, telemetry="yes")

    async def test_a_handler_alone(self):
        request = sluice.testing.message(traceparent=GIVEN, capability="alone")
        self.assertEqual(sluice.testing.handle_sync(lambda message: message.traceparent, request).text, GIVEN)
        self.assertEqual(text_of((await self.span("process alone")).parent), GIVEN)
        self.assertEqual(trace.get_current_span(), trace.INVALID_SPAN)
        self.assertIsNone(sluice.testing.message(traceparent="nonsense").traceparent)

    def test_the_package_does_not_import_it_and_needs_no_provider(self):
        program = f"""if True:
            import sys, sluice.testing as testing
            def run(handler):
                return testing.handle_sync(handler, testing.message(traceparent="{GIVEN}")).text
            assert run(lambda message: message.traceparent) == "{GIVEN}" and "opentelemetry" not in sys.modules
            from opentelemetry import trace
            assert run(lambda _: "%016x" % trace.get_current_span().get_span_context().span_id) == "{GIVEN[36:52]}"
            """
        subprocess.run([sys.executable, "-Bc", program], env={"PYTHONPATH": ":".join(sys.path)}, check=True)


if __name__ == "__main__":
    used = "a stand-in for the" if "tests/support" in trace.__file__ else "the real"
    print(f"These tests use {used} OpenTelemetry SDK: {trace.__file__}", flush=True)
    unittest.main(argv=sys.argv[:1], verbosity=2)
