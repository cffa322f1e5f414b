"""metadata_links.py PASS: a handler's calls inherit through every pair of links. SLUICE_PASS may act for the users of
dev/dev/web, and PASS may not."""

import asyncio
import contextlib
import itertools
import os
import sys
import unittest
from unittest import mock

import sluice

PLAIN = sys.argv.pop()
ANN, METADATA = "dev/dev/web/ann", {"request": "7", "city": "Köln, +1"}
GIVEN = {"metadata": METADATA, "for_user": ANN}
LINKS = {"library": os.environ["SLUICE_ROUTERS"], "gateway": os.environ["SLUICE_URL"]}


class LinksTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.seen = asyncio.Queue()
        self.caller, self.last = await self.open("library"), await self.open("library")
        self.last.serve()(lambda message: self.seen.put_nowait((message.metadata, message.user and str(message.user))))

    async def open(self, link, **options):
        return await self.enterAsyncContext(sluice.Agent(routers=LINKS[link], **options))

    async def received(self, count):
        return [await self.seen.get() for _ in range(count)]

    async def test_each_pair_of_links(self):
        async def handler(_):
            for agent in first, second:
                await agent.request(self.last.name)
                await agent.send(self.last.name)
                await agent.request(self.last.name, metadata={})
                await agent.send(self.last.name, for_user="")
                await agent.request(self.last.name, detached=True)
            await plain.request(self.last.name)

        inherited = [(METADATA, ANN), (METADATA, ANN), ({}, ANN), (METADATA, None), ({}, None)]
        for one, other in itertools.product(LINKS, LINKS):
            first, second, plain = await self.open(one), await self.open(other), await self.open(other, pass_=PLAIN)
            first.serve()(handler)
            for call in self.caller.request, self.caller.send:
                await call(first.name, **GIVEN)
                self.assertEqual(await self.received(11), [*inherited, *inherited, (METADATA, None)], (one, other))
            with self.assertRaises(sluice.Error) as caught:
                await plain.request(self.last.name, for_user=ANN)
            self.assertEqual(caught.exception.reason, "denied")

    async def test_a_blocking_agent_in_a_handlers_thread(self):
        def handler(_):
            blocking.request(self.last.name)
            blocking.send_many(self.last.name, ["a", "b"])
            list(blocking.stream(self.last.name, iter(["a", "b"])))

        for link in LINKS:
            first = await self.open(link)
            first.serve(thread=True)(handler)
            with contextlib.closing(sluice.sync.Agent(routers=LINKS[link])) as blocking:
                await self.caller.request(first.name, **GIVEN)
            self.assertEqual(await self.received(4), [(METADATA, ANN)] * 4, link)

    async def test_nothing_is_inherited_from_another_tenant(self):
        for link, (tenant, expected) in itertools.product(LINKS, {1: (METADATA, ANN), 2: ({}, None)}.items()):
            agent = await self.open(link)
            request = sluice.testing.message(caller="a/b/c/1", tenant=tenant, **GIVEN)
            await sluice.testing.handle(lambda _, agent=agent: agent.request(self.last.name), request)
            self.assertEqual(await self.received(1), [expected], link)

    async def test_an_older_library_fails_the_options(self):
        with mock.patch("sluice._native_metadata.HAS_METADATA", False):
            for name, value in GIVEN.items():
                with self.assertRaisesRegex(sluice.Error, "older than release 0.7.0") as caught:
                    await self.caller.send(self.last.name, **{name: value})
                self.assertEqual(caught.exception.reason, "invalid")


unittest.main()
