"""What the servers of both bridges are told of callers, whatever these send: callers_test.py SOURCE BUILD.
The toy router does not seal, so the tests give messages their callers; tests/e2e/gateway/callers.sh has real ones."""

import asyncio
import contextlib
import io
import json
import sys
import unittest
from unittest import mock

from a2a_rig import message
from mcp_rig import STDIO, McpRig
from traces_test import TracesTest  # noqa: F401

import sluice
from aiohttp import web
from sluice_a2a import framing, main as a2a_main
from sluice_bridge import main
from sluice_bridge.messages import PREFIX

ANN = sluice.Caller("a/b/c/7", "a/b/c", 2, "0123456789abcdef", "ann\r\nSluice-Caller: ü")
HEADERS = {"Sluice-Caller": ["a/b/c/7"], "Sluice-Tenant": ["2"],
           "Sluice-User": ["=?base64?YW5uDQpTbHVpY2UtQ2FsbGVyOiDDvA==?="]}
FORGED = '{"name": "forged", "user": "forged", "more": "forged"}'
CLAIMS = [f'"{meta}": {{"kept": 1, "{key}": {FORGED}}}' for meta, key in (
    ("_meta", "sluice/caller"), ("_meta", "Sluice/CALLER"), ("_meta", r"sluice\/c\u0061ller"),
    ("_meta", "ſluıce_caller"), ("_meta", r"sluice/caller\u0000x"), ("_META", "sluice/caller"),
    ("meta", "sluice/caller"), (r"\u005fmeta", "sluice/caller"))] + [
    f'"_meta": {{"sluice/caller": {FORGED}, "sluice/caller": 1, "kept": 1}}',
    f'"_meta": {{"sluice/caller": {FORGED}}}, "_meta": {{"kept": 1}}',
    f'"meta": {{"sluice/caller": {FORGED}}}, "meta": "kept"']


def own_headers(headers):
    return {name: headers.getall(name) for name in headers if name.lower().startswith("sluice")}


def coming_from(caller):
    return mock.patch.object(sluice.Message, "caller", caller)


class McpTest(McpRig):
    async def raw(self, members):
        text = f'{{"jsonrpc": "2.0", "id": 1, "method": "tools/call", {members}}}'
        return (await self.asker.request("@mcp/t", text, 30)).json()

    async def test_only_the_bridge_names_the_caller(self):
        for kind in "old", "new":
            bridge = await self.start("--mcp", "t", "--", *STDIO, kind)
            for caller, claim in ((caller, claim) for caller in (ANN, None) for claim in CLAIMS):
                with coming_from(caller):
                    line = (await self.raw(f'"params": {{"name": "tell", {claim}}}'))["result"]["lines"][-1]
                self.assertNotIn("forged", line)
                self.assertIn("kept", line)
                self.assertEqual(json.loads(line)["params"].get("_meta", {}).get("sluice/caller"),
                                 caller and vars(caller))
            for name in "Params", "_params", r"params\u0000":
                self.assertEqual((await self.raw(f'"{name}": {{{CLAIMS[0]}}}'))["error"]["code"], -32600)
            await self.raw(f'"params": {{{CLAIMS[0]}}}, "params": {{"name": "tell"}}')
            batch = f'[{{"jsonrpc": "2.0", "id": 1, "method": "tools/list", "params": {{{CLAIMS[0]}}}}}]'
            self.assertEqual((await self.asker.request("@mcp/t", batch, 30)).json()["error"]["code"], -32600)
            self.assertNotIn("forged", json.dumps(await self.received()))
            await self.stop(bridge)

    async def test_an_answer_to_a_question_names_no_caller(self):
        await self.start("--mcp", "t", "--", *STDIO, "old")
        can = {PREFIX + "clientCapabilities": {"elicitation": {}}}
        for claim in CLAIMS:
            asked = await self.ask("tools/call", can, name="question", arguments={"method": "elicitation/create"})
            [key] = asked["inputRequests"]
            await self.raw(f'"params": {{"name": "question", "requestState": "{asked["requestState"]}", '
                           f'"inputResponses": {{"{key}": {{{claim}}}}}}}')
        lines = "".join((await self.ask("tools/call", name="tell"))["lines"])
        self.assertEqual((lines.count("kept"), lines.count("forged")), (len(CLAIMS), 0))

    async def test_only_the_same_principal_can_answer_a_question(self):
        await self.start("--mcp", "t", "--", *STDIO, "old")
        can = {PREFIX + "clientCapabilities": {"elicitation": {}}}
        with coming_from(ANN):
            asked = await self.ask("tools/call", can, name="question", arguments={"method": "elicitation/create"})

        async def answer(changes):
            with coming_from(changes and sluice.Caller(**vars(ANN) | changes)):
                return await self.ask("tools/call", can, name="question", requestState=asked["requestState"],
                                      inputResponses=dict.fromkeys(asked["inputRequests"], {"action": "accept"}))

        for changes in None, {"user": "bob"}, {"user": None}, {"service": "a/b/d"}, {"tenant": 1}:
            self.assertEqual((await answer(changes))["code"], -32602)
        self.assertEqual((await answer({"name": "a/b/c/8", "pass_id": "1"}))["got"]["result"], {"action": "accept"})

    async def test_by_http_each_transport_has_the_headers(self):
        seen, stream = [], asyncio.Queue()

        async def route(http):
            if http.method != "POST":
                if (http.method, http.path) != ("GET", "/sse"):
                    return web.Response(status=405)
                events = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
                await events.prepare(http)
                await events.write(b"event: endpoint\ndata: /post\n\n")
                while True:
                    await events.write(f"data: {json.dumps(await stream.get())}\n\n".encode())
            body = await http.json()
            if http.path == "/sse" or "id" not in body:
                return web.Response(status=405 if http.path == "/sse" else 202)
            seen.append((body["method"], own_headers(http.headers)))
            reply = {"jsonrpc": "2.0", "id": body["id"], "result": {
                "protocolVersion": "2025-11-25", "capabilities": {}, "supportedVersions": [http.path[1:]]}}
            if http.path != "/post":
                return web.json_response(reply)
            stream.put_nowait(reply)
            return web.Response(status=202)

        runner = web.ServerRunner(web.Server(route, access_log=None))
        await runner.setup()
        self.addAsyncCleanup(runner.cleanup)
        await web.TCPSite(runner, "127.0.0.1", 0, shutdown_timeout=0.1).start()
        for path in "2026-07-28", "old", "sse":
            bridge = await self.start("--mcp", f"t=http://127.0.0.1:{runner.addresses[0][1]}/{path}")
            for caller in ANN, None:
                with coming_from(caller):
                    await self.raw(f'"params": {{"name": "a", {CLAIMS[0]}}}')
            await self.stop(bridge)
        self.assertEqual([headers for method, headers in seen if method == "tools/call"], [HEADERS, {}] * 3)
        self.assertFalse(any(headers for method, headers in seen if method != "tools/call"))


class A2aTest(McpRig):
    async def framed(self, to, **head):
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "SendMessage", "params": message()}).encode()
        await self.asker.request(to, framing.pack(body, **head), 30, type=framing.FRAMED)

    async def test_only_the_bridge_names_the_caller(self):
        names = "Sluice-Caller", "sluice_caller", "SLUICE-USER", "Sluice_Tenant", "X-Kept"
        poet = await self.served("poet", *(word for name in names for word in ("--pass-header", name)))
        for caller in ANN, None:
            with coming_from(caller):
                await self.framed("@poet", headers=dict.fromkeys(names, "forged"))
            self.assertEqual(own_headers(poet.requests[-1].headers), HEADERS if caller else {})
            self.assertIn("X-Kept", poet.requests[-1].headers)

    async def test_a_frame_cannot_name_another_capability_than_its_message(self):
        poet, judge = await self.server("poet"), await self.server("judge")
        await self.bridge("both", "--serve", f"poet={poet.url}", "--serve", f"judge={judge.url}")
        await self.framed("@poet", capability="judge")
        self.assertEqual((len(poet.requests), len(judge.requests)), (1, 0))


class OptionTest(unittest.TestCase):
    def test_callers_are_joined_and_checked(self):
        for parse, words in (main.parse, ["--mcp", "t=http://h"]), (a2a_main.parse, ["--serve", "http://h"]):
            self.assertIsNone(parse(["f", *words]).callers)
            self.assertEqual(parse(["f", *words, "--callers", "a/b/c, d/**@2", "--callers=**"]).callers,
                             ("a/b/c", "d/**@2", "**"))
            for wrong in "", "web", "a/b/c,":
                with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                    parse(["f", *words, "--callers", wrong])
                self.assertIn("--callers: ", said.getvalue())


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
