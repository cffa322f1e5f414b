"""How a gateway client closes. python_gateway_test.py runs these tests."""

import asyncio

from python_peer import Case

from sluice._frames import CALL


class ClosingTest(Case):
    async def test_a_strict_timeout_shortens_a_close_that_waits_for_the_gateway(self):
        agent, peer = await self.open(revision=2)
        agent.enqueue({"topic": "news"})
        await peer.expect(CALL)
        patient = asyncio.create_task(agent.close())
        await peer.confirm()
        self.assertEqual((await peer.expect(CALL)).fields["mode"], "flush")
        with self.assertLogs("sluice") as logs:
            await asyncio.wait_for(asyncio.gather(agent.close(timeout=0, strict=True), patient), 8)
        self.assertRegex("".join(logs.output), "records")

    async def test_a_plain_timeout_still_waits_for_queued_records(self):
        agent, peer = await self.open(revision=2)
        agent.enqueue({"topic": "news"})
        await peer.expect(CALL)
        closing = asyncio.create_task(agent.close(timeout=0))
        await peer.confirm()
        self.assertEqual((await peer.expect(CALL)).fields["mode"], "flush")
        self.assertFalse((await asyncio.wait({closing}, timeout=2))[0])
        with self.assertLogs("sluice"):
            await asyncio.wait_for(agent.close(timeout=0, strict=True), 8)
