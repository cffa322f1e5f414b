#!/usr/bin/python3
"""Measures the processor time per message in the whole router: both processes as installed, on the fastest link.

The worker receives the same messages again and again from a pcap port, and sends them to a null port. For comparison,
dpdk-testpmd and l3fwd do the same. All programs are started first; then one after the other is measured while the
others are stopped (SIGSTOP). Measures the processor time of the worker's thread, so other programs on the machine have
little influence; compare machines and versions only by the ratio to testpmd, and kinds of traffic by the ratio to ipv4.
Needs root; runs in namespaces of its own. Prints one JSON object per result, for scripts/bench.

With --traffic, each kind is measured in each setting of --agents, --guard and --workers. Without it, only ipv4 is; the
others get the fewest agents (if these are at most a million), the fewest workers, and source guard if it is listed.

Afterwards, --paths compares AF_PACKET and AF_XDP ports with Linux forwarding and a UDP relay, between two veth pairs.
"""
import argparse
import collections
import hashlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time

import callgrind
import captures
import content_rules
import l3fwd
import traffic
import veth_paths
from programs import Program, fail, find, ratio, say

WORK = pathlib.Path("/run/bench")
PORT_MAC = "02:70:63:61:70:00"  # of every port of DPDK's pcap driver
HUGE = pathlib.Path("/proc/sys/vm/nr_hugepages")
FREE_HUGE = pathlib.Path("/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages")
INSIDE = "SLUICE_ROUTER_BENCH"  # set in the namespaces of the run
HEARTBEAT_DROPS = ("punt_limited", "punt_full")
# While the routes are programmed, look-ups miss, and the worker's route cache then rests (Trial::kRest).
CACHE_REST = callgrind.BURST * (131_072 + 9000)  # messages, with a margin

Setting = collections.namedtuple("Setting", "traffic agents guard workers senders messages")


def options_of(words):
    kinds = "kinds of traffic:\n" + "".join(f"  {kind.name:16}{kind.help}\n" for kind in traffic.KINDS)
    parser = argparse.ArgumentParser(description=__doc__, epilog=kinds,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)

    def numbers(text):
        return [int(word) for word in text.split(",")]

    parser.add_argument("--programs", type=pathlib.Path,
                        help="folder of sluice-dataplane, sluice-controlplane and sluice, or a build directory")
    parser.add_argument("--against", type=pathlib.Path,
                        help="the same of another version, measured in turn with this one; if it has only "
                             "sluice-dataplane, the other two are those of --programs")
    parser.add_argument("--traffic", help="kinds of traffic, such as vlan,ipv6; ipv4 is always measured; default: all")
    parser.add_argument("--paths", help=f"paths between veth pairs: {', '.join(veth_paths.PATHS)}, all or none; "
                                        "default: all, but none with --traffic or --instructions")
    parser.add_argument("--agents", type=numbers, help="default: 100000, and without --traffic also 10000000")
    parser.add_argument("--guard", help="source guard: off, on; default: on, and without --traffic also off")
    parser.add_argument("--workers", type=numbers, help="default: 1, and without --traffic also 2")
    parser.add_argument("--senders", type=int, default=1000,
                        help="agents that send; with source guard each is looked up; default: 1000")
    parser.add_argument("--burst", type=int, help="the routers' dataplane.burst; default: the router's own")
    parser.add_argument("--route-image", action="store_true",
                        help="routes in a route image; default: in the table, for up to a million agents")
    parser.add_argument("--instructions", action="store_true",
                        help="count instructions with callgrind instead of measuring time; defaults as with --traffic")
    parser.add_argument("--pick", default="uniform", help="as in 'sluice loadtest pcap'")
    parser.add_argument("--runs", type=int, help="default: 15, with --instructions 1")
    parser.add_argument("--seconds", type=float, help="length of a run; default: 0.2, with --instructions 1")
    parser.add_argument("--no-testpmd", action="store_true")
    parser.add_argument("--no-l3fwd", action="store_true")
    parser.add_argument("--l3fwd-sources", type=pathlib.Path, metavar="FOLDER",
                        help=f"DPDK's folder examples/l3fwd, for the installed version; default: {l3fwd.SOURCES}")
    parser.add_argument("--huge-pages", choices=("auto", "off"), default="auto",
                        help="auto: reserves what is missing, and gives it back afterwards")
    parser.add_argument("--during", default="",
                        help="command to run while each program is measured, such as perf; {pid}, {tid}: its numbers")
    parser.add_argument("--data", type=pathlib.Path,
                        help="folder for agents, messages and the profiles of --instructions, which are then kept")
    parser.add_argument("--smoke", action="store_true", help="a quick run; its figures are meaningless")
    options = parser.parse_args(words)
    if options.smoke:
        options.agents, options.workers, options.guard = [10_000], [1], "on"
        options.runs, options.seconds, options.huge_pages = 2, 0.1, "off"
    few = options.traffic is not None or options.instructions
    usual = {"agents": [100_000] if few else [100_000, 10_000_000], "guard": "on" if few else "off,on",
             "workers": [1] if few else [1, 2], "runs": 1 if options.instructions else 15,
             "seconds": 1 if options.instructions else 0.2, "paths": "none" if few else "all"}
    vars(options).update({key: value for key, value in usual.items() if getattr(options, key) is None})
    if not set(options.guard.split(",")) <= {"on", "off"}:
        parser.error("--guard: must be on, off, or both with a comma")
    if min(*options.agents, *options.workers, options.senders, options.runs, options.seconds) <= 0:
        parser.error("--agents, --workers, --senders, --runs and --seconds must be above 0")
    try:
        options.kinds = traffic.KINDS if options.traffic is None else traffic.kinds_named(options.traffic)
    except ValueError as error:
        parser.error(f"--traffic: {error}")
    options.paths = {"all": veth_paths.PATHS, "none": ()}.get(options.paths, options.paths.split(","))
    if not set(options.paths) <= set(veth_paths.PATHS):
        parser.error(f"--paths: must be all, none, or some of {','.join(veth_paths.PATHS)}")
    if options.l3fwd_sources and not l3fwd.has_sources(options.l3fwd_sources):
        parser.error(f"--l3fwd-sources: {options.l3fwd_sources} does not contain the sources of l3fwd")
    options.l3fwd_sources = options.l3fwd_sources or l3fwd.SOURCES
    if options.instructions and options.burst:
        parser.error("--instructions counts only with the default burst size")
    if options.instructions:
        options.huge_pages, options.no_testpmd, options.no_l3fwd = "off", True, True
        # Rules are compiled for the real CPU, whose features Valgrind may lack. The hosts of a fleet take too long to
        # resolve under Valgrind, because they can be added only while their port receives messages.
        if options.traffic is None:
            options.kinds = [kind for kind in options.kinds if kind.rules is None and kind.name != "fleet"]
    return options


def settings_of(options):
    """Returns the routers to measure, for each version."""
    guards = options.guard.split(",")
    main = (min(*options.agents, traffic.MANY_AGENTS), "on" if "on" in guards else "off", min(options.workers))
    return [Setting(kind, *rest, senders, kind.count(rest[0], senders))
            for rest in itertools.product(options.agents, guards, options.workers)
            for kind in options.kinds if kind is traffic.REFERENCE or options.traffic is not None or rest == main
            for senders in [kind.senders(rest[0], options.senders)]]


def buffers_for(setting):
    return 16384 + 2 * setting.messages * setting.workers


def memory_for(setting):
    """Returns the MiB of a router."""
    routes = setting.agents * 15 // (1 << 20) + 128 if setting.agents > 500_000 else 0
    return 160 + buffers_for(setting) * 2400 // (1 << 20) + routes


def reference_of(setting):
    """Returns the params of the dpdk-testpmd that a router is compared with."""
    return {"frames": setting.traffic.compared_with(), "messages": setting.messages, "workers": setting.workers}


def testpmd_buffers(reference):
    return 65536 + 2 * reference["messages"] * reference["workers"]


def testpmd_memory(reference):
    return 192 + testpmd_buffers(reference) * 2400 // (1 << 20)


def modes_for(reference):
    is_usual = reference["workers"] == 1 and reference["frames"] == traffic.REFERENCE.name
    return ("5tswap", "io") if is_usual else ("5tswap",)


def flows_of(setting):
    """Returns the flows of the l3fwd that a router is compared with, or None if there is no such comparison."""
    is_plain = setting.traffic is traffic.REFERENCE or setting.traffic.to_everybody
    return setting.messages if is_plain and setting.workers == 1 and setting.agents <= traffic.MANY_AGENTS else None


def l3fwd_flows(options):
    """Returns the number of flows of each l3fwd to measure."""
    if options.no_l3fwd or not l3fwd.has_sources(options.l3fwd_sources):
        return []
    return sorted({flows for flows in map(flows_of, settings_of(options)) if flows})


def cpus():
    return sorted(os.sched_getaffinity(0))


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
        self.references = []  # params, captures and facts for dpdk-testpmd

    # ---- The router.

    def uses_image(self, agents):
        return self.options.route_image or agents > traffic.MANY_AGENTS

    def configuration(self, number, setting, files):
        kind, agents, guard, workers, senders, _ = setting
        cores = cpus()[-workers:]
        image = self.uses_image(agents)
        # Routes that do not fit into the table are in an image from the start.
        routes = min(max(1024, agents // 2), traffic.MANY_AGENTS) if image else max(131072, agents + senders + 4096)
        dataplane = {"workers": cores, "idle": "adaptive", "huge-pages": "on" if self.huge else "off",
                     "memory-mb": memory_for(setting), "mbufs": buffers_for(setting),
                     "routes": routes, "eal-args": ["--telemetry"]}
        if cpus()[0] not in cores:  # poll needs a core for the other threads
            dataplane |= {"manager-core": cpus()[0], "idle": "poll"}
        if self.options.burst:
            dataplane["burst"] = self.options.burst
        if kind.capabilities:
            dataplane["members"] = max(131072, agents)
        device = "net_pcap0," + ",".join(f"rx_pcap={file}" for file in files) + ",infinite_rx=1"
        return {"router": {"name": "bench", "run-dir": f"/run/b{number}", "state-dir": f"{WORK}/state{number}"},
                "dataplane": dataplane,
                "ports": [{"name": "in", "device": device} | kind.port(0, guard == "on"),
                          {"name": "out", "device": "net_null0,no-rx=1"} | kind.port(1, True)],
                "tenants": [{"id": 1, "name": "one", "rate": kind.rate}],
                "store": {"agents": agents + senders + 1000, "base": image},
                "metrics": {"listen": "off"}}

    def load(self, what, config, kind, *words):
        """Returns a file that 'sluice loadtest' writes. Routers for which it is the same share it."""
        name = hashlib.sha256(repr((kind.addresses, kind.vlans if what == "pcap" else 0, words)).encode()).hexdigest()
        output = self.data / f"{what}-{name[:12]}"
        if not output.exists():
            command = [find("sluice", self.options.programs), "loadtest", what, "--config", config, "--mac", PORT_MAC,
                       "--output", output, *words]
            if subprocess.run(command, check=False, stdout=subprocess.DEVNULL).returncode != 0:
                fail(f"'sluice loadtest {what}' failed for the traffic {kind.name}")
        return output

    def write_files(self, number, setting, own):
        """Writes the configuration, agents and messages of a router. Returns configuration, neighbours, captures, and
        facts about their frames."""
        kind, agents, _, workers, senders, messages = setting
        config = WORK / f"b{number}.yaml"
        config.write_text(json.dumps(self.configuration(number, setting, ["none"])), encoding="utf-8")
        fleet = kind.fleet(agents, senders)
        neighbors = self.load("neighbors", config, kind, *fleet)
        listed = self.load("agents", config, kind, *fleet)
        pick = "turn" if kind.to_everybody else self.options.pick
        files = [own / f"worker-{i}.pcap" for i in range(workers)]
        frames = []
        for seed, file in enumerate(files, 1):
            made = kind.frames(self.load("pcap", config, kind, *fleet, *kind.messages, "--pick", pick, "--count",
                                         str(messages), "--seed", str(seed)), listed)
            captures.write(file, made)
            frames += made
        config.write_text(json.dumps(kind.routed(self.configuration(number, setting, files))
                                     | kind.agents(listed, own) | content_rules.configuration(kind.rules or 0)),
                          encoding="utf-8")
        facts = {"frame_bytes": round(sum(map(len, frames)) / len(frames)),
                 "agents_touched": captures.touched(frames, agents, min(traffic.CAPABILITIES, agents))}
        return config, neighbors, files, facts

    def router(self, folder, label, setting):
        kind, agents, guard, workers, senders, _ = setting
        number = len(self.programs)
        params = {"traffic": kind.name, "direction": kind.trunk, "rules": "" if kind.rules is None else kind.rules,
                  "guard": guard, "agents": agents, "senders": senders, "workers": workers, "version": label}
        own = self.data / "-".join(str(value) for value in params.values() if value != "")
        shutil.rmtree(own, ignore_errors=True)
        own.mkdir()
        config, neighbors, files, facts = self.write_files(number, setting, own)
        reference = reference_of(setting)
        if kind.name == reference["frames"] and all(reference != known for known, _, _ in self.references):
            self.references.append((reference, files, {"frame_bytes": facts["frame_bytes"]}))

        space = f"b{number}"  # both processes need interfaces of their own
        subprocess.run(["ip", "netns", "add", space], check=True)
        enter = ["ip", "netns", "exec", space]
        counter = callgrind.command(own) if self.options.instructions else []
        whole = json.loads(config.read_text(encoding="utf-8"))
        if counter:
            # Valgrind runs one thread at a time. Under traffic, the manager would take minutes to apply the routes, so
            # the port with the messages is added afterwards.
            first = {key: value for key, value in whole.items() if key != "routes"} | {"ports": whole["ports"][1:]}
            config.write_text(json.dumps(first), encoding="utf-8")
        program = Program("router_instructions_per_message" if counter else "router_cycles_per_message", params,
                          [*enter, *counter, find("sluice-dataplane", folder), "--config", str(config)],
                          f"sluice-run-b{number}", range(len(whole["ports"])), WORK / f"b{number}-dp.log")
        self.programs.append(program)
        program.wait_until("its start", lambda: "event=started" in program.log.read_text(errors="replace"), 60)
        with open(WORK / f"b{number}-cp.log", "w", encoding="utf-8") as log:
            control = subprocess.Popen([*enter, find("sluice-controlplane", folder, self.options.programs), "--config",
                                        str(config)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        sluice = find("sluice", folder, self.options.programs)

        def ask(*words):
            done = subprocess.run([*enter, sluice, *words, "--config", config, "--json"], capture_output=True,
                                  text=True, check=False)
            return json.loads(done.stdout) if done.returncode == 0 else None

        try:
            if counter:
                self.reload_when_ready(program, enter, [sluice, "--config", config], neighbors,
                                       lambda: config.write_text(json.dumps(whole), encoding="utf-8"))
            general = self.prepare(enter, ask, neighbors, agents, CACHE_REST if counter else 0)
            if kind.rules:
                program.wait_until("the compilation of its rules",
                                   lambda: "event=rules_loaded" in program.log.read_text(errors="replace"), 600)
                program.wait_until("a match of exactly the expected rules",
                                   lambda: content_rules.have_matched(ask("rule", "list"), kind.rules), 60)
                general = self.prepare(enter, ask, neighbors, agents, 0)  # Rules can change that share.
        finally:
            control.kill()  # the dataplane forwards without it
            control.wait()
        program.reference, program.flows = reference, flows_of(setting)
        program.facts = facts | {"routes": "image" if self.uses_image(agents) else "table"}
        if general is not None:
            program.facts["general_percent"] = round(100 * general, 1)
        if counter:
            self.count_instructions(program, own)
            return
        program.connect()
        program.process.send_signal(signal.SIGSTOP)

    @staticmethod
    def reload_when_ready(program, enter, sluice, neighbors, change):
        """Waits until the router is programmed, then calls `change` and reloads the configuration."""
        def succeeds(*words):
            return subprocess.run([*enter, *words], check=False, capture_output=True).returncode == 0

        succeeds("ip", "-force", "-batch", neighbors)  # those of the ports that exist
        program.wait_until("its routes", lambda: succeeds(*sluice, "status", "--wait", "1"), 300)
        change()
        program.wait_until("the reload", lambda: succeeds(*sluice, "config", "reload"), 60)

    def count_instructions(self, program, folder):
        counts = [count for _ in range(self.options.runs)
                  for count in callgrind.count(program.process.pid, folder, self.options.seconds)]
        program.stop()
        if not counts:
            fail("callgrind saw too few messages; try more --seconds")
        program.samples = [count.total for count in counts]
        program.facts["without_libraries"] = round(statistics.median(count.own for count in counts), 1)

    def prepare(self, enter, ask, neighbors, agents, enough):
        """Waits until every message is forwarded, and more than `enough` have been. Returns the share of the general
        path in these, if known."""
        patience = 60 + agents // 50_000 + enough // 20_000

        def lost(counters):
            return counters["held"] + sum(drop["count"] for drop in counters["drops"]
                                          if drop["reason"] not in HEARTBEAT_DROPS)

        end = time.monotonic() + patience
        batched = False
        before = None
        while time.monotonic() < end:
            status = None if batched else ask("status")
            if status is not None:
                self.tsc_ghz = int((status.get("dataplane") or {}).get("tsc_hz", 0)) / 1e9
                applied = subprocess.run([*enter, "ip", "-batch", neighbors], check=False, capture_output=True)
                batched = applied.returncode == 0 and self.tsc_ghz > 0
            stats = ask("stats") if batched else None
            if stats is not None:
                now = next(port for port in stats["ports"] if port["port"] == "in")["counters"]
                if before is None or lost(now) != lost(before):
                    before = now
                elif now["forwarded"] > before["forwarded"] + enough:
                    if now.get("general") is None:
                        return None
                    return min(1.0, (now["general"] - before["general"]) / (now["messages"] - before["messages"]))
            time.sleep(1 if enough else 0.1)
        log = (WORK / f"b{len(self.programs) - 1}-cp.log").read_text(errors="replace")[-3000:]
        drops = {drop["reason"]: drop["count"] for drop in before["drops"]} if before else {}
        return fail(f"the router did not forward all messages within {patience} s; dropped: {drops}\n{log}")

    # ---- The references.

    def start_l3fwd(self):
        if not self.options.no_l3fwd and not l3fwd.has_sources(self.options.l3fwd_sources):
            say("l3fwd is not measured; 'scripts/install-deps bench' installs its sources, or use --l3fwd-sources")
        wanted = l3fwd_flows(self.options)
        if not wanted:
            return
        files = next(files for reference, files, _ in self.references if reference["frames"] == traffic.REFERENCE.name)
        frame = captures.read(files[0])[0]
        for variant in l3fwd.VARIANTS[:1] if self.options.smoke else l3fwd.VARIANTS:
            say(f"building and starting l3fwd: bursts of {variant.burst}")
            built = self.data / f"l3fwd-{variant.burst}"
            l3fwd.build(self.options.l3fwd_sources, variant, built)
            for flows in wanted:
                self.programs.append(l3fwd.L3fwd(built, variant, frame, flows, cpus(), self.huge))
                self.programs[-1].check_flows()

    def testpmd(self, mode, reference, files, facts):
        number = len(self.programs)
        workers = reference["workers"]
        pages = ["--in-memory", "--telemetry"] if self.huge else ["--no-huge", "--no-shconf"]
        pages += ["-m", str(testpmd_memory(reference) * (1 if self.huge else 2))]
        cores = ",".join(f"{i}@{cpu}" for i, cpu in enumerate([cpus()[0], *cpus()[-workers:]]))
        queues = ",".join(f"rx_pcap={file}" for file in files)
        command = ["dpdk-testpmd", "--lcores", cores, "--no-pci", f"--file-prefix=t{number}", *pages,
                   f"--vdev=net_pcap0,{queues},infinite_rx=1", "--vdev=net_null0,no-rx=1", "--",
                   f"--forward-mode={mode}", f"--nb-cores={workers}", f"--rxq={workers}", f"--txq={workers}",
                   "--burst=32", f"--total-num-mbufs={testpmd_buffers(reference)}", "--no-mlockall",
                   "--stats-period=3600"]
        program = Program("testpmd_cycles_per_packet", {"mode": mode} | reference, command, f"t{number}", (0, 1),
                          WORK / f"t{number}.log")
        self.programs.append(program)
        program.facts = facts
        program.connect()
        program.wait_until("its start", lambda: program.ask(1, "opackets") > 0, 60)
        program.process.send_signal(signal.SIGSTOP)

    # ---- The measurement.

    def start(self):
        versions = [("", self.options.programs)]
        if self.options.against:
            versions = [("this", self.options.programs), ("other", self.options.against)]
        settings = settings_of(self.options)
        if self.options.traffic is None and all(setting.traffic is traffic.REFERENCE for setting in settings):
            say("with so many agents, other kinds of traffic than ipv4 are measured only if --traffic names them")
        for setting in settings:
            kind, agents, guard, workers, _, _ = setting
            if workers > len(cpus()):
                say(f"{workers} workers need as many CPUs; left out")
                continue
            for label, folder in versions:
                variant = kind.trunk or ("" if kind.rules is None else str(kind.rules))
                say(f"starting the router: {variant}{' ' if variant else ''}{kind.name}, {agents} agents, "
                    f"source guard {guard}, {workers} workers {label}")
                self.router(folder, label, setting)
        if self.options.instructions:
            return
        self.start_l3fwd()
        if self.options.no_testpmd or shutil.which("dpdk-testpmd") is None or len(cpus()) < 2:
            say("no reference: dpdk-testpmd is left out, or it is missing, or there is only one CPU")
            return
        for reference, files, facts in self.references:
            for mode in modes_for(reference):
                self.testpmd(mode, reference, files, facts)

    def run(self):
        for number in range(0 if self.options.instructions else self.options.runs):
            for program in self.programs:
                told = program.measure(self.options.seconds, self.tsc_ghz, self.options.during)
                what = " ".join(f"{key}={value}" for key, value in program.params.items() if value != "")
                say(f"run {number + 1}: {told}  {program.name.split('_')[0]} {what}")

    def find_program(self, **params):
        return next((program for program in self.programs if params.items() <= program.params.items()), None)

    def fastest_l3fwd(self, flows):
        return min((program for program in self.programs if flows and program.params.get("flows") == flows),
                   key=lambda program: statistics.median(program.samples), default=None)

    def ratios(self, program):
        """Returns the ratios of a program's result to those of the programs that differ from it in one respect."""
        def like(**params):
            return self.find_program(**program.params | params)

        others = {}
        if "agents" in program.params:
            others = {"against_ipv4": like(traffic=traffic.REFERENCE.name, direction="", rules="",
                                           senders=self.options.senders),
                      "against_no_rules": like(rules=0) if program.params["rules"] else None,
                      "against_5tswap": self.find_program(mode="5tswap", **program.reference),
                      "against_l3fwd": self.fastest_l3fwd(program.flows),
                      "against_other": like(version="other") if program.params["version"] == "this" else None}
        ratios = {name: round(ratio(program, other), 2) for name, other in others.items() if other}
        alone = like(workers=1)
        if alone and alone is not program and not self.options.instructions:
            ratios["against_one_worker"] = round(program.params["workers"] * ratio(alone, program), 2)
        return ratios

    def report(self):
        unit = "instructions" if self.options.instructions else "cycles"
        for program in self.programs:
            params = {key: value for key, value in program.params.items() if value != ""}
            params |= {"huge_pages": self.huge} | program.facts | self.ratios(program)
            params |= {"router_burst": self.options.burst} if self.options.burst else {}
            print(json.dumps({"name": program.name, "params": params, "unit": unit, "min": min(program.samples),
                              "median": statistics.median(program.samples), "max": max(program.samples),
                              "runs": len(program.samples)}), flush=True)
        if not self.options.instructions:
            self.report_predictions()

    def report_predictions(self):
        middles = {}
        for program in self.programs:
            if program.params.get("traffic") == traffic.REFERENCE.name:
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
    settings = settings_of(options)
    mib = versions * sum(memory_for(setting) + 32 for setting in settings)
    references = {str(reference): reference for reference in map(reference_of, settings) if not options.no_testpmd}
    mib += sum(len(modes_for(reference)) * (testpmd_memory(reference) + 32) for reference in references.values())
    mib += len(l3fwd.VARIANTS) * sum(l3fwd.memory_for(flows) + 32 for flows in l3fwd_flows(options))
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
    if options.instructions and shutil.which("valgrind") is None:
        fail("--instructions needs valgrind: scripts/install-deps bench")
    if options.data:
        options.data = options.data.resolve()
        options.data.mkdir(parents=True, exist_ok=True)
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
    if options.paths:
        veth_paths.measure(options.paths, options.programs, cpus()[-1], WORK, options.runs, options.seconds)
    return 0


if __name__ == "__main__":
    sys.exit(main())
