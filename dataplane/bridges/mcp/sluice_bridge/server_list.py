"""A list of servers, as Claude, Cursor and VS Code write it. A mistake in one entry concerns only that entry."""

import hashlib
import re
import unicodedata
from collections.abc import Iterator
from typing import Any

from sluice_bridge_common import logs

from . import jsonc, variables
from .description import MOST_NAME, is_server_name
from .entry import URL, Entry, EntryReader, asks_for_sessions
from .jsonc import Invalid, Object

MOST_SERVERS = 100  # each is an agent, and most are processes


class Listing(list[Entry]):
    def __init__(self) -> None:
        super().__init__()
        self.clashes: list[str] = []  # of names; each makes the whole list invalid
        self.warning = ""


def fitted(name: str) -> str:
    """Returns a name that mcp/NAME can have."""
    letters = "".join(c for c in unicodedata.normalize("NFKD", name.casefold()) if not unicodedata.combining(c))
    plain = re.sub("[^-a-z0-9]+", "-", letters)
    plain = plain if plain == name else plain.strip("-")
    if is_server_name(plain):
        return plain
    digits = hashlib.sha256(name.encode(errors="replace")).hexdigest()[:4]
    return f"{plain[-(MOST_NAME - 5):].strip('-') or 'server'}-{digits}"  # long names begin with their vendor


def read(path: str, may_be_pipe: bool = False) -> Listing:
    """Raises Invalid if the file as a whole is."""
    entries = _read(path, may_be_pipe)
    if entries.clashes:
        raise Invalid(entries.clashes[0])
    return entries


def _read(path: str, may_be_pipe: bool) -> Listing:
    whole = jsonc.parse(jsonc.text_of(path, may_be_pipe), path)
    if not isinstance(whole, Object):
        raise Invalid(f'{path}:1: expected an object such as {{"mcpServers": {{...}}}}')
    top = whole["mcp"] if "mcpServers" not in whole and _is_section(whole.get("mcp")) else whole  # VS Code's settings
    for key, value in top.items():
        if asks_for_sessions(key, value):
            raise Invalid(f'{path}:{top.lines[key]}: "sessions" belongs in the entry of each server')
    entries = Listing()
    if _has_projects(top):
        entries.warning = (f'{path}:{top.lines["projects"]}: the servers below "projects" are not read; copy the '
                           '"mcpServers" of a project into a file .mcp.json in its folder, and name that')
    found = list(_servers_in(top, path, entries))
    if len(found) > MOST_SERVERS:
        raise Invalid(f"{path}:{found[MOST_SERVERS][1]}: the file has {len(found)} servers, but a bridge "
                      f"supports at most {MOST_SERVERS}; divide the list among several bridges")
    workspace, inputs = variables.workspace_of(path), _defaults_of(top.get("inputs"))
    lines: dict[str, int] = {}
    for given, line, members in found:
        name = fitted(given)
        if isinstance(members, Object):
            entry = EntryReader(path, name, members, workspace, inputs).read()
        else:
            entry = Entry(name, error=f'{path}:{line}: expected an object with "command" or "url"')
        if name in lines:
            entries.clashes.append(f"{path}:{line}: this server and the one on line {lines[name]} would both be "
                                   f"mcp/{name}; rename one")
        lines.setdefault(name, line)
        entries.append(entry)
    return entries


def check(path: str) -> int:
    """Prints what the list would offer, and returns the exit status. Raises Invalid."""
    entries = _read(path, may_be_pipe=True)
    for entry in entries:
        way = "disabled" if not entry.description else "by stdio" if entry.description.command else "by HTTP"
        if entry.description and entry.description.sessions == "caller":
            way += ", for one caller at a time" if entry.description.command else ", with a session for each caller"
        problem = entry.error or entry.obstacle
        for text in (f"error: {problem}" if problem else way, *(f"warning: {text}" for text in entry.warnings)):
            print(logs.plain(f"mcp/{entry.name}: {text}"))
    for clash in entries.clashes[:MOST_SERVERS]:
        print(logs.plain(f"error: {clash}"))
    if entries.warning:
        print(logs.plain(f"warning: {entries.warning}"))
    wrong = len(entries) if entries.clashes else sum(bool(entry.error or entry.obstacle) for entry in entries)
    print(logs.plain(f"{path}: {wrong} of {len(entries)} servers cannot be offered" if wrong
                     else f"{path} is valid" + ("" if entries else ", but has no server")))
    return 1 if wrong else 0


def _is_section(value: Any) -> bool:
    return isinstance(value, Object) and "servers" in value


def _is_server(value: Any) -> bool:
    return isinstance(value, Object) and any(key in value for key in ("command", *URL))


def _has_projects(top: Object) -> bool:
    """As ~/.claude.json has."""
    projects = top.get("projects")
    return isinstance(projects, Object) and any(isinstance(one, Object) and one.get("mcpServers")
                                                for one in projects.values())


def _servers_in(top: Object, path: str, listing: Listing) -> Iterator[tuple[str, int, Any]]:
    """Yields name, line and value."""
    keys = [key for key in ("mcpServers", "servers") if key in top]
    for key, line in top.repeated:
        if key in keys:
            raise Invalid(f'{path}:{line}: "{key}" is already in line {top.lines[key]}; put all servers into one')
    if not keys and not (top and all(map(_is_server, top.values()))):  # the plugins of Claude have only the servers
        raise Invalid(listing.warning or f'{path}:{top.line}: expected "mcpServers" or "servers" at the top level')
    for key, servers in [(key, top[key]) for key in keys] or [("", top)]:
        if not isinstance(servers, Object):
            raise Invalid(f'{path}:{top.lines[key]}: "{key}" must be an object such as {{"NAME": {{"command": ...}}}}')
        listing.clashes += [f"{path}:{line}: the server {fitted(name)} is already in line {servers.lines[name]}; "
                            "rename or remove one" for name, line in servers.repeated]
        for name, members in servers.items():
            if isinstance(members, Object) or not name.startswith(tuple("_$/#")):  # comments in strict JSON
                yield name, servers.lines[name], members


def _defaults_of(inputs: Any) -> dict[str, str]:
    return {one["id"]: one["default"] for one in (inputs if isinstance(inputs, list) else [])
            if isinstance(one, Object) and isinstance(one.get("id"), str) and isinstance(one.get("default"), str)}
