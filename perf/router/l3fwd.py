"""Builds and starts DPDK's example router l3fwd, in exact-match mode. README.md explains its settings."""
import ipaddress
import pathlib
import re
import shutil
import signal
import subprocess
from collections.abc import Sequence
from typing import NamedTuple

import captures
from programs import Program, fail

SOURCES = pathlib.Path("/usr/share/dpdk/examples/l3fwd")  # from Debian's package dpdk-doc
FIRST_SOURCE = ipaddress.IPv4Address("198.18.0.0")
FIRST_DESTINATION = ipaddress.IPv4Address("10.0.0.0")
UDP_PORT = 7600


class Variant(NamedTuple):
    """The packets that l3fwd receives at once, and those that it looks up at once."""

    burst: int
    lookup_burst: int


# The second is DPDK's default. The faster one depends on the CPU and on the number of flows.
VARIANTS = (Variant(64, 32), Variant(32, 8))

# l3fwd has no options for these settings. Each entry is a file, a pattern and its replacement.
EDITS = (
    ("main.c", r"\bRTE_ETH_RX_OFFLOAD_CHECKSUM\b", "0"),  # A pcap port has no offloads.
    ("main.c", r"\bNB_MBUF\(nb_ports\)", 'atoi(getenv("BUFFERS"))'),
    ("l3fwd_em.c", r"(?<== )L3FWD_HASH_ENTRIES\b", 'atoi(getenv("HASH_ENTRIES"))'),
    ("l3fwd.h", r"(define (MAX|DEFAULT)_PKT_BURST)\s+\d+", r"\1 BENCH_BURST"),
    ("l3fwd_em_hlm.h", r"(define EM_HASH_LOOKUP_COUNT)\s+\d+", r"\1 BENCH_LOOKUP_BURST"),
)


def has_sources(folder: pathlib.Path) -> bool:
    return (folder / "l3fwd_em.c").is_file()


def build(sources: pathlib.Path, variant: Variant, folder: pathlib.Path) -> None:
    """Compiles a copy of the sources in `folder`, for this CPU."""
    shutil.copytree(sources, folder, dirs_exist_ok=True)
    for name, pattern, replacement in EDITS:
        text, count = re.subn(pattern, replacement, (folder / name).read_text(encoding="utf-8"))
        if count == 0:
            fail(f"this version of l3fwd is not supported: {sources / name} has no match for {pattern}")
        (folder / name).write_text(text, encoding="utf-8")
    dpdk = subprocess.check_output(["pkg-config", "--cflags", "--libs", "libdpdk"], text=True).split()
    # The other C files are included by these. The last -march overrides that of pkg-config.
    command = ["cc", "-o", "l3fwd", "main.c", *sorted(file.name for file in folder.glob("l3fwd_*.c")), *dpdk,
               f"-I{sources.resolve().parent / 'common'}", "-DALLOW_EXPERIMENTAL_API", "-O3", "-march=native",
               f"-DBENCH_BURST={variant.burst}", f"-DBENCH_LOOKUP_BURST={variant.lookup_burst}"]
    done = subprocess.run(command, cwd=folder, check=False, capture_output=True, text=True)
    if done.returncode != 0:
        fail(f"l3fwd cannot be compiled from {sources}\n{done.stderr[-3000:]}")


def write_flows(frame: bytes, flows: int, folder: pathlib.Path) -> None:
    """Writes a rule for each flow, and a capture that has one copy of `frame` for each, in random order."""
    pairs = [(FIRST_SOURCE + number, FIRST_DESTINATION + number) for number in range(flows)]
    ending = f"{UDP_PORT} {UDP_PORT} 17 1\n"  # UDP, to port 1
    (folder / "ipv4.rules").write_text("".join(f"R {to} {source} {ending}" for source, to in pairs), encoding="utf-8")
    # l3fwd reads neither file unless both have a rule.
    (folder / "ipv6.rules").write_text(f"R 2001:db8::1 2001:db8::2 {ending}", encoding="utf-8")
    head, ports, tail = frame[:captures.IP + 12], 2 * UDP_PORT.to_bytes(2, "big"), frame[captures.UDP + 4:]
    frames = [captures.sealed(bytearray(head + source.packed + to.packed + ports + tail)) for source, to in pairs]
    captures.write(folder / "flows.pcap", captures.shuffled(frames))


def buffers_for(flows: int) -> int:
    return 16384 + flows  # The pcap port keeps each frame in a buffer.


def memory_for(flows: int) -> int:
    """Returns the MiB that l3fwd needs."""
    return 128 + buffers_for(flows) * 2800 // (1 << 20)


class L3fwd(Program):
    """l3fwd with one worker, which forwards from a pcap port to a null port."""

    def __init__(self, built: pathlib.Path, variant: Variant, frame: bytes, flows: int, cpus: Sequence[int],
                 huge: bool) -> None:
        prefix = f"l3fwd-{variant.burst}-{flows}"
        folder = built / prefix
        folder.mkdir(exist_ok=True)
        write_flows(frame, flows, folder)
        entries = 2 << max(flows - 1, 8).bit_length()
        pages = ["--in-memory", "--telemetry"] if huge else ["--no-huge", "--no-shconf"]
        # l3fwd sets up a transmit queue for each of its two threads.
        pcap = f"net_pcap0,rx_pcap={folder}/flows.pcap,infinite_rx=1" + 2 * ",tx_pcap=/dev/null"
        command = ["env", f"BUFFERS={buffers_for(flows)}", f"HASH_ENTRIES={entries}", str(built / "l3fwd"),
                   "--lcores", f"0@{cpus[0]},1@{cpus[-1]}", "--no-pci", f"--file-prefix={prefix}", *pages,
                   "-m", str(memory_for(flows) * (1 if huge else 2)), f"--vdev={pcap}", "--vdev=net_null0,no-rx=1",
                   "--", "-p", "3", "--config=(0,0,1)", "--lookup=em", "--parse-ptype",
                   f"--rule_ipv4={folder}/ipv4.rules", f"--rule_ipv6={folder}/ipv6.rules"]
        super().__init__("l3fwd_cycles_per_packet", {"flows": flows} | variant._asdict(), command, prefix, (0, 1),
                         folder / "log")
        self.facts = {"frame_bytes": len(frame), "hash_entries": entries}

    def check_flows(self) -> None:
        """Waits until l3fwd has forwarded the whole capture, and suspends it. Fails unless it has found every flow.

        l3fwd returns a packet without a rule to the port on which it arrived.
        """
        self.wait_until("its start", lambda: "entering main loop" in self.log.read_text(errors="replace"), 120)
        self.connect()
        self.wait_until("a pass through the capture",
                        lambda: self.ask(0, "opackets") + self.ask(1, "opackets") > 2 * self.params["flows"], 60)
        if missed := self.ask(0, "opackets") + self.ask(0, "oerrors"):
            fail(f"l3fwd with {self.params['flows']} flows has found no rule for {missed} packets")
        self.process.send_signal(signal.SIGSTOP)
