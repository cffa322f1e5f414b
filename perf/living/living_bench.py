#!/usr/bin/python3
"""Measures what agents that register themselves cost the control plane, in processor time of all its threads.

Both processes run as installed, with store.agents and the dataplane's memory as the only settings; sluice-loadtest
keeps the agents alive over a vhost port. Needs root; runs in namespaces of its own. Prints one JSON object per result,
for scripts/bench, and fails if a lease of a living agent ends.
"""
import argparse
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from typing import Any

from rig import Rig, fail, say

INSIDE = "SLUICE_LIVING_BENCH"  # set in the namespaces of the run
EXPIRED = "sluice_lease_expirations_total"
LARGE_FLEET = 2_000_000


def count(text: str) -> int:
    return int(text[:-1]) * {"k": 1000, "M": 1_000_000}[text[-1]] if text[-1:] in ("k", "M") else int(text)


def options_of(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path, required=True, help="build directory, or folder of programs")
    parser.add_argument("--agents", type=count, default=1_000_000, help="such as 250k or 10M; default: 1M")
    parser.add_argument("--seconds", type=float, default=30, help="how long they live undisturbed; default: 30")
    parser.add_argument("--runs", type=int, default=3, help="parts of that time, and rounds of the rest; default: 3")
    parser.add_argument("--capabilities", type=int, default=0, help="each agent offers one of so many; default: none")
    parser.add_argument("--requests", type=count, help="sets limits.punts-per-second, so that they register sooner")
    parser.add_argument("--callers", type=count, default=0, help="then so many of them report calls, such as 100k")
    parser.add_argument("--newcomers", type=count, default=0, help="then so many more register at once")
    parser.add_argument("--commands", action="store_true", help="then lists, searches and a reload are timed")
    parser.add_argument("--kill", action="store_true", help="then the control plane is killed while messages flow")
    parser.add_argument("--deaths", type=count, default=0, help="then so many agents die at once")
    parser.add_argument("--against", type=pathlib.Path,
                        help="programs of another version: measures only registrations, of both in turn")
    parser.add_argument("--data", type=pathlib.Path, help="folder for store and logs, which are then kept")
    parser.add_argument("--smoke", action="store_true", help="a quick run; its figures are meaningless")
    options = parser.parse_args(words)
    if options.smoke:
        options.agents, options.seconds, options.runs, options.callers = 2000, 1, 1, 500
    if min(options.agents, options.seconds, options.runs) <= 0 or not 0 <= options.deaths < options.agents:
        parser.error("--agents, --seconds and --runs must be above 0, and --deaths below --agents")
    if not 0 <= options.callers <= options.agents:
        parser.error("--callers: at most --agents")
    if options.agents + options.newcomers > 60_000_000:
        parser.error("--agents and --newcomers: at most 60M together")
    return options


def result(name: str, unit: str, samples: Sequence[float], **params: object) -> None:
    print(json.dumps({"name": name, "params": params, "unit": unit, "min": min(samples),
                      "median": statistics.median(samples), "max": max(samples), "runs": len(samples)}), flush=True)


def register(rig: Rig, agents: int) -> float:
    """Starts agents, 500 at a time, and returns the processor time for each."""
    before = rig.used_ns()
    if agents > LARGE_FLEET:  # or the heartbeats of the first would leave two cores no time for the last
        rig.order("stretch 250")
    rig.order(f"start {agents}")
    took = rig.wait_registered(120 + agents / 20_000)
    rig.order("stretch 100")
    cost = (rig.used_ns() - before) / agents
    say(f"{agents} agents have registered in {took:.1f} s, for {cost:.0f} ns each")
    return cost


def start(rig: Rig, options: argparse.Namespace, more: dict[str, dict[str, Any]], *words: str) -> None:
    agents = options.agents + options.newcomers + 1000
    if options.capabilities:
        more.setdefault("dataplane", {}).update({"members": agents, "memory-mb": 512 + agents // 2000})
    rig.configure(agents, more)
    rig.start_router()
    rig.start_agents(options.programs, "--capabilities", str(options.capabilities), "--hosts",
                     str(max(250, agents // 60_000)), *words)


def compare(options: argparse.Namespace, data: pathlib.Path) -> None:
    """Older versions need higher limits, and leases so long that no agent renews meanwhile."""
    costs: dict[str, list[float]] = {"this": [], "other": []}
    for run in range(options.runs):
        for version, programs in (("this", options.programs), ("other", options.against)):
            rig = Rig(programs, data / f"{version}{run}")
            try:
                start(rig, options, {"limits": {"punts-per-second": 2_000_000}, "leases": {"default-s": 3600},
                                     "dataplane": {"routes": 2 * options.agents + 4096,
                                                   "memory-mb": 512 + options.agents // 2000}})
                costs[version].append(register(rig, options.agents))
            finally:
                rig.stop()
                shutil.rmtree(rig.work / "state", ignore_errors=True)
    for version, samples in costs.items():
        result("living_registration_ns", "ns", samples, version=version)
    result("living_registration_gain", "times", [b / a for a, b in zip(costs["this"], costs["other"])])


class Bench:
    def __init__(self, options: argparse.Namespace, rig: Rig) -> None:
        self.options, self.rig = options, rig
        self.dead = 0  # since the control plane has started
        self.pause_ms = 0.0
        self.idle_cores = 0.0  # while the agents only live

    def check(self, after: str) -> None:
        self.pause_ms = max(self.pause_ms, 1000 * self.rig.metric("sluice_controlplane_longest_pause_seconds"))
        lost = self.rig.metric(EXPIRED) - self.dead
        say(f"after {after}: longest pause {self.pause_ms:.1f} ms; {self.rig.order('report')}")
        if lost != 0:
            self.rig.give_up(f"{lost:.0f} leases of living agents have ended during {after}")

    def settle(self) -> None:
        """Waits until store and route image have digested the registrations, as far as that can be seen."""
        shares = [1.0]
        while len(shares) < 15:
            before = self.rig.used_ns()
            time.sleep(2)
            shares.append((self.rig.used_ns() - before) / 2e9)
            if len(shares) > 3 and max(shares[-3:]) < min(1.5 * min(shares) + 0.005, 0.5):
                return

    def live(self, empty: int) -> float:
        """Returns the cost of a short heartbeat. That includes all else that the control plane does meanwhile."""
        rig, agents = self.rig, self.options.agents
        costs, cores, memory, rates = [], [], [], []
        for _ in range(self.options.runs):
            began, used, beats = time.monotonic_ns(), rig.used_ns(), rig.order("report")["renewed"]
            time.sleep(self.options.seconds / self.options.runs)
            rig.wait("a short heartbeat", lambda: rig.order("report")["renewed"] > beats, 60)
            used, beats = rig.used_ns() - used, rig.order("report")["renewed"] - beats
            took = time.monotonic_ns() - began
            costs.append(used / beats)
            cores.append(used / took)
            memory.append((rig.memory() - empty) / agents)
            rates.append(beats * 1e9 / took)
            say(f"{rates[-1]:.0f} heartbeats per second, {cores[-1]:.3f} of a core")
        self.check("their life")
        self.idle_cores = statistics.median(cores)
        result("living_heartbeat_ns", "ns", costs, kind="short")
        result("living_core", "cores", cores, agents=agents)
        result("living_heartbeats_per_second", "heartbeats/s", rates, agents=agents)
        result("living_bytes_per_agent", "bytes", memory)
        return statistics.median(costs)

    def sign(self, short_ns: float) -> None:
        """Some agents renew as older ones do; the others go on, and their cost is subtracted."""
        rig, agents = self.rig, min(self.options.agents, 300_000) // self.options.runs + 1
        costs = []
        for _ in range(self.options.runs):
            used, before = rig.used_ns(), rig.order(f"sign {agents}")
            rig.wait("the signed heartbeats",
                     lambda: rig.order("report")["accepted"] >= before["accepted"] + 0.9 * agents, 120)
            used, after = rig.used_ns() - used, rig.order("report")
            others = short_ns * (after["renewed"] - before["renewed"])
            costs.append(max(0, used - others) / (after["accepted"] - before["accepted"]))
        self.check("the signed heartbeats")
        result("living_heartbeat_ns", "ns", costs, kind="signed")

    def callers(self) -> None:
        """The heartbeats go on, and their cost is subtracted."""
        rig, callers = self.rig, self.options.callers
        rig.order(f"call {callers}")
        rig.wait("the tickets for reports", lambda: rig.order("report")["callers"] >= 0.99 * callers, 120)
        if not self.options.smoke:
            self.settle()  # the router also chooses the interval meanwhile
        costs, cores, rates = [], [], []
        for _ in range(self.options.runs):
            began, used, before = time.monotonic_ns(), rig.used_ns(), rig.order("report")
            time.sleep(self.options.seconds / self.options.runs)
            rig.wait("a confirmed report", lambda: rig.order("report")["reported"] > before["reported"], 60)
            used, reports = rig.used_ns() - used, rig.order("report")["reported"] - before["reported"]
            took = time.monotonic_ns() - began
            cores.append(max(0, used / took - self.idle_cores))
            costs.append(cores[-1] * took / reports)
            rates.append(reports * 1e9 / took)
            say(f"{rates[-1]:.0f} reports per second, {cores[-1]:.3f} of a core more")
        result("living_report_ns", "ns", costs)
        result("living_reports_core", "cores", cores, agents=self.options.agents, callers=callers)
        result("living_reports_per_second", "reports/s", rates, callers=callers)
        began = time.monotonic_ns()
        if "skill/0" not in rig.sluice("service", "list"):
            rig.give_up("'sluice service list' does not show what the agents have reported")
        result("living_command_seconds", "s", [(time.monotonic_ns() - began) / 1e9], command="service list")
        rig.order("call 0")
        self.check("the reports")

    def outlast_leases(self, after: str) -> None:
        """A lease that was lost shows only when it and its grace period have ended."""
        time.sleep(1 if self.options.smoke else 45)
        self.check(after)

    def newcomers(self) -> None:
        self.rig.order(f"rush {self.options.newcomers}")
        took = self.rig.wait_registered(600)
        self.outlast_leases("the rush of newcomers")
        result("living_newcomers_seconds", "s", [took], agents=self.options.agents, newcomers=self.options.newcomers)

    def commands(self) -> None:
        for words in (("agent", "list", "--limit", "100"), ("agent", "list", "--prefix", "load/test1/service7/7007"),
                      ("status",), ("tenant", "list"), ("capability", "list"), ("config", "reload")):
            began = time.monotonic()
            if not self.rig.sluice(*words):
                self.rig.give_up(f"'sluice {' '.join(words)}' has failed")
            result("living_command_seconds", "s", [time.monotonic() - began], command=" ".join(words[:3]))
        self.check("the commands")

    def kill(self) -> None:
        rig = self.rig
        rig.order("send 2000")
        time.sleep(1)
        began = time.monotonic()
        rig.end("sluice-controlplane")
        rig.start("sluice-controlplane")
        rig.order("start 1")
        rig.wait_registered(600)
        took, used = time.monotonic() - began, rig.used_ns()
        self.outlast_leases("the restart")
        rig.order("send 0")
        time.sleep(1)
        counts, agents = rig.order("report"), self.options.agents + self.options.newcomers
        result("living_restart_seconds", "s", [took], agents=agents)
        result("living_restart_processor_seconds", "s", [used / 1e9], agents=agents)
        result("living_restart_lost", "leases", [counts["agents"] - rig.metric("sluice_registry_agents")], of="leases")
        result("living_restart_lost", "messages", [counts["messages_sent"] - counts["messages_received"]],
               of="messages", sent=counts["messages_sent"])

    def deaths(self) -> None:
        """The agents die just after a heartbeat of the first of them, which is the worst case."""
        rig, self.dead = self.rig, self.options.deaths

        def silent_s() -> float:
            shown = json.loads(rig.sluice("agent", "show", "load/test1/service0/0"))
            return time.time() - int(shown["renewed_ns"]) / 1e9

        rig.wait("a heartbeat of the first agent", lambda: silent_s() < 0.5, 120)
        rig.order(f"kill {self.dead}")
        took = rig.wait("the end of their leases", lambda: rig.metric(EXPIRED) >= self.dead, 600)
        self.check("the deaths")
        result("living_death_seconds", "s", [took], agents=self.options.agents, deaths=self.dead)

    def run(self) -> None:
        options, rig = self.options, self.rig
        limits = {"limits": {"punts-per-second": options.requests}} if options.requests else {}
        start(rig, options, limits, *(["--lease", "15"] if options.smoke else []))
        empty = rig.memory()
        result("living_registration_ns", "ns", [register(rig, options.agents - 1 or 1)])
        self.check("the registrations")
        if not options.smoke:
            self.settle()
        short_ns = self.live(empty)
        if options.callers:
            self.callers()
        self.sign(short_ns)
        steps = [step for wanted, step in ((options.newcomers, self.newcomers), (options.commands, self.commands),
                                           (options.kill, self.kill), (options.deaths, self.deaths)) if wanted]
        for step in steps:
            say(f"next step: {step.__name__}")
            step()
        result("living_longest_pause_ms", "ms", [self.pause_ms], agents=options.agents)


def main() -> int:
    options = options_of(sys.argv[1:])
    if os.geteuid() != 0:
        fail("needs root")
    if INSIDE not in os.environ:
        inside = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "--"]
        return subprocess.run([*inside, sys.executable, *sys.argv], env=os.environ | {INSIDE: "1"},
                              check=False).returncode
    for command in (["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"],
                    ["mount", "-t", "sysfs", "sysfs", "/sys"], ["ip", "link", "set", "lo", "up"]):
        subprocess.run(command, check=True)
    if options.data:
        options.data.mkdir(parents=True, exist_ok=True)
    data = pathlib.Path(tempfile.mkdtemp(prefix="living-bench-", dir=options.data or "/var/tmp")).resolve()
    rig = Rig(options.programs, data / "router")
    try:
        if options.against:
            compare(options, data)
        else:
            Bench(options, rig).run()
    finally:
        rig.stop()
        if not options.data:
            shutil.rmtree(data)
    return 0


if __name__ == "__main__":
    sys.exit(main())
