#!/usr/bin/python3
"""Measures the processor time per message in the whole router: both processes as installed, on the fastest link.

The worker receives the same messages again and again from a pcap port, and sends them to a null port. For comparison,
dpdk-testpmd does the same. All programs are started first; then one after the other is measured while the others are
stopped (SIGSTOP). Measures the processor time of the worker's thread, so other programs on the machine have little
influence; compare machines and versions only by the ratio to testpmd. Needs root; runs in namespaces of its own. Prints
one JSON object per result, for scripts/bench.
"""
import argparse
import json
import os
import pathlib
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time

WORK = pathlib.Path("/run/bench")
PORT_MAC = "02:70:63:61:70:00"  # of every port of DPDK's pcap driver
HUGE = pathlib.Path("/proc/sys/vm/nr_hugepages")
FREE_HUGE = pathlib.Path("/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages")
FRAME_BYTES = 106
INSIDE = "SLUICE_ROUTER_BENCH"  # set in the namespaces of the run


def say(text):
    print(text, file=sys.stderr, flush=True)


def fail(text):
    sys.exit(f"router_bench: error: {text}")


def options_of(words):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)

    def numbers(text):
        return [int(word) for word in text.split(",")]

    parser.add_argument("--programs", type=pathlib.Path,
                        help="folder of sluice-dataplane, sluice-controlplane and sluice, or a build directory")
    parser.add_argument("--against", type=pathlib.Path,
                        help="the same of another version, measured in turn with this one")
    parser.add_argument("--agents", type=numbers, default=[100_000, 10_000_000])
    parser.add_argument("--guard", default="off,on", help="source guard: off, on")
    parser.add_argument("--workers", type=numbers, default=[1, 2])
    parser.add_argument("--senders", type=int, default=1, help="agents that send; with source guard each is looked up")
    parser.add_argument("--pick", default="uniform", help="as in 'sluice loadtest pcap'")
    parser.add_argument("--runs", type=int, default=9)
    parser.add_argument("--seconds", type=float, default=1, help="length of a run")
    parser.add_argument("--no-testpmd", action="store_true")
    parser.add_argument("--huge-pages", choices=("auto", "off"), default="auto",
                        help="auto: reserves what is missing, and gives it back afterwards")
    parser.add_argument("--during", default="",
                        help="command to run while each program is measured, such as perf; {pid}, {tid}: its numbers")
    parser.add_argument("--data", type=pathlib.Path, help="folder for agents and messages, which are then kept")
    parser.add_argument("--smoke", action="store_true", help="a quick run; its figures are meaningless")
    options = parser.parse_args(words)
    if options.smoke:
        options.agents, options.workers, options.guard = [10_000], [1], "on"
        options.runs, options.seconds, options.huge_pages = 3, 0.2, "off"
    return options


def messages_for(agents):
    """Returns the number of different messages: more for more agents, so that the look-ups miss the caches as usual."""
    return 4096 if agents <= 1_000_000 else 65536


def cpus():
    return sorted(os.sched_getaffinity(0))


class Program:
    """A DPDK program that is stopped (SIGSTOP) except while it is measured."""

    def __init__(self, name, params, command, prefix, ports, log):
        self.name, self.params, self.prefix, self.ports = name, params, prefix, ports
        self.samples = []
        self.sent = self.received = 0
        self.log = log
        with open(log, "w", encoding="utf-8") as out:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        self.link = None

    def wait_until(self, what, ready, seconds):
        end = time.monotonic() + seconds
        while not ready():
            if self.process.poll() is not None or time.monotonic() > end:
                text = self.log.read_text(encoding="utf-8", errors="replace")[-3000:]
                fail(f"{self.name}: {what} did not come about\n{text}")
            time.sleep(0.05)

    def connect(self):
        path = f"/var/run/dpdk/{self.prefix}/dpdk_telemetry.v2"
        self.wait_until("its telemetry socket", lambda: os.path.exists(path), 60)
        self.link = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.link.connect(path)
        self.link.recv(16384)

    def ask(self, port, field):
        self.link.send(f"/ethdev/stats,{port}".encode())
        return json.loads(self.link.recv(65536))["/ethdev/stats"][field]

    def workers(self):
        """Returns the files with the processor time of the workers' threads."""
        found = []
        for task in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir():
            if (task / "comm").read_text(encoding="utf-8").startswith("rte-worker"):
                found.append(task / "schedstat")
        return found

    def sample(self):
        """Returns time and processor time, both for the middle of the query, and the frames sent and received."""
        files = self.workers()

        def now():
            return time.monotonic_ns(), sum(int(file.read_text().split()[0]) for file in files)

        before = now()
        sent = self.ask(self.ports[1], "opackets")
        after = now()
        received = self.ask(self.ports[0], "ipackets")
        return (before[0] + after[0]) / 2, (before[1] + after[1]) / 2, sent, received

    def measure(self, seconds, tsc_ghz, during):
        self.process.send_signal(signal.SIGCONT)
        time.sleep(min(0.2, seconds))  # fills the caches again
        first = self.sample()
        if during:
            thread = self.workers()[0].parent.name
            subprocess.run(during.format(pid=self.process.pid, tid=thread), shell=True, check=False, stdout=sys.stderr)
        else:
            time.sleep(seconds)
        last = self.sample()
        self.process.send_signal(signal.SIGSTOP)
        wall, cpu, sent, received = (last[i] - first[i] for i in range(4))
        # Over all runs, because the two counters are not read at the same moment.
        self.sent, self.received = self.sent + sent, self.received + received
        if self.sent < 0.9 * self.received:
            fail(f"{self.name}: of {self.received} messages only {self.sent} were forwarded")
        self.samples.append(cpu * tsc_ghz / sent)
        return f"{self.samples[-1]:6.1f} cycles, {100 * cpu / wall:3.0f} % of a core"

    def stop(self):
        self.process.send_signal(signal.SIGCONT)
        self.process.kill()
        self.process.wait()


def ratio(one, other):
    """Returns the median of the ratios of cycles in each round, so that slow changes of the machine cancel out."""
    return statistics.median(a / b for a, b in zip(one.samples, other.samples))


def find(folder, name):
    """Returns the path of the program, in a folder of programs or in a build directory."""
    for place in ("", "dataplane", "controlplane", "controlplane/cli"):
        path = folder / place / name
        if path.is_file() and os.access(path, os.X_OK):
            return str(path)
    return fail(f"there is no {name} in {folder}")


def predict(workers, one, two, tsc_hz):
    """Predicts the messages per second, from the cycles per message with one worker and with two.

    Workers share the last-level cache and the memory, but write to no common cache line. So each further worker is
    assumed to slow down the others as much as the second one slows down the first.
    """
    return workers * tsc_hz / (one + max(0.0, two - one) * (workers - 1))


class Bench:
    def __init__(self, options, data):
        self.options, self.data = options, data
        self.huge = options.huge_pages != "off"
        self.programs = []
        self.tsc_ghz = None
        self.captures = {}

    # ---- The router.

    def configuration(self, number, agents, guard, workers, captures, agents_file):
        cores = cpus()[-workers:]
        manager = f"manager-core: {cpus()[0]}, " if cpus()[0] not in cores else ""
        idle = "poll" if manager else "adaptive"  # poll needs a core for the other threads
        device = "net_pcap0," + ",".join(f"rx_pcap={file}" for file in captures) + ",infinite_rx=1"
        mbufs = 65536 + 2 * messages_for(agents) * workers
        memory = 256 + mbufs * 2400 // (1 << 20) + (agents * 15 // (1 << 20) if agents > 1_000_000 else 0)
        routes = min(max(131072, agents + 4096), 1_000_000)
        return f"""router: {{name: bench, run-dir: /run/b{number}, state-dir: {WORK}/state{number}}}
dataplane: {{workers: {cores}, {manager}idle: {idle}, huge-pages: {"on" if self.huge else "off"}, memory-mb: {memory},
  mbufs: {mbufs}, routes: {routes}, eal-args: [--telemetry]}}
ports:
  - name: in
    device: "{device}"
    source-guard: {"true" if guard == "on" else "false"}
    addresses: [10.1.0.1/16]
  - {{name: out, device: "net_null0,no-rx=1", addresses: [10.2.0.1/16]}}
tenants: [{{id: 1, name: one}}]
store: {{agents: {agents + 1000}}}
metrics: {{listen: "off"}}
{f"agents-file: {agents_file}" if agents_file else ""}
"""

    def router(self, folder, label, agents, guard, workers):
        number = len(self.programs)
        sluice = find(folder, "sluice")
        config = WORK / f"b{number}.yaml"
        files = [self.data / f"in-{agents}-{i}.pcap" for i in range(workers)]
        fleet = self.data / f"agents-{agents}"
        neighbors = self.data / "neighbors"
        config.write_text(self.configuration(number, agents, guard, workers, files, None), encoding="utf-8")

        def load(what, output, *more):
            if not output.exists():
                own = find(self.options.programs, "sluice")
                subprocess.run([own, "loadtest", what, "--config", config, "--mac", PORT_MAC, "--agents", str(agents),
                                "--senders", str(self.options.senders), "--output", output, *more], check=True,
                               stdout=subprocess.DEVNULL)

        load("agents", fleet)
        load("neighbors", neighbors)
        for i, file in enumerate(files):
            load("pcap", file, "--count", str(messages_for(agents)), "--size", str(FRAME_BYTES),
                 "--pick", self.options.pick, "--seed", str(i + 1))
        self.captures[agents, workers] = files
        config.write_text(self.configuration(number, agents, guard, workers, files, fleet), encoding="utf-8")

        space = f"b{number}"  # both processes need interfaces of their own
        subprocess.run(["ip", "netns", "add", space], check=True)
        enter = ["ip", "netns", "exec", space]
        params = {"guard": guard, "agents": agents, "workers": workers, "version": label}
        program = Program("router_cycles_per_message", params,
                          [*enter, find(folder, "sluice-dataplane"), "--config", str(config)],
                          f"sluice-run-b{number}", (0, 1), WORK / f"b{number}-dp.log")
        self.programs.append(program)
        program.wait_until("its start", lambda: "event=started" in program.log.read_text(errors="replace"), 60)
        with open(WORK / f"b{number}-cp.log", "w", encoding="utf-8") as log:
            control = subprocess.Popen([*enter, find(folder, "sluice-controlplane"), "--config", str(config)],
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            self.prepare(enter, sluice, config, neighbors, agents)
        finally:
            control.kill()  # the dataplane forwards without it
            control.wait()
        program.connect()
        program.process.send_signal(signal.SIGSTOP)

    def prepare(self, enter, sluice, config, neighbors, agents):
        """Waits until every message is forwarded."""
        patience = 60 + agents // 50_000

        def ask(*words):
            done = subprocess.run([*enter, sluice, *words, "--config", config, "--json"], capture_output=True,
                                  text=True, check=False)
            return json.loads(done.stdout) if done.returncode == 0 else None

        end = time.monotonic() + patience
        batched = False
        dropped = None
        while time.monotonic() < end:
            status = ask("status")
            if status is not None and not batched:
                self.tsc_ghz = int((status.get("dataplane") or {}).get("tsc_hz", 0)) / 1e9
                applied = subprocess.run([*enter, "ip", "-batch", neighbors], check=False, capture_output=True)
                batched = applied.returncode == 0 and self.tsc_ghz > 0
            stats = ask("stats") if batched else None
            if stats is not None:
                counters = next(port for port in stats["ports"] if port["port"] == "in")["counters"]
                now = int(counters.get("dropped", 0)) + int(counters.get("held", 0))
                if now == dropped and int(counters.get("forwarded", 0)) > 0:
                    return
                dropped = now
            time.sleep(0.3)
        log = (WORK / f"b{len(self.programs) - 1}-cp.log").read_text(errors="replace")[-3000:]
        fail(f"the router did not forward all messages within {patience} s\n{log}")

    # ---- The reference.

    def testpmd(self, mode, agents, workers):
        number = len(self.programs)
        pages = ["--in-memory", "--telemetry", "-m", "512"] if self.huge else ["--no-huge", "--no-shconf", "-m", "768"]
        cores = ",".join(f"{i}@{cpu}" for i, cpu in enumerate([cpus()[0], *cpus()[-workers:]]))
        captures = ",".join(f"rx_pcap={file}" for file in self.captures[agents, workers])
        command = ["dpdk-testpmd", "--lcores", cores, "--no-pci", f"--file-prefix=t{number}", *pages,
                   f"--vdev=net_pcap0,{captures},infinite_rx=1", "--vdev=net_null0,no-rx=1", "--",
                   f"--forward-mode={mode}", f"--nb-cores={workers}", f"--rxq={workers}", f"--txq={workers}",
                   "--burst=32", f"--total-num-mbufs={65536 + 2 * messages_for(agents) * workers}", "--no-mlockall",
                   "--stats-period=3600"]
        program = Program("testpmd_cycles_per_packet",
                          {"mode": mode, "messages": messages_for(agents), "workers": workers}, command,
                          f"t{number}", (0, 1), WORK / f"t{number}.log")
        self.programs.append(program)
        program.connect()
        program.wait_until("its start", lambda: program.ask(1, "opackets") > 0, 60)
        program.process.send_signal(signal.SIGSTOP)

    # ---- The measurement.

    def start(self):
        versions = [("", self.options.programs)]
        if self.options.against:
            versions = [("this", self.options.programs), ("other", self.options.against)]
        for agents in self.options.agents:
            for guard in self.options.guard.split(","):
                for workers in self.options.workers:
                    if workers > len(cpus()):
                        say(f"{workers} workers need as many CPUs; left out")
                        continue
                    for label, folder in versions:
                        say(f"starting the router: {agents} agents, source guard {guard}, {workers} workers {label}")
                        self.router(folder, label, agents, guard, workers)
        if self.options.no_testpmd or shutil.which("dpdk-testpmd") is None or len(cpus()) < 2:
            say("no reference: dpdk-testpmd is left out, or it is missing, or there is only one CPU")
            return
        alike = {(messages_for(agents), workers): (agents, workers) for agents, workers in self.captures}
        for agents, workers in alike.values():
            for mode in ("5tswap", "io") if workers == 1 else ("5tswap",):
                self.testpmd(mode, agents, workers)

    def run(self):
        for number in range(self.options.runs):
            for program in self.programs:
                told = program.measure(self.options.seconds, self.tsc_ghz, self.options.during)
                what = " ".join(f"{key}={value}" for key, value in program.params.items() if value != "")
                say(f"run {number + 1}: {told}  {program.name.split('_')[0]} {what}")

    def find_program(self, **params):
        return next((program for program in self.programs if params.items() <= program.params.items()), None)

    def report(self):
        for program in self.programs:
            params = {key: value for key, value in program.params.items() if value != ""}
            params |= {"huge_pages": self.huge, "frame_bytes": FRAME_BYTES}
            middle = statistics.median(program.samples)
            if "agents" in params:
                reference = self.find_program(mode="5tswap", messages=messages_for(params["agents"]),
                                              workers=params["workers"])
                if reference:
                    params["against_5tswap"] = round(ratio(program, reference), 2)
            alone = self.find_program(**program.params | {"workers": 1})
            if alone and alone is not program:
                params["against_one_worker"] = round(params["workers"] * ratio(alone, program), 2)
            print(json.dumps({"name": program.name, "params": params, "unit": "cycles", "min": min(program.samples),
                              "median": middle, "max": max(program.samples), "runs": len(program.samples)}), flush=True)

        self.report_predictions()

    def report_predictions(self):
        middles = {}
        for program in self.programs:
            if "agents" in program.params:
                key = tuple(program.params[word] for word in ("guard", "agents", "version"))
                middles.setdefault(key, {})[program.params["workers"]] = statistics.median(program.samples)
        for (guard, agents, version), cycles in middles.items():
            for workers in (1, 2, 4, 8, 16) if {1, 2} <= cycles.keys() else ():
                rate = predict(workers, cycles[1], cycles[2], self.tsc_ghz * 1e9)
                params = {"guard": guard, "agents": agents, "workers": workers}
                params |= {"version": version} if version else {}
                print(json.dumps({"name": "router_rate" if workers <= 2 else "router_predicted_rate", "params": params,
                                  "unit": "messages/s", "min": rate, "median": rate, "max": rate, "runs": 1}),
                      flush=True)

    def stop(self):
        for program in self.programs:
            program.stop()


def reserve_pages(options):
    """Reserves the huge pages that the run needs; returns how many there were."""
    versions = 2 if options.against else 1
    settings = versions * len(options.guard.split(","))
    mib = 0
    for agents in options.agents:
        for workers in options.workers:
            buffers = 65536 + 2 * messages_for(agents) * workers
            mib += settings * (320 + buffers * 2400 // (1 << 20) + agents * 15 // (1 << 20))
        mib += (len(options.workers) + 1) * 600
    before = int(HUGE.read_text())
    missing = mib // 2 - int(FREE_HUGE.read_text())
    if missing > 0:
        HUGE.write_text(str(before + missing))
    if int(FREE_HUGE.read_text()) < mib // 2:
        HUGE.write_text(str(before))
        fail(f"{mib // 2} huge pages of 2 MiB cannot be reserved; measure less at once, or use --huge-pages off")
    return before


def main():
    options = options_of(sys.argv[1:])
    if os.geteuid() != 0:
        fail("needs root")
    if options.programs is None:
        fail("--programs is missing")
    if INSIDE not in os.environ:
        pages = reserve_pages(options) if options.huge_pages == "auto" else None
        try:
            inside = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "--"]
            return subprocess.run([*inside, sys.executable, *sys.argv], env=os.environ | {INSIDE: "1"},
                                  check=False).returncode
        finally:
            if pages is not None:
                HUGE.write_text(str(pages))
    for command in (["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"],
                    ["mount", "-t", "sysfs", "sysfs", "/sys"], ["ip", "link", "set", "lo", "up"]):
        subprocess.run(command, check=True)
    WORK.mkdir()
    with tempfile.TemporaryDirectory(prefix="router-bench-", dir="/var/tmp") as data:
        bench = Bench(options, options.data or pathlib.Path(data))
        try:
            bench.start()
            bench.run()
        finally:
            bench.stop()
        bench.report()
    return 0


if __name__ == "__main__":
    sys.exit(main())
