"""Runs the servers of a list side by side, and follows its file. A server whose entry is unchanged is left alone."""

import asyncio
import dataclasses
import logging
import os
import re
import time
from collections.abc import Callable
from typing import Any

import sluice
from sluice_bridge_common.callers import Callers
from sluice_bridge_common.command import LAST_S

from . import report, server_list
from .bridge import Bridge
from .description import Description
from .entry import Entry
from .jsonc import Invalid
from .messages import Json
from .passwords import Passwords
from .waiting import first_of

LOOK_S = 0.5  # a file is read when it has been the same for so long, because editors write in steps
READY_S = 20  # for servers that are still starting
# In the error of a server that cannot run beside its predecessor.
EXCLUSIVE = re.compile(r"already (?:in use|running)|EADDRINUSE|(?<![-./\w])lock(?:ed|file)?(?![-./\w])", re.I)

OnReady = Callable[[str, bool], None]  # receives a summary, and whether all servers are offered

log = logging.getLogger("sluice-bridge")


@dataclasses.dataclass(eq=False)
class Running:
    description: Description
    bridge: Bridge
    task: asyncio.Task[None]

    @property
    def is_offered(self) -> bool:
        return self.bridge.state in ("serving", "silent") and not self.bridge.stopped.is_set()


def is_in_the_way(earlier: Running, successor: Running) -> bool:
    """Whether the successor fails although it starts as the earlier one has, or for a port or lock that is taken."""
    if not successor.description.command or successor.bridge.state != "down":
        return False
    is_same = all(getattr(earlier.description, name) == getattr(successor.description, name)
                  for name in ("command", "env", "cwd"))
    return is_same or bool(EXCLUSIVE.search(successor.bridge.last_error))


class Supervisor:
    """Raises Invalid if the list as a whole is. Later, such a list leaves the servers as they are.
    `callers`: for the servers that name none. `sessions`: likewise, but only for those with a URL.
    `common`: fields of Description that hold for all servers."""

    def __init__(self, path: str, agent_file: str | None, callers: Callers = None, sessions: str | None = None,
                 **common: Any) -> None:
        self.stopped, self.hurry = asyncio.Event(), asyncio.Event()
        self.passwords = Passwords()
        self._path, self._agent_file, self._callers, self._common = path, agent_file, callers, common
        self._sessions = sessions
        self._changed = asyncio.Event()
        self._current: dict[str, Running] = {}
        self._earlier: list[Running] = []  # whose entries have changed or gone
        self._entries: dict[str, Entry] = {}
        self._problem = ""  # of the whole file
        self._warning = ""
        self._error_at = time.time()  # of the latest mistake in an entry
        self._is_followed = os.path.isfile(path)
        self._seen = self._taken = self._stamps()
        self._first = server_list.read(path, may_be_pipe=True)

    async def run(self, on_ready: OnReady = lambda summary, is_complete: None) -> None:
        """Raises sluice.Error if the router does not take the bridge's agent."""
        async with sluice.Agent(self._agent_file, close_timeout_ms=LAST_S * 1000) as agent:
            await report.offer(agent, self._report)
            try:
                self._take(self._first)
                await first_of(self.stopped.wait(), self._follow(on_ready), agent.run())
            finally:
                await self._stop_all()

    async def _follow(self, on_ready: OnReady) -> None:
        ready_at: float | None = time.monotonic() + READY_S
        look_at = time.monotonic() + LOOK_S
        while True:
            if time.monotonic() >= look_at:
                await self._look()
                look_at = time.monotonic() + LOOK_S
            self._retire()
            is_starting = any(running.bridge.state == "starting" for running in self._current.values())
            if ready_at is not None and (not is_starting or time.monotonic() >= ready_at):
                ready_at = None
                self._say_ready(on_ready)
            # Before Python 3.12, wait_for() loses a cancellation that coincides with the event.
            await first_of(self._changed.wait(), asyncio.sleep(LOOK_S))
            self._changed.clear()

    def _say_ready(self, on_ready: OnReady) -> None:
        rows = [row for row in self._report()["servers"] if row["state"] != "disabled"]
        others = [f"{row['name']} is {row['state']}" for row in rows if row["state"] != "serving"]
        summary = f"{len(rows) - len(others)} of {len(rows)} servers are offered"
        summary += "; " + ", ".join(others) if others else ""
        log.info("ready: %s", summary, extra={"unlisted": True})
        on_ready(summary, not others)

    # ---- The file.

    def _stamps(self) -> dict[str, object]:
        stamps: dict[str, object] = {}
        for path in filter(None, (self._path, *(entry.env_file for entry in self._entries.values()))):
            try:
                status = os.stat(path)
                stamps[path] = status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
            except OSError as error:
                stamps[path] = error.errno
        return stamps

    async def _look(self) -> None:
        before, self._seen = self._seen, self._stamps()
        if not self._is_followed or self._seen != before or self._seen == self._taken:
            return
        self._taken = self._seen
        try:
            self._take(await asyncio.to_thread(server_list.read, self._path))
        except Invalid as error:
            if str(error) != self._problem:
                log.error("the servers stay as they are: %s", error)
            self._problem = str(error)

    def _take(self, entries: server_list.Listing) -> None:
        before, self._entries = self._entries, {entry.name: entry for entry in entries}
        if self._problem:
            log.info("%s is valid again", self._path)
        if entries.warning and not self._warning:
            log.warning("%s", entries.warning)
        self._problem, self._warning = "", entries.warning
        self.passwords.add(password for entry in entries for password in entry.passwords)
        for name, running in list(self._current.items()):
            entry = self._entries.get(name, Entry(name))
            if not entry.error and entry.description != running.description:
                log.info("mcp/%s %s", name, "has changed" if entry.description else "was removed or disabled")
                self._earlier.append(self._current.pop(name))
        for entry in entries:
            self._log_news(entry, before.get(entry.name, Entry(entry.name)))
            if entry.description and entry.name not in self._current:
                self._current[entry.name] = self._start(entry.description)

    def _start(self, description: Description) -> Running:
        stand_in = self._stand_in_for(description.name)
        if stand_in and stand_in.description == description:  # the change is taken back
            self._earlier.remove(stand_in)
            return stand_in
        whole = dataclasses.replace(description, callers=description.callers or self._callers,
                                    sessions=self._sessions_of(description), **self._common)
        bridge = Bridge(whole, self._agent_file, keeps_trying=True, on_change=self._changed.set)
        bridge.has_stand_in = stand_in is not None
        return Running(description, bridge, asyncio.create_task(bridge.run()))

    def _sessions_of(self, description: Description) -> str | None:
        return description.sessions or (self._sessions if description.url else None)

    def _log_news(self, entry: Entry, before: Entry) -> None:
        if entry.error and entry.error != before.error:
            self._error_at = time.time()
            outcome = "stays as it is" if entry.name in self._current else "is not offered"
            log.error("mcp/%s %s: %s", entry.name, outcome, entry.error, extra={"state_of": entry.name})
        for warning in entry.warnings:
            if warning not in before.warnings:
                log.warning("mcp/%s may be misconfigured: %s", entry.name, warning)

    # ---- The servers.

    def _stand_in_for(self, name: str) -> Running | None:
        return next((one for one in self._earlier if one.description.name == name and one.is_offered), None)

    def _retire(self) -> None:
        """A server goes on until its successor serves, or has failed because the two cannot run at once. It does
        not go on for callers that may no longer be wanted, or that should no longer share a session."""
        self._earlier = [running for running in self._earlier if not running.task.done()]
        for running in self._earlier:
            successor = self._current.get(running.description.name)
            if (not successor or not running.is_offered or successor.is_offered or is_in_the_way(running, successor)
                    or successor.description.callers != running.description.callers
                    or self._sessions_of(successor.description) == "caller" != self._sessions_of(running.description)):
                running.bridge.stopped.set()
        for name, running in self._current.items():
            running.bridge.has_stand_in = self._stand_in_for(name) is not None

    async def _stop_all(self) -> None:
        every = [*self._current.values(), *self._earlier]
        for running in every:
            running.bridge.stopped.set()
        ended = asyncio.gather(*(running.task for running in every))
        await first_of(asyncio.shield(ended), self.hurry.wait())
        for running in every:
            running.bridge.hurry.set()
        await ended

    def _report(self) -> Json:
        rows = []
        for name, entry in self._entries.items():
            if running := self._current.get(name):
                row = report.row_of_bridge(name, (self._stand_in_for(name) or running).bridge)
                if running.bridge.has_stand_in and running.bridge.last_error:
                    row |= report.row_of(name, row["state"], f"its new entry fails: {running.bridge.last_error}",
                                         running.bridge.last_error_at)
            else:
                row = report.row_of(name, "invalid" if entry.error else "disabled")
            if entry.error:
                row |= report.row_of(name, row["state"], entry.error, self._error_at)
            rows.append(row | {"error": self.passwords.blanked(row["error"])})
        return {"servers": rows, "problem": self._problem}
