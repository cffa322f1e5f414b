"""The gateway that the tests of the Python package play themselves. They are called as TEST.py SOURCE."""

import asyncio
import pathlib
import sys
import unittest

from aiohttp import WSMsgType, web

SOURCE = pathlib.Path(sys.argv[1])
sys.path.insert(0, f"{SOURCE}/include/sdk/python")
sys.modules["cffi"] = None  # as on a laptop
import sluice  # noqa: E402
from sluice._frames import ALIVE, CALL, HELLO, OFFER, READY, decode, encode  # noqa: E402

PASS = "sluice-pass1.a.b"
FROM = "0f8fad5b-d9cb-469f-a165-70867728950e"


class Peer:
    """One connection, as the gateway sees it."""

    def __init__(self, socket, transport):
        self.socket, self.transport, self.frames = socket, transport, asyncio.Queue()
        self.closed = asyncio.Event()

    async def send(self, kind, call, fields=None, payload=b"", last=False):
        await self.socket.send_bytes(encode(kind, call, fields, payload, last))

    async def ask(self, call, payload=b"", last=True, **fields):
        await self.send(CALL, call, {"from": FROM, "mode": "request", **fields}, payload, last)

    async def expect(self, kind):
        while (frame := await asyncio.wait_for(self.frames.get(), 60)).kind == ALIVE != kind:
            pass
        assert frame.kind == kind, frame
        return frame

    async def signal(self):
        while not (frame := await self.expect(ALIVE)).fields:
            pass
        return frame.fields

    async def confirm(self, kind=OFFER, **fields):
        frame = await self.expect(kind)
        await self.send(READY, frame.call, {"name": "a/b/c/chosen", "id": FROM, **fields})
        return frame.fields

    async def confirm_until(self, capabilities):
        while (offer := await self.confirm())["capabilities"] != capabilities:
            pass
        return offer


class Case(unittest.IsolatedAsyncioTestCase):
    async def gateway(self):
        """Returns its URL, and a queue of its connections."""
        peers, transports = asyncio.Queue(), []

        async def connect(request):
            socket = web.WebSocketResponse(protocols=["sluice.1"], max_msg_size=0)
            await socket.prepare(request)
            transports.append(request.transport)
            peers.put_nowait(peer := Peer(socket, request.transport))
            async for message in socket:
                if message.type == WSMsgType.BINARY:
                    peer.frames.put_nowait(decode(message.data))
            peer.closed.set()
            return socket

        application = web.Application()
        application.router.add_get("/connect", connect)
        runner = web.AppRunner(application)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        self.addAsyncCleanup(runner.cleanup)
        self.addCleanup(lambda: [transport.abort() for transport in transports])
        return f"ws://127.0.0.1:{runner.addresses[0][1]}", peers

    async def open(self, others="", file=None, **ready):
        url, self.peers = await self.gateway()
        agent = sluice.Agent(file, routers=url + others, pass_=None if file else PASS, open_timeout_ms=60000)
        opening = asyncio.create_task(agent.__aenter__())
        peer = await self.peers.get()
        self.hello = await peer.confirm(HELLO, **ready)
        await opening
        self.addAsyncCleanup(agent.close, 0)
        return agent, peer

    async def fails(self, call, reason, delivered=None):
        with self.assertRaises(sluice.Error) as caught:
            await call
        self.assertEqual(caught.exception.reason, reason, caught.exception)
        self.assertIn(delivered, (None, caught.exception.delivered))
        return str(caught.exception)
