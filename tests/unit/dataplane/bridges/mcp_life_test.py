"""When the MCP bridge keeps a server, and when it ends one: mcp_life_test.py SOURCE BUILD."""

import asyncio
import contextlib
import json
import logging
import os
import signal
import sys
import unittest
from unittest import mock

from mcp_rig import SOURCE, STDIO, McpRig

import sluice
from sluice_bridge import process, stdio, supervisor, watch
from sluice_bridge.bridge import Bridge
from sluice_bridge.description import Description
from sluice_bridge.link import Channel
from sluice_bridge.messages import Down, Message
from sluice_bridge.server_log import BURST, ServerLog


class Scripted(Channel):
    """A server that knows some methods, and reads nothing while it is blocked."""

    def __init__(self, known):
        super().__init__()
        self.known, self.asked, self.is_free = known, 0, asyncio.Event()
        self.is_free.set()

    async def ask(self, method):
        self.asked += 1
        await (self.is_free.wait() if method in self.known else asyncio.Future())
        self.heard += 1

    notify = tell = _note = None


class WatchTest(unittest.IsolatedAsyncioTestCase):
    async def life(self, known, script, is_metered=False):
        """Runs 1000 ticks without time. Returns the first with trouble, the one of the end, and the requests."""
        asyncio.get_running_loop().set_debug(False)
        link, calls, ticks, troubled = Scripted(known), [], [], []
        link.is_metered = is_metered
        watching = watch.Watch(link, link.ask, ["ping", "tools/list"], proven=False, work_limit=300)

        def tick():
            ticks.append(None)
            troubled.extend([len(ticks)] * bool(watching.trouble))
            for step in script.get(len(ticks), "").split():
                if step == "call":
                    calls.append(watching.call())
                    calls[-1].__enter__()
                elif step in ("cancel", "result"):
                    calls.pop().__exit__(*((GeneratorExit, GeneratorExit(), None) if step == "cancel" else [None] * 3))
                elif step in ("block", "free"):
                    (link.is_free.clear if step == "block" else link.is_free.set)()
                link.heard += step in ("result", "speak")
            if len(ticks) == 1000:
                link.give_up("it has lived")

        with mock.patch.object(watch, "TICK_S", 0):
            await watching.run(tick)
        return troubled[0] if troubled else None, len(ticks) if len(ticks) < 1000 else None, link.asked

    async def test_silence(self):
        ping, chatter = ["ping"], dict.fromkeys(range(51, 1000, 3), "speak")
        for name, known, script, trouble, end in (
                ("idle", ping, {}, None, None),
                ("hangs while idle", ping, {50: "block"}, 56, 70),
                ("hangs, and gets a call later", ping, {50: "block", 60: "call"}, 56, 70),
                ("hangs in a call", ping, {50: "call block"}, 56, 350),
                ("a long call, with answers to pings", ping, {50: "call"}, None, None),
                ("two minutes, and one caller gives up", ping,
                 {50: "call call block", 51: "cancel", 170: "free result"}, 56, None),
                ("its only caller gives up", ping, {50: "call block", 51: "cancel", 170: "free"}, 56, None),
                ("the same, and it speaks once", ping,
                 {50: "call block", 51: "cancel", 60: "speak", 170: "free"}, 56, None),
                ("hangs long after that", ping, {50: "call", 51: "cancel", 500: "block"}, 506, 520),
                ("only reports progress", ping, {50: "call block"} | chatter, None, None),
                ("ignores pings", ["tools/list"], {}, None, None),
                ("ignores pings, and hangs", ["tools/list"], {50: "block"}, 56, 70),
                ("ignores all but calls", [], {50: "call", 51: "cancel"}, None, None),
                ("ignores all", [], {50: "call"}, None, 350)):
            with self.subTest(name):
                for got, wanted in zip(await self.life(known, script), (trouble, end)):
                    self.assertAlmostEqual(got or 0, wanted or 0, delta=2)

    async def test_a_server_with_a_quota_is_asked_rarely(self):
        self.assertEqual(await self.life(["ping"], {}, is_metered=True), (None, None, 4))
        self.assertLessEqual((await self.life(["ping"], {1: "call"}, is_metered=True))[2], 18)


class LifeTest(McpRig):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.enterContext(mock.patch.multiple(watch, TICK_S=0.05, IDLE_LIMIT=600))
        self.enterContext(mock.patch.object(process, "END_S", 0.2))
        self.enterContext(mock.patch.object(stdio, "COUNT_EVERY_S", 0.05))

    async def call(self, name, arguments=None):
        return await self.ask("tools/call", name=name, arguments=arguments)

    async def have_ended(self, pids):
        await self.until(lambda: not any(map(process.status_of, pids)))

    async def running(self, name, arguments=None):
        """Returns the stream of a call that the server has begun."""
        stream = self.stream("tools/call", {"progressToken": 0}, name=name, arguments=arguments)
        await anext(stream)
        return stream

    @staticmethod
    async def outcome(stream):
        return [json.loads(bytes(part)) async for part in stream][-1]

    async def test_the_end_of_a_server_fails_its_calls_and_ends_its_children(self):
        bridge = await self.start("--mcp", "t", "--silence", "6000", "--", *STDIO, "old")
        pid = None
        for number, why in ((signal.SIGKILL, "killed by SIGKILL"), (signal.SIGSTOP, "the server hangs: a signal")):
            pid = await self.process_after(pid)
            children = (await self.call("children", [False, number == signal.SIGSTOP]))["pids"]
            waiting = await self.running("wait")
            os.kill(pid, number)
            self.assertRegex((await self.outcome(waiting))["error"]["message"], f"may have run.*{why}")
            await self.have_ended([pid, *children])
            self.assertIn(why, bridge.last_error)
        await self.process_after(pid)
        with mock.patch.object(stdio, "LAST_OUTPUT_S", 20):
            self.assertIn("exited with status 0", (await self.call("end"))["message"])

    async def test_a_server_that_hangs_in_a_call_is_started_again(self):
        await self.start("--mcp", "t", "--silence", "40", "--", *STDIO, "old")
        pid = await self.process_after(None)
        self.assertIn("the server hangs: it has sent nothing", (await self.call("block", "/nonexistent"))["message"])
        await self.process_after(pid)

    async def test_a_busy_server_is_passed_over_and_keeps_its_work(self):
        options, door = ("--mcp", "t", "--silence", "6000", "--", *STDIO, "new"), self.folder / "door"
        bridge = await self.start(*options)
        busy = await self.process_after(None)
        stream = await self.running("block", str(door))
        await self.until(lambda: bridge.state == "silent")
        other = await self.start(*options, name="other")
        self.assertNotIn(busy, [(await self.call("tell"))["pid"] for _ in range(10)])
        await self.stop(other)
        await stream.aclose()
        later = [asyncio.create_task(self.call("tell")) for _ in range(3)]
        door.touch()
        self.assertEqual({result["pid"] for result in await asyncio.gather(*later)}, {busy})
        await self.until(lambda: bridge.state == "serving")

    async def test_a_server_that_ends_at_a_ping_gets_no_second_one(self):
        bridge = self.begin_bridge("--mcp", "t", "--", *STDIO, "frail")
        await self.until(lambda: bridge.starts == 2 and bridge.state == "serving")
        await self.is_offered(True)
        methods = [one.get("method") for one in await self.received()]
        self.assertEqual(("ping" in methods, "tools/list" in methods, bridge.starts), (False, True, 2))

    async def test_two_bridges_are_restarted_in_turn_under_load(self):
        async def load():
            while not is_done:
                pids.append((await self.call("tell"))["pid"])

        self.enterContext(mock.patch.object(watch, "TICK_S", 1))
        options, pids, is_done = ("--mcp", "t", "--", *STDIO, "old"), [], False
        bridges = [await self.start(*options, name=name) for name in "ab"]
        callers = asyncio.gather(*(load() for _ in range(3)))
        for bridge, name in zip(bridges, "cd"):
            await self.stop(bridge)
            await self.start(*options, name=name)
        is_done = True
        await callers
        self.assertGreater(len(set(pids)), 1)

    async def test_a_result_that_is_too_much_fails_only_its_call(self):
        await self.start("--mcp", "t", "--silence", "6000", "--", *STDIO, "old")
        pid = await self.process_after(None)
        self.assertIn("value", await self.call("value", [["[", 510], ["]", 510]]))
        for value, why in (([["[", 100_000], ["]", 100_000]], "is nested too deeply"), ([["{", 1]], "is not valid"),
                           ([['"', 1], ["a", 70 << 20], ['"', 1]], "has more than 16 MiB")):
            self.assertIn(f"its reply {why}", (await self.call("value", value))["message"])
        self.assertEqual((await self.call("tell"))["pid"], pid)

    async def test_a_server_without_measure_is_ended(self):
        self.enterContext(mock.patch.multiple(stdio, MOST_PROCESSES=5, ENDLESS_LINE_BYTES=20 << 20,
                                              MOST_LINES_BEFORE_MESSAGE=1000))
        bridge = await self.start("--mcp", "t", "--silence", "6000", "--", *STDIO, "old")
        pid = await self.process_after(None)
        self.assertIn("a line that is too long", (await self.call("write", [1, "a" * 100, 1 << 30]))["message"])
        await self.process_after(pid)
        children = (await self.call("children", [False, True] * 4)).get("pids", [])
        await self.until(lambda: "more than 5 processes" in bridge.last_error)
        await self.have_ended(children)
        with self.assertRaisesRegex(Down, "lines but no MCP message"):
            await Bridge(Description("t", ("yes",)), self.agent_file("yes")).run()

    async def test_a_flood_fills_neither_log_nor_memory(self):
        self.addCleanup(logging.disable, logging.root.manager.disable)
        logging.disable(logging.NOTSET)
        self.enterContext(mock.patch("sluice_bridge.link.MOST_WAITING_BYTES", 1000))
        self.enterContext(mock.patch("sluice_bridge.server_log.PER_SECOND", 0))
        progress = '{"jsonrpc":"2.0","method":"notifications/progress","params":{"progressToken":ID}}\n'

        def write(number, *arguments):
            return link.exchange(Message.of(id=number, method="tools/call",
                                            params={"name": "write", "arguments": arguments}))

        with self.assertLogs("sluice-bridge") as logged:
            async with stdio.started(Description("t", (*STDIO, "new")), ServerLog("t")) as link:
                unread = write(1, 1, progress, 1)
                await anext(unread)
                for descriptor in (1, 2):
                    self.assertEqual(len([reply async for reply in write(2, descriptor, "noise\n", 1)]), 1)
                self.assertLess(len([reply async for reply in unread]), 20)
        self.assertEqual(len(logged.output), BURST + 1)
        self.assertIn("lines are left out", logged.output[-1])

    async def test_a_changed_server_goes_on_until_its_successor_serves(self):
        def save(**members):
            (self.folder / "next").write_text(json.dumps({"servers": {"t": members}}))
            (self.folder / "next").rename(file)

        async def fails_with(text):
            await self.until(lambda: text in running._report()["servers"][0]["error"])
            running._retire()
            self.assertEqual((running._report()["servers"][0]["state"], (await self.call("tell"))["pid"]),
                             ("serving", pid))

        def saying(text):
            return {"command": "sh", "args": ["-c", f"echo {text} $KEY >&2; exit 3"], "env": {"KEY": "hunter2"}}

        agent, names, file = sluice.Agent, iter(range(1000)), self.folder / "mcp.json"
        self.enterContext(mock.patch("sluice.Agent",  # each needs a name of its own at the toy router
                                     lambda _, **more: agent(self.agent_file(f"a{next(names)}"), **more)))
        self.enterContext(mock.patch.object(supervisor, "LOOK_S", 0.02))
        good = {"command": STDIO[0], "args": [STDIO[1], "old"]}
        save(**good)
        running = supervisor.Supervisor(str(file), None, silence_s=6000)
        self.addAsyncCleanup(asyncio.wait_for, asyncio.create_task(running.run()), 30)
        self.addCleanup(running.stopped.set)
        pid = await self.process_after(None)
        for members, text in (({"command": "mistyped"}, "its new entry fails: the server has failed: mistyped cannot"),
                              (saying("no key"), "status 3; its output was: no key ***"),
                              ({}, "the entry needs either")):
            save(**members)
            await fails_with(text)
        save(**good)
        await self.until(lambda: not running._report()["servers"][0]["error"] and not running._earlier)
        self.assertEqual((await self.call("tell"))["pid"], pid)
        for members in (good | {"env": {"A": "1"}}, saying("Address already in use")):
            pid = (await self.call("tell"))["pid"]
            save(**members)
            await self.have_ended([pid])

    async def test_no_server_outlives_its_bridge(self):
        for number, status in ((signal.SIGHUP, 0), (signal.SIGKILL, -signal.SIGKILL)):
            bridge = await asyncio.create_subprocess_exec(
                "env", "--default-signal=HUP", sys.executable, "-B", SOURCE / "dataplane/bridges/mcp/sluice-bridge",
                self.agent_file(number.name.lower()), "--mcp", "t", "--", "sh", "-c", '"$@"; sleep 600', "sh", *STDIO,
                "old", stderr=asyncio.subprocess.DEVNULL)
            try:
                pids = [await self.process_after(None), *(await self.call("children", [False]))["pids"]]
                pids.append(os.getpgid(pids[0]))
                bridge.send_signal(number)
                self.assertEqual(await bridge.wait(), status)
                await self.have_ended(pids)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    bridge.kill()


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
