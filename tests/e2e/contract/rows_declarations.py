"""Runs the table of declarations, addresses and verdicts, and checks which error texts reach the callers of an App."""

import asyncio
import itertools
import json
import re

import aiohttp
from rows_jobs import submitted
from scene import Call
from table import row
from world import GATEWAY, HERE, SEALED, C

TABLE = HERE.parents[1] / "golden/gateway/declarations.tsv"
_numbers = itertools.count(1)


def cases(language):
    """Yields the declarations of each agent, and the services that each address admits directly and as a tool."""
    for declarations, lines in re.findall(r"^([^#\t].*)\n((?:\t.*\n)+)", TABLE.read_text(), re.M):
        verdicts = {}
        for line in lines.splitlines():
            address, usual, *others = line.strip().split("\t")
            differences = dict(one.split("=") for one in "".join(others).split())
            direct = differences.get(language, usual)
            verdicts[address] = direct, differences.get("tool", direct)
        yield declarations, verdicts


async def post(caller, path, body):
    headers = {"Authorization": "Bearer " + caller.pass_, "Content-Type": "application/json"}
    async with aiohttp.request("POST", "http://%s:%d" % GATEWAY + path, data=body, headers=headers) as response:
        return await response.text()


def tool_call(capability, job):
    """Returns the capability of the MCP server, and the request."""
    server, _, tool = capability.partition("/")
    params = {"name": tool or server, "arguments": {"job": job}}
    return "mcp/" + server, json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params})


# Each kind of call returns the name that the handler reports if it runs.
async def as_request(caller, to):
    call = caller.echo(to)
    await call.end()
    return call.name


async def as_job(caller, to):
    job = await submitted(caller, to, "echo", attempts=1)
    await job.result().end()
    return job.name


async def as_tool(caller, to):
    server, request = tool_call(to[1:], name := f"echo-tool-{next(_numbers)}")
    await post(caller, "/" + server, request)
    return name


async def as_request_to_the_mcp_server(caller, to):
    server, request = tool_call(to[1:], name := f"echo-tool-{next(_numbers)}")
    await Call(caller, "call", kind="request", to="@" + server, data=request).end()
    return name


async def check_case(server, callers, form, declarations, verdicts, wrong):
    """Adds a line to `wrong` for each wrong verdict."""
    def unique(names):
        return re.sub(r"(^| and )([a-z]+)", rf"\1\2-{number}", names)

    number = next(_numbers)
    for is_own, name, services, joint in re.findall(r"(\(?)([-\w:/]+)=?(\w*)\)?([+ ]?)", declarations):
        (await server.serve(None if name == "-" else unique(name), shared=not is_own, stacked=joint == "+",
                            more=bool(joint), tool=form == "App with tools" and name != "-" and ":" not in name,
                            callers=",".join("e2e/test/" + one for one in services) or None)).has(what="done")
    for address, (direct, by_tool) in verdicts.items():
        to = (await server.about()).agent if address == "-" else "@" + unique(address)
        is_capability = address != "-" and " " not in address
        kinds = [as_request, as_job] if is_capability else [as_request]
        if form == "App with tools" and is_capability and ":" not in address:
            kinds = [as_request, as_tool, as_request_to_the_mcp_server]
        calls = await asyncio.gather(*(asyncio.gather(*(kind(one, to) for one in callers.values())) for kind in kinds))
        await server.about()  # The driver has now reported all handlers that have begun.
        for kind, names in zip(kinds, calls):
            admitted = "".join(who for who, name in zip(callers, names) if name in server.jobs()) or "none"
            wanted = direct if kind in (as_request, as_job) else by_tool
            if admitted != wanted:
                wrong.append(f"{form} '{declarations}': {address} {kind.__name__} admits {admitted}, not {wanted}")
    server.kill()


@row(27, lasts_s=30, tenant=SEALED, only_caller="c")
async def declarations_decide_who_gets_in(s):
    forms = ["Agent", "App", "App with tools"] if s.server_way.has_app else ["Agent"]
    async with s.turn_to_start():
        callers = {who: await s.agent(C, await s.world.make_pass(who, tenant=SEALED)) for who in "xyz"}
    wrong = []
    for form in forms:
        table = list(cases(s.server_way.name.partition("-")[0]))
        async with s.turn_to_start():
            servers = [await s.agent(s.server_way, threads=2, app=form != "Agent") for _ in table]
        await asyncio.gather(*(check_case(server, callers, form, *case, wrong) for server, case in zip(servers, table)))
    assert not wrong, "; ".join(wrong)


@row(15, lasts_s=3, tenant=SEALED, only_caller="c", needs_app=True)
async def an_app_can_mask_its_errors(s):
    async def directly(job):
        return (await Call(caller, "call", kind="request", to="@" + name, data=job).fails("refused")).text

    async def over_http(job):
        return await post(caller, "/any/" + name, job)

    async def as_a_tool(job):
        return await post(caller, "/mcp/" + name, tool_call(name, job)[1])

    async def as_a_job(job):
        stored = await submitted(caller, "@" + name, data=job, attempts=1)
        return (await stored.result().end()).text + (await stored.ask("status").done()).error

    caller, server, name = await s.caller(), await s.agent(s.server_way, app=True), f"masked-{next(_numbers)}"
    (await server.serve(name, tool=True, mask_errors=True)).has(what="done")
    for call, code in itertools.product((directly, over_http, as_a_tool, as_a_job), (None, 404)):
        job = f"failing-tool-{next(_numbers)}"
        server.tell("fail", job=job, text=f"secret of {job}.", code=code)
        text = await call(job)
        assert ("secret" in text, "internal error" in text) == (bool(code), not code), f"{call.__name__}: {text}"
        if not code:
            await server.warns(f"secret of {job}.")
