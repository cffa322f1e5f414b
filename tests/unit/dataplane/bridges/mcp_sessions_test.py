"""The MCP bridge with a session for each caller: mcp_sessions_test.py SOURCE BUILD.
The toy router does not seal, so each request names its caller; tests/e2e/gateway/mcp-sessions.sh has real ones."""

import asyncio
import contextlib
import io
import json
import sys
import unittest
from unittest import mock

from mcp_rig import STDIO, McpRig
from mcp_shop import Shop

import sluice
from sluice_bridge import bridge as life, main, remote, sessions, supervisor, watch, web as transport
from sluice_bridge.messages import PREFIX

CAN_ANSWER = {PREFIX + "clientCapabilities": {"elicitation": {}}}
SOON = "--session-idle", "5"  # ticks


def caller_of(message):
    who = message.json().get("params", {}).get("who")
    usual = {"name": "a/b/c/1", "service": "a/b/c", "tenant": 1, "pass_id": "1"}
    return who and sluice.Caller(**usual | (who if isinstance(who, dict) else {"user": who}))


def held_by(bridge):
    """Returns the bridge's records of its sessions, by user."""
    return {principal[2]: held for principal, held in bridge._serving[1].sessions._held.items()}


class ShopRig(McpRig):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.enterContext(mock.patch.object(sluice.Message, "caller", property(caller_of)))
        self.enterContext(mock.patch.multiple(watch, TICK_S=0.05, IDLE_LIMIT=600, METERED_ASK_AFTER=10000))
        self.enterContext(mock.patch.multiple(transport, LISTEN_S=20, DELETE_S=20, CALLER_DELETE_S=20))
        self.shop = Shop()
        await self.shop.start()
        self.addAsyncCleanup(self.shop.runner.cleanup)

    async def open_shop(self, *options, path="/mcp"):
        bridge = await self.start("--mcp", f"t={self.shop.url}{path}", "--sessions", "caller", *options)
        self.addCleanup(self.shop.held.clear)
        return bridge

    async def add(self, who, item, name="add", **params):
        """Returns the cart, the error's message, or a result that requires input."""
        result = await self.ask("tools/call", CAN_ANSWER if name == "ask" else None, name=name, who=who,
                                arguments={"item": item}, **params)
        if "content" not in result:
            return result.get("message", result)
        self.assertTrue(result["has_own_cookie"])
        return result["content"][0]["text"]

    async def answer(self, who, asked, item):
        return await self.add(who, "", "ask", requestState=asked["requestState"],
                              inputResponses=dict.fromkeys(asked["inputRequests"], {"item": item}))

    async def tools(self, who):
        return [tool["name"] for tool in (await self.ask("tools/list", who=who))["tools"]]

    async def begin_held(self, who, method, item="x"):
        """Returns the task of a call, once the server holds back this request of it."""
        self.shop.held.add((who, method))
        before, call = self.shop.seen.count((who, method)), asyncio.create_task(self.add(who, item))
        await self.until(lambda: self.shop.seen.count((who, method)) > before)
        return call

    async def pass_idle_time(self):
        await self.add("clock", "x")
        await self.until(lambda: "clock" not in self.shop.users())


class SeparationTest(ShopRig):
    async def test_each_tenant_service_and_user_has_its_own_cart_by_every_transport(self):
        callers = "ann", "bob", {"user": None}, {"user": "ann", "service": "a/b/d"}, {"user": "ann", "tenant": 2}
        for path in "/mcp", "/sse", "/new":
            bridge = await self.open_shop(path=path)
            for rounds in 1, 2:
                carts = await asyncio.gather(*(self.add(who, f"i{number}") for number, who in enumerate(callers)))
                self.assertEqual(carts, [" ".join([f"i{number}"] * rounds) for number in range(len(callers))], path)
            self.assertEqual(await self.add({"user": "ann", "name": "a/b/c/2", "pass_id": "2"}, "x"), "i0 i0 x")
            self.assertEqual(len(set(self.shop.ids)), len(self.shop.ids))
            self.shop.ids.clear()
            await self.stop(bridge)

    async def test_each_delegated_user_has_its_own_cart_and_questions(self):
        def user_of(message):
            given = message.json().get("params", {}).get("acts_for")
            return given and sluice.User(*given, True)

        self.enterContext(mock.patch.object(sluice.Message, "user", property(user_of)))
        await self.open_shop()
        desk, users = {"user": None}, [("ann", "a/b/people"), ("bob", "a/b/people"), ("ann", "a/b/staff"), None]
        for rounds in 1, 2:
            carts = await asyncio.gather(*(self.add(desk, f"i{number}", acts_for=user)
                                           for number, user in enumerate(users)))
            self.assertEqual(carts, [" ".join([f"i{number}"] * rounds) for number in range(len(users))])
        asked = await self.add(desk, "?", "ask", acts_for=users[0])
        self.assertIn("no longer waits", await self.answer(desk, asked, "forged"))

    async def test_a_plaintext_request_does_not_reach_the_server(self):
        await self.open_shop()
        for method in "tools/call", "tools/list":
            with self.assertRaisesRegex(sluice.Error, "only encrypted calls") as raised:
                await self.ask(method, name="add")
            self.assertEqual(raised.exception.code, 403)
            self.assertNotIn((None, method), self.shop.seen)

    async def test_a_list_uses_the_callers_session_but_starts_none(self):
        await self.open_shop()
        self.assertEqual((await self.tools("ann"), self.shop.users()), (["add", "ask"], []))
        await self.add("ann", "tea")
        self.assertEqual([await self.tools(who) for who in ("ann", "bob")], [["add", "ask", "remove-tea"],
                                                                             ["add", "ask"]])

    async def test_questions_that_come_at_once_reach_their_own_callers(self):
        await self.open_shop()
        users = "ann", "bob"
        asked = dict(zip(users, await asyncio.gather(*(self.add(who, who + "?", "ask") for who in users))))
        for who in users:
            self.assertEqual([one["params"]["message"] for one in asked[who]["inputRequests"].values()], [who + "?"])
        for other in "bob", "eve":
            self.assertIn("no longer waits", await self.answer(other, asked["ann"], "forged"))
        self.assertEqual([await self.answer(who, asked[who], who) for who in users], list(users))
        self.assertEqual(self.shop.users(), list(users))

    async def test_only_the_default_warns_once_of_a_second_caller_in_an_issued_session(self):
        warning = self.enterContext(mock.patch.object(life.log, "warning"))
        url = f"t={self.shop.url}"
        for options, warnings in (([url + "/mcp"], 1), ([url + "/sse"], 1), ([url + "/new"], 0),
                                  ([url + "/mcp", "--sessions", "shared"], 0), (["t", "--", *STDIO, "old"], 0)):
            bridge = await self.start("--mcp", *options)
            warning.reset_mock()
            for who in "ann", {"user": "ann", "name": "a/b/c/2"}:
                await self.add(who, "x")
            await self.tools("bob")
            warning.assert_not_called()
            for who in "bob", "eve", None:
                await self.add(who, "x")
            self.assertEqual(["--sessions caller" in call.args[0] for call in warning.call_args_list],
                             [True] * warnings, options)
            await self.stop(bridge)
        self.assertEqual(self.shop.users(), [])


class LifeTest(ShopRig):
    async def test_concurrent_first_calls_get_one_session_even_if_the_first_is_cancelled(self):
        bridge = await self.open_shop()
        first = await self.begin_held("ann", "initialize")
        held = held_by(bridge)["ann"]
        others = asyncio.gather(*(self.add("ann", "x") for _ in range(30)))
        await self.until(lambda: held.calls == 31)
        first.cancel()
        await self.until(lambda: held.calls == 30)
        self.assertEqual((await self.add("bob", "tea"), await self.tools("ann")), ("tea", ["add", "ask"]))
        self.shop.held.clear()
        self.assertEqual(sorted(len(cart.split()) for cart in await others), list(range(1, 31)))
        self.assertEqual(self.shop.seen.count(("ann", "initialize")), 1)

    async def test_at_the_limit_new_callers_are_rejected_and_none_is_evicted(self):
        bridge = await self.open_shop("--max-sessions", "2")
        users = [f"u{number}" for number in range(6)]
        carts = dict(zip(users, await asyncio.gather(*(self.add(who, "x") for who in users))))
        self.assertEqual(len(admitted := self.shop.users()), 2)
        for who, cart in carts.items():
            self.assertRegex(cart, "^x$" if who in admitted else "has not run.* limit of 2 sessions")
            self.assertIn("add", await self.tools(who))
        self.assertEqual([await self.add(who, "y") for who in admitted], ["x y"] * 2)
        self.assertIn("--max-sessions", bridge.last_error)

    async def test_an_idle_session_is_deleted_despite_its_stream_and_lists_and_frees_its_place(self):
        await self.open_shop(*SOON, "--max-sessions", "1")
        call = await self.begin_held("ann", "tools/call")
        self.assertTrue(self.shop.visit_of("ann").is_listening)
        self.shop.held.clear()
        await call
        async with asyncio.timeout(20):
            while self.shop.users():
                self.assertIn("add", await self.tools("ann"))
        self.assertEqual(await self.add("bob", "tea"), "tea")

    async def test_a_subscription_ends_with_its_idle_session(self):
        await self.open_shop(*SOON, path="/new")
        call = await self.begin_held("ann", "tools/call")
        stream = self.stream("subscriptions/listen", who="ann")
        await anext(stream)
        self.shop.held.clear()
        await call
        self.assertEqual([part.json()["result"]["resultType"] async for part in stream], ["complete"])
        self.assertEqual(await self.add("ann", "tea"), "tea")

    async def test_a_running_call_and_a_pending_question_keep_their_sessions(self):
        await self.open_shop(*SOON)
        call, asked = await self.begin_held("ann", "tools/call"), await self.add("bob", "?", "ask")
        await self.pass_idle_time()
        self.assertEqual(self.shop.users(), ["ann", "bob"])
        self.shop.held.clear()
        self.assertEqual((await call, await self.answer("bob", asked, "tea")), ("x", "tea"))

    async def test_a_call_during_the_deletion_gets_a_new_session_at_once(self):
        await self.open_shop(*SOON)
        self.shop.held.add(("ann", "DELETE"))
        await self.add("ann", "old")
        await self.until(lambda: ("ann", "DELETE") in self.shop.seen)
        self.assertEqual(await self.add("ann", "new"), "new")
        self.shop.held.clear()
        await self.until(lambda: not self.shop.users())

    async def test_a_list_that_is_open_at_the_expiry_is_answered(self):
        self.enterContext(mock.patch.object(sessions, "LIST_S", 30))
        await self.open_shop(*SOON)
        call = await self.begin_held("ann", "tools/call")
        self.shop.held.add(("ann", "tools/list"))
        tools = asyncio.create_task(self.tools("ann"))
        await self.until(lambda: ("ann", "tools/list") in self.shop.seen)
        self.shop.held.remove(("ann", "tools/call"))
        await call
        await self.pass_idle_time()
        self.shop.held.clear()
        self.assertIn("remove-x", await tools)
        await self.until(lambda: not self.shop.users())

    async def test_stopping_finishes_the_calls_and_deletes_all_sessions(self):
        bridge = await self.open_shop()
        await asyncio.gather(*(self.add(f"u{number}", "x") for number in range(50)))
        call = await self.begin_held("ann", "initialize")
        bridge.stopped.set()
        await self.until(lambda: bridge.state == "stopping")
        self.shop.held.clear()
        self.assertEqual(await call, "x")
        await bridge.task
        self.assertEqual(self.shop.visits, {})


class FailureTest(ShopRig):
    async def test_a_forgotten_session_is_replaced_once_and_alone(self):
        await self.open_shop()
        await asyncio.gather(self.add("ann", "old"), self.add("bob", "tea"))
        self.shop.forget(self.shop.visit_of("ann"))
        self.assertEqual(sorted(await asyncio.gather(*(self.add("ann", "x") for _ in range(3)))), ["x", "x x", "x x x"])
        self.assertEqual((self.shop.users(), await self.add("bob", "jam")), (["ann", "bob"], "tea jam"))

    async def test_a_call_waits_for_the_handshake_of_a_replaced_session(self):
        bridge = await self.open_shop()
        await self.add("ann", "old")
        self.shop.forget(self.shop.visit_of("ann"))
        first = await self.begin_held("ann", "notifications/initialized")
        second = asyncio.create_task(self.add("ann", "x"))
        await self.until(lambda: held_by(bridge)["ann"].calls == 2 or second.done())
        await self.add("bob", "tea")
        self.assertEqual(self.shop.visit_of("ann").cart, [])
        self.shop.held.clear()
        self.assertEqual(sorted([await first, await second]), ["x", "x x"])

    async def test_the_end_of_one_event_stream_of_2024_costs_only_its_session(self):
        bridge = await self.open_shop(path="/sse")
        await asyncio.gather(self.add("ann", "old"), self.add("bob", "tea"))
        self.shop.forget(self.shop.visit_of("ann"))
        await self.until(lambda: "ann" not in held_by(bridge))
        self.assertEqual((await self.add("ann", "new"), await self.add("bob", "jam")), ("new", "tea jam"))

    async def test_a_session_that_cannot_start_has_not_run_the_call_and_takes_no_place(self):
        bridge = await self.open_shop("--max-sessions", "2")
        await self.add("bob", "tea")
        for status in 400, 403, 429, 500, 503:
            self.shop.statuses["ann", "initialize"] = status
            self.assertRegex(await self.add("ann", "x"), f"has not run.*no session could be started.* {status} ")
        self.shop.held.add("ann")
        with mock.patch.object(sessions, "OPEN_S", 0.01):
            self.assertRegex(await self.add("ann", "x"), "has not run.*did not answer within")
        self.assertEqual((await self.add("eve", "x"), await self.add("bob", "jam"), bridge.starts), ("x", "tea jam", 1))

    async def test_a_session_that_hangs_is_replaced_and_costs_only_its_caller(self):
        self.enterContext(mock.patch.multiple(watch, METERED_ASK_EVERY=1))
        bridge = await self.open_shop("--silence", "6000")
        await asyncio.gather(self.add("ann", "old"), self.add("bob", "tea"))
        hung = held_by(bridge)["ann"]
        self.shop.held.add("ann")
        calls = asyncio.gather(*(self.add("ann", "x") for _ in range(sessions.MOST_STALLED)))
        await self.until(lambda: hung.calls == sessions.MOST_STALLED and hung.session.watch.trouble)
        self.assertRegex(await self.add("ann", "x"), "has not run.* calls already wait")
        self.assertEqual(await self.add("bob", "jam"), "tea jam")
        hung.session.watch._limit = 0  # as if --silence had passed
        for error in await calls:
            self.assertRegex(error, "may have run.*the server hangs")
        await self.until(lambda: ("ann", "DELETE") in self.shop.seen)
        self.shop.held.clear()
        self.assertEqual((await self.add("ann", "new"), await self.add("bob", "x")), ("new", "tea jam x"))
        self.assertEqual(bridge.starts, 1)

    async def test_idle_sessions_are_not_probed(self):
        await self.open_shop()
        self.enterContext(mock.patch.multiple(watch, METERED_ASK_AFTER=2, SILENT_AFTER=10000))
        await self.add("ann", "x")
        before = self.shop.seen.count((None, "ping"))
        await self.until(lambda: self.shop.seen.count((None, "ping")) > before + 3)
        self.assertNotIn(("ann", "ping"), self.shop.seen)

    async def test_a_server_that_closes_its_port_finishes_the_calls_in_all_sessions(self):
        self.enterContext(mock.patch.object(remote, "NEAR_KNOCK_S", 0.1))
        bridge = await self.open_shop("--silence", "6000")
        call = await self.begin_held("ann", "tools/call")
        self.shop.statuses[None, "ping"] = 503  # for the connections that are still open
        next(iter(self.shop.runner.sites))._server.close()
        await self.until(lambda: bridge.state == "silent")
        self.shop.held.clear()
        self.assertEqual(await call, "x")
        await self.is_offered(False)

    async def test_the_end_of_the_server_fails_the_calls_in_all_sessions_with_its_cause(self):
        bridge = await self.open_shop()
        running, opening = await self.begin_held("ann", "tools/call"), await self.begin_held("bob", "initialize")
        bridge._serving[1].own.link.give_up("the cause")
        self.assertRegex(await running, "may have run.*the cause")
        self.assertRegex(await opening, "has not run.*the cause")


class StdioTest(ShopRig):
    async def tell(self, who):
        return await self.ask("tools/call", name="tell", who=who)

    async def test_the_first_caller_holds_the_only_session_against_calls_and_lists(self):
        for kind in "old", "new":
            with mock.patch.object(life.log, "warning") as warning:
                bridge = await self.start("--mcp", "t", "--sessions", "caller", "--", *STDIO, kind)
            self.assertEqual(sum("one caller at a time" in call.args[0] for call in warning.call_args_list), 1)
            self.assertEqual(await self.tools("bob"), ["tell", "end"])
            told = dict(zip(("ann", "eve"), await asyncio.gather(self.tell("ann"), self.tell("eve"))))
            holder, other = sorted(told, key=lambda who: "pid" not in told[who])
            for refusal in told[other], await self.tell(other), await self.ask("tools/list", who=other):
                self.assertRegex(refusal["message"], "has not run.* only one session.*--session-idle")
            self.assertEqual(await self.tools(holder), ["tell", "end"])
            self.assertNotIn(f'"{other}"', "".join((await self.tell(holder))["lines"]))
            await self.stop(bridge)

    async def test_the_subscriptions_of_others_end_before_the_first_call(self):
        await self.start("--mcp", "t", "--sessions", "caller", "--", *STDIO, "new")
        stream = self.stream("subscriptions/listen", who="bob")
        await anext(stream)
        methods = [json.loads(line)["method"] for line in (await self.tell("ann"))["lines"]]
        self.assertIn("notifications/cancelled", methods)
        self.assertEqual([part.json()["result"]["resultType"] async for part in stream], ["complete"])

    async def test_the_process_is_restarted_for_the_next_caller_but_not_during_a_question(self):
        bridge = await self.start("--mcp", "t", "--sessions", "caller", *SOON, "--", *STDIO, "old")
        question = {"name": "question", "who": "ann", "arguments": {"method": "elicitation/create"}}
        asked = await self.ask("tools/call", CAN_ANSWER, **question)
        first, link = await self.tell("ann"), bridge._serving[1].own.link
        heard = link.heard
        await self.until(lambda: link.heard > heard + 10)  # The probes count the ticks.
        answered = await self.ask("tools/call", CAN_ANSWER, **question, requestState=asked["requestState"],
                                  inputResponses=dict.fromkeys(asked["inputRequests"], {"action": "accept"}))
        self.assertEqual(answered["got"]["result"], {"action": "accept"})
        await self.until(lambda: bridge.starts == 2 and bridge.state == "serving")
        await self.is_offered(True)
        second = await self.tell("bob")
        self.assertNotEqual(second["pid"], first["pid"])
        self.assertNotIn('"ann"', "".join(second["lines"]))
        self.assertEqual(bridge.last_error, "")


class OptionTest(ShopRig):
    async def test_a_header_file_that_is_being_written_keeps_no_session_from_starting(self):
        file = self.folder / "headers"
        file.write_text("Key: one")
        await self.open_shop("--header-file", str(file))
        file.write_text("")
        self.assertEqual(await self.add("ann", "x"), "x")

    async def test_the_option_is_the_default_for_the_urls_of_a_list(self):
        def save(**members):
            servers = {"t": {"url": self.shop.url + "/mcp"} | members, "u": {"command": STDIO[0],
                                                                             "args": [STDIO[1], "old"]}}
            file.write_text(json.dumps({"servers": servers}))

        def serves(mode):
            modes = [one.bridge._description.sessions for one in running._current.values() if one.is_offered]
            return not running._earlier and sorted(modes, key=str) == [None, mode]

        agent, names, file = sluice.Agent, iter(range(1000)), self.folder / "mcp.json"
        self.enterContext(mock.patch("sluice.Agent",  # each needs a name of its own at the toy router
                                     lambda _, **more: agent(self.agent_file(f"a{next(names)}"), **more)))
        self.enterContext(mock.patch.object(supervisor, "LOOK_S", 0.02))
        save(sessions="shared")
        running = supervisor.Supervisor(str(file), None, None, "caller", silence_s=6000)
        self.addAsyncCleanup(asyncio.wait_for, asyncio.create_task(running.run()), 30)
        self.addCleanup(running.stopped.set)
        self.addCleanup(self.shop.held.clear)
        await self.until(lambda: serves("shared"))
        await self.is_offered(True)
        self.assertEqual([await self.add(who, who) for who in ("ann", "bob")], ["ann", "ann bob"])
        self.shop.held.add((None, "initialize"))
        save()
        await self.until(lambda: not self.shop.visits)  # before its successor serves
        self.shop.held.clear()
        await self.until(lambda: serves("caller"))
        await self.is_offered(True)
        self.assertEqual([await self.add(who, who) for who in ("ann", "bob")], ["ann", "bob"])


class ArgumentTest(unittest.TestCase):
    def test_wrong_arguments(self):
        for arguments, text in (("--mcp t --sessions caller --max-sessions 2 -- x", "only to a server with a"),
                                ("--mcp t=http://h --sessions user", "invalid choice"),
                                ("--mcp t=http://h --max-sessions 5", "require --sessions caller"),
                                ("--mcp t=http://h --sessions shared --session-idle 60", "require --sessions caller"),
                                ("--config f --max-sessions 0", "at least 1"),
                                ("--config f --session-idle 30m", "whole number of seconds"),
                                ("--list --sessions caller", "requires --mcp or --config")):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                main.parse(["file", *arguments.split()])
            self.assertIn(text, said.getvalue())


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
