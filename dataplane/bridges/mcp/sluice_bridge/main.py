"""The command sluice-bridge: options, start and stop."""

import argparse
import asyncio
import contextlib
import logging
import os
import re
import sys
import time
from collections.abc import AsyncIterator, Awaitable
from typing import Any

import sluice
from sluice_bridge_common import logs
from sluice_bridge_common.command import LAST_S, STOP_S, header, take_signals

from . import a2a_alias, stdio, web
from .messages import Down, Link, Refused
from .server import START_S, Server

USAGE = """%(prog)s AGENT-FILE --mcp NAME [--tools A,B] -- COMMAND...
       %(prog)s AGENT-FILE --mcp NAME=URL [--tools A,B] [--header 'NAME: VALUE']...
       %(prog)s AGENT-FILE --serve CAPABILITY=URL ...      (as sluice-a2a)"""

DESCRIPTION = """Offers an MCP server as the capability mcp/NAME, as long as the server responds. The
bridge starts COMMAND and speaks to it by stdio, or reaches a server by HTTP. Clients
find its tools at a gateway, at /mcp and /mcp/NAME. All of them share this one server."""

EPILOG = """exit status:
  0  stopped by SIGTERM, which lets running calls finish for up to 20 s, or by SIGINT
  1  the agent could not register, or COMMAND did not start an MCP server
  2  wrong arguments

examples:
  sluice-bridge tools.agent --mcp files -- mcp-server-filesystem /srv/shared
  sluice-bridge tools.agent --mcp github=http://127.0.0.1:9000/mcp --tools search_code,get_issue
"""

PROBE_S = 3  # some older servers say nothing to a method that they do not know
FIRST_PAUSE_S, LONGEST_PAUSE_S = 0.2, 5.0  # before a server is tried again
CLOSE_MS = 24 * 3600 * 1000  # calls at a server that has been silent may go on for as long as their callers wait

log = logging.getLogger("sluice-bridge")


def server_of(text: str) -> tuple[str, str]:
    name, equals, url = text.partition("=")
    if not re.fullmatch("[a-z0-9-]{1,24}", name):
        raise argparse.ArgumentTypeError("NAME has 1 to 24 small letters, digits and hyphens")
    if equals and not re.fullmatch(r"https?://[^/?#\s]+\S*", url):
        raise argparse.ArgumentTypeError(f"'{url}' is not a URL such as http://127.0.0.1:9000/mcp")
    return name, url


def names(text: str) -> list[str]:
    if not all(found := [name.strip() for name in text.split(",")]):
        raise argparse.ArgumentTypeError(f"'{text}' is not a list of names such as search,fetch")
    return found


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="sluice-bridge", usage=USAGE, description=DESCRIPTION, epilog=EPILOG,
                                     allow_abbrev=False, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", metavar="AGENT-FILE", nargs="?",
                        help="from 'sluice pass create' or 'sluice agent token' with --file; may be left out if the "
                             "variables SLUICE_PASS and SLUICE_ROUTERS are set")
    parser.add_argument("--mcp", metavar="NAME[=URL]", type=server_of, action="append", required=True,
                        help="offer the capability mcp/NAME, for the server at URL or that of COMMAND")
    parser.add_argument("--tools", metavar="A,B", type=names, action="extend", help="offer only these tools")
    parser.add_argument("--header", metavar="'NAME: VALUE'", type=header, action="append", default=[],
                        help="send this header to the server at URL, such as 'Authorization: Bearer ...'")
    end = arguments.index("--") if "--" in arguments else len(arguments)
    options = parser.parse_args(arguments[:end])
    options.command = arguments[end + 1:]
    if options.file is None and not os.environ.get("SLUICE_PASS"):
        parser.error("give AGENT-FILE, or set SLUICE_PASS")
    if len(options.mcp) > 1:
        parser.error("a bridge has one server; start one for each, with the same pass if you like")
    options.name, options.url = options.mcp[0]
    if bool(options.url) == bool(options.command):
        parser.error("give either --mcp NAME=URL, or --mcp NAME -- COMMAND")
    if options.header and options.command:
        parser.error("--header is for a server with a URL")
    return options


async def first_of(*waits: Awaitable[Any]) -> Any:
    """Returns the result of the one that ends first, and cancels the others."""
    tasks = [asyncio.ensure_future(wait) for wait in waits]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        return next(task for task in tasks if task.done()).result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


class Bridge:
    """The library cannot take back an offer, so the agent lives only as long as the server responds."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.stopped, self.hurry = asyncio.Event(), asyncio.Event()
        self._options = options
        self._has_served = False
        self._problem = ""

    async def run(self) -> None:
        pause_s = FIRST_PAUSE_S
        while not self.stopped.is_set():
            began = time.monotonic()
            try:
                await self._serve_once()
            except (Down, Refused) as error:
                if self._options.command and not self._has_served:
                    raise
                self._note(f"the server does not respond: {error}")
            except sluice.Error as error:
                if not self._has_served or not error.retryable:
                    raise
                self._note(str(error))
            pause_s = FIRST_PAUSE_S if time.monotonic() > began + 30 else min(2 * pause_s, LONGEST_PAUSE_S)
            await first_of(self.stopped.wait(), asyncio.sleep(pause_s))

    def _note(self, problem: str) -> None:
        if problem != self._problem:
            log.warning("mcp/%s is not offered: %s", self._options.name, problem)
        self._problem = problem

    def _link(self) -> contextlib.AbstractAsyncContextManager[Link]:
        if self._options.command:
            return stdio.started(self._options.command)
        return web.connected(self._options.url, self._options.header)

    @contextlib.asynccontextmanager
    async def _greeted(self) -> AsyncIterator[Server]:
        """A server gets a second start if it ends at a first message other than `initialize`, as some older ones do, or
        if it was taken for an older one because it was slow."""
        probe_s: float = PROBE_S
        while True:
            async with self._link() as link:
                server = Server(link, self._options.tools)
                try:
                    if not await first_of(server.greet(probe_s), self.stopped.wait()) and probe_s != START_S:
                        probe_s = START_S
                        continue
                except Down:
                    if probe_s != PROBE_S or not self._options.command:
                        raise
                    probe_s = 0
                    continue
                yield server
                return

    async def _serve_once(self) -> None:
        async with self._greeted() as server:
            if self.stopped.is_set():
                return
            async with sluice.Agent(self._options.file, close_timeout_ms=CLOSE_MS) as agent:
                try:
                    await self._serve(agent, server)
                finally:
                    await agent.close(timeout=LAST_S)

    async def _serve(self, agent: sluice.Agent, server: Server) -> None:
        agent.serve(f"mcp/{self._options.name}", parallel=1000)(server.answer)
        log.info("serving mcp/%s from a server of MCP %s", self._options.name, server.version)
        self._problem = ""
        why = await first_of(agent.run(), server.watch(), self.stopped.wait())
        self._has_served = True
        agent.drain()
        server.leave()
        if isinstance(why, str):
            self._note(f"the server does not respond: {why}")
        await first_of(agent.close(), self._patience(), self.hurry.wait())

    async def _patience(self) -> None:
        await self.stopped.wait()
        await asyncio.sleep(STOP_S)


async def bridge(options: argparse.Namespace) -> None:
    running = Bridge(options)
    take_signals(running.stopped, running.hurry)
    await running.run()


def main() -> int:
    arguments = sys.argv[1:]
    if a2a_alias.is_meant(arguments):
        a2a_alias.run(arguments)
    options = parse(arguments)
    logs.start("sluice-bridge")
    try:
        asyncio.run(bridge(options))
    except (Down, Refused) as error:
        log.error("the command has not started an MCP server: %s", error)
        return 1
    except (sluice.Error, OSError) as error:
        log.error("%s", error)
        return 1
    return 0
