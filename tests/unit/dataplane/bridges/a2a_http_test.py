"""Paths, cards, headers and errors of the A2A bridge: a2a_http_test.py SOURCE BUILD."""

import asyncio
import contextlib
import io
import json
import sys
import unittest
from unittest import mock

from a2a_rig import ANY, Rig, message

from aiohttp import web
from sluice_a2a import card, incoming, main, outgoing, rpc

V1 = {"A2A-Version": "1.0"}


class PathTest(Rig):
    async def reaches(self, server, path="", method="SendMessage"):
        await self.bridge(server.name, "--serve", f"{server.name}={server.url}{path}")
        asker = await self.listener(f"asker-{server.name}")
        self.assertEqual((await self.result(asker, method, message(), path=f"/any/{server.name}"))["metadata"],
                         server.name)

    async def test_the_path_and_query_of_the_card_but_not_its_host(self):
        server = await self.server("a", path="/a2a/dichter ü")
        server.card["supportedInterfaces"][0]["url"] = "https://public.invalid/a2a/dichter%20%C3%BC?key=1"
        await self.reaches(server)
        self.assertEqual(server.requests[0].query_string, "key=1")

    async def test_a_server_that_moves_its_path(self):
        server, asker = await self.served("a"), await self.listener()
        await self.begin(asker)
        server.path = server.card["supportedInterfaces"][0]["url"] = "/v2"
        await self.begin(asker)
        server.path = "/secret"
        self.assertIn("404", (await self.post(asker, "SendMessage", message())).reply["error"]["message"])

    async def test_a_card_that_names_the_path_of_a_proxy(self):
        for name, path in ("a", "/"), ("b", "/inner"):
            server = await self.server(name, path=path)
            server.card["supportedInterfaces"][0]["url"] = "https://public.invalid/outer/rpc"
            await self.reaches(server, path)

    async def test_a_server_below_a_prefix(self):
        for name, given in ("a", "/agents/poet"), ("b", "/agents/poet/rpc"):
            server = await self.server(name, path="/agents/poet/rpc")
            server.card_path = "/agents/poet/.well-known/agent-card.json"
            await self.reaches(server, given)
            async with self.client.get(f"{(await self.listener(name * 2)).url}/any/{name}{card.PATHS[0]}") as response:
                self.assertEqual((await response.json())["name"], name)

    async def test_the_card_at_the_root_of_a_server_with_a_path(self):
        server = await self.server("a")
        server.other_pages = {"status": 200, "text": "<html>"}
        await self.bridge("a", "--serve", f"poet={server.url}/rpc?key=1")
        async with self.client.get(f"{(await self.listener()).url}/any/poet{card.PATHS[0]}") as response:
            self.assertEqual((await response.json())["name"], "a")

    async def test_a_server_that_refuses_other_paths_or_redirects(self):
        for status in 405, 307:
            server = await self.server(f"s{status}", path="/a2a/")
            server.other_pages, server.card_path = {"status": status}, "/a2a/.well-known/agent.json"
            await self.reaches(server, "/a2a")

    async def test_a_server_without_a_card(self):
        server = await self.server("a", path="/")
        server.card_path = None
        await self.reaches(server)

    async def test_several_agents_of_one_host(self):
        async def route(request):
            if request.method == "GET" and request.raw_path in cards:
                name, path = cards[request.raw_path]
                return web.json_response({"name": name, "url": "https://public.invalid" + path})
            is_called = request.method == "POST" and request.raw_path in agents
            return web.json_response({"name": agents[request.raw_path]}) if is_called else web.Response(status=404)

        async def name_in(server, body):
            with contextlib.suppress(LookupError, ValueError):
                return [json.loads(part) async for part in server.answer(rpc.Call(body, 0, {}), False)][0]["name"]

        new, old = card.PATHS
        cards = {new: ("front", "/rpc"), old: ("outdated", "/rpc"), "/a/bill" + old: ("bill", "/a/bill/rpc"),
                 "/cards/v1": ("far", "/far%3Aa?k=%2F"), "/cards/v2": ("root", "/"), "/lost" + new: ("lost", "/")}
        agents = {"/": "root", "/rpc": "front", "/inner": "front", "/a/bill/rpc": "bill", "/far%3Aa?k=%2F": "far"}
        host = await self.server("host")
        host.route = route
        for given, wanted in (("", ["front"] * 2), ("/rpc", ["front"] * 2), ("/inner", ["front"] * 2),
                              ("/a/bill", ["bill"] * 2), ("/a/bill/rpc", ["bill"] * 2), ("/a/bill/rpc/", ["bill"] * 2),
                              ("/a/bil", [None] * 2), ("/rp", [None] * 2), ("/a/bill/x", [None] * 2),
                              ("/cards/v1", ["far"] * 2), ("/cards/v2", ["root"] * 2), (new, ["front"] * 2),
                              ("/lost", ["lost", None])):
            server = outgoing.Server(self.client, host.url + given)
            self.assertEqual([await name_in(server, body) for body in (b"", b"{}")], wanted, given)

    def test_the_interface_of_the_version(self):
        both = {"supportedInterfaces": [{"url": "grpc", "protocolBinding": "GRPC", "protocolVersion": "1.0"},
                                        {"url": "old", "protocolBinding": "JSONRPC", "protocolVersion": "0.3"},
                                        {"url": "new", "protocolBinding": "JSONRPC", "protocolVersion": "1.0"}]}
        self.assertEqual([card.endpoints(both, number)[0] for number in (0, 3, 256, 512)], ["old", "old", "new", "old"])
        old = {"url": "grpc", "preferredTransport": "GRPC",
               "additionalInterfaces": [{"url": "b", "transport": "JSONRPC"}]}
        self.assertEqual([card.endpoints(one, 0) for one in (old, {"url": "a"}, {"url": 1})], [["b"], ["a"], []])


class OneServer(Rig):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.poet = await self.served("poet", "--pass-header", "Authorization", "--header", "X-A2A-Extensions: urn:own")
        self.asker = await self.listener()

    def answer_with(self, **response):
        async def instead(*_):
            return web.Response(**response)
        self.poet.instead = instead


class CardTest(OneServer):
    async def address(self, bridge, headers, path=ANY):
        async with self.client.get(f"{bridge.url}{path}.well-known/agent-card.json", headers=headers) as response:
            return (await response.json())["supportedInterfaces"][0]["url"]

    async def test_behind_a_proxy(self):
        for headers, base in (({"X-Forwarded-Proto": "https", "Host": "a.example"}, "https://a.example"),
                              ({"X-Forwarded-Host": "a.example:81, inner", "X-Forwarded-Prefix": "/x/"},
                               "http://a.example:81/x"),
                              ({"Forwarded": 'proto=https;host="[::1]:8443", proto=http'}, "https://[::1]:8443"),
                              ({"X-Forwarded-Proto": "ftp", "X-Forwarded-Host": "a/b?"}, self.asker.url)):
            self.assertEqual(await self.address(self.asker, headers), base + "/any/poet")
        replaced = {"X-Forwarded-Path": "/agents/p%C3%B6t/.well-known/agent-card.json"}
        self.assertEqual(await self.address(self.asker, replaced), self.asker.url + "/agents/p%C3%B6t")
        public = await self.listener("public", "--public-url", "https://example.org/a2a/")
        self.assertEqual(await self.address(public, {"X-Forwarded-Host": "other"}), "https://example.org/a2a/any/poet")

    async def test_the_extended_card_leads_through_the_bridge(self):
        self.poet.card |= {"description": 'Grüße "\\ \ud800', "signatures": [{}]}
        for method in "GetExtendedAgentCard", "agent/getAuthenticatedExtendedCard":
            result = await self.result(self.asker, method, {})
            self.assertEqual(result["supportedInterfaces"][0]["url"], self.asker.url + "/any/poet")
            self.assertEqual(result["description"], self.poet.card["description"])
            self.assertNotIn("signatures", result)

    def test_wrong_options(self):
        for option in ("--public-url", "example.org"), ("--pass-header", "Content-Length"), ("--pass-header", "a: b"):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                main.parse(["x.agent", "--listen", "0", *option])
            self.assertIn(option[1], said.getvalue())

    def test_a_header_takes_variables_and_its_mistakes_show_no_password(self):
        with mock.patch.dict("os.environ", TOKEN="t"):
            self.assertEqual(main.parse(["x.agent", "--listen", "0", "--header", "A: ${TOKEN}"]).header, [("A", "t")])
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
            main.parse(["x.agent", "--listen", "0", "--header", "Bearer hunter2"])
        self.assertNotIn("hunter2", said.getvalue())


class HeaderTest(OneServer):
    async def test_extensions_in_both_directions(self):
        self.answer_with(text="data: {}\n\n", content_type="text/event-stream",
                         headers=[("A2A-Extensions", "urn:a"), ("A2A-Extensions", 'urn:"ü"'), ("Set-Cookie", "a=b")])
        sent = [*V1.items(), ("A2A-Extensions", 'urn:a,urn:"ü"\\'), ("A2A-Extensions", "urn:b"), ("Cookie", "c")]
        for path in ANY, "/agent/a2a/test/poet/1":
            for method in "SendMessage", "SendStreamingMessage":
                response = await self.post(self.asker, method, message(), sent, path)
                got = self.poet.requests[-1].headers
                self.assertEqual((got["A2A-Version"], got["A2A-Extensions"]), ("1.0", 'urn:a,urn:"ü"\\, urn:b'))
                self.assertEqual(response.headers["A2A-Extensions"], 'urn:a, urn:"ü"')
                self.assertFalse("Cookie" in got or "Set-Cookie" in response.headers)
        await self.post(self.asker, "message/send", message(), {"X-A2A-Extensions": "urn:a"})
        self.assertEqual(self.poet.requests[-1].headers.getall("X-A2A-Extensions"), ["urn:own, urn:a"])

    async def test_the_version_as_a_query_parameter(self):
        for headers, version in ({}, "1.0"), ({"A2A-Version": "0.3"}, "0.3"):
            await self.post(self.asker, "SendMessage", message(), headers, ANY + "?A2A-Version=1.0")
            self.assertEqual(self.poet.requests[-1].headers["A2A-Version"], version)

    async def test_a_header_passes_if_both_bridges_name_it(self):
        both = await self.listener("both", "--pass-header", "authorization", "--pass-header", "X-User")
        headers = V1 | {"Authorization": "Bearer a", "X-User": "root"}
        for bridge, passed in (self.asker, None), (both, "Bearer a"):
            await self.post(bridge, "SendMessage", message(), headers)
            got = self.poet.requests[-1].headers
            self.assertEqual((got.get("Authorization"), got.get("X-User")), (passed, None))
        self.answer_with(status=401, text='"expired"', headers={"WWW-Authenticate": "Bearer"})
        response = await self.post(both, "SendStreamingMessage", message(), headers)
        self.assertEqual((response.status, response.headers["WWW-Authenticate"], response.reply),
                         (401, "Bearer", "expired"))


class ErrorTest(OneServer):
    async def test_the_form_of_each_version(self):
        self.answer_with(status=500, text='kein "Wörterbuch"')
        text = 'the A2A server answered 500 Internal Server Error: kein "Wörterbuch"'
        info = {"@type": "type.googleapis.com/google.rpc.ErrorInfo", "domain": "sluice", "reason": "REFUSED",
                "metadata": {"delivered": "yes"}}
        for method, status, data in (("SendMessage", 200, [info]), ("SendStreamingMessage", 200, [info]),
                                     ("message/send", 502, {"reason": "refused", "delivered": "yes"})):
            response = await self.post(self.asker, method, message())
            self.assertEqual((response.status, response.reply), (status, {
                "jsonrpc": "2.0", "id": "ü-7", "error": {"code": -32603, "message": text, "data": data}}))
        self.assertEqual(len(self.poet.requests), 3)  # none was repeated

    async def test_nobody_offers_the_capability(self):
        calls = ("SendMessage", message()), ("GetTask", {"id": "a"}), ("ListTasks", {})
        for response in await asyncio.gather(*(self.post(self.asker, *call, path="/any/nobody") for call in calls)):
            self.assertEqual((response.status, response.reply["error"]["data"][0]["reason"]), (502, "UNREACHABLE"))

    async def test_a_servers_own_error_passes_whatever_its_status(self):
        error = {"jsonrpc": "2.0", "id": "ü-7", "error": {"code": -32004, "message": "not supported"}}
        for status in 200, 400, 404, 500:
            self.answer_with(status=status, text=json.dumps(error))
            response = await self.post(self.asker, "SendStreamingMessage", message())
            self.assertEqual((response.status, response.content_type, response.reply), (200, "application/json", error))
        self.assertEqual(len(self.poet.requests), 4)

    async def test_a_stream_that_the_time_limit_ends(self):
        hasty = await self.listener("hasty", "--timeout", "1")
        response = await self.post(hasty, "SendStreamingMessage", message("stream slowly"))
        self.assertEqual((response.content_type, response.reply["id"]), ("text/event-stream", "ü-7"))
        self.assertEqual(response.reply["error"]["data"][0]["reason"], "TIMEOUT")

    async def test_odd_calls_reach_the_server(self):
        self.answer_with(text="{}")
        for body in ([], {"method": [], "id": {}}, {"method": "GetTask", "params": {"id": 7}},
                     {"method": "SendMessage", "params": {"message": {"taskId": [], "referenceTaskIds": [1]}}}):
            async with self.client.post(self.asker.url + ANY, json=body, headers=V1) as response:
                self.assertEqual((response.status, await response.text()), (200, "{}"))


class StreamTest(OneServer):
    async def test_a_stream_begins_at_once_whatever_the_client_accepts(self):
        call = {"id": 1, "method": "SendStreamingMessage", "params": message("stream slowly")}
        async with asyncio.timeout(10), self.client.post(self.asker.url + ANY, json=call, headers=V1) as response:
            self.assertIn(b"task", await response.content.readline())
            self.assertEqual(response.headers["X-Accel-Buffering"], "no")

    async def test_comments_keep_a_stream_open_before_its_first_event(self):
        call = {"id": 1, "method": "SendStreamingMessage", "params": message("wait")}
        with mock.patch.object(incoming, "COMMENT_AFTER_S", 1):
            async with asyncio.timeout(10), self.client.post(self.asker.url + ANY, json=call, headers=V1) as response:
                self.assertEqual(await response.content.readline(), b":\n")
                self.poet.go_on.set()
                self.assertIn(b"task", await response.read())


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
