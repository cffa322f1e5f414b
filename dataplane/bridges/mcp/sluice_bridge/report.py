"""What a bridge tells operators of its servers. Their capabilities vanish when they are down, so it has an agent for
this, and `sluice-bridge --list` asks all of these."""

import asyncio
import contextlib
import logging
import os
import socket
import time
from collections.abc import Callable

import sluice
from sluice.bridging import read_credentials
from sluice_bridge_common.command import LAST_S

from .bridge import Bridge
from .messages import Json
from .pass_limits import DEFAULT_INSTANCES, limits_of
from .waiting import first_of

CAPABILITY = "mcp/_bridges"  # a pass for 'mcp/*' may offer it, and no server can have this name
ALLOWING_OFFERS = {CAPABILITY, "mcp/*", "mcp/**", "**"}
MOST_NAMES = 1000

log = logging.getLogger("sluice-bridge")


def row_of(name: str, state: str, error: str = "", error_at: float | None = None) -> Json:
    """The error has an age, because the clocks of hosts may differ."""
    age_s = None if error_at is None else max(0, round(time.time() - error_at))
    return {"name": name, "state": state, "error": error, "error_age_s": age_s}


def row_of_bridge(name: str, bridge: Bridge) -> Json:
    return row_of(name, bridge.state, bridge.last_error, bridge.last_error_at) | {
        "starts": bridge.starts, "version": bridge.version,
        "hidden_tools": [tool[:128] for tool in bridge.hidden_tools[:MOST_NAMES]],
        "missing_tools": [tool[:128] for tool in bridge.missing_tools[:MOST_NAMES]]}


def reusable_pass(agent_file: str | None) -> str:
    """Returns nothing if a second agent with these credentials would replace the first, as with a token."""
    if agent_file is not None and os.path.exists(agent_file) and not os.path.isfile(agent_file):
        return ""  # a pipe can be read only once
    values = read_credentials(agent_file) if agent_file else {}
    secret = (values.get("pass") or values.get("token") or os.environ.get("SLUICE_PASS") or "").strip()
    return secret if "name" not in values and secret.startswith("sluice-pass") else ""


def has_one_name(agent_file: str | None) -> bool:
    return not reusable_pass(agent_file)


def with_origin(agent_name: str, report: Json) -> Json:
    return {"host": socket.gethostname(), "agent": agent_name, **report}


async def offer(agent: sluice.Agent, report: Callable[[], Json]) -> bool:
    """Returns False if the router refuses the capability."""
    async def handle(_: sluice.Message) -> Json:
        return with_origin(agent.name, report())

    agent.serve(CAPABILITY, parallel=4)(handle)
    try:
        await agent.ready()
    except sluice.Error:
        log.warning("sluice-bridge --list shows no errors of this bridge, unless its pass has --offer %s", CAPABILITY)
        return False
    return True


async def answer_for_one(agent_file: str | None, name: str, bridge: Bridge) -> None:
    """Until it is cancelled. An agent takes a place at the router, so it comes only when there is something to say.
    If the pass limits its instances, they are meant for replicas. The server's own agent then gives the reports, and a
    separate agent exists only while the server is down."""
    def report() -> Json:
        return {"servers": [row_of_bridge(name, bridge)]}

    async def handle(_: sluice.Message) -> Json:
        return with_origin(bridge.agent_name, report())

    async def run_agent(until: asyncio.Event) -> bool:
        async with sluice.Agent(agent_file, close_timeout_ms=LAST_S * 1000) as agent:
            if is_offered := await offer(agent, report):
                await first_of(agent.run(), until.wait())
            return is_offered

    while not (bridge.last_error or bridge.hidden_tools or bridge.missing_tools):
        await asyncio.sleep(1)
    is_allowed = True
    while True:
        with contextlib.suppress(sluice.Error, OSError):  # the server's own agent has the same trouble, and logs it
            if is_allowed and (pass_ := reusable_pass(agent_file)):
                limits = limits_of(pass_)
                if limits.instances >= DEFAULT_INSTANCES:
                    is_allowed = await run_agent(bridge.hurry)
                else:
                    if limits.offers & ALLOWING_OFFERS:
                        bridge.serve_too(CAPABILITY, handle)
                    async with bridge.instance:
                        is_allowed = not bridge.stopped.is_set() and await run_agent(bridge.needs_instance)
        await asyncio.sleep(10)
