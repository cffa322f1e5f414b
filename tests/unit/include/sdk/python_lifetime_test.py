"""A gateway client leaves neither memory nor a thread behind. python_gateway_test.py runs these tests."""

import asyncio
import unittest.mock

from python_peer import Case

from sluice import _connector
from sluice._frames import CALL, PART


class LifetimeTest(Case):
    async def test_batches_that_a_gateway_never_settles_take_bounded_memory(self):
        agent, peer = await self.open(revision=2)
        for _ in range(1100):
            agent.enqueue({}, "x")
            await peer.send(PART, (await peer.expect(CALL)).call, last=True)
        self.assertLess(len(agent._agent._unsettled), 1010)
        self.assertEqual(sum(agent._agent._unsettled.values()), 1100)

    async def test_close_ends_tasks_that_ignore_a_cancellation(self):
        def stubborn(work):
            async def run(connector):
                task = asyncio.create_task(work(connector))
                try:
                    await asyncio.wait({task})
                except asyncio.CancelledError:  # asyncio.wait_for() does this if its result is ready.
                    await task
            return run

        for name in "_run", "_follow_service":
            with unittest.mock.patch.object(_connector.Connector, name, stubborn(getattr(_connector.Connector, name))):
                agent, _ = await self.open()
            connector = agent._agent._connector
            await agent.close(0)
            await asyncio.to_thread(connector._thread.join, 60)
            self.assertFalse(connector._thread.is_alive(), name)
