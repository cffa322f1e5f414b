"""The toy router, bridges and a small A2A server, for tests that are called as TEST.py SOURCE BUILD."""

import asyncio
import contextlib
import datetime
import itertools
import json
import logging
import os
import pathlib
import sys
import tempfile
import unittest
import uuid

import aiohttp
from aiohttp import web

SOURCE, BUILD = map(pathlib.Path, sys.argv[1:3])
BRIDGE = SOURCE / "dataplane/bridges/a2a"
os.environ.update(PYTHONPATH=f"{SOURCE}/include/sdk/python:{BRIDGE}",
                  SLUICE_AGENT_LIBRARY=f"{BUILD}/include/sdk/core/libsluice-agent.so.0")
sys.path[:0] = os.environ["PYTHONPATH"].split(":")
from sluice_a2a import main  # noqa: E402

ANY = "/any/poet/"
ticks = itertools.count()


def message(text="hello", **fields):
    return {"message": {"messageId": "m", "parts": [{"text": text}]} | fields}


class Server:
    """Keeps tasks in memory, and speaks A2A 1.0 and 0.3. Each result says in `metadata` who has made it."""

    def __init__(self, name, path="/rpc", tasks=None):
        self.name, self.path = name, path
        self.tasks = {} if tasks is None else tasks
        self.card_path = "/.well-known/agent-card.json"
        self.card = {"name": name, "supportedInterfaces": [
            {"url": f"https://public.invalid{path}", "protocolBinding": "JSONRPC", "protocolVersion": "1.0"}]}
        self.other_pages = {"status": 404, "text": "no such page"}
        self.requests = []  # of calls
        self.instead = None  # a handler of all calls
        self.go_on = asyncio.Event()
        self.url = None
        self.runner = web.ServerRunner(web.Server(lambda request: self.route(request), access_log=None))

    async def start(self):
        await self.runner.setup()
        await web.TCPSite(self.runner, "127.0.0.1", 0, shutdown_timeout=0.1).start()
        self.url = f"http://127.0.0.1:{self.runner.addresses[0][1]}"

    async def route(self, request):
        if (request.method, request.path) == ("GET", self.card_path):
            return web.json_response(self.card)
        if (request.method, request.path) != ("POST", self.path):
            return web.Response(**self.other_pages)
        self.requests.append(request)
        call = await request.json()
        if self.instead is not None:
            return await self.instead(request, call)
        result = await self.result(call["method"], call["params"])
        reply = {"jsonrpc": "2.0", "id": call["id"]}
        if result is None:
            return web.json_response(reply | {"error": {"code": -32001, "message": "Task not found"}})
        reply["result"] = result | {"metadata": self.name}
        if call["method"] not in ("SendStreamingMessage", "SubscribeToTask", "message/stream", "tasks/resubscribe"):
            return web.json_response(reply)
        stream = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
        await stream.prepare(request)
        await stream.write(f"data: {json.dumps(reply)}\n\n".encode())
        if "stream slowly" in json.dumps(call):
            await self.go_on.wait()
            await stream.write(f"data: {json.dumps(reply)}\n\n".encode())
        return stream

    async def result(self, method, params):
        if "message" in params:
            return await self.take(params["message"], "/" in method)
        if method == "ListTasks":
            tasks = [task for task in reversed(self.tasks.values())
                     if params.get("contextId") in (None, task["contextId"])]
            rest = [task for task in tasks if task["status"]["timestamp"] < params.get("pageToken", "9")]
            page = rest[:params.get("pageSize", 50)]
            return {"tasks": page, "totalSize": len(tasks),
                    "nextPageToken": page[-1]["status"]["timestamp"] if len(page) < len(rest) else ""}
        if "Card" in method:
            return self.card
        return self.tasks.get(params.get("taskId") or params.get("task_id") or params["id"])

    async def take(self, given, is_0_3):
        text, context = given["parts"][0]["text"], given.get("contextId") or str(uuid.uuid4())
        if text == "wait":
            await self.go_on.wait()
        if text == "no task":
            reply = {"messageId": "r", "contextId": context}
            return reply | {"kind": "message"} if is_0_3 else {"message": reply}
        task = self.tasks.get(given["taskId"]) if "taskId" in given else self.add(context)
        return task and (task | {"kind": "task"} if is_0_3 else {"task": task})

    def add(self, context):
        time = datetime.datetime(2026, 1, 1) + datetime.timedelta(seconds=next(ticks))
        task = {"id": str(uuid.uuid4()), "contextId": context, "status": {"timestamp": time.isoformat() + "Z"}}
        self.tasks[task["id"]] = task
        return task


class Bridge:
    """Runs in the test's process."""

    def __init__(self):
        self.stack = contextlib.AsyncExitStack()
        self.agent = None
        self.url = None

    async def stop(self):
        await self.stack.aclose()


class Rig(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        logging.disable(logging.ERROR)  # bridges log the failures that tests cause
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.client = await self.enterAsyncContext(aiohttp.ClientSession())
        await self.start_router()

    async def start_router(self):
        pipe = asyncio.subprocess.PIPE
        router = await asyncio.create_subprocess_exec(BUILD / "tests/unit/include/sdk/toy-router",
                                                      stdin=pipe, stdout=pipe)
        self.addAsyncCleanup(router.wait)
        self.addCleanup(router.stdin.close)
        self.routers = (await router.stdout.readline()).decode().strip()

    def agent_file(self, name):
        file = self.folder / f"{name}.agent"
        file.write_text(f"name: a2a/test/{name}/1\ntenant: 1\nrouters: {self.routers}\n", encoding="utf-8")
        return str(file)

    async def bridge(self, name, *options):
        bridge = Bridge()
        self.addAsyncCleanup(bridge.stop)
        parsed = main.parse([self.agent_file(name), *options])
        bridge.agent, runner = await bridge.stack.enter_async_context(main.running(parsed))
        await asyncio.gather(*bridge.agent._offers)  # its capabilities are registered
        bridge.url = runner and f"http://127.0.0.1:{runner.addresses[0][1]}"
        return bridge

    async def listener(self, name="asker", *options):
        return await self.bridge(name, "--listen", "0", *options)

    async def process(self, name, *options):
        """Starts a bridge as a program. Its `url` is the last word of its first line."""
        bridge = await asyncio.create_subprocess_exec(sys.executable, BRIDGE / "sluice-a2a", self.agent_file(name),
                                                      *options, stderr=asyncio.subprocess.PIPE)
        self.addAsyncCleanup(bridge.wait)
        self.addCleanup(lambda: bridge.returncode is None and bridge.kill())
        bridge.url = (await bridge.stderr.readline()).decode().split()[-1]
        return bridge

    async def server(self, name, **options):
        server = Server(name, **options)
        await server.start()
        self.addAsyncCleanup(server.runner.cleanup)
        return server

    async def served(self, name, *options, **server_options):
        """Returns a server behind a bridge that offers the capability poet."""
        server = await self.server(name, **server_options)
        server.bridge = await self.bridge(name, "--serve", f"poet={server.url}", *options)
        return server

    async def post(self, bridge, method, params, headers=None, path=ANY):
        """Returns the response. Its `reply` is the body, or the last event."""
        headers = ({} if "/" in method else {"A2A-Version": "1.0"}) if headers is None else headers
        call = {"jsonrpc": "2.0", "id": "ü-7", "method": method, "params": params}
        async with self.client.post(bridge.url + path, json=call, headers=headers) as response:
            response.reply = json.loads((await response.text()).strip().split("\n\n")[-1].removeprefix("data: "))
        return response

    async def result(self, *arguments, **options):
        reply = (await self.post(*arguments, **options)).reply
        self.assertIn("result", reply)
        return reply["result"]

    async def begin(self, bridge, text="hello", **fields):
        """Returns a new task, and the name of its server."""
        result = await self.result(bridge, "SendMessage", message(text, **fields))
        return result["task"], result["metadata"]

    async def until(self, condition):
        async with asyncio.timeout(20):
            while not condition():
                await asyncio.sleep(0.01)
