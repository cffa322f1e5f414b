"""The Python program that moves_test.py controls. It reads commands and prints events, one per line."""

import asyncio
import collections
import logging
import sys

from python_peer import PASS

import sluice
from sluice import _connector, _gateway

_connector._STAY_S, _connector._OFFER_S = 0, 600
_gateway._ABORT_S = 600


def report(text):
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


class Program:
    async def connect(self, routers, failback=""):
        self.orders = collections.defaultdict(asyncio.Queue)
        self.agent = sluice.Agent(routers=routers, pass_=PASS, open_timeout_ms=600_000, close_timeout_ms=600_000,
                                  accept_timeout_ms=600_000, failback=bool(failback))
        await self.agent.__aenter__()

    async def serve(self, parallel):
        @self.agent.serve("work", parallel=int(parallel))
        async def handle(message):
            name = bytes(message.data).decode()
            report(f"handles {name}")
            while payload := await self.orders[name].get():
                await self.request(payload)

        await self.agent.ready()

    async def finish(self, name):
        self.orders[name].put_nowait(None)

    async def nest(self, name, payload):
        self.orders[name].put_nowait(payload)

    async def request(self, payload):
        await self.agent.request("@other", payload)

    async def enqueue(self, payload):
        self.agent.enqueue({}, payload)

    async def publish(self, payload):
        await self.agent.publish({}, payload)

    async def drain(self):
        self.agent.drain()
        await self.agent.run()

    async def abort(self):
        await self.agent.close(0)

    async def gaps(self):
        return self.agent.counters()["subscription_gaps"]

    async def sync(self):
        for _ in range(5):
            await asyncio.sleep(0)

    async def perform(self, command, *words):
        try:
            result = await (getattr(self, command, None) or getattr(self.agent, command))(*words)
            report(f"{command} returns {'' if result is None else result}")
        except sluice.Error as error:
            report(f"{command} fails {error.reason}")

    async def main(self):
        lines, tasks = asyncio.StreamReader(), []
        await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
        while (words := (await lines.readline()).decode().split()) not in ([], ["exit"]):
            tasks.append(asyncio.create_task(self.perform(*words)))


if __name__ == "__main__":
    logging.basicConfig(stream=sys.stdout, format="warns %(message)s")
    program = Program()
    asyncio.run(program.main())
