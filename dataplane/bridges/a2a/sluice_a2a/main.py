"""The command sluice-a2a: options, start and stop."""

import argparse
import asyncio
import contextlib
import ipaddress
import logging
import os
import re
from collections.abc import AsyncIterator

import aiohttp
import sluice
from aiohttp import web
from sluice_bridge_common import callers, client, headers, logs, metadata
from sluice_bridge_common.command import LAST_S, STOP_S, take_signals
from yarl import URL

from . import framing
from .dispatch import Dispatcher
from .incoming import Incoming
from .outgoing import Outgoing, Server
from .peers import Peers

DESCRIPTION = """Connects A2A clients and servers through Sluice routers, as an agent. Run one bridge
beside the client, with --listen, and one beside the server, with --serve; one bridge
can do both. It passes JSON-RPC over HTTP, with replies and event streams."""

EPILOG = """addresses for clients:
  http://127.0.0.1:8080/any/CAPABILITY   one of the agents that offer the capability
  http://127.0.0.1:8080/agent/NAME       this agent
  Each has the agent card of the other side, below /.well-known/agent-card.json.
  Calls about a task or a context reach the server that has it.

security:
  Whoever reaches the address of --listen can send messages as this agent. There is no
  password, so only programs of this host reach it unless you name another address.
  Requests of web pages are refused. Of the headers of clients, only those for the version
  and the extensions of A2A, the trace context, and those of --pass-header, are passed on.

exit status:
  0  stopped by SIGTERM, which lets running requests finish for up to 20 s, or by SIGINT
  1  the agent could not register, or the address is in use
  2  wrong arguments

example:
  sluice-a2a translate.agent --serve translate/en-fr=http://127.0.0.1:9000
  sluice-a2a asker.agent --listen 127.0.0.1:8080
"""

log = logging.getLogger("sluice-a2a")


def listen_address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    if not port.isdecimal() or int(port) > 65535:
        raise argparse.ArgumentTypeError(f"'{text}' is not HOST:PORT or PORT")
    return host.strip("[]") or "127.0.0.1", int(port)


def served(text: str) -> tuple[str | None, str]:
    is_url = text.startswith(("http://", "https://"))
    capability, equals, url = ("", "=", text) if is_url else text.partition("=")
    if not equals or not url.startswith(("http://", "https://")) or URL(url).host is None:
        raise argparse.ArgumentTypeError(f"'{text}' is not CAPABILITY=URL, such as translate=http://127.0.0.1:9000")
    return capability or None, url


def header_name(text: str) -> str:
    if not re.fullmatch(r"[-\w]+", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"'{text}' is not the name of a header")
    if re.fullmatch("host|connection|transfer-encoding|content-.*|accept.*|a2a-version", text.lower()):
        raise argparse.ArgumentTypeError(f"the bridge sets the header {text} itself")
    return text.lower()


def public_url(text: str) -> str:
    if not re.fullmatch(r"https?://[^/?#\s]+[^?#\s]*", text):
        raise argparse.ArgumentTypeError(f"'{text}' is not a URL without a query, such as https://example.org/a2a")
    return text


def seconds(text: str) -> float:
    if not text.replace(".", "", 1).isdecimal() or float(text) == 0:
        raise argparse.ArgumentTypeError(f"'{text}' is not a number of seconds above 0")
    return float(text)


def parse(arguments: list[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="sluice-a2a", description=DESCRIPTION, epilog=EPILOG, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", metavar="AGENT-FILE", nargs="?" if os.environ.get("SLUICE_PASS") else None,
                        help="credentials file from 'sluice agent token' or 'sluice pass create' with --file; "
                             "may be omitted if the variables SLUICE_PASS and SLUICE_ROUTERS are set")
    parser.add_argument("--listen", metavar="[HOST:]PORT", type=listen_address,
                        help="listen for A2A clients on this address; HOST is 127.0.0.1 unless given")
    parser.add_argument("--serve", metavar="[CAPABILITY=]URL", type=served, action="append", default=[],
                        help="offer the capability, and forward requests for it to the A2A server at URL; URL may "
                             "also point to its agent card; without a capability: requests to the agent itself, "
                             "which otherwise go to the first server")
    parser.add_argument("--callers", metavar="A,B", type=callers.option, action="extend",
                        help="with --serve: " + callers.HELP)
    parser.add_argument("--metadata", metavar="KEY,...", type=metadata.option, action="extend", default=[],
                        help="with --serve: " + metadata.HELP)
    parser.add_argument("--header", metavar="'NAME: VALUE'", type=headers.option, action="append", default=[],
                        help="send this header to the servers of --serve, expanding environment variables, "
                             "which ps does not show: 'Authorization: Bearer ${TOKEN}'")
    parser.add_argument("--pass-header", metavar="NAME", type=header_name, action="append",
                        default=list(framing.EXTENSIONS),
                        help="forward this client header to the server; both bridges need the option")
    parser.add_argument("--public-url", metavar="URL", type=public_url,
                        help="public URL of --listen behind a proxy; agent cards use it as their base URL")
    parser.add_argument("--timeout", metavar="SECONDS", type=seconds,
                        help="timeout for a reply to a client; default: wait while the other agent is working")
    options = parser.parse_args(arguments)
    if options.listen is None and not options.serve:
        parser.error("specify --listen, --serve or both")
    if options.callers and not options.serve:
        parser.error("--callers requires --serve")
    if options.metadata and not options.serve:
        parser.error("--metadata requires --serve")
    options.callers = callers.checked(parser, options.callers)
    served_before = set()
    for capability, url in options.serve:
        if capability in served_before:
            parser.error(f"--serve: {url} is the second server for {capability or 'messages to the agent itself'}")
        served_before.add(capability)
    return options


def offer(agent: sluice.Agent, session: aiohttp.ClientSession, options: argparse.Namespace) -> list[Peers]:
    for capability, url in options.serve:
        log.info("serving %s from %s", capability or "messages to the agent itself", url)
    servers = {capability: Server(session, url) for capability, url in options.serve}
    servers.setdefault(None, next(iter(servers.values())))
    peers = {capability: Peers(agent, capability) for capability in servers
             if capability and not capability.startswith(("weight:", "shard:", "status:"))}
    outgoing = Outgoing(servers, peers, options.pass_header, options.callers, options.metadata)
    # The serving bridges of a capability greet each other.
    admitted = options.callers and (*options.callers, agent.name.rpartition("/")[0])
    for capability in servers:
        agent.serve(capability, parallel=1000, callers=admitted)(outgoing.answer)
    return list(peers.values())


async def listen(agent: sluice.Agent, options: argparse.Namespace) -> web.AppRunner:
    incoming = Incoming(Dispatcher(agent, options.timeout), options.pass_header, options.public_url)
    runner = web.AppRunner(incoming.application(), access_log=None)
    await runner.setup()
    await web.TCPSite(runner, *options.listen, shutdown_timeout=STOP_S + 3 * LAST_S).start()
    host, port = runner.addresses[0][:2]
    log.info("listening on http://%s:%d", f"[{host}]" if ":" in host else host, port)
    if not all(ipaddress.ip_address(address[0]).is_loopback for address in runner.addresses):
        log.warning("other hosts can reach this address, and send messages as this agent")
    return runner


@contextlib.asynccontextmanager
async def running(options: argparse.Namespace) -> AsyncIterator[tuple[sluice.Agent, web.AppRunner | None]]:
    async with contextlib.AsyncExitStack() as stack:
        session = await stack.enter_async_context(client.session(options.header))
        agent = await stack.enter_async_context(sluice.Agent(options.file, close_timeout_ms=STOP_S * 1000))
        for peers in offer(agent, session, options) if options.serve else []:
            stack.callback(asyncio.create_task(peers.run()).cancel)
        runner = None
        if options.listen is not None:
            runner = await listen(agent, options)
            stack.push_async_callback(runner.cleanup)
        yield agent, runner


async def stop(agent: sluice.Agent, runner: web.AppRunner | None, hurry: asyncio.Event) -> None:
    """Takes no more requests on either side, and finishes the running ones. `hurry`: gives them up."""
    agent.drain()
    hurried = asyncio.ensure_future(hurry.wait())
    answered = asyncio.ensure_future(runner.cleanup() if runner is not None else asyncio.sleep(0))
    await asyncio.wait({answered, hurried}, timeout=STOP_S, return_when=asyncio.FIRST_COMPLETED)
    closed = asyncio.ensure_future(agent.close())  # the clients that still wait get an error
    await asyncio.wait({closed, hurried}, return_when=asyncio.FIRST_COMPLETED)
    await agent.close(timeout=LAST_S, strict=True)
    await asyncio.wait({closed, answered}, timeout=LAST_S)


async def bridge(options: argparse.Namespace) -> None:
    stopped, hurry = asyncio.Event(), asyncio.Event()
    take_signals(stopped, hurry)
    async with running(options) as (agent, runner):
        tasks = {asyncio.ensure_future(agent.run()), asyncio.ensure_future(stopped.wait())}
        done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in pending:
            task.cancel()
        for task in done:
            task.result()  # an error, if a router does not accept a capability
        await stop(agent, runner, hurry)


def main() -> int:
    options = parse()
    logs.start("sluice-a2a")
    try:
        asyncio.run(bridge(options))
    except (sluice.Error, OSError) as error:
        log.error("%s", error)
        return 1
    return 0
