"""An MCP server by HTTP that keeps a cart for each session. As a program, it prints its URL, and then serves it."""

import asyncio
import collections
import dataclasses
import itertools
import json

from aiohttp import web

BEGUN = {"protocolVersion": "2025-11-25", "capabilities": {"tools": {}}}


@dataclasses.dataclass
class Visit:
    id: str
    user: str | None
    cart: list = dataclasses.field(default_factory=list)
    events: asyncio.Queue = dataclasses.field(default_factory=asyncio.Queue)  # for its own stream; None ends that
    answers: asyncio.Queue = dataclasses.field(default_factory=asyncio.Queue)
    is_listening: bool = False


class Shop:
    """/mcp is Streamable HTTP, /sse is HTTP+SSE, and /new is of 2026-07-28 and finds the cart by a cookie. The tool
    `ask` puts a question before it adds its item. GET /sessions returns the number of sessions."""

    def __init__(self):
        self.visits = {}
        self.seen = []  # the user and the method of each request
        self.ids = []  # of the calls of tools
        self.held = set()  # Requests wait while this has their user, or their user and method.
        self.statuses = {}  # by user and method, in place of the answer
        self.carts = collections.defaultdict(list)  # by cookie
        self._numbers = itertools.count(1)
        self.runner = web.ServerRunner(web.Server(self._route, access_log=None))

    async def start(self):
        await self.runner.setup()
        await web.TCPSite(self.runner, "127.0.0.1", 0, shutdown_timeout=0.1).start()
        self.url = f"http://127.0.0.1:{self.runner.addresses[0][1]}"

    def users(self):
        """Returns those who have a session."""
        return sorted(visit.user for visit in self.visits.values() if visit.user)

    def visit_of(self, user):
        (visit,) = (visit for visit in self.visits.values() if visit.user == user)
        return visit

    def forget(self, visit):
        if self.visits.pop(visit.id, None):
            visit.events.put_nowait(None)

    async def _route(self, http):
        if http.path == "/sessions":
            return web.json_response(len(self.visits))
        body = await http.json() if http.method == "POST" else {"method": http.method}
        user, method = http.headers.get("Sluice-User"), body.get("method")
        self.seen.append((user, method))
        while self.held & {user, (user, method)}:
            await asyncio.sleep(0.01)
        if status := self.statuses.get((user, method)):
            return web.Response(status=status)
        if http.path == "/new":
            return await self._stateless(http, body)
        if http.path == "/sse":
            return await self._listen(http, self._visit(user)) if method == "GET" else web.Response(status=405)
        if method == "initialize" and http.path == "/mcp":
            visit = self._visit(user)
            return web.json_response(response_to(body, BEGUN),
                                     headers={"Mcp-Session-Id": visit.id, "Set-Cookie": f"visit={visit.id}"})
        if not (visit := self.visits.get(http.headers.get("Mcp-Session-Id") or http.query.get("visit"))):
            return web.Response(status=404)
        return await self._within(visit, http, body)

    def _visit(self, user):
        visit = Visit(str(next(self._numbers)), user)
        self.visits[visit.id] = visit
        return visit

    async def _within(self, visit, http, body):
        if http.method == "GET":
            return await self._listen(http, visit)
        if http.method == "DELETE":
            self.forget(visit)
        elif "method" not in body:
            visit.answers.put_nowait(body)
        elif "id" in body:
            result = await self._result(visit, body) | {"has_own_cookie": http.cookies.get("visit") == visit.id}
            if http.path == "/mcp":
                return web.json_response(response_to(body, result))
            visit.events.put_nowait(response_to(body, result))
        return web.Response(status=202)

    async def _result(self, visit, body):
        if body["method"] != "tools/call":
            names = ["add", "ask", *(f"remove-{item}" for item in visit.cart)]
            return BEGUN | {"tools": [{"name": name, "inputSchema": {"type": "object"}} for name in names]}
        self.ids.append(body["id"])
        item = body["params"]["arguments"]["item"]
        if body["params"]["name"] == "ask":
            visit.events.put_nowait({"id": 0, "method": "elicitation/create", "params": {"message": item}})
            item = (await visit.answers.get())["result"]["item"]
        visit.cart.append(item)
        return {"content": [{"type": "text", "text": " ".join(visit.cart)}]}

    async def _listen(self, http, visit):
        stream = web.StreamResponse(headers={"Content-Type": "text/event-stream",
                                             "Set-Cookie": f"visit={visit.id}"})
        await stream.prepare(http)
        visit.is_listening = True
        if http.path == "/sse":
            await stream.write(f"event: endpoint\ndata: /in?visit={visit.id}\n\n".encode())
        while message := await visit.events.get():
            await stream.write(f"data: {json.dumps({'jsonrpc': '2.0'} | message)}\n\n".encode())
        return stream

    async def _stateless(self, http, body):
        if body["method"] == "subscriptions/listen":
            stream = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
            await stream.prepare(http)
            await stream.write(b'data: {"jsonrpc": "2.0", "method": "notifications/subscriptions/acknowledged"}\n\n')
            await asyncio.Event().wait()
        cookie = http.cookies.get("visit") or str(next(self._numbers))
        result = await self._result(Visit(cookie, None, self.carts[cookie]), body)
        result |= {"supportedVersions": ["2026-07-28"], "has_own_cookie": True}
        return web.json_response(response_to(body, result), headers={"Set-Cookie": f"visit={cookie}"})


def response_to(request, result):
    return {"jsonrpc": "2.0", "id": request["id"], "result": result}


async def main():
    shop = Shop()
    await shop.start()
    print(shop.url, flush=True)
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main())
