#!/usr/bin/python3
"""The client of the rows that go through the gateway. It is in Python, because the C library has no gateway client.

    gateway_peer.py ask FILE requests|records BYTES SECONDS

Its workloads, variables and output are those of peer.hpp and costs.hpp.
"""

import asyncio
import os
import pathlib
import sys
import time

import sluice

TIMEOUT_S = 120


async def requests(agent: sluice.Agent, payload: bytes, until: float) -> int:
    """Sends one request at a time, and returns the number of replies."""
    replies = 0
    while replies == 0 or time.monotonic() < until:
        if bytes(await agent.request(os.environ["SERVER"], payload, TIMEOUT_S)) != payload:
            raise RuntimeError("a reply differs from its request")
        replies += 1
    return replies


async def records(agent: sluice.Agent, payload: bytes, until: float) -> int:
    """Publishes in the same rounds as in_rounds() of peer.hpp, and returns the number of records."""
    subscribers = int(os.environ["SUBSCRIBERS"])
    record = {"topic": f"to-{subscribers}"}
    sent, count = 0, 16
    while sent == 0 or time.monotonic() < until:
        for _ in range(count - 1):
            agent.enqueue(record, payload)
        recipients = await agent.publish(record, payload, TIMEOUT_S)
        if await agent.flush(TIMEOUT_S) != 0 or len(recipients.agents) != subscribers:
            raise RuntimeError("a subscriber has missed a record")
        sent, count = sent + count, min(2 * count, max(10_000 // subscribers, 500))
    return sent


def sent_bytes() -> int:
    cable = os.environ.get("CABLE")
    return int(pathlib.Path(f"/sys/class/net/{cable}/statistics/tx_bytes").read_text()) if cable else 0


async def ask(file: str, kind: str, payload: bytes, seconds: float) -> None:
    workload = {"requests": requests, "records": records}[kind]
    async with sluice.Agent(file, open_timeout_ms=TIMEOUT_S * 1000) as agent:
        await workload(agent, payload, time.monotonic() + seconds)
        bytes_before, begin = sent_bytes(), time.monotonic()
        count = await workload(agent, payload, begin + seconds)
        print(count / (time.monotonic() - begin))
        if "CABLE" in os.environ:
            print((sent_bytes() - bytes_before) / count, "bytes/record sent")


if __name__ == "__main__":
    if len(sys.argv) != 6 or sys.argv[1] != "ask":
        sys.exit(__doc__)
    asyncio.run(ask(sys.argv[2], sys.argv[3], b"x" * int(sys.argv[4]), float(sys.argv[5])))
