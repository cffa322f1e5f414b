"""ListTasks over several servers: one list, newest first (A2A 3.1.4). The page token holds the place in each server's
list, so any listening bridge can continue."""

import asyncio
import base64
import datetime
import math
from dataclasses import dataclass, field

from . import rpc
from .errors import Failure
from .members import Members

PREFIX = "sluice."  # of the bridge's page tokens
PAGE_SIZE = 50  # if the client names none
MOST_PAGES = 100  # that are read from a server to find its next task


class Unmergeable(Exception):
    """A server's reply is an error, or not a list of tasks. The client gets it as it is."""

    def __init__(self, reply: bytes) -> None:
        super().__init__()
        self.reply = reply


def time_of(task: rpc.Json) -> float:
    try:
        return datetime.datetime.fromisoformat(rpc.object_of(task.get("status"))["timestamp"]).timestamp()
    except (KeyError, TypeError, ValueError):
        return 0


@dataclass
class Cursor:
    """A place in a server's list: behind the task `last`, from the page `token` on."""

    member: str
    token: str = ""
    last: str = ""
    until: float = math.inf  # later tasks are new or have changed since the first page
    tasks: list[rpc.Json] = field(default_factory=list)  # the rest of the page
    following: str | None = None  # the token of the next page; None: this page was not read yet
    total: int = 0

    def take_page(self, reply: bytes) -> None:
        result = rpc.parse(reply).get("result")
        tasks = result.get("tasks", []) if isinstance(result, dict) else None
        if not isinstance(result, dict) or not isinstance(tasks, list):
            raise Unmergeable(reply)
        self.tasks = [task for task in tasks if isinstance(task, dict) and time_of(task) <= self.until]
        ids = [str(task.get("id")) for task in self.tasks]
        if self.last in ids:
            del self.tasks[:ids.index(self.last) + 1]
        self.following = str(rpc.member(result, "nextPageToken") or "")
        total = rpc.member(result, "totalSize")
        self.total = total if isinstance(total, int) else len(tasks)


class Listing:
    """One call of ListTasks."""

    def __init__(self, members: Members, call: rpc.Call) -> None:
        self._members = members
        self._call = call
        self._token = str(rpc.member(call.params, "pageToken") or "")
        size = str(rpc.member(call.params, "pageSize"))
        self._size = len(size) < 6 and size.isdecimal() and int(size) or PAGE_SIZE

    async def reply(self) -> bytes | None:
        """Returns None if the call is for one server: its token is a server's, or a member takes no frames."""
        total = None
        if self._token.startswith(PREFIX):
            cursors, total = await self._resume()
        elif self._token or not (cursors := await self._begin()):
            return None
        try:
            await self._fill_all(cursors)
            if total is None:  # servers with a common store have the same list
                totals = {str(cursor.tasks[0].get("id")): cursor.total for cursor in cursors if cursor.tasks}
                total = sum(totals.values())
            tasks = await self._merge(cursors)
        except Unmergeable as other:
            return other.reply
        token = ""
        if rest := [cursor for cursor in cursors if cursor.tasks]:
            state = {"places": [[cursor.member, cursor.token, cursor.last] for cursor in rest], "total": total,
                     "until": max(time_of(task) for cursor in rest for task in cursor.tasks)}
            token = PREFIX + base64.urlsafe_b64encode(rpc.encode(state)).decode()
        return rpc.encode({"jsonrpc": "2.0", "id": self._call.id, "result": {
            "tasks": tasks, "nextPageToken": token, "pageSize": self._size, "totalSize": total}})

    async def _begin(self) -> list[Cursor]:
        async def takes_frames(member: str) -> bool:
            try:
                return await self._members.takes_frames(member)
            except Failure as failure:
                self._drop(member, failure)
                return True

        await self._members.census()
        if not all(await asyncio.gather(*map(takes_frames, self._members.known()))):
            return []
        return [Cursor(member) for member in sorted(self._members.known())]

    async def _resume(self) -> tuple[list[Cursor], int]:
        try:
            state = rpc.parse(base64.urlsafe_b64decode(self._token.removeprefix(PREFIX)))
            cursors = {member: Cursor(member, str(token), str(last), float(state["until"]))
                       for member, token, last in state["places"]}
            total = int(state["total"])
        except (KeyError, TypeError, ValueError, OverflowError) as error:
            raise Failure("the page token is not valid", "invalid") from error
        if not cursors.keys() <= set(self._members.known()):
            await self._members.census()
        return [cursor for member, cursor in cursors.items() if member in self._members.known()], total

    async def _merge(self, cursors: list[Cursor]) -> list[rpc.Json]:
        tasks: list[rpc.Json] = []
        while len(tasks) < self._size and (waiting := [cursor for cursor in cursors if cursor.tasks]):
            tasks.append(max((cursor.tasks[0] for cursor in waiting), key=time_of))
            for cursor in waiting:
                if cursor.tasks[0].get("id") == tasks[-1].get("id"):
                    cursor.last = str(cursor.tasks.pop(0).get("id"))
            await self._fill_all(waiting)
        return tasks

    async def _fill_all(self, cursors: list[Cursor]) -> None:
        empty = (self._fill(cursor) for cursor in cursors if not cursor.tasks)
        for outcome in await asyncio.gather(*empty, return_exceptions=True):
            if isinstance(outcome, BaseException):
                raise outcome

    async def _fill(self, cursor: Cursor) -> None:
        """Reads pages until the cursor has a task, or the server has no more."""
        params = {name: value for name, value in self._call.params.items() if name not in ("pageToken", "page_token")}
        for _ in range(MOST_PAGES):
            if cursor.tasks or cursor.following == "":
                return
            cursor.token = cursor.following or cursor.token
            call = self._call.another(self._call.method, params | ({"pageToken": cursor.token} if cursor.token else {}))
            try:
                cursor.take_page(await self._members.ask(cursor.member, call, None))
            except Failure as failure:
                return self._drop(cursor.member, failure)
        raise Failure(f"the paginated task list of agent {cursor.member} does not advance", "refused")

    def _drop(self, member: str, failure: Failure) -> None:
        """The tasks of a member that has left are gone. Without those of any other, the list would be wrong."""
        if failure.reason != "refused":
            self._members.forget(member)
        if not failure.is_unknown:
            raise Failure(f"agent {member} did not list its tasks: {failure}", "server silent") from failure
