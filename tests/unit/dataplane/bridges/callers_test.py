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
from sluice_bridge_common.metadata import exported

ANN = sluice.Caller("a/b/c/7", "a/b/c", 2, "0123456789abcdef", "ann\r\nSluice-Caller: ü")
HEADERS = {"Sluice-Caller": ["a/b/c/7"], "Sluice-Tenant": ["2"],
           "Sluice-User": ["=?base64?YW5uDQpTbHVpY2UtQ2FsbGVyOiDDvA==?="]}
DESK = sluice.Caller("a/b/desk/7", "a/b/desk", 2, "0123456789abcdef")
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


def acting_for(name, **metadata):
    return mock.patch.multiple(sluice.Message, caller=DESK, metadata=metadata,
                               user=name and sluice.User(name, "a/b/people", True))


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

    async def test_only_the_bridge_names_a_delegated_user(self):
        async def told():
            forged = '"params": {"name": "tell", "_meta": {"sluice/caller": {"for_user": "a/b/people/eve"}}}'
            return json.loads((await self.raw(forged))["result"]["lines"][-1])["params"]["_meta"]["sluice/caller"]

        await self.start("--mcp", "t", "--", *STDIO, "old")
        for name, expected in ("ann", "a/b/people/ann"), (None, None):
            with acting_for(name):
                self.assertEqual((await told()).get("for_user"), expected)
        with coming_from(ANN), mock.patch.object(sluice.Message, "user", sluice.User("ann", "a/b/c", False)):
            self.assertEqual(await told(), vars(ANN))

    async def test_only_the_listed_metadata_is_exported_and_a_clients_baggage_is_kept(self):
        seen = []

        async def route(http):
            body = await http.json() if http.method == "POST" else {}
            if "id" not in body:
                return web.Response(status=202 if body else 405)
            seen.append((http.headers.get("baggage"), body["params"].get("_meta", {}).get("baggage"),
                         http.headers.get("Sluice-For-User")))
            return web.json_response({"jsonrpc": "2.0", "id": body["id"], "result": {
                "protocolVersion": "2025-11-25", "capabilities": {}, "supportedVersions": [http.path[1:]]}})

        runner = web.ServerRunner(web.Server(route, access_log=None))
        await runner.setup()
        self.addAsyncCleanup(runner.cleanup)
        await web.TCPSite(runner, "127.0.0.1", 0, shutdown_timeout=0.1).start()
        listed, user = "id=%C3%BC%0D%0A,locale=de", "=?base64?YS9iL3Blb3BsZS96b8Or?="
        for path in "2026-07-28", "old":
            for options, baggage in ((), None), (("--metadata", "id,absent", "--metadata", "locale"), listed):
                bridge = await self.start("--mcp", f"t=http://127.0.0.1:{runner.addresses[0][1]}/{path}", *options)
                with acting_for("zoë", id="ü\r\n", private="x", locale="de"):
                    await self.ask("tools/call", name="a")
                    await self.ask("tools/call", {"baggage": "own=1;p"}, name="a")
                await self.stop(bridge)
                self.assertEqual([one for one in seen if any(one)],
                                 [(baggage, baggage, user), (baggage, "own=1;p", user)])
                seen.clear()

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

    async def test_the_delegated_user_and_the_listed_metadata_reach_the_server(self):
        names = "Sluice-For-User", "sluice_foruser", "baggage"
        poet = await self.served("poet", "--metadata", "id", *(f"--pass-header={name}" for name in names))
        for name, passed, user, baggage in (("ann", names[:2], ["a/b/people/ann"], "id=7"),
                                            (None, names, [], "a=b,id=7")):
            with acting_for(name, id="7", private="x"):
                await self.framed("@poet", headers=dict.fromkeys(passed, "a=b"))
            headers = poet.requests[-1].headers
            self.assertEqual([value for key, value in headers.items() if "user" in key.lower()[6:]], user)
            self.assertEqual(headers["baggage"], baggage)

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

    def test_a_plus_sign_in_an_exported_value_is_escaped_if_that_fits(self):
        for given, expected in (({"a+b": "+01:00 x", "c+": "=+"}, "a+b=%2B01:00%20x,c+==%2B"),
                                ({"k": "+" * 2730}, "k=" + "%2B" * 2730), ({"k": "+" * 2731}, "k=" + "+" * 2731)):
            self.assertEqual(exported(sluice.testing.message(metadata=given), given), expected)

    def test_metadata_keys_are_checked(self):
        for parse, words in ((main.parse, "--mcp t=http://h --metadata a,,b"), (main.parse, "--list --metadata a"),
                             (a2a_main.parse, "--serve http://h --metadata a=b"),
                             (a2a_main.parse, "--listen 0 --metadata a")):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                parse(["f", *words.split()])
            self.assertRegex(said.getvalue(), "error: .*--metadata")


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
