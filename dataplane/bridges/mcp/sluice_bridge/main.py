"""The command sluice-bridge: options, start and stop."""

import argparse
import asyncio
import io
import json
import logging
import os
import re
import shutil
import sys
from typing import Any

import sluice
from sluice_bridge_common import callers, headers, logs, metadata
from sluice_bridge_common.command import take_signals

from . import a2a_alias, overview, report, server_list, survey
from .bridge import Bridge
from .description import MOST_NAME, SESSIONS, Description, is_server_name
from .headers import file_option
from .jsonc import Invalid
from .messages import Down, Refused
from .notify import Notifier
from .supervisor import Supervisor
from .waiting import first_of

USAGE = """%(prog)s AGENT-FILE --mcp NAME [--tools A,B] -- COMMAND...
       %(prog)s AGENT-FILE --mcp NAME=URL [--tools A,B] [--header 'NAME: VALUE' | --header-file FILE]...
       %(prog)s AGENT-FILE --config mcp.json [--check]
       %(prog)s [PASS-FILE] --list [--url URL] [--json]
       %(prog)s AGENT-FILE --serve CAPABILITY=URL ...      (as sluice-a2a)"""

DESCRIPTION = """Offers an MCP server as the capability mcp/NAME, as long as the server responds. The
bridge starts COMMAND and speaks to it by stdio, or reaches a server by HTTP. Clients
find its tools at a gateway, at /mcp and /mcp/NAME. They share one session with the server,
unless --sessions says otherwise.
With --config, the bridge offers each server of a list. --list shows those of the whole fleet."""

EPILOG = """exit status:
  0  stopped by SIGTERM or SIGHUP, which let running calls finish for up to 20 s, or by SIGINT
  1  the agent could not register, COMMAND did not start an MCP server, the list is
     invalid, or no gateway has answered --list
  2  wrong arguments

examples:
  sluice-bridge tools.agent --mcp files -- mcp-server-filesystem /srv/shared
  sluice-bridge tools.agent --mcp github=http://127.0.0.1:9000/mcp --tools search_code,get_issue
  sluice-bridge tools.agent --mcp shop=http://127.0.0.1:9001/mcp --sessions caller
  sluice-bridge tools.agent --config ~/.cursor/mcp.json
"""

# The options of each way to run.
WAYS = {"mcp": ("tools", "header", "header_file", "command"), "config": ("check",), "list": ("url", "json")}

log = logging.getLogger("sluice-bridge")


def server_of(text: str) -> tuple[str, str]:
    name, equals, url = text.partition("=")
    if not is_server_name(name):
        raise argparse.ArgumentTypeError(f"NAME must have 1 to {MOST_NAME} lower-case letters, digits and hyphens")
    if equals and not re.fullmatch(r"https?://[^/?#\s]+\S*", url):
        raise argparse.ArgumentTypeError(f"'{url}' is not a URL such as http://127.0.0.1:9000/mcp")
    return name, url


def names(text: str) -> list[str]:
    if not all(found := [name.strip() for name in text.split(",")]):
        raise argparse.ArgumentTypeError(f"'{text}' is not a list of names such as search,fetch")
    return found


def seconds(text: str) -> int:
    if not re.fullmatch("[0-9]{1,9}", text) or int(text) < 5:
        raise argparse.ArgumentTypeError(f"'{text}' is not a whole number of seconds of at least 5")
    return int(text)


def count(text: str) -> int:
    if not re.fullmatch("[0-9]{1,9}", text) or int(text) < 1:
        raise argparse.ArgumentTypeError(f"'{text}' is not a whole number of at least 1")
    return int(text)


def kinds(text: str) -> frozenset[str]:
    if not (found := frozenset(names(text) if text != "none" else ())) <= {"form", "url", "sampling"}:
        raise argparse.ArgumentTypeError(f"'{text}' is neither 'none' nor a list of 'form', 'url' and 'sampling'")
    return found


def add_session_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--sessions", choices=SESSIONS,
                        help="caller: give each service and each user its own session, and deny "
                             "plaintext calls; a stdio server then serves one caller at a time; shared: use one "
                             "session for all (the default, which warns); with --config: for the servers that have a "
                             'URL and no "sessions"')
    parser.add_argument("--session-idle", metavar="SECONDS", type=seconds,
                        help="delete a caller's session after this long without calls "
                             f"(default: {Description.session_idle_s})")
    parser.add_argument("--max-sessions", metavar="N", type=count,
                        help="reject further callers while this many have a session with one server "
                             f"(default: {Description.max_sessions})")


def check_session_options(parser: argparse.ArgumentParser, options: argparse.Namespace) -> None:
    if options.sessions and options.list:
        parser.error("--sessions requires --mcp or --config")
    if options.max_sessions and options.command:
        parser.error("--max-sessions applies only to a server with a URL; a stdio server has one session")
    if (options.session_idle or options.max_sessions) and options.sessions != "caller" and not options.config:
        parser.error("--session-idle and --max-sessions require --sessions caller or --config")


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="sluice-bridge", usage=USAGE, description=DESCRIPTION, epilog=EPILOG,
                                     allow_abbrev=False, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", metavar="AGENT-FILE", nargs="?",
                        help="credentials file from 'sluice pass create' or 'sluice agent token' with --file; "
                             "may be omitted if the variables SLUICE_PASS and SLUICE_ROUTERS are set")
    way = parser.add_mutually_exclusive_group(required=True)
    way.add_argument("--mcp", metavar="NAME[=URL]", type=server_of, action="append",
                     help="offer the capability mcp/NAME, for the server at URL or the server started by COMMAND")
    way.add_argument("--config", metavar="FILE",
                     help="offer each server in a Claude, Cursor or VS Code config file, and follow its changes")
    way.add_argument("--list", action="store_const", const=True,
                     help="show the servers of all bridges: state, replicas, tools, omitted tools, and last error")
    parser.add_argument("--tools", metavar="A,B", type=names, action="extend", help="offer only these tools")
    parser.add_argument("--callers", metavar="A,B", type=callers.option, action="extend",
                        help=callers.HELP + '; with --config: for the servers without "callers"')
    parser.add_argument("--metadata", metavar="KEY,...", type=metadata.option, action="extend", default=[],
                        help=metadata.HELP)
    parser.add_argument("--header", metavar="'NAME: VALUE'", type=headers.option, action="append", default=[],
                        help="send this header to the server at URL; the bridge expands environment variables, "
                             "which ps does not show: 'Authorization: Bearer ${TOKEN}'")
    parser.add_argument("--header-file", metavar="FILE", type=file_option, action="append", default=[],
                        help="send the headers in this file, one per line; the file is reloaded when it changes")
    parser.add_argument("--check", action="store_true", help="with --config: report all errors, but start no server")
    parser.add_argument("--url", help=f"with --list: the gateway; default: SLUICE_URL, or {survey.USUAL_URL}")
    parser.add_argument("--json", action="store_true", help="with --list: print JSON")
    parser.add_argument("--silence", metavar="SECONDS", type=seconds, default=Description.silence_s,
                        help="stop a server that is silent for this long during a call (default: %(default)s)")
    parser.add_argument("--ask", metavar="KINDS", type=kinds, default=Description.asks,
                        help="what a server of an older MCP revision may request from callers: any of "
                             "form,url,sampling, or none (default: form,sampling)")
    add_session_options(parser)
    end = arguments.index("--") if "--" in arguments else len(arguments)
    options = parser.parse_args(arguments[:end])
    options.command = arguments[end + 1:]
    for name, others in WAYS.items():
        for other in others:
            if getattr(options, name) is None and getattr(options, other):
                parser.error(f"{'COMMAND' if other == 'command' else '--' + other.replace('_', '-')} requires --{name}")
    for name in "callers", "metadata":
        if getattr(options, name) and options.list:
            parser.error(f"--{name} requires --mcp or --config")
    options.callers = callers.checked(parser, options.callers)
    check_session_options(parser, options)
    if options.url and not re.fullmatch(r"(http|ws)s?://[^/?#@\s]+[^?#\s]*", options.url):
        parser.error(f"--url must be like {survey.USUAL_URL}")
    if options.file is None and not os.environ.get("SLUICE_PASS") and not (options.check or options.list):
        parser.error("specify AGENT-FILE, or set SLUICE_PASS")
    if options.mcp is None:
        return options
    if len(options.mcp) > 1:
        parser.error("--mcp names one server; for several, use --config, or start a bridge for each")
    options.name, options.url = options.mcp[0]
    if bool(options.url) == bool(options.command):
        parser.error("give either --mcp NAME=URL, or --mcp NAME -- COMMAND")
    if (options.header or options.header_file) and options.command:
        parser.error("--header and --header-file apply only to a server with a URL")
    return options


def common_fields(options: argparse.Namespace) -> dict[str, Any]:
    """Returns the fields of Description that the entries of a list cannot set."""
    return {"silence_s": options.silence, "asks": options.ask, "metadata": frozenset(options.metadata),
            "session_idle_s": options.session_idle or Description.session_idle_s,
            "max_sessions": options.max_sessions or Description.max_sessions}


def description_of(options: argparse.Namespace) -> Description:
    return Description(options.name, command=tuple(options.command), url=options.url, headers=tuple(options.header),
                       header_files=tuple(options.header_file), sessions=options.sessions, **common_fields(options),
                       tools=None if options.tools is None else frozenset(options.tools), callers=options.callers)


async def bridge(options: argparse.Namespace) -> None:
    running = Bridge(description_of(options), options.file)
    take_signals(running.stopped, running.hurry)
    await first_of(running.run(), report.answer_for_one(options.file, options.name, running))


async def bridge_list(options: argparse.Namespace) -> None:
    notifier = Notifier()
    logging.getLogger().addHandler(notifier)
    running = Supervisor(options.config, options.file, options.callers, options.sessions, **common_fields(options))
    if report.has_one_name(options.file):
        raise sluice.Error("each listed server is an agent, so AGENT-FILE must be a regular file with a pass and no "
                           "name: sluice pass create SERVICE --offer 'mcp/*' --file AGENT-FILE")
    for handler in logging.getLogger().handlers:
        handler.addFilter(running.passwords)
    take_signals(running.stopped, running.hurry)
    await running.run(notifier.ready)


def print_servers(options: argparse.Namespace) -> None:
    found = overview.overview_of(asyncio.run(survey.survey(*survey.gateway_and_pass(options.file, options.url))))
    print(json.dumps(found, indent=2) if options.json else overview.text_of(found, shutil.get_terminal_size().columns))


def main() -> int:
    arguments = sys.argv[1:]
    if a2a_alias.is_meant(arguments):
        a2a_alias.run(arguments)
    options = parse(arguments)
    logs.start("sluice-bridge")
    if isinstance(sys.stdout, io.TextIOWrapper):  # the locale may lack letters of a server's names
        sys.stdout.reconfigure(errors="backslashreplace")
    try:
        if options.check:
            return server_list.check(options.config)
        if options.list:
            print_servers(options)
        else:
            asyncio.run(bridge(options) if options.mcp else bridge_list(options))
    except (Down, Refused) as error:
        log.error("the command has not started an MCP server: %s", error)
        return 1
    except (sluice.Error, OSError, Invalid, survey.Failed) as error:
        log.error("%s", error)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0
