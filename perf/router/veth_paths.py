"""Measures the ways in which a host can forward datagrams between two veth pairs. README.md describes the method."""
import json
import pathlib
import signal
import statistics
import struct
import subprocess
import uuid
from collections.abc import Sequence

from programs import Process, fail, find, say

PATHS = ("direct", "linux", "relay", "af_packet", "af_xdp")
BASELINE = PATHS[0]
PEER = "perf/router/veth_peer"
RELEASE_BUILD = pathlib.Path(__file__).resolve().parents[2] / "build-release"
SENDER, RECEIVER = uuid.UUID(int=1 << 120 | 1), uuid.UUID(int=1 << 120 | 2)
# The envelope of a data message of tenant 1, with a hop limit of 16 and no payload.
MESSAGE = struct.pack("!6BHHHI16s16s16x", 0x14, 0, 0, 0, 16, 0, 0, 1, 0, 0, RECEIVER.bytes, SENDER.bytes)
HOSTS = ("10.1.0.2", "10.2.0.2")  # of the sender and the receiver
GATEWAYS = ("10.1.0.1", "10.2.0.1")
HOST_MACS = ("02:00:00:00:01:02", "02:00:00:00:02:02")
GATEWAY_MACS = ("02:00:00:00:01:01", "02:00:00:00:02:01")


def ip(space: str, *commands: str) -> None:
    subprocess.run(["ip", "-n", space, "-batch", "-"], input="\n".join(commands), text=True, check=True)


def addressed(link: str, address: str, neighbor: str, mac: str) -> list[str]:
    """Returns the commands that configure a link. The neighbour is static, so that no message waits for ARP."""
    return [f"address add {address}/24 dev {link}", f"link set {link} up",
            f"neighbor add {neighbor} lladdr {mac} dev {link} nud permanent"]


class VethPath:
    """A sender and a receiver in namespaces of their own, and whatever forwards between them."""

    def __init__(self, name: str, peer: pathlib.Path, cpu: int, work: pathlib.Path) -> None:
        self.name, self.peer, self.cpu = name, str(peer), cpu
        self.folder = work / name
        self.folder.mkdir()
        (self.folder / "message").write_bytes(MESSAGE)
        self.hosts, self.middle = (f"{name}-sender", f"{name}-receiver"), f"{name}-middle"
        self.first_hop = HOSTS[1] if name in (BASELINE, "linux") else GATEWAYS[0]
        self.forwarder: Process | None = None
        self.samples: list[float] = []

    def inside(self, space: str) -> list[str]:
        """Returns the words before a command. Under SCHED_BATCH, a program that wakes up does not preempt another."""
        return ["ip", "netns", "exec", space, "taskset", "-c", str(self.cpu), "chrt", "--batch", "0"]

    def start(self, programs: pathlib.Path) -> None:
        for space in (*self.hosts, self.middle):
            subprocess.run(["ip", "netns", "add", space], check=True)
        if self.name == BASELINE:
            self.connect_directly()
        else:
            self.connect_through_middle()
        if self.name in ("linux", "relay"):
            for side in (0, 1):
                ip(self.middle, *addressed(f"port{side}", GATEWAYS[side], HOSTS[side], HOST_MACS[side]))
        if self.name == "linux":
            subprocess.run([*self.inside(self.middle), "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"], check=True)
        elif self.name == "relay":
            self.start_forwarder([self.peer, "relay", HOSTS[1]], "ready")
        elif self.name != BASELINE:
            self.start_router(programs)
        self.load(0)
        self.signal_forwarder(signal.SIGSTOP)

    def connect_directly(self) -> None:
        ip(self.hosts[0], f"link add eth0 address {HOST_MACS[0]} type veth "
                          f"peer name eth0 address {HOST_MACS[1]} netns {self.hosts[1]}")
        for side, host in enumerate(self.hosts):
            ip(host, *addressed("eth0", HOSTS[side], HOSTS[1 - side], HOST_MACS[1 - side]),
               "route add default dev eth0")

    def connect_through_middle(self) -> None:
        for side, host in enumerate(self.hosts):
            ip(self.middle, f"link add port{side} address {GATEWAY_MACS[side]} type veth "
                            f"peer name eth0 address {HOST_MACS[side]} netns {host}", f"link set port{side} up")
            ip(host, *addressed("eth0", HOSTS[side], GATEWAYS[side], GATEWAY_MACS[side]),
               f"route add default via {GATEWAYS[side]}")

    def start_forwarder(self, command: Sequence[str], ready: str) -> Process:
        forwarder = Process(self.name, [*self.inside(self.middle), *command], self.folder / "forwarder.log")
        self.forwarder = forwarder
        forwarder.wait_until("its start", lambda: ready in forwarder.log.read_text(errors="replace"), 60)
        return forwarder

    def router_configuration(self) -> dict[str, object]:
        ports = [{"name": f"p{side}", "device": f"net_{self.name}{side},iface=port{side}", "source-guard": True,
                  "addresses": [f"{GATEWAYS[side]}/24"],
                  "neighbors": [{"hosts": f"{HOSTS[side]}/32", "mac": HOST_MACS[side]}]} for side in (0, 1)]
        return {"router": {"name": "bench", "run-dir": f"/run/{self.name}", "state-dir": str(self.folder / "state")},
                # The worker sleeps as soon as it is idle, so that no polling counts as the cost of a message.
                "dataplane": {"workers": [self.cpu], "idle": "adaptive", "idle-after-us": 0, "huge-pages": "off",
                              "routes": 1024},
                "ports": ports, "tenants": [{"id": 1, "name": "one"}], "metrics": {"listen": "off"},
                "agents": [{"id": str(agent), "tenant": 1, "endpoint": f"{host}:7600"}
                           for agent, host in zip((SENDER, RECEIVER), HOSTS)]}

    def start_router(self, programs: pathlib.Path) -> None:
        config = self.folder / "router.yaml"
        config.write_text(json.dumps(self.router_configuration()), encoding="utf-8")
        # libxdp pins its programs in this file system.
        mount = ["sh", "-c", 'mount -t bpf bpf /sys/fs/bpf && exec "$@"', "-"] if self.name == "af_xdp" else []
        self.start_forwarder([*mount, find("sluice-dataplane", programs), "--config", str(config)], "event=started")
        control = Process(self.name, ["ip", "netns", "exec", self.middle, find("sluice-controlplane", programs),
                                      "--config", str(config)], self.folder / "control.log")
        status = [find("sluice", programs), "status", "--wait", "1", "--config", str(config)]
        try:
            control.wait_until("its routes",
                               lambda: subprocess.run(status, check=False, capture_output=True).returncode == 0, 60)
            self.load(0)
        finally:
            control.stop()  # The dataplane forwards without it.

    def signal_forwarder(self, number: signal.Signals) -> None:
        if self.forwarder:
            self.forwarder.process.send_signal(number)

    def forwarder_ns(self) -> int:
        tasks = pathlib.Path(f"/proc/{self.forwarder.process.pid}/task").iterdir() if self.forwarder else ()
        return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks)

    def load(self, seconds: float) -> float:
        """Returns the CPU time of all programs per message, in nanoseconds. Fails unless every message arrives."""
        before_ns = self.forwarder_ns()
        done = subprocess.run([*self.inside(self.hosts[0]), self.peer, "load", f"/run/netns/{self.hosts[1]}",
                               self.first_hop, str(self.folder / "message"), str(seconds)],
                              check=False, capture_output=True, text=True)
        if done.returncode != 0:
            log = self.forwarder.log.read_text(errors="replace")[-3000:] if self.forwarder else ""
            fail(f"the path {self.name} has failed: {done.stderr}{log}")
        messages, own_ns = map(int, done.stdout.split())
        return (own_ns + self.forwarder_ns() - before_ns) / messages

    def measure(self, seconds: float) -> None:
        self.signal_forwarder(signal.SIGCONT)
        self.load(min(0.1, seconds))  # fills the caches again
        self.samples.append(self.load(seconds))
        self.signal_forwarder(signal.SIGSTOP)


def measure(names: Sequence[str], programs: pathlib.Path, cpu: int, work: pathlib.Path, runs: int,
            seconds: float) -> None:
    """Measures the baseline and these paths in turn, and prints their results."""
    peer = next((build / PEER for build in (programs, RELEASE_BUILD) if (build / PEER).is_file()), None)
    if peer is None:
        say(f"the veth paths are not measured; build the target {PEER}")
        return
    paths = [VethPath(name, peer, cpu, work) for name in PATHS if name == BASELINE or name in names]
    try:
        for path in paths:
            say(f"starting the veth path {path.name}")
            path.start(programs)
        for number in range(runs):
            for path in paths:
                path.measure(seconds)
                say(f"run {number + 1}: {path.samples[-1]:6.0f} ns  veth path={path.name}")
    finally:
        for path in paths:
            if path.forwarder:
                path.forwarder.stop()
    for path in paths:
        added = statistics.median(own - direct for own, direct in zip(path.samples, paths[0].samples))
        print(json.dumps({"name": "veth_cpu_per_message", "params": {"path": path.name, "added_ns": round(added)},
                          "unit": "ns", "min": min(path.samples), "median": statistics.median(path.samples),
                          "max": max(path.samples), "runs": runs}), flush=True)
