"""Asks a gateway for all that is known of the fleet's MCP servers: who offers them, what their bridges report, and
which tools clients get. Reports come from other agents, so nothing is assumed of their form."""

import asyncio
import contextlib
import dataclasses
import json
import os
from collections.abc import AsyncGenerator
from typing import Any

import aiohttp
from sluice.bridging import find_gateway
from sluice_bridge_common import client

from .description import is_server_name
from .messages import PREFIX, VERSION, Json, Message
from .report import CAPABILITY

USUAL_URL = "http://127.0.0.1:7680"
FIRST_PASS = "/etc/sluice/first/gateway.pass"
REPORTS_S = 3
LONGEST_S = 30  # of one request
SERVERS_AT_ONCE = 12  # each may have 1 MiB of tools, and a reply 16 MiB
OTHER_LISTS = {"prompts/list": "prompts", "resources/list": "resources",
               "resources/templates/list": "resourceTemplates"}


class Failed(Exception):
    """The gateway has not given what was asked for."""

    def __init__(self, text: str, status: int = 0) -> None:
        super().__init__(text)
        self.status = status


@dataclasses.dataclass
class Survey:
    members: dict[str, int] = dataclasses.field(default_factory=dict)  # by server
    reports: list[Json] = dataclasses.field(default_factory=list)
    tools: list[str] = dataclasses.field(default_factory=list)  # as NAME__TOOL
    left_out: list[Json] = dataclasses.field(default_factory=list)
    mended: list[Json] = dataclasses.field(default_factory=list)
    empty: list[str] = dataclasses.field(default_factory=list)  # servers that list nothing of any kind
    warnings: list[str] = dataclasses.field(default_factory=list)


def items_in(values: Any, kind: type) -> list[Any]:
    return [value for value in values if isinstance(value, kind)] if isinstance(values, list) else []


def gateway_and_pass(file: str | None, url: str | None) -> tuple[str, str]:
    """Raises sluice.Error or Failed."""
    if file is None and not os.environ.get("SLUICE_PASS"):
        if not os.access(FIRST_PASS, os.R_OK):
            raise Failed("--list needs a pass that may call 'mcp/*': specify its file, or set SLUICE_PASS")
        file = FIRST_PASS
    found, pass_ = find_gateway(file, url=url, default_url=USUAL_URL)
    return found.removesuffix("/mcp"), pass_


async def survey(url: str, pass_: str) -> Survey:
    async with client.session({"Authorization": f"Bearer {pass_}"}) as session:
        return await _Asker(session, url).run()


class _Asker:
    def __init__(self, session: aiohttp.ClientSession, url: str) -> None:
        self._session, self._url = session, url
        self._found = Survey()
        self._turns = asyncio.Semaphore(8)

    async def run(self) -> Survey:
        offered = await self._capabilities("mcp/*")
        self._found.members = {name[4:]: count for name, count in offered.items() if is_server_name(name[4:])}
        await self._ask_bridges((await self._capabilities(CAPABILITY)).get(CAPABILITY, 0))
        rows = [row for report in self._found.reports for row in items_in(report.get("servers"), dict)]
        names = sorted({*self._found.members, *(row["name"] for row in rows
                                                if is_server_name(row.get("name")) and row.get("state") == "serving")})
        await asyncio.gather(*(self._list_tools(names[at:at + SERVERS_AT_ONCE])
                               for at in range(0, len(names), SERVERS_AT_ONCE)))
        return self._found

    async def _replies(self, method: str, path: str, **options: Any) -> AsyncGenerator[Message, None]:
        try:
            async with self._session.request(method, self._url + path, allow_redirects=False,
                                             timeout=aiohttp.ClientTimeout(LONGEST_S), **options) as response:
                if response.status != 200:
                    problem = Message.read(await client.read(response)) or Message.of()
                    why = problem.get("detail") or problem.get("error", "message") or response.reason
                    raise Failed(f"{self._url} answers {response.status}: {str(why)[:300]}", response.status)
                async for body in client.bodies(response):
                    if message := Message.read(body, "replace"):
                        yield message
        except (aiohttp.ClientError, OSError, asyncio.TimeoutError, ValueError) as error:
            why = str(error) or f"it has not answered within {LONGEST_S} s"
            raise Failed(f"no gateway answers at {self._url}; name one with --url: {why}") from None

    async def _reply(self, method: str, path: str, **options: Any) -> Message:
        replies = [reply async for reply in self._replies(method, path, **options)]
        if not replies:
            raise Failed(f"{self._url} does not answer as a gateway; name one with --url")
        return replies[-1]

    def _warn(self, text: str) -> None:
        if text not in self._found.warnings:
            self._found.warnings.append(text)

    async def _capabilities(self, pattern: str) -> dict[str, int]:
        found: dict[str, int] = {}
        after = ""
        while True:
            page = await self._reply("GET", "/capabilities", params={"match": pattern, "after": after})
            if not isinstance(page.get("capabilities"), list):
                raise Failed(f"{self._url} does not answer as a gateway; name one with --url")
            found |= {one["name"]: one["members"] for one in items_in(page.get("capabilities"), dict)
                      if isinstance(one.get("name"), str) and isinstance(one.get("members"), int)}
            for router in items_in(page.get("silent"), str):
                self._warn(f"the router {router} has not answered, so its servers may be missing")
            if not isinstance(page.get("next"), str) or page.get("next") <= after:
                return found
            after = page.get("next")

    async def _ask_bridges(self, expected: int) -> None:
        """A request to all members lasts for its whole timeout, so it is left as soon as all have answered."""
        reports = self._found.reports
        try:
            async with contextlib.aclosing(self._replies("POST", f"/all/{CAPABILITY}?timeout={REPORTS_S}")) as replies:
                async for reply in replies:
                    reports += [reply.value] if "servers" in reply.value else []
                    if len(reports) == expected:
                        return
        except Failed as error:
            if error.status == 403:
                self._warn(f"servers that are down, and all errors, are missing: the pass may not call {CAPABILITY}")
        if len(reports) < expected:
            self._warn(f"{expected - len(reports)} of {expected} bridges have not answered: they hang, or have exited")

    async def _list(self, method: str, names: list[str]) -> Message:
        meta = {PREFIX + "protocolVersion": VERSION, PREFIX + "clientCapabilities": {}, "sluice/explain": True}
        request = {"jsonrpc": "2.0", "id": 1, "method": method, "params": {"_meta": meta}}
        headers = {**client.HEADERS, "MCP-Protocol-Version": VERSION, "Mcp-Method": method}
        async with self._turns:
            reply = await self._reply("POST", "/mcp?servers=" + ",".join(names), data=json.dumps(request),
                                      headers=headers)
        if "result" not in reply.value:
            raise Failed(str(reply.get("error", "message"))[:300])
        return reply

    async def _look_for_others(self, name: str) -> None:
        """For a server without tools."""
        with contextlib.suppress(Failed):
            for method, key in OTHER_LISTS.items():
                reply = await self._list(method, [name])
                if reply.get("result", key) or reply.get("result", "_meta", "sluice/leftOut"):
                    return
            self._found.empty.append(name)

    async def _list_tools(self, names: list[str]) -> None:
        try:
            reply = await self._list("tools/list", names)
        except Failed as error:
            self._warn(f"the tools of {', '.join(names)} are missing: {error}")
            return
        if reply.get("result", "_meta", "sluice/leftOut") is None:
            self._warn("the gateway runs an older release that does not report which tools it omits")
        self._found.tools += [str(tool.get("name")) for tool in items_in(reply.get("result", "tools"), dict)]
        self._found.left_out += items_in(reply.get("result", "_meta", "sluice/leftOut"), dict)
        self._found.mended += items_in(reply.get("result", "_meta", "sluice/mended"), dict)
        known = [tool.partition("__")[0] for tool in self._found.tools]
        known += [str(note.get("server")) for note in self._found.left_out]
        await asyncio.gather(*map(self._look_for_others, set(names).difference(known)))
