"""The agents of metadata.sh. The server runs with the current SDK and with that of 0.6.0.

    metadata_agent.py WHERE serve CAPABILITY       logs and returns the digest of each payload
    metadata_agent.py WHERE call TO                sends every payload with the largest context
    metadata_agent.py WHERE submit TO              does so as jobs, and prints their ids
    metadata_agent.py WHERE results ID...          prints the results of those jobs
    metadata_agent.py WHERE straddle TO FOLDER     calls once, and again when the file FOLDER/go exists
    metadata_agent.py - digests                    prints the digest of each payload

WHERE is an agent's file, or the URL of a gateway."""

import asyncio
import hashlib
import random
import sys
from pathlib import Path

import sluice

CONTEXT = {"metadata": {"k": "v" * 8190}, "for_user": "e2e/test/people/ann"}
PAYLOADS = [random.Random(size).randbytes(size) for size in (0, 1, 1400, 100_000, 16 << 20)]
JOB_PAYLOADS = PAYLOADS[:4]


def digest(payload):
    return hashlib.sha256(payload).hexdigest()


def verdict(reply, payload):
    """Returns what the server has seen beside the payload, or "damaged"."""
    got, seen = reply.text.split()
    return seen if got == digest(payload) else "damaged"


async def serve(agent, capability):
    async def handle(message):
        got = digest(bytes(message.data))
        print("got", got, flush=True)
        has_context = getattr(message, "user", None) or getattr(message, "metadata", None)
        return f"{got} {'context' if has_context else 'payload'}"

    agent.serve(capability)(handle)
    agent.serve()(handle)
    await agent.ready()
    print("serving", agent.name, flush=True)
    await agent.run()


async def attempt(agent, to, payload, sent=None, **options):
    try:
        return verdict(await agent.request(to, sent or payload, 60, wait=30, **CONTEXT, **options), payload)
    except sluice.Error as error:
        print(f"failed: {len(payload)} bytes: {error}", file=sys.stderr)
        return error.reason


async def call(agent, to):
    async def chunks():
        for at in range(0, len(PAYLOADS[3]), 30_000):
            yield PAYLOADS[3][at:at + 30_000]

    seen = [await attempt(agent, to, payload) for payload in PAYLOADS]
    print(*sorted({*seen, await attempt(agent, to, PAYLOADS[3], chunks())}))


async def submit(agent, to):
    print(*[(await agent.submit(to, payload, **CONTEXT)).id for payload in JOB_PAYLOADS])


async def results(agent, *ids):
    pairs = zip(ids, JOB_PAYLOADS, strict=True)
    print(*sorted({verdict(await agent.job(job).result(60), payload) for job, payload in pairs}))


async def straddle(agent, to, folder):
    print("first", await attempt(agent, to, PAYLOADS[1]), flush=True)
    while not Path(folder, "go").exists():
        await asyncio.sleep(0.01)

    async def repeated(payload):
        """Sluice repeats a request to a capability itself, but reports the restart of a named receiver."""
        seen = await attempt(agent, to, payload, repeatable=True, silence=30)
        return await attempt(agent, to, payload) if seen == "restarted" and not to.startswith("@") else seen

    calls = [asyncio.create_task(repeated(payload)) for payload in PAYLOADS]
    await asyncio.sleep(0.2)
    print("begun", flush=True)
    print("then", *sorted(set(await asyncio.gather(*calls))), flush=True)


async def main(where, role, *arguments):
    if role == "digests":
        print(*map(digest, PAYLOADS), sep="\n")
        return
    async with sluice.Agent(where) as agent:
        await globals()[role](agent, *arguments)


asyncio.run(main(*sys.argv[1:]))
