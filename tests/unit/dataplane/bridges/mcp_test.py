"""The MCP bridge between an agent and servers of both forms: mcp_test.py SOURCE BUILD."""

import asyncio
import contextlib
import io
import json
import logging
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from mcp_rig import SOURCE, STDIO, McpRig, request

import sluice
from sluice_bridge import a2a_alias, bridge as life, main, questions, stdio
from sluice_bridge.description import Description
from sluice_bridge.messages import PREFIX, Down, Message, unreadable
from sluice_bridge.server_log import ServerLog
from sluice_bridge_common import events, logs


def can(**capabilities):
    return {PREFIX + "clientCapabilities": capabilities}


class BridgeTest(McpRig):
    async def test_an_old_server_looks_like_a_new_one(self):
        await self.start("--mcp", "t", "--", *STDIO, "old")
        self.assertEqual(await self.ask("server/discover"), {
            "resultType": "complete", "ttlMs": 0, "cacheScope": "private", "supportedVersions": ["2026-07-28"],
            "capabilities": {"tools": {}}, "_meta": {PREFIX + "serverInfo": {"name": "old", "version": "1"}}})
        self.assertLessEqual({"resultType", "ttlMs", "cacheScope"}, (await self.ask("tools/list")).keys())
        self.assertEqual((await self.ask("resources/read", uri="x"))["code"], -32602)
        for method in ("initialize", "logging/setLevel", "tasks/list", "subscriptions/listen"):
            self.assertEqual((await self.ask(method))["code"], -32601)
        await self.ask("tools/call", name="ask")
        received = await self.received()
        self.assertEqual([one.get("method") for one in received].count("initialize"), 1)
        self.assertEqual(received[-1]["params"], {"name": "tell"})
        self.assertIn(-32601, [one["error"]["code"] for one in received if "error" in one])

    async def test_servers_that_cannot_bear_the_new_greeting(self):
        self.enterContext(mock.patch.object(life, "PROBE_S", 0.5))
        for kind in ("mute", "touchy"):
            bridge = await self.start("--mcp", "t", "--", *STDIO, kind)
            self.assertIn("tools", await self.ask("tools/list"))
            bridge.stopped.set()
            await bridge.task

    async def test_a_new_server_that_starts_slowly_is_not_taken_for_an_old_one(self):
        self.enterContext(mock.patch.object(life, "PROBE_S", 0.001))
        for kind in ("new", "both"):
            bridge = await self.start("--mcp", "t", "--", *STDIO, kind)
            self.assertNotIn("initialize", [one["method"] for one in await self.received()])
            bridge.stopped.set()
            await bridge.task

    async def test_callers_with_the_same_ids_get_their_own_progress_and_cancel_their_own_call(self):
        await self.start("--mcp", "t", "--", *STDIO, "new")
        streams = [self.stream("tools/call", {"progressToken": 0}, name="wait") for _ in range(2)]
        first, second = [json.loads(bytes(await anext(stream)))["params"] for stream in streams]
        self.assertEqual((first["progressToken"], second["progressToken"]), (0, 0))
        self.assertNotEqual(first["progress"], second["progress"])  # the id that the server has seen
        await streams[1].aclose()
        cancelled = []
        async with asyncio.timeout(20):
            while not cancelled:
                cancelled = [one["params"]["requestId"] for one in await self.received() if "id" not in one]
        self.assertEqual(cancelled, [second["progress"]])
        await streams[0].aclose()

    async def test_numbers_pass_as_they_are_written(self):
        await self.start("--mcp", "t", "--", *STDIO, "new")
        body = '{"id": 1, "method": "tools/call",\n"params": {"name": "number", "arguments": [\n1E400]}}'
        self.assertIn("0.10000000000000000001", (await self.asker.request("@mcp/t", body, 30)).text)
        self.assertIn("[ 1E400]", "".join((await self.ask("tools/call", name="tell"))["lines"]))

    async def test_a_command_does_not_get_the_pass(self):
        with mock.patch.dict(os.environ, SLUICE_PASS="secret"):
            async with stdio.started(Description("t", (*STDIO, "new")), ServerLog("t")) as link:
                call = Message.of(id=1, method="tools/call", params={"name": "tell"})
                self.assertEqual([reply.value["result"]["pass"] async for reply in link.exchange(call)], [None])

    async def test_replies_that_are_hard_to_read_reach_their_caller_and_not_the_log(self):
        def call(number, name):
            return link.exchange(Message.of(id=number, method="tools/call", params={"name": name}))

        async def reply(number, name):
            return [message.value async for message in call(number, name)][-1]

        self.addCleanup(logging.disable, logging.root.manager.disable)
        logging.disable(logging.NOTSET)
        with self.assertLogs("sluice-bridge") as logged:
            async with asyncio.timeout(30), stdio.started(Description("t", (*STDIO, "new")), ServerLog("t")) as link:
                self.assertEqual((await reply(1, "latin"))["result"], {"value": "private caf\ufffd"})
                self.assertIn("pid", (await reply(2, "glued"))["result"])
                self.assertEqual((await reply(3, "nameless"))["error"]["code"], -32700)
                unsure, told = asyncio.create_task(reply(4, "nameless")), asyncio.create_task(reply(5, "tell"))
                self.assertNotIn("-32601", str((await told)["result"]), "the echo of a request was answered")
                self.assertFalse(unsure.done(), "the error may be that of another caller")
                unsure.cancel()
        text = "\n".join(logged.output)
        self.assertIn("mcp/t: working...", text)
        self.assertEqual(text.count("-32700 Parse error"), 2)
        self.assertNotRegex(text, "private|pid")

    async def test_only_the_named_tools_are_offered(self):
        bridge = await self.start("--mcp", "t", "--tools", "tell,tlel", "--", *STDIO, "old")
        self.assertEqual((bridge.hidden_tools, bridge.missing_tools), (["end"], ["tlel"]))
        self.assertEqual((await self.ask("tools/list"))["tools"], [{"name": "tell"}])
        self.assertEqual((await self.ask("tools/call", name="end"))["code"], -32602)
        self.assertEqual((await self.ask("tools/call", name="tell", Name="end"))["code"], -32600)
        twice = '{"id": 1, "method": "tools/call", "params": {"name": "end", "name": "tell"}}'
        self.assertNotIn("end", (await self.asker.request("@mcp/t", twice, 30)).text)

    async def test_stopping_ends_subscriptions_in_good_order(self):
        bridge = await self.start("--mcp", "t", "--", *STDIO, "new")
        stream = self.stream("subscriptions/listen")
        self.assertEqual(json.loads(bytes(await anext(stream)))["params"]["_meta"], {PREFIX + "subscriptionId": "ü"})
        bridge.stopped.set()
        self.assertEqual([json.loads(bytes(part))["result"] async for part in stream],
                         [{"resultType": "complete", "_meta": {PREFIX + "subscriptionId": "ü"}}])

    async def test_a_command_that_is_no_server_ends_the_bridge(self):
        for command in ("/nonexistent",), ("sh", "-c", "echo no key >&2"):
            with self.assertRaisesRegex(Down, "cannot be started|its output was: no key"):
                await life.Bridge(Description("t", command), self.agent_file("bridge")).run()


class QuestionTest(McpRig):
    """The tool `question` sends its arguments as a request, and returns the response."""

    FORM = {"method": "elicitation/create", "params": {"message": "sure?"}}

    async def call(self, question=FORM, meta=can(elicitation={}), **params):
        return await self.ask("tools/call", meta, name="question", arguments=question, **params)

    async def reply(self, asked, answer, **options):
        (key,) = asked["inputRequests"]
        return await self.call(requestState=asked["requestState"], inputResponses={key: answer}, **options)

    async def test_a_question_reaches_a_caller_who_can_answer_it(self):
        await self.start("--mcp", "t", "--ask", "form,url,sampling", "--", *STDIO, "old")
        url = {"method": "elicitation/create", "params": {"mode": "url"}}
        sample = {"method": "sampling/createMessage", "params": {"maxTokens": 1}}
        for question, able, unable in ((self.FORM, can(elicitation={}), can(elicitation={"url": {}}, sampling={})),
                                       (url, can(elicitation={"url": {}}), can(elicitation={})),
                                       (sample, can(sampling={}), can())):
            self.assertEqual((await self.call(question, unable))["got"]["error"]["code"], -32601)
            asked = await self.call(question, able)
            self.assertEqual((asked["resultType"], *asked["inputRequests"].values()), ("input_required", question))
            again = await self.call(requestState=asked["requestState"])
            self.assertEqual(again["inputRequests"], asked["inputRequests"])
            done = await self.reply(again, {"action": "accept", "content": {"a": None}})
            self.assertEqual((done["resultType"], done["got"]["result"]["content"]), ("complete", {"a": None}))
            self.assertIn("no longer waits", (await self.reply(again, {}))["message"])
        roots = await self.call({"method": "roots/list"}, can(roots={}, elicitation={}))
        self.assertEqual(roots["got"]["error"]["code"], -32601)

    async def test_a_call_that_is_repeated_from_its_start_has_the_same_keys(self):
        """LangGraph resumes like this, with the answers that it has stored under their keys."""
        async def run(stored):
            params = {}
            while True:
                result = await self.ask("tools/call", can(elicitation={}), name="questions", arguments=[self.FORM] * 2,
                                        **params)
                if "inputRequests" not in result or not result["inputRequests"].keys() <= stored.keys():
                    return result
                params = {"requestState": result["requestState"], "inputResponses": stored}

        await self.start("--mcp", "t", "--", *STDIO, "old")
        stored = {}
        for number in range(2):
            (key,) = (await run(stored))["inputRequests"]
            stored[key] = {"n": number}
        self.assertEqual((await run(stored))["got"]["result"], {"n": 1})

    async def test_the_server_is_told_what_it_may_ask(self):
        for options, told in (((), {"elicitation": {}, "sampling": {}}), (("--ask", "none"), {})):
            bridge = await self.start("--mcp", "t", *options, "--", *STDIO, "old")
            self.assertEqual([one["params"]["capabilities"] for one in await self.received()
                              if one.get("method") == "initialize"], [told])
            await self.stop(bridge)

    async def test_each_caller_gets_its_own_question(self):
        self.enterContext(mock.patch.multiple(questions, HEAD_START_S=20, TURN_S=20))
        await self.start("--mcp", "t", "--", *STDIO, "old")
        forms = [self.FORM | {"params": {"message": name}} for name in "abc"]
        asked = await asyncio.gather(*map(self.call, forms))
        self.assertEqual([list(one["inputRequests"].values()) for one in asked], [[form] for form in forms])
        for number in (1, 2, 0):
            self.assertEqual((await self.reply(asked[number], {"n": number}))["got"]["result"], {"n": number})

    async def test_a_question_of_unknown_origin_reaches_nobody(self):
        self.enterContext(mock.patch.object(questions, "HEAD_START_S", 0))
        await self.start("--mcp", "t", "--", *STDIO, "old")
        other = self.stream("tools/call", can(elicitation={}) | {"progressToken": 0}, name="wait")
        await anext(other)
        with mock.patch.object(questions, "UNCLEAR_S", 0):
            self.assertEqual((await self.call())["got"]["error"]["message"], questions.UNCLEAR)
        asking = asyncio.create_task(self.call())
        while sum(one.get("params", {}).get("name") == "question" for one in await self.received()) < 2:
            pass
        self.assertFalse(asking.done())
        await self.ask("tools/call", name="release")
        self.assertEqual((await asking)["resultType"], "input_required")
        self.assertEqual([json.loads(bytes(part))["result"]["resultType"] async for part in other], ["complete"])

    async def test_a_call_that_another_has_given_up_may_still_ask(self):
        await self.start("--mcp", "t", "--", *STDIO, "old")
        async with sluice.Agent(self.agent_file("other")) as other:
            waiting = other.stream("@mcp/t", request("tools/call", {"progressToken": 0}, name="wait"), 30)
            await anext(waiting)
            await waiting.aclose()
            while "notifications/cancelled" not in [one.get("method") for one in await self.received()]:
                pass
        self.assertEqual((await self.call())["got"]["error"]["message"], questions.UNCLEAR)

    async def test_a_call_that_another_user_of_the_same_agent_has_given_up_may_still_ask(self):
        def user_of(message):
            return sluice.User(message.json().get("params", {}).get("acts_for", "ann"), "a/b/people", True)

        self.enterContext(mock.patch.multiple(sluice.Message, caller=sluice.Caller("a/b/desk/1", "a/b/desk", 1, "1"),
                                              user=property(user_of)))
        await self.start("--mcp", "t", "--", *STDIO, "old")
        waiting = self.stream("tools/call", {"progressToken": 0}, name="wait")
        await anext(waiting)
        await waiting.aclose()
        while "notifications/cancelled" not in [one.get("method") for one in await self.received()]:
            pass
        result = await self.call(acts_for="bob")
        self.assertNotIn("inputRequests", result)
        self.assertEqual(result["got"]["error"]["message"], questions.UNCLEAR)
        self.assertIn("inputRequests", await self.call())

    async def test_a_caller_who_stays_away_frees_the_server(self):
        self.enterContext(mock.patch.object(questions, "ANSWER_S", 0))
        await self.start("--mcp", "t", "--", *STDIO, "old")
        asked = await self.call()
        while "the client has not answered" not in str(await self.received()):
            pass
        self.assertEqual((await self.reply(asked, {}))["code"], -32602)

    async def test_a_bridge_that_stops_takes_the_answer(self):
        self.enterContext(mock.patch.object(life, "ANSWERS_S", 20))
        bridge = await self.start("--mcp", "t", "--", *STDIO, "old")
        asked = await self.call()
        bridge.stopped.set()
        await self.until(lambda: bridge.state == "stopping")
        self.assertEqual((await self.reply(asked, {"a": 1}))["got"]["result"], {"a": 1})


class TextTest(unittest.TestCase):
    def test_a_patched_text_is_the_patched_value(self):
        chance = random.Random(33)

        def value(depth):
            if depth == 0 or chance.random() < 0.3:
                return chance.choice([None, True, -1.5, 10 ** 30, "", '}",:\\', "\ud83d", [], [{"a": [1, "]"]}]])
            return members(depth - 1)

        def members(depth):
            return {chance.choice(["a", "b", "", '"', ": ,", "é"]): value(depth) for _ in range(chance.randrange(4))}

        for _ in range(3000):
            text = json.dumps(members(3), indent=chance.choice([None, 0, "\t"]),
                              separators=chance.choice([(",", ":"), (" , ", " : ")]))
            patched = Message.read(f" {text} ".encode()).patched(members(3))
            self.assertEqual(json.loads(patched.text), patched.value, text)

    def test_the_id_of_a_response_that_cannot_be_read(self):
        for text, number in ((b'{"jsonrpc":"2.0","id":7,"result":{"id":8', 7), (b'{ "id": 7, "error": [[', 7),
                             (b'{"result":{"a":1,"id":8}..., "jsonrpc":"2.0","id":7}\r', 7),
                             (b'{"result":..., "id": 7, "jsonrpc": "2.0"}', 7), (b'{"result":{"a":1,"id":8}}', None),
                             (b'{"id":7,"method":"x",...}', None), (b'{"method":...,"id":7}', None)):
            self.assertEqual(unreadable(text), number, text)

    def test_events_have_names_ids_and_a_pause(self):
        text = b"\xef\xbb\xbfevent: a\rid: 1\r\ndata: x\r\rretry: 250\ndata: y\n\nid: 2\n\nid: 3\ndata: cut"
        for size in (1, 2, len(text)):
            decoder = events.Decoder()
            found = [(decoder.name, data) for at in range(0, len(text), size)
                     for data in decoder.feed(text[at:at + size])]
            self.assertEqual((found, decoder.last_id, decoder.retry_s), ([(b"a", b"x"), (b"", b"y")], "2", 0.25))

    def test_the_log_has_no_control_characters_and_no_forged_lines(self):
        error = ValueError("\x1b[31m\nsluice: forged")
        record = logging.LogRecord("", 0, "", 0, "%s", ("a\x9b\nb",), (ValueError, error, None))
        self.assertEqual(logs.Formatter("%(message)s").format(record), "a??b\n  ValueError: ?[31m\n  sluice: forged")
        self.assertEqual(logs.plain("a\u202eb\u2067 \u05d0\u05d1\u200f"), "a?b? \u05d0\u05d1\u200f")

    def test_wrong_arguments(self):
        for arguments in ("--mcp t", "--mcp T -- x", "--mcp t=ftp://x", "--mcp t=http://x -- x", "--mcp a --mcp b -- x",
                          "--mcp t --header a:b -- x", "--mcp t --tools a,,b -- x", "--mcp t --ask roots -- x",
                          "--mcp t --silence 0 -- x", "--mcp t=http://x --header-file /nonexistent"):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()):
                main.parse(["file", *arguments.split()])

    def test_a_header_keeps_a_variable_that_is_not_set(self):
        options = main.parse(["file", "--mcp", "t=http://x", "--header", "a:${NOT_SET_ANYWHERE}"])
        self.assertEqual(options.header, [("a", "${NOT_SET_ANYWHERE}")])


class CommandTest(unittest.TestCase):
    def run_command(self, command, *arguments):
        environment = os.environ | {"PYTHONPATH": str(SOURCE / "include/sdk/python")}
        return subprocess.run([sys.executable, "-B", command, *arguments], env=environment, capture_output=True,
                              text=True, check=False, timeout=60)

    def test_the_options_of_a2a_run_that_bridge(self):
        for arguments, program in (("--serve http://h", "sluice-a2a"), ("--listen=0", "sluice-a2a"),
                                   ("--mcp t", "sluice-bridge")):
            done = self.run_command(SOURCE / "dataplane/bridges/mcp/sluice-bridge", *arguments.split(), "--help")
            self.assertEqual(done.stdout.split()[:2], ["usage:", program], done.stderr)
        self.assertFalse(a2a_alias.is_meant(["file", "--mcp", "t", "--", "server", "--listen", "0"]))

    def test_both_run_from_a_clone_and_name_a_missing_module(self):
        for command in ("mcp/sluice-bridge", "a2a/sluice-a2a"):
            for options, wanted in (("-BE", "^usage: "), ("-BES", "^[^\n]* install the package python3-aiohttp\n$")):
                done = subprocess.run([sys.executable, options, SOURCE / "dataplane/bridges" / command, "--help"],
                                      capture_output=True, text=True, check=False, timeout=60)
                self.assertRegex(done.stdout + done.stderr, wanted)

    def test_only_those_options_need_the_other_bridge(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "bin"
        shutil.copytree(SOURCE / "dataplane/bridges/mcp", folder)
        self.assertEqual(self.run_command(folder / "sluice-bridge", "--help").returncode, 0)
        done = self.run_command(folder / "sluice-bridge", "file", "--listen", "0")
        self.assertEqual(done.returncode, 1)
        self.assertIn("need sluice-a2a", done.stderr)
        (folder / "sluice-a2a").write_text("import sys; print(*sys.argv[1:], sys.dont_write_bytecode); sys.exit(7)")
        done = self.run_command(folder / "sluice-bridge", "file", "--listen", "0")
        self.assertEqual((done.returncode, done.stdout), (7, "file --listen 0 True\n"))


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
