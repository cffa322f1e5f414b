"""The table, for the sentences about bridges. rows.py says what a row is."""

import asyncio
import json
import os
import pathlib
import subprocess
import sys

from scene import Call
from table import row
from world import CLEAR, GUEST, HERE, SEALED, WAYS, C

SOURCE = HERE.parents[2]


async def start(s, script, *arguments, ready, **variables):
    """Returns the first line of the program that contains `ready`."""
    log = s.world.work / f"{s.capability.replace('/', '-')}-{pathlib.Path(script).stem}.log"
    with log.open("w") as output:
        process = subprocess.Popen([sys.executable, "-B", SOURCE / script, *arguments], env=os.environ | variables,
                                   stdout=output, stderr=output)
    s.cleanup.callback(process.kill)
    return await s.until(f"{script} to start",
                         lambda: next((line for line in log.read_text().splitlines() if ready in line), None))


async def bridged_shop(s, tenant):
    """Returns the address of a server that keeps a cart for each session."""
    name = s.capability.replace("/", "-")
    async with s.turn_to_start():
        url = await start(s, "tests/unit/dataplane/bridges/mcp_shop.py", ready="http://")
        await start(s, "dataplane/bridges/mcp/sluice-bridge", "--mcp", f"{name}={url}/mcp", "--sessions", "caller",
                    ready="serving mcp/", SLUICE_PASS=s.world.usual_passes[tenant], SLUICE_ROUTERS=C.address())
    return "@mcp/" + name


def add(caller, to, item):
    params = {"name": "add", "arguments": {"item": item}}
    request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}
    return Call(caller, "call", kind="request", to=to, data=json.dumps(request))


async def cart_after(caller, to, item):
    return json.loads((await add(caller, to, item).done()).text)["result"]["content"][0]["text"]


@row(48, lasts_s=8, together=True)
async def each_caller_has_its_own_session(s):
    to = await bridged_shop(s, SEALED)
    ways = {caller.name: caller for caller, _ in s.pairs}
    callers = {name: await s.agent(way, await s.world.make_pass(f"cart-{name}", tenant=SEALED))
               for name, way in ways.items()}
    callers["guest"] = await s.agent(C, await s.world.make_pass(f"cart-{next(iter(ways))}", tenant=GUEST))
    people = await s.world.make_pass("cart-people", "--users", tenant=SEALED)
    for user in "ann", "bob":
        callers[user] = await s.agent(WAYS["python-gateway"], people, name=f"e2e/test/cart-people/{user}.gw-1")
    for rounds in 1, 2:
        carts = await asyncio.gather(*(cart_after(caller, to, name) for name, caller in callers.items()))
        assert carts == [" ".join([name] * rounds) for name in callers], carts


@row(48, lasts_s=5, together=True)
async def a_plaintext_call_gets_no_session(s):
    to = await bridged_shop(s, CLEAR)
    for way in {caller for caller, _ in s.pairs}:
        await add(await s.agent(way, s.world.usual_passes[CLEAR]), to, "x").fails("refused", code=403)
