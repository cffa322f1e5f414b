"""The options that a gateway client sends with an eager request. python_gateway_test.py runs these tests."""

import asyncio
import os
import unittest.mock

from python_peer import FROM, PASS, Case

import sluice
from sluice._frames import CALL, PART


class EagerTest(Case):
    async def test_only_the_environment_reroutes_eager_requests(self):
        for value, more in ("", {}), ("0", {}), ("1", {"reroute": True}):
            with unittest.mock.patch.dict(os.environ, SLUICE_REROUTE_EAGER=value):
                agent, peer = await self.open()
            request = asyncio.create_task(agent.request("@a", eager=True))
            call = await peer.expect(CALL)
            self.assertEqual(call.fields, {"to": "@a", "mode": "request", "eager": True, **more})
            await peer.send(PART, call.call, {"from": FROM}, b"", True)
            await request
        with unittest.mock.patch.dict(os.environ, SLUICE_REROUTE_EAGER="no"):
            opening = sluice.connect("ws://127.0.0.1:1", pass_=PASS)
            self.assertIn("must be 0 or 1", await self.fails(opening, "invalid"))
