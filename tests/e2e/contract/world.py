"""What the rows act on: the ways, the router and its gateways, and the network between them and an agent."""

import asyncio
import dataclasses
import json
import os
import pathlib
import socket
import subprocess
import sys

HERE = pathlib.Path(__file__).parent
GATEWAY, LEAVING_GATEWAY = ("127.0.0.1", 8443), ("127.0.0.1", 8444)
CLEAR, SEALED, GUEST = 1, 3, 4  # tenants; the last may call the second
PATIENCE_S = 60  # for anything that must happen


@dataclasses.dataclass(frozen=True)
class Way:
    name: str
    program: str
    term: str  # an expression for how the contract's exceptions name it
    at_gateway: bool = False
    serves: bool = True
    has_app: bool = False

    def endpoint(self, router):
        """Of the router with this index, or of its gateway."""
        return (GATEWAY[0], GATEWAY[1] + 10 * router) if self.at_gateway else (f"10.77.{router + 1}.1", 7600)

    def address(self, endpoint=None):
        host, port = endpoint or self.endpoint(0)
        return f"{'ws://' if self.at_gateway else ''}{host}:{port}"


WAYS = {way.name: way for way in (
    Way("c", "in_c", r"\bC\b(?!\+)"),
    Way("cxx", "in_cxx", r"C\+\+"),
    Way("python", "with_asyncio.py", "with asyncio", has_app=True),
    Way("python-sync", "without_asyncio.py", r"sluice\.sync"),
    Way("python-gateway", "with_asyncio.py", r"\bclient", at_gateway=True, has_app=True),
    Way("typescript", "in_node.mjs", r"\bclient|TypeScript", at_gateway=True, has_app=True),
    Way("http", "by_http.py", "HTTP", at_gateway=True, serves=False),
)}
C = WAYS["c"]


class World:
    def __init__(self, work, is_cluster=False):
        self.routers = ["r", "r2", "r3"] if is_cluster else ["r"]
        self.work = pathlib.Path(work)
        self.secrets = set()  # the signatures of all passes
        self.starting = asyncio.Semaphore(4)  # scenes that start programs
        self.usual_passes = {}  # by tenant
        self._jobs = None
        self._forks, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._forks.setblocking(False)
        self._forking = asyncio.Lock()
        with theirs:
            subprocess.Popen([sys.executable, HERE / "forks.py", HERE / "ways"], stdin=theirs, stdout=sys.stderr)

    async def spawn(self, way):
        """Returns the id of the process, and a socket that is its input and output."""
        ours, theirs = socket.socketpair()
        with theirs:
            if way.program.endswith(".py"):
                async with self._forking:
                    socket.send_fds(self._forks, [way.program.encode()], [theirs.fileno()])
                    return int(await asyncio.get_running_loop().sock_recv(self._forks, 32)), ours
            command = ["node"] * way.program.endswith(".mjs") + [self.work / way.program]
            return subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs).pid, ours

    async def command(self, *words, router="r"):
        command = [self.work / "sluice", "--socket", f"/run/{router}/api.sock", "--timeout", str(PATIENCE_S),
                   *map(str, words)]
        done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)
        assert done.returncode == 0, f"sluice {words}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    async def query(self, *words):
        return json.loads(await self.command("--json", *words))

    async def make_pass(self, service, *options, tenant, offer="**"):
        made = await self.command("pass", "create", "e2e/test/" + service, "--tenant", tenant, "--offer", offer,
                                  *options)
        self.secrets.add(made.rpartition(".")[2])
        return made

    async def set_keys(self, key, previous=None):
        """Those of tenant 2."""
        second = f", previous-token-key: {previous}" if previous else ""
        for router in self.routers:
            path = self.work / f"{router}.yaml"
            head, name, _ = path.read_text().partition("name: two, ")
            path.write_text(f"{head}{name}token-key: {key}{second}}}\n")
            await self.command("config", "reload", router=router)

    def start_jobs(self):
        with open(self.work / "jobs.log", "ab") as log:
            self._jobs = subprocess.Popen([self.work / "sluice-jobs", "--socket", "/run/r/jobs.sock"], stdout=log,
                                          stderr=log)

    def kill_jobs(self):
        self._jobs.kill()
        self._jobs.wait()

    async def keep_done_jobs(self, seconds):
        path = self.work / "r.yaml"
        path.write_text(path.read_text().replace("keep-done-s: 86400", f"keep-done-s: {seconds}"))
        await self.command("config", "reload")

    async def start_leaving_gateway(self):
        with open(self.work / "leaving.log", "ab") as log:
            process = subprocess.Popen([self.work / "sluice-gateway", "--config", self.work / "leaving.yaml"],
                                       stdout=log, stderr=log)
        health = ["curl", "-fsm2", "-o", os.devnull, "http://%s:%d/healthz" % LEAVING_GATEWAY]
        while await asyncio.to_thread(subprocess.call, health) != 0:
            assert process.poll() is None, "the second gateway has not started"
            await asyncio.sleep(0.2)
        return process


class Line:
    """The network between one agent and its router or gateway. It can lose every n-th datagram, and be cut."""

    def __init__(self, endpoint):
        self._endpoint = endpoint
        self.loses_every = None
        self.lost = 0
        self._count = 0
        self._is_up = asyncio.Event()
        self._is_up.set()
        self._open = []

    def cut(self):
        self._is_up.clear()

    def mend(self):
        self._is_up.set()

    def end_connections(self):
        for each in self._open:
            if isinstance(each, asyncio.StreamWriter):
                each.close()

    def close(self):
        for each in self._open:
            each.close()

    async def lay(self, way):
        """Returns the address that the agent takes for its router."""
        if way.at_gateway:
            self._open.append(await asyncio.start_server(self._connect, "127.0.0.1", 0))
            return way.address(self._open[0].sockets[0].getsockname())
        near, far = _End(self), _End(self)
        near.other, far.other = far, near
        for end, place in (near, {"local_addr": ("10.77.1.2", 0)}), (far, {"remote_addr": self._endpoint}):
            self._open.append((await asyncio.get_running_loop().create_datagram_endpoint(lambda: end, **place))[0])
        return way.address(near.transport.get_extra_info("sockname"))

    def passes(self):
        self._count += 1
        is_lost = not self._is_up.is_set() or self.loses_every is not None and self._count % self.loses_every == 0
        self.lost += is_lost
        return not is_lost

    async def _connect(self, reader, writer):
        far_reader, far_writer = await asyncio.open_connection(*self._endpoint)
        self._open += writer, far_writer
        await asyncio.gather(self._copy(reader, far_writer), self._copy(far_reader, writer), return_exceptions=True)

    async def _copy(self, reader, writer):
        try:
            while data := await reader.read(1 << 16):
                await self._is_up.wait()
                writer.write(data)
            await self._is_up.wait()
        finally:
            writer.close()


class _End(asyncio.DatagramProtocol):
    def __init__(self, line):
        self.line = line
        self.other = self.transport = self.peer = None

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, address):
        self.peer = address
        # A datagram for an earlier user of this port can arrive before the agent has sent anything.
        is_laid = self.other.peer or self.other.transport and self.other.transport.get_extra_info("peername")
        if is_laid and self.line.passes():
            self.other.transport.sendto(data, self.other.peer)
