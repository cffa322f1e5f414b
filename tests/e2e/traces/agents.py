"""agents.py front|back FILE: front, with asyncio, passes a message on to back, which returns its parts and then what
the MCP server says. Each span becomes a line of the file SPANS."""

import asyncio
import json
import os
import sys

import sluice
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider, export

ROLE, FILE = sys.argv[1:]
CALL = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "who"}}


def line_of(span):
    return json.dumps({"trace": f"{span.context.trace_id:032x}", "id": f"{span.context.span_id:016x}",
                       "parent": span.parent and f"{span.parent.span_id:016x}", "name": f"{ROLE}: {span.name}"}) + "\n"


async def front():
    async with sluice.Agent(FILE) as agent:
        @agent.serve("front", parts=True)
        def relay(message):
            return agent.stream("@back", message, wait=60)
        await agent.run()


def back():
    with sluice.sync.Agent(FILE) as agent:
        @agent.serve("back", parts=True, parallel=2)
        def answer(message):
            yield from message
            yield agent.request("@mcp/tools", CALL, wait=60).json()["result"]["content"][0]["text"]
        agent.run()


with open(os.environ["SPANS"], "a", encoding="utf-8") as spans:
    provider = TracerProvider()
    provider.add_span_processor(export.SimpleSpanProcessor(export.ConsoleSpanExporter(out=spans, formatter=line_of)))
    trace.set_tracer_provider(provider)
    if ROLE == "front":
        asyncio.run(front())
    else:
        back()
