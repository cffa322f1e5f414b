"""The MCP bridge as a client of servers with a URL: mcp_http_test.py SOURCE BUILD."""

import asyncio
import json
import os
import socket
import ssl
import subprocess
import sys
import unittest
from unittest import mock

from mcp_rig import META, SOURCE, McpRig

from aiohttp import web
from sluice_bridge import remote, watch, web as transport
from sluice_bridge.messages import PREFIX, Message
from yarl import URL

BEGUN = {"protocolVersion": "2025-11-25", "capabilities": {"tools": {}}}


def event(**members):
    return f"data: {json.dumps({'jsonrpc': '2.0'} | members)}\n\n"


def events(text):
    return web.Response(text=text, content_type="text/event-stream")


def result_for(body, result, **options):
    return web.json_response({"jsonrpc": "2.0", "id": body["id"], "result": result}, **options)


async def open_events(http):
    stream = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
    await stream.prepare(http)
    return stream


class HttpTest(McpRig):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.enterContext(mock.patch.dict(os.environ, {name: value for name, value in os.environ.items()
                                                       if not name.lower().endswith("_proxy")}, clear=True))
        self.enterContext(mock.patch.multiple(remote, NEAR_KNOCK_S=0.1))
        self.enterContext(mock.patch.multiple(watch, TICK_S=0.05, IDLE_LIMIT=600, METERED_ASK_AFTER=10000))
        self.enterContext(mock.patch.object(transport, "LISTEN_S", 20))
        self.methods, self.apart = [], []

    async def serve(self, route, tls=None):
        """Returns its address."""
        self.runner = web.ServerRunner(web.Server(route, access_log=None))
        await self.runner.setup()
        self.addAsyncCleanup(self.runner.cleanup)
        await web.TCPSite(self.runner, "127.0.0.1", 0, shutdown_timeout=0.1, ssl_context=tls).start()
        return f"127.0.0.1:{self.runner.addresses[0][1]}"

    def old_server(self, answer):
        """`answer` gets the calls of tools, responses, and each GET that resumes a stream. The streams of the others
        are in `apart`."""
        async def route(http):
            if http.method == "GET" and "Last-Event-ID" not in http.headers:
                self.apart.append(stream := await open_events(http))
                await self.until(lambda: stream not in self.apart or http.transport is None)
                return stream
            body = await http.json() if http.method == "POST" else {"method": http.method}
            self.methods.append(body.get("method"))
            if body.get("method") in ("tools/call", "GET", None):
                return await answer(http, body)
            if body["method"] == "server/discover":
                return web.Response(status=502)
            if "id" not in body:
                return web.Response(status=202)
            return result_for(body, BEGUN, headers={"Mcp-Session-Id": "s", "Set-Cookie": "node=1"})
        return route

    async def start_old(self, answer, *options):
        return await self.start("--mcp", f"t=http://{await self.serve(self.old_server(answer))}/mcp", *options)

    async def serve_http(self, answer):
        async def route(http):
            return await answer(http.headers, await http.json()) if http.method == "POST" else web.Response(status=405)

        await self.start("--mcp", f"t=http://{await self.serve(route)}/mcp", "--header", "Authorization: x")
        return self.runner

    async def test_a_server_that_asks_for_a_pause_gets_it_and_stays_offered(self):
        async def answer(*_):
            return web.Response(status=429, headers={"Retry-After": "90"})

        def spy(name):
            return self.enterContext(mock.patch.object(watch.Watch, name, autospec=True,
                                                       side_effect=getattr(watch.Watch, name)))

        ticks = spy("_count")
        bridge = await self.start_old(answer)
        self.assertRegex((await self.ask("tools/call"))["message"], "has not run.* 429 .*try again in 90 s")
        self.enterContext(mock.patch.object(watch, "METERED_ASK_AFTER", 1))
        later, asking = ticks.call_count + 10, spy("_begin_asking")
        await self.until(lambda: ticks.call_count > later and bridge.state == "serving")
        self.assertEqual((asking.call_count, bridge.starts), (0, 1))
        self.assertIn("429", bridge.last_error)

    async def test_a_forgotten_session_is_begun_again(self):
        refusals = []

        async def answer(_, body):
            return refusals.pop() if refusals else result_for(body, {"done": 1})

        await self.start_old(answer)
        for sessions, status in enumerate((400, 401, 404, 410), 2):
            refusals.append(web.Response(status=status))
            self.assertIn("done", await self.ask("tools/call"))
            self.assertEqual(self.methods.count("initialize"), sessions)
        refusals.append(web.Response(status=401, headers={"WWW-Authenticate": "Bearer"}))
        self.assertIn("valid token", (await self.ask("tools/call"))["message"])

    async def test_a_server_that_hangs_fails_its_calls(self):
        hangs, healthy = asyncio.Event(), self.old_server(None)

        async def route(http):
            if hangs.is_set():
                await self.until(lambda: not hangs.is_set())
            return await healthy(http)

        bridge = await self.start("--mcp", f"t=http://{await self.serve(route)}/", "--silence", "10")
        await self.until(lambda: "ping" in self.methods)
        self.enterContext(mock.patch.multiple(watch, METERED_ASK_EVERY=1, IDLE_LIMIT=10))
        hangs.set()
        self.assertIn("the server hangs", (await self.ask("completion/complete"))["message"])
        hangs.clear()
        await self.until(lambda: bridge.starts > 1 and bridge.state == "serving")

    async def test_a_server_that_closes_its_port_may_finish_its_calls(self):
        async def answer(_, body):
            next(iter(self.runner.sites))._server.close()
            await self.until(lambda: "no connection" in bridge.last_error)
            return result_for(body, {"done": True})

        bridge = await self.start_old(answer)
        self.assertIn("done", await self.ask("tools/call"))
        await self.is_offered(False)

    async def test_a_stream_that_ends_is_resumed(self):
        numbers = []

        async def answer(http, body):
            if "id" in body:
                numbers.append(body["id"])
                return events(f"id: {body['params']['name']}\nretry: 1\ndata:\n\nid: cut\ndata: {{")
            behind = http.headers["Last-Event-ID"]
            if behind == "lost":
                return web.Response(status=404)
            return events("id: b\n\n" if behind == "a" else event(id=numbers[-1], result={"behind": behind}))

        await self.start_old(answer)
        self.assertEqual((await self.ask("tools/call", name="a"))["behind"], "b")
        self.assertRegex((await self.ask("tools/call", name="lost"))["message"], "may have run.*cannot be resumed")
        self.assertEqual(len(numbers), 2)

    async def test_questions_come_on_either_stream(self):
        answers = asyncio.Queue()

        async def answer(http, body):
            if "method" not in body:
                answers.put_nowait(body["result"])
                return web.Response(status=202)
            stream = await open_events(http)
            way = self.apart[0] if body["params"]["name"] == "apart" else stream
            await way.write(event(id=0, method="elicitation/create", params={}).encode())
            await stream.write(event(id=body["id"], result=await answers.get()).encode())
            return stream

        await self.start_old(answer)
        for name in ("apart", "within"):
            asked = await self.ask("tools/call", {PREFIX + "clientCapabilities": {"elicitation": {}}}, name=name)
            done = await self.ask("tools/call", name=name, requestState=asked["requestState"],
                                  inputResponses=dict.fromkeys(asked["inputRequests"], {"said": name}))
            self.assertEqual(done["said"], name)

    async def test_progress_and_pings_come_on_the_servers_own_stream_also_after_its_end(self):
        self.enterContext(mock.patch.multiple(transport, RESUME_S=0.01, LATEST_RESUME_S=0.01))
        pongs, has_progress = asyncio.Queue(), asyncio.Queue()

        async def answer(_, body):
            if "method" not in body:
                pongs.put_nowait(body["id"])
                return web.Response(status=202)
            token = body["params"]["_meta"]["progressToken"]
            for step in (1, 2):
                await self.until(lambda: self.apart)
                for one in (token + 1000, [], token):
                    await self.apart[0].write(event(method="notifications/progress", params={
                        "progressToken": one, "progress": step}).encode())
                await self.apart[0].write(event(id="p", method="ping").encode())
                await has_progress.get()
                self.assertEqual(await pongs.get(), "p")
                self.apart.clear()
            return result_for(body, {})

        await self.start_old(answer)
        for _ in range(2):
            stream = self.stream("tools/call", {"progressToken": "mine"})
            for step in (1, 2):
                self.assertEqual(json.loads(bytes(await anext(stream)))["params"],
                                 {"progressToken": "mine", "progress": step})
                has_progress.put_nowait(None)
            self.assertEqual(["result" in json.loads(bytes(part)) async for part in stream], [True])

    async def test_after_status_500_no_call_is_repeated_and_only_a_lost_session_is_begun_again(self):
        broken = set()

        async def answer(_, body):
            return result_for(body, {"done": 1})

        async def route(http):
            method = (await http.json()).get("method") if http.method == "POST" else None
            if method == "initialize":
                broken.clear()
            if method in broken:
                self.methods.append(method)
                return web.Response(status=500)
            return await self.old_server(answer)(http)

        bridge = await self.start("--mcp", f"t=http://{await self.serve(route)}/")
        await self.until(lambda: "ping" in self.methods)
        for failing, sessions in (({"tools/call"}, 0), ({"tools/call", "ping"}, 1), ({"tools/call", "ping"}, 1)):
            await self.ask("tools/list")
            self.methods.clear()
            broken.update(failing)
            self.assertRegex((await self.ask("tools/call"))["message"], "may have run.* 500 ")
            broken.intersection_update(failing if sessions else ())
            for result in await asyncio.gather(*(self.ask("tools/call") for _ in range(3))):
                self.assertIn("done", result)
            self.assertEqual([*map(self.methods.count, ("tools/call", "initialize")), bridge.starts], [4, sessions, 1])

    async def test_a_server_that_refuses_the_version_gets_the_latest_that_it_names(self):
        async def answer(headers, body):
            if "id" not in body:
                return web.Response(status=202)
            if "2025-03-26" in (headers.get("MCP-Protocol-Version"), body["params"].get("protocolVersion")):
                return result_for(body, BEGUN | {"protocolVersion": "2025-03-26"})
            error = {"code": -32602, "data": {"supported": ["2024-11-05", "2025-03-26", "2099-01-01", "1", None]}}
            return web.json_response({"jsonrpc": "2.0", "id": body["id"], "error": error}, status=400)

        await self.serve_http(answer)
        self.assertEqual((await self.ask("tools/call"))["protocolVersion"], "2025-03-26")

    async def test_the_escapes_of_a_url_stay_also_in_a_redirection(self):
        async def answer(http, body):
            return result_for(body, {"seen": http.raw_path})

        async def route(http):
            if http.raw_path == "/%C3%BC%3a?%2F":
                return web.Response(status=307, headers={"Location": path})
            return await self.old_server(answer)(http)

        path = "/arn%3Aaws%2Fx/%7E?sig=a%2Fb%2Bc%3D%40&a=b+c"
        await self.start("--mcp", f"t=http://{await self.serve(route)}/ü%3a?%2F")
        self.assertEqual((await self.ask("tools/call"))["seen"], path)

    async def test_the_transport_of_2024(self):
        streams = []

        async def route(http):
            if http.method == "GET":
                streams.append(asyncio.Queue())
                stream = await open_events(http)
                await stream.write(f"event: endpoint\ndata: /in?session={len(streams) - 1}\n\n".encode())
                while text := await streams[-1].get():
                    await stream.write(text.encode())
                return stream
            if http.path != "/in":
                return web.Response(status=405)
            if "id" in (body := await http.json()):
                text = event(id=body["id"], result=BEGUN | {"seen": [http.query["session"], http.headers["Key"]]})
                streams[-1].put_nowait("" if body["method"] == "end" else text)
            return web.Response(status=202)

        bridge = await self.start("--mcp", f"t=http://{await self.serve(route)}/sse", "--header", "Key: k")
        self.assertEqual((await self.ask("tools/call"))["seen"], ["0", "k"])
        self.assertIn("closed its event stream", (await self.ask("end"))["message"])
        await self.until(lambda: bridge.starts == 2 and bridge.state == "serving")
        await self.is_offered(True)
        self.assertEqual((await self.ask("tools/call"))["seen"], ["1", "k"])

    async def test_redirections_cookies_batches_and_headers_that_change(self):
        async def answer(http, body):
            seen = [http.headers.get(name) for name in ("Cookie", "Key", "Token", "Authorization")]
            return web.json_response([{"jsonrpc": "2.0", "id": body["id"], "result": {"seen": seen}}])

        async def route(http):
            if http.path == "/mcp":
                return web.Response(status=307, headers={"Location": "/mcp/"})
            return await self.old_server(answer)(http)

        file, os.environ["TOKEN"] = self.folder / "headers", "t"
        file.write_bytes(b"\xef\xbb\xbf# a note\r\n\r\nkey: one\r\n")
        await self.start("--mcp", f"t=http://a:b@{await self.serve(route)}/mcp", "--header-file", str(file),
                         "--header", "Token: <${TOKEN}>", "--header", "Key: none")
        for text, key in ((None, "one"), ("Key: two", "two"), ("", "two")):
            if text is not None:
                file.write_text(text)
            self.assertEqual((await self.ask("tools/call"))["seen"], ["node=1", key, "<t>", "Basic YTpi"])

    async def test_the_proxy_of_the_environment(self):
        async def answer(http, body):
            return result_for(body, {"seen": [http.host, http.headers["Proxy-Authorization"]]})

        os.environ["HTTP_PROXY"] = f"a:b@{await self.serve(self.old_server(answer))}"
        await self.start("--mcp", "t=http://server.invalid/mcp")
        self.assertEqual((await self.ask("tools/call"))["seen"], ["server.invalid", "Basic YTpi"])
        os.environ["NO_PROXY"] = ".near.invalid, 192.0.2.0/24"
        for url in ("http://localhost", "http://[::1]:1", "http://a.near.invalid", "http://192.0.2.7", "https://a"):
            self.assertIsNone(remote.proxy_for(URL(url)), url)

    async def test_each_failure_to_connect_has_its_cause_and_no_secret(self):
        async def route(http):
            return web.Response(status=int(http.query["status"]), headers={"Location": f"http://{closed}/secret"})

        unused = self.enterContext(socket.socket())
        unused.bind(("127.0.0.1", 0))
        closed, key, tls = f"127.0.0.1:{unused.getsockname()[1]}", self.folder / "key", ssl.SSLContext(
            ssl.PROTOCOL_TLS_SERVER)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a", "-keyout", key,
                        "-out", self.folder / "crt"], check=True, capture_output=True)
        tls.load_cert_chain(self.folder / "crt", key)
        plain, unknown = await self.serve(route), await self.serve(route, tls)
        for url, proxy, cause in ((f"http://{closed}/?", "", "no connection: Connection refused"),
                                  (f"https://{unknown}/?", "", "certificate is rejected: self.signed"),
                                  (f"https://{plain}/?", "", "TLS has failed"),
                                  ("https://server.invalid/?", closed, "no connection to the proxy"),
                                  ("https://server.invalid/?", f"a:secret@{plain}", "the proxy has answered"),
                                  (f"http://{plain}/?status=401", "", "401 .* valid token"),
                                  (f"http://{plain}/?status=307", "", f"307 .* to http://{closed};"),
                                  (f"http://{plain}/?status=404", "", "404 .*SSE: .*404"),
                                  (f"http://{plain}/?status=429", "", "try again in 60 s")):
            os.environ["https_proxy"] = proxy
            bridge = self.begin_bridge("--mcp", f"t={url}&key=secret")
            await self.until(lambda: bridge.last_error or bridge.task.done())
            await self.stop(bridge)
            self.assertRegex(bridge.last_error, cause)
            self.assertNotIn("secret", bridge.last_error)

    async def test_an_old_server_by_http_gets_a_new_session_and_is_offered_only_while_it_responds(self):
        sessions, notes = ["s0"], []

        async def answer(headers, body):
            reply = {"jsonrpc": "2.0", "id": body.get("id")}
            if body["method"] == "initialize":
                return web.json_response(reply | {"result": {"protocolVersion": "2025-03-26", "capabilities": {}}},
                                         headers={"Mcp-Session-Id": sessions[-1]})
            if headers.get("Mcp-Session-Id") != sessions[-1]:
                return web.Response(status=404)
            notes.append(body["method"])
            if "id" not in body:
                return web.Response(status=202)
            if body["method"] == "slow":
                await self.until(lambda: "notifications/cancelled" in notes)
            result = {"seen": [headers[name] for name in ("Mcp-Session-Id", "MCP-Protocol-Version", "Authorization")]}
            return web.Response(text=f"id: 1\ndata:\n\ndata: {json.dumps(reply | {'result': result})}\n\n",
                                content_type="text/event-stream")

        runner = await self.serve_http(answer)
        self.assertEqual((await self.ask("tools/call"))["seen"], ["s0", "2025-03-26", "x"])
        sessions.append("s1")
        results = await asyncio.gather(*(self.ask("tools/call") for _ in range(5)))
        self.assertEqual({result["seen"][0] for result in results}, {"s1"})
        self.assertEqual(notes.count("notifications/initialized"), 2)
        slow = asyncio.create_task(self.ask("slow"))
        await self.until(lambda: "slow" in notes)
        slow.cancel()
        await self.until(lambda: "notifications/cancelled" in notes)
        await runner.cleanup()
        await self.is_offered(False)

    async def test_a_new_server_by_http_gets_the_headers_of_its_current_tools(self):
        header = ["Old"]

        async def answer(headers, body):
            where = {"properties": {"town": {"x-mcp-header": header[0]}}}
            result = {"supportedVersions": ["2026-07-28"],
                      "tools": [{"name": "grüß", "inputSchema": {"properties": {"where": where}}}],
                      "seen": [headers.get(name) for name in ("Mcp-Method", "Mcp-Name", f"Mcp-Param-{header[0]}")]}
            if body["method"] == "initialize" or body["method"] == "tools/call" and None in result["seen"]:
                return web.json_response({"jsonrpc": "2.0", "id": body["id"], "error": {"code": -32020}}, status=400)
            return web.json_response({"jsonrpc": "2.0", "id": body["id"], "result": result})

        await self.serve_http(answer)
        for header[0], town, sent in (("Old", "Bonn", "Bonn"), ("New", "a\r\nb", "=?base64?YQ0KYg==?=")):
            result = await self.ask("tools/call", name="grüß", arguments={"where": {"town": town}})
            self.assertEqual(result["seen"], ["tools/call", "=?base64?Z3LDvMOf?=", sent])

    async def test_the_rules_that_the_gateway_has_too(self):
        lines = (SOURCE / "tests/golden/gateway/mcp_rules.tsv").read_text(encoding="utf-8").splitlines()
        (_, tools), *rows = [["" if cell == "-" else cell for cell in line.split("\t")]
                             for line in lines if not line.startswith("#")]
        self.assertGreater(len(rows), 30)

        async def answer(headers, body):
            seen = {name: value for name, value in headers.items() if name.startswith("Mcp-")}
            result = {"supportedVersions": ["2026-07-28"], "tools": json.loads(tools), "seen": seen}
            return web.json_response({"jsonrpc": "2.0", "id": body["id"], "result": result})

        await self.serve_http(answer)
        for name, method, params, more, headers, _, verdict in rows:
            params = ",".join(filter(None, [params, f'"_meta":{json.dumps(META)}']))
            members = filter(None, [f'"jsonrpc":"2.0","id":7,"method":"{method}","params":{{{params}}}', more])
            reply = Message.read(bytes(await self.asker.request("@mcp/t", "{" + ",".join(members) + "}", 30)))
            with self.subTest(name):
                if verdict == "forwards":
                    self.assertEqual(reply.get("result", "seen"), {"Mcp-Method": method} | json.loads(headers or "{}"))
                else:
                    self.assertEqual(reply.get("error", "code"), int(verdict))


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
