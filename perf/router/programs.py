"""Starts and measures the DPDK programs that router_bench.py compares: routers, dpdk-testpmd and l3fwd."""
import itertools
import json
import os
import pathlib
import signal
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any, NoReturn


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def fail(text: str) -> NoReturn:
    sys.exit(f"router_bench: error: {text}")


def find(name: str, *folders: pathlib.Path) -> str:
    """Returns the path of the program, in the first folder of programs or build directory that has it."""
    for folder, place in itertools.product(folders, ("", "dataplane", "controlplane", "controlplane/cli")):
        path = folder / place / name
        if path.is_file() and os.access(path, os.X_OK):
            return str(path)
    fail(f"there is no {name} in {folders[0]}")


class Process:
    """A process in the background, whose output goes to a log."""

    def __init__(self, name: str, command: list[str], log: pathlib.Path) -> None:
        self.name, self.log = name, log
        with open(log, "w", encoding="utf-8") as out:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def wait_until(self, what: str, ready: Callable[[], bool], seconds: float) -> None:
        end = time.monotonic() + seconds
        while not ready():
            if self.process.poll() is not None or time.monotonic() > end:
                text = self.log.read_text(encoding="utf-8", errors="replace")[-3000:]
                fail(f"{self.name}: {what} did not come about\n{text}")
            time.sleep(0.05)

    def stop(self) -> None:
        self.process.send_signal(signal.SIGCONT)
        self.process.kill()
        self.process.wait()


class Program(Process):
    """A DPDK program that is stopped (SIGSTOP) except while it is measured."""

    def __init__(self, name: str, params: dict[str, Any], command: list[str], prefix: str, ports: Sequence[int],
                 log: pathlib.Path) -> None:
        super().__init__(name, command, log)
        self.params, self.prefix, self.ports = params, prefix, ports
        self.samples: list[float] = []
        self.facts: dict[str, object] = {}  # more params of the result
        self.reference: dict[str, object] = {}  # the params of the dpdk-testpmd that it is compared with
        self.flows: int | None = None  # those of the l3fwd that it is compared with
        self.link = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)

    def connect(self) -> None:
        path = f"/var/run/dpdk/{self.prefix}/dpdk_telemetry.v2"
        self.wait_until("its telemetry socket", lambda: os.path.exists(path), 60)
        self.link.connect(path)
        self.link.recv(16384)

    def ask(self, port: int, field: str) -> int:
        self.link.send(f"/ethdev/stats,{port}".encode())
        return int(json.loads(self.link.recv(65536))["/ethdev/stats"][field])

    def workers(self) -> list[pathlib.Path]:
        """Returns the files with the processor time of the workers' threads."""
        found = []
        for task in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir():
            if "-worker" in (task / "comm").read_text(encoding="utf-8"):
                found.append(task / "schedstat")
        return found

    def sample(self) -> tuple[float, float, float]:
        """Returns time and processor time, both for the middle of the query, and the frames sent."""
        files = self.workers()

        def now() -> tuple[int, int]:
            return time.monotonic_ns(), sum(int(file.read_text().split()[0]) for file in files)

        before = now()
        sent = sum(self.ask(port, "opackets") for port in self.ports[1:])
        after = now()
        return (before[0] + after[0]) / 2, (before[1] + after[1]) / 2, sent

    def measure(self, seconds: float, tsc_ghz: float, during: str) -> str:
        self.process.send_signal(signal.SIGCONT)
        time.sleep(min(0.1, seconds))  # fills the caches again
        first = self.sample()
        received = -self.ask(self.ports[0], "ipackets")  # inside the samples, so that no delay looks like a loss
        if during:
            thread = self.workers()[0].parent.name
            subprocess.run(during.format(pid=self.process.pid, tid=thread), shell=True, check=False, stdout=sys.stderr)
        else:
            time.sleep(seconds)
        received += self.ask(self.ports[0], "ipackets")
        last = self.sample()
        self.process.send_signal(signal.SIGSTOP)
        wall, cpu, sent = (last[i] - first[i] for i in range(3))
        if sent <= 0.9 * received:
            fail(f"{self.name} {self.params}: of {received} messages only {sent} were forwarded")
        self.samples.append(cpu * tsc_ghz / sent)
        return f"{self.samples[-1]:6.1f} cycles, {100 * cpu / wall:3.0f} % of a core"


def ratio(one: Program, other: Program) -> float:
    """Returns the median of the ratios of cycles in each round, so that slow changes of the machine cancel out."""
    return statistics.median(a / b for a, b in zip(one.samples, other.samples))
