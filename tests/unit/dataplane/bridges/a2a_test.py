"""A JSON-RPC client and server that know nothing of Sluice, with two bridges and the toy router between them:
a2a_test.py SOURCE BUILD."""

import asyncio
import contextlib
import io
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

import aiohttp
from aiohttp import web

SOURCE, BUILD = map(pathlib.Path, sys.argv[1:3])
BRIDGE = SOURCE / "dataplane/bridges/a2a"
ENVIRONMENT = os.environ | {"PYTHONPATH": f"{SOURCE}/include/sdk/python:{BRIDGE}",
                            "SLUICE_AGENT_LIBRARY": f"{BUILD}/include/sdk/core/libsluice-agent.so.0"}
os.environ.update(ENVIRONMENT)
sys.path[:0] = ENVIRONMENT["PYTHONPATH"].split(":")
import sluice  # noqa: E402  pylint: disable=wrong-import-position
from sluice_a2a import card, main  # noqa: E402  pylint: disable=wrong-import-position
from sluice_bridge_common import events  # noqa: E402

SERVER = "a2a/test/server/1"


class A2aServer:
    """Answers by the method of the request."""

    def __init__(self):
        self.bodies = []
        self.versions = []
        self.go_on = asyncio.Event()
        self.gone = asyncio.Event()
        application = web.Application(client_max_size=1 << 30)
        application.router.add_post("/rpc", self.answer)
        application.router.add_get("/.well-known/agent-card.json", self.card)
        self.runner = web.AppRunner(application)

    async def start(self):
        await self.runner.setup()
        await web.TCPSite(self.runner, "127.0.0.1", 0, shutdown_timeout=0.1).start()
        return f"http://127.0.0.1:{self.runner.addresses[0][1]}/rpc"

    async def card(self, _):
        return web.json_response({"name": "translator", "url": "http://127.0.0.1:9000/rpc", "signatures": [{}]})

    async def answer(self, request):
        self.bodies.append(await request.read())
        self.versions.append(request.headers.get("A2A-Version"))
        call = json.loads(self.bodies[-1])
        if call["method"] == "message/stream":
            return await self.stream(request, call)
        if call["method"] == "wait":
            while request.transport is not None:
                await asyncio.sleep(0.01)
            self.gone.set()
        if call["method"] == "fail":
            return web.Response(status=500, text="no dictionary")
        result = "x" * (17 << 20) if call["method"] == "large" else call["params"]
        return web.json_response({"jsonrpc": "2.0", "id": call["id"], "result": result})

    async def stream(self, request, call):
        response = web.StreamResponse(headers={"Content-Type": "text/event-stream; charset=utf-8"})
        await response.prepare(request)
        for word in call["params"]:
            if word == "break off":
                request.transport.abort()
                break
            await response.write(f": comment\r\nid: 7\r\ndata: {json.dumps({'result': word})}\r\n\r\n".encode())
            await self.go_on.wait()
        return response


class BridgeTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        pipe = asyncio.subprocess.PIPE
        self.router = await asyncio.create_subprocess_exec(BUILD / "tests/unit/include/sdk/toy-router",
                                                           stdin=pipe, stdout=pipe)
        self.routers = (await self.router.stdout.readline()).decode().strip()
        self.bridges = []
        self.server = A2aServer()
        self.server_url = await self.server.start()
        _, self.url = await asyncio.gather(self.bridge("server", "--serve", f"translate/en-fr={self.server_url}"),
                                           self.bridge("client", "--listen", "127.0.0.1:0"))
        self.client = await self.enterAsyncContext(aiohttp.ClientSession())
        while (await self.post("/any/translate/en-fr", "ready"))[0] != 200:
            pass  # the capability is not registered yet

    async def asyncTearDown(self):
        for bridge in self.bridges:
            if bridge.returncode is None:
                bridge.terminate()
            self.assertEqual(await bridge.wait(), 0)
        await self.server.runner.cleanup()
        self.router.stdin.close()
        await self.router.wait()

    async def bridge(self, name, *options):
        """Returns the address at which it listens."""
        file = self.folder / f"{name}.agent"
        file.write_text(f"name: a2a/test/{name}/1\ntenant: 1\nrouters: {self.routers}\n", encoding="utf-8")
        bridge = await asyncio.create_subprocess_exec(sys.executable, BRIDGE / "sluice-a2a", file, *options,
                                                      env=ENVIRONMENT, stderr=asyncio.subprocess.PIPE)
        self.bridges.append(bridge)
        return (await bridge.stderr.readline()).decode().split()[-1]

    async def post(self, path, method="message/send", params=None, base=None, **options):
        """Returns the status and the reply."""
        call = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
        async with self.client.post((base or self.url) + path, json=call, **options) as response:
            return response.status, json.loads(await response.text())

    async def test_requests(self):
        for path in ("/any/translate/en-fr", "/any/translate/en-fr/", f"/agent/{SERVER}"):
            reply = {"jsonrpc": "2.0", "id": 1, "result": "Grüße"}
            self.assertEqual(await self.post(path, params="Grüße"), (200, reply))
        large = "x" * 5_000_000
        self.assertEqual((await self.post(f"/agent/{SERVER}", params=large))[1]["result"], large)
        body = b'{ "method":"any",  "id" : 2, "params": [] }\n'
        async with self.client.post(f"{self.url}/agent/{SERVER}", data=body) as response:
            self.assertEqual((response.status, response.content_type), (200, "application/json"))
        self.assertEqual(self.server.bodies[-1], body)
        await self.post("/any/translate/en-fr", headers={"A2A-Version": "1.0"})
        self.assertEqual(self.server.versions[-2:], [None, "1.0"])

    async def test_agents_without_a_bridge(self):
        async with sluice.Agent(name="a2a/test/native/1", tenant=1, routers=self.routers) as agent:
            agent.serve()(lambda message: {"got": message.json()["method"]})
            self.assertEqual(await self.post("/agent/a2a/test/native/1", "any"), (200, {"got": "any"}))
            self.server.go_on.set()
            reply = await agent.request("@translate/en-fr", {"id": 1, "method": "any", "params": "one"})
            self.assertEqual(reply.json()["result"], "one")
            parts = [part.json() async for part in agent.stream("@translate/en-fr", {
                "id": 1, "method": "message/stream", "params": ["one", "two"]})]
            self.assertEqual(parts, [{"result": "one"}, {"result": "two"}])
            for method, kind, named in (("SendMessage", 0, "1.0"), ("GetTask", 0, "1.0"), ("message/send", 0, None),
                                        ("Any", 0, None), ("SendMessage", 0x101, "1.1")):
                await agent.request("@translate/en-fr", {"id": 1, "method": method, "params": {}}, type=kind)
                self.assertEqual(self.server.versions[-1], named, method)

    async def test_events_arrive_one_by_one(self):
        call = {"id": 1, "method": "message/stream", "params": ["one", "two", "three"]}
        async with self.client.post(f"{self.url}/any/translate/en-fr", json=call,
                                    headers={"Accept": "text/event-stream"}) as response:
            self.assertEqual((response.status, response.content_type), (200, "text/event-stream"))
            self.assertEqual(await response.content.readline(), b'data: {"result": "one"}\n')
            self.server.go_on.set()  # not before the first event was there
            self.assertEqual(await response.read(), b'\ndata: {"result": "two"}\n\ndata: {"result": "three"}\n\n')
        # Without the header, the second event shows that it is a stream.
        async with self.client.post(f"{self.url}/any/translate/en-fr", json=call) as response:
            self.assertEqual(response.content_type, "text/event-stream")
            self.assertEqual((await response.read()).count(b"data: "), 3)

    async def test_a_stream_that_breaks_off_ends_with_an_error(self):
        self.server.go_on.set()
        call = {"id": 1, "method": "message/stream", "params": ["one", "break off"]}
        async with self.client.post(f"{self.url}/any/translate/en-fr", json=call,
                                    headers={"Accept": "text/event-stream"}) as response:
            first, last, _ = (await response.text()).split("\n\n")
        self.assertEqual(first, 'data: {"result": "one"}')
        self.assertIn("is not responding", json.loads(last.removeprefix("data: "))["error"]["message"])

    async def test_the_agent_card_leads_through_the_bridge(self):
        for path in ("/any/translate/en-fr", f"/agent/{SERVER}"):
            async with self.client.get(f"{self.url}{path}/.well-known/agent-card.json") as response:
                self.assertEqual(await response.json(), {"name": "translator", "url": self.url + path})

    async def test_errors(self):
        async def error(status, text, *arguments, **options):
            got, reply = await self.post(*arguments, **options)
            self.assertEqual(got, status, reply)
            self.assertIn(text, reply["error"]["message"])
            return reply["error"]["data"]

        await error(502, "500 Internal Server Error: no dictionary", f"/agent/{SERVER}", "fail")
        await error(502, "more than 16 MiB", f"/agent/{SERVER}", "large")
        await error(413, "", f"/agent/{SERVER}", params="x" * (17 << 20))
        await error(404, "POST /any/CAPABILITY", "/elsewhere")
        await error(404, "POST /any/CAPABILITY", "/agent/*translate/en-fr")
        await error(400, "", "/agent/no%20name")
        await error(403, "web pages", f"/agent/{SERVER}", headers={"Origin": "http://example.org"})
        self.assertEqual((await error(502, "", "/agent/a2a/test/nobody/1"))["delivered"], "no")
        async with self.client.post(f"{self.url}/agent/{SERVER}") as response:
            self.assertEqual(response.status, 400)
        hasty = await self.bridge("hasty", "--listen", "0", "--timeout", "0.3")
        await error(504, "", f"/agent/{SERVER}", "wait", base=hasty)
        await asyncio.wait_for(self.server.gone.wait(), 10)
        await self.server.runner.cleanup()
        data = await error(502, "is not responding", f"/agent/{SERVER}")
        self.assertEqual(data, {"reason": "refused", "delivered": "yes"})

    async def test_ctrl_c_ends_a_bridge_whose_reader_is_slow(self):
        self.server.go_on.set()
        await self.bridge("slow", "--serve", self.server_url)
        bridge = self.bridges[-1]
        async with sluice.Agent(name="a2a/test/native/1", tenant=1, routers=self.routers) as agent:
            words = ["x" * 100_000] * 150  # more than the bridge may send ahead
            parts = agent.stream("a2a/test/slow/1", {"id": 1, "method": "message/stream", "params": words})
            await anext(parts)
            await asyncio.sleep(0.5)
            bridge.send_signal(signal.SIGINT)
            self.assertEqual(await asyncio.wait_for(bridge.wait(), 10), 0)
            with self.assertRaises(sluice.Error):
                async for _ in parts:
                    pass

    async def test_a_client_that_goes_ends_the_request(self):
        with self.assertRaises(asyncio.TimeoutError):
            await self.post(f"/agent/{SERVER}", "wait", timeout=aiohttp.ClientTimeout(total=0.2))
        await asyncio.wait_for(self.server.gone.wait(), 10)


class PartsTest(unittest.TestCase):
    def test_events_in_chunks_of_any_size(self):
        text = b"\n: note\ndata: one\n:\ndata:two\n\nevent: x\r\ndata: \xc3\xa4\r\n\r\nid: 3\n\ndata\n\ndata: cut off\n"
        for size in (1, 2, 3, 7, len(text)):
            decoder = events.Decoder()
            found = [event for at in range(0, len(text), size) for event in decoder.feed(text[at:at + size])]
            self.assertEqual(found, [b"one\ntwo", "ä".encode(), b""], size)
        self.assertEqual(events.encode(b"one\ntwo"), b"data: one\ndata: two\n\n")
        self.assertEqual(events.encode(b""), b"data: \n\n")

    def test_a_capability_may_begin_like_a_url(self):
        self.assertEqual(main.served("http-fetch=http://h:1"), ("http-fetch", "http://h:1"))

    def test_a_capability_has_one_server(self):
        for twice in ["a=http://h:1", "a=http://h:2"], ["http://h:1", "http://h:2"]:
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                main.parse(["x.agent", "--serve", twice[0], "--serve", twice[1]])
            self.assertIn("http://h:2 is the second server", said.getvalue())

    def test_the_manual_page_has_every_option(self):
        page = (SOURCE / "config/deploy/man/sluice-a2a.1").read_text(encoding="utf-8").replace("\\-", "-")
        usage = subprocess.run([BRIDGE / "sluice-a2a", "--help"], env=ENVIRONMENT, capture_output=True, text=True,
                               check=True).stdout
        options = re.findall("--[a-z-]+", usage)
        self.assertIn("--serve", options)
        self.assertEqual([option for option in options if f"\\fB{option}\\fR" not in page and option != "--file"], [])

    def test_cards_keep_only_what_passes(self):
        self.assertEqual(card.with_address({"url": "a", "preferredTransport": "GRPC", "additionalInterfaces": [
            {"url": "b", "transport": "JSONRPC"}]}, "here"), {"url": "here", "preferredTransport": "JSONRPC",
                                                              "additionalInterfaces": [
                                                                  {"url": "here", "transport": "JSONRPC"}]})
        rpc, other = {"url": "a", "protocolBinding": "JSONRPC", "protocolVersion": "1.0"}, {"protocolBinding": "GRPC"}
        self.assertEqual(card.with_address({"supportedInterfaces": [other, rpc]}, "here"),
                         {"supportedInterfaces": [rpc | {"url": "here"}]})


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], verbosity=2)
