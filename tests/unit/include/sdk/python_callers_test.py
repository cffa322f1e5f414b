"""Callers in Python through a gateway that lets everything pass: part of python_gateway_test.py."""

import asyncio
import dataclasses
import functools

from python_peer import FROM, PASS, SOURCE, Case

import sluice
from sluice._callers import checked_callers, fits
from sluice._frames import CALL, FAIL, HELLO, PART, decode, encode

READY = {"revision": 2, "tenant": 1}


def caller(service, tenant=1, **more):
    return {"name": service + "/7", "service": service, "tenant": tenant, "pass_id": "0123456789abcdef", **more}


class CallersTest(Case):
    async def is_handled(self, peer, who, **fields):
        self.number = getattr(self, "number", 0) + 2
        await peer.ask(self.number, caller=who, **fields)
        while (frame := await peer.frames.get()).call != self.number:
            pass
        self.assertIn((frame.kind, frame.fields.get("code")), [(PART, None), (FAIL, 403)])
        return frame.kind == PART

    async def serve(self, agent, peer, capability, **options):
        agent.serve(capability, **options)(lambda _: "handled")
        offer = await peer.confirm_until([*agent._handlers.by_capability.keys() - {None, capability}, capability])
        await agent.ready()
        return offer

    async def test_each_reply_has_its_own_caller(self):
        agent, peer = await self.open(**READY)
        replies = asyncio.create_task(asyncio.wait_for(self.collect(agent.stream("*a")), 60))
        number, sent = (await peer.expect(CALL)).call, [caller("a/b/c", user="zoë"), None, caller("a/b/d", 2)]
        for who in sent:
            await peer.send(PART, number, {"from": FROM, "caller": who}, b"x")
        await peer.send(PART, number, last=True)
        self.assertEqual([part.caller and dataclasses.asdict(part.caller) for part in await replies],
                         [who and {"user": None, **who} for who in sent])
        for broken in "a/b/c/7", {}, caller("a/b/c", "1"), caller("a/b/c", user=1):
            self.assertRaises(ValueError, decode, encode(PART, 1, {"caller": broken}))

    async def collect(self, parts):
        return [part async for part in parts]

    async def test_a_list_that_is_none_is_refused(self):
        agent = sluice.Agent(routers="ws://127.0.0.1:1", pass_=PASS)
        for wrong in "a/b/c", "", b"a/b/c", {"a/b/c": 1}, iter(["a/b/c"]), [None], False:
            self.assertRaises(TypeError, agent.serve, "pay", callers=wrong)
        for wrong in [], [""], ["web"], ["a/b/c/7"], ["a/**/c"], ["a/b/c*"], ["a/b/c\n"], ["**@0"], ["**@65536"]:
            self.assertRaises(sluice.Error, agent.serve, "pay", callers=wrong)
        self.assertRaisesRegex(TypeError, "decorator", agent.serve, "pay", print)

    async def test_the_only_handler_has_its_list_for_the_name_and_for_what_the_gateway_has_let_pass(self):
        agent, peer = await self.open(**READY)
        patterns = ["a/*/web", "tools/**@2"]
        offer = await self.serve(agent, peer, "pay", callers=patterns)
        self.assertEqual(offer["callers"], {"pay": patterns, "": patterns})
        patterns.append("**")
        for who, is_wanted in ((caller("a/b/web"), True), (caller("tools/x/y", 2), True), (None, False),
                               (caller("a/b/web", 2), False), (caller("tools/x/y"), False), (caller("a/b/we"), False)):
            for capability in "pay", None:
                self.assertEqual(await self.is_handled(peer, who, capability=capability), is_wanted, who)
        self.assertEqual((await self.serve(agent, peer, "open"))["callers"], {"pay": patterns[:2]})
        self.assertTrue(await self.is_handled(peer, None, capability="open"))
        agent.serve(callers=["a/b/c"])(lambda _: "handled")
        self.assertFalse(await self.is_handled(peer, None, capability="open"))

    async def test_patterns_match_as_in_the_shared_table(self):
        lines = (SOURCE / "tests/golden/gateway/callers.tsv").read_text(encoding="utf-8").splitlines()
        for pattern, service, tenant, verdict in (line.split("\t") for line in lines if line[0] != "#"):
            try:
                checked_callers([pattern])
                got = "match" if fits(pattern, sluice.Caller(**caller(service, int(tenant), user=None)), 1) else "other"
            except sluice.Error:
                got = "invalid"
            self.assertEqual(got, verdict, pattern)

    async def admitted(self, peer, *capabilities):
        """Returns for each capability which of the services a/b/x, a/b/y and a/b/z reach its handler."""
        found = dict.fromkeys(capabilities, "")
        for name in capabilities:
            for service in "xyz":
                found[name] += service * await self.is_handled(peer, caller("a/b/" + service), capability=name)
        return list(found.values())

    async def test_stacked_decorators_without_a_list_need_all_lists_of_their_function(self):
        agent, peer = await self.open(**READY)

        @agent.serve("weight:5")
        @lambda function: lambda message: function(message)
        @agent.serve("pay", callers=["a/b/x", "a/b/y"])
        @lambda function: functools.wraps(function)(lambda message: function(message))
        @agent.serve("refund", callers=["a/b/y", "a/b/z"])
        @agent.serve("gpu")
        def pay(_):
            return "handled"
        await peer.confirm_until(["gpu", "refund", "pay", "weight:5"])
        self.assertEqual(await self.admitted(peer, "pay", "refund", "gpu", "weight:5", None), ["xy", "yz", *"yyy"])

    async def test_only_a_path_or_a_capability_that_precedes_the_list_stays_public(self):
        agent, peer = await self.open(**READY)
        with self.assertLogs("sluice") as logs:
            for name in None, "zone:eu", "status", "pay", "later", "pay/rates":
                agent.serve(name, callers=["a/b/x"] if name == "pay" else None)(bytes)
        self.assertIn("any service can still call 'status'", "".join(logs.output))
        offer = await peer.confirm_until(["zone:eu", "status", "pay", "later", "pay/rates"])
        self.assertEqual(offer["callers"].keys(), {"zone:eu", "pay", "later"})
        self.assertEqual(await self.admitted(peer, "status", None, "zone:eu", "later"), ["xyz", *"xxx"])
        self.assertEqual(await self.admitted(peer, "pay/rates"), ["xyz"])
        with self.assertLogs("sluice"):
            agent.serve("pay", callers=["a/b/y"])(bytes)
        self.assertEqual(await self.admitted(peer, "later"), ["y"])

    async def test_a_new_connection_has_the_list_before_its_offer_and_an_old_gateway_gets_no_offer(self):
        agent, peer = await self.open(**READY)
        await self.serve(agent, peer, "pay", callers=["a/b/web"])
        with self.assertLogs("sluice") as logs:
            peer.transport.abort()
            peer = await self.peers.get()
            await peer.confirm(HELLO)
            self.assertEqual((await peer.confirm())["capabilities"], [])
            self.assertFalse(await self.is_handled(peer, None))
            agent.serve("more", callers=["**"])(print)
            self.assertIn("0.4.0", await self.fails(agent.ready(), "invalid"))
            agent.serve(callers=["a/b/web"])(lambda _: "handled")
            peer.transport.abort()
            peer = await self.peers.get()
            await peer.confirm(HELLO, **READY)
            self.assertEqual((await peer.confirm_until(["pay"]))["callers"], {"pay": ["a/b/web"], "": ["a/b/web"]})
            self.assertFalse(await self.is_handled(peer, caller("a/b/other")))
            self.assertTrue(await self.is_handled(peer, caller("a/b/web")))
        self.assertIn("'pay' is not offered", "".join(logs.output))

    async def test_without_asyncio_a_message_from_before_the_list_is_refused(self):
        url, peers = await self.gateway()
        opening = asyncio.create_task(asyncio.to_thread(sluice.sync.Agent, routers=url, pass_=PASS))
        peer = await peers.get()
        await peer.confirm(HELLO, **READY)
        agent = await opening
        await peer.ask(2, caller=caller("a/b/other"))
        await peer.ask(4, caller=caller("a/b/web"))
        agent.serve(callers=["a/b/web"])(lambda message: message.caller.name)
        self.assertEqual((await peer.confirm())["callers"], {"": ["a/b/web"]})
        running = asyncio.create_task(asyncio.to_thread(agent.run))
        self.assertEqual((await peer.expect(FAIL)).fields["code"], 403)
        self.assertEqual(bytes((await peer.expect(PART)).payload), b"a/b/web/7")
        agent.drain()
        await peer.confirm()
        await running
        await asyncio.to_thread(agent.close)
