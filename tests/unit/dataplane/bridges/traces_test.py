"""How both bridges carry trace context: part of callers_test.py."""

import asyncio
import json

from a2a_rig import message
from mcp_rig import STDIO, McpRig, request

from aiohttp import web

OF_CALL = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
OWN = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"
BROKEN = OWN + "\r\nX-More: 1"
# The call's context, the request's _meta, and what the server gets there and in the header.
CASES = [(OF_CALL, {}, {"traceparent": OF_CALL}, OF_CALL),
         (None, {}, {}, None),
         (OF_CALL, {"traceparent": OWN, "tracestate": "a=b"}, {"traceparent": OWN, "tracestate": "a=b"}, OWN),
         (OF_CALL, {"traceparent": BROKEN, "tracestate": "a=b"}, {"traceparent": OF_CALL}, OF_CALL),
         (OF_CALL, {"traceparent": {"a": 1}}, {"traceparent": OF_CALL}, OF_CALL),
         (None, {"traceparent": BROKEN}, {"traceparent": BROKEN}, None)]


def context_in(body):
    return {name: value for name, value in body["params"].get("_meta", {}).items() if name.startswith("trace")}


class TracesTest(McpRig):
    async def call(self, traceparent, meta, tracestate=None):
        reply = await self.asker.request("@mcp/t", request("tools/call", meta, name="tell"), 30,
                                         traceparent=traceparent, tracestate=tracestate)
        return reply.json()["result"]

    async def test_by_stdio_the_context_is_in_meta(self):
        for kind in "old", "new":
            bridge = await self.start("--mcp", "t", "--", *STDIO, kind)
            for traceparent, meta, wanted, _ in CASES:
                self.assertEqual(context_in(json.loads((await self.call(traceparent, meta))["lines"][-1])), wanted)
            lines = (await self.call(OF_CALL, {"tracestate": "stale=1"}, "a=1"))["lines"]
            self.assertEqual(context_in(json.loads(lines[-1])), {"traceparent": OF_CALL, "tracestate": "a=1"})
            await self.stop(bridge)

    async def test_by_http_each_transport_also_has_the_header(self):
        seen, stream = [], asyncio.Queue()

        async def route(http):
            if (http.method, http.path) == ("GET", "/sse"):
                events = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
                await events.prepare(http)
                await events.write(b"event: endpoint\ndata: /post\n\n")
                while True:
                    await events.write(f"data: {json.dumps(await stream.get())}\n\n".encode())
            if http.method != "POST" or http.path == "/sse":
                return web.Response(status=405)
            body = await http.json()
            if body["method"] == "tools/call":
                seen.append((context_in(body), http.headers.get("traceparent")))
                self.assertEqual(http.headers.get("tracestate"), context_in(body).get("tracestate"))
            reply = {"jsonrpc": "2.0", "id": body.get("id"), "result": {
                "protocolVersion": "2025-11-25", "capabilities": {}, "supportedVersions": [http.path[1:]]}}
            if "id" in body and http.path != "/post":
                return web.json_response(reply)
            if "id" in body:
                stream.put_nowait(reply)
            return web.Response(status=202)

        runner = web.ServerRunner(web.Server(route, access_log=None))
        await runner.setup()
        self.addAsyncCleanup(runner.cleanup)
        await web.TCPSite(runner, "127.0.0.1", 0, shutdown_timeout=0.1).start()
        for path in "2026-07-28", "old", "sse":
            bridge = await self.start("--mcp", f"t=http://127.0.0.1:{runner.addresses[0][1]}/{path}")
            for traceparent, meta, *_ in CASES:
                await self.call(traceparent, meta)
            await self.stop(bridge)
        self.assertEqual(seen, [case[2:] for case in CASES] * 3)

    async def test_a2a_has_the_header_from_client_to_server(self):
        poet, listener = await self.served("poet"), await self.listener("listener")
        for method in "SendMessage", "SendStreamingMessage", "ListTasks":
            for more in {}, {"A2A-Extensions": "framed"}:
                for given, wanted in (OWN, [OWN]), ("nonsense", []), ("", []):
                    await self.result(listener, method, message() if "Send" in method else {},
                                      {"A2A-Version": "1.0", "Traceparent": given, "Tracestate": "a=1", **more})
                    self.assertEqual(poet.requests[-1].headers.getall("traceparent", []), wanted, (method, more))
                    self.assertEqual(poet.requests[-1].headers.get("tracestate"), "a=1" if wanted else None)

    async def test_a2a_has_the_context_of_an_agent(self):
        poet = await self.served("poet")
        await self.asker.request("@poet", {"jsonrpc": "2.0", "id": 1, "method": "SendMessage", "params": message()}, 30,
                                 traceparent=OF_CALL)
        self.assertEqual(poet.requests[-1].headers["traceparent"], OF_CALL)
