#!/usr/bin/python3
"""Writes the manual's charts, and the tables that they illustrate, from the results in recorded.json.

    publish.py           rewrites the charts, and the table below each marker in the performance page
    publish.py --check   changes nothing, and exits with status 1 if a chart or table is out of date

Both forms also fail if the README or the page's summary does not quote the recorded headline figures.
"""

import argparse
import pathlib
import re
import sys
from collections.abc import Iterator

sys.dont_write_bytecode = True
from chart import Panel, draw  # noqa: E402
from recorded import Params, Recorded, Result, conditions, number, require_one_source  # noqa: E402

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "config/manual/reference/performance.md"
IMAGES = "config/manual/images"

Query = tuple[str, Params]
Row = list[str | Result]

FORWARDERS: dict[str, Query] = {
    "Sluice": ("router_cycles_per_message", {}),
    "l3fwd": ("l3fwd_cycles_per_packet", {}),
    "testpmd 5tswap": ("testpmd_cycles_per_packet", {"mode": "5tswap"}),
}
DEFAULT_SETTING: Params = {"huge_pages": True, "router_burst": None}
SETTINGS: dict[str, Params] = {
    "Huge pages": DEFAULT_SETTING,
    "Huge pages, `burst: 64`": {"huge_pages": True, "router_burst": 64},
    "Small pages": {"huge_pages": False, "router_burst": None},
}
FLOWS = (4096, 100_000)
LINKS = {"veth": "None", "2": "2 ms", "20": "20 ms", "20:0.5": "20 ms, 0.5 % loss"}
SYSTEMS = {"Sluice": "sealed", "gRPC": "grpc-tls", "NATS": "nats-tls"}
CALLERS: dict[str, Params] = {
    "Sluice": {"system": "sealed", "members": 8, "eager": None, "repeatable": None},
    "Sluice, eager": {"system": "sealed", "members": 8, "eager": True},
    "gRPC": {"system": "grpc-tls"},
    "NATS": {"system": "nats-tls"},
}
SEQUENTIAL: Query = ("agent_requests", {"bytes": 1000, "at_once": None})
CONCURRENT: Query = ("agent_requests", {"bytes": 1000, "at_once": 64})
MESSAGES: Query = ("agent_messages", {"bytes": 1000, "members": None})
# The label, the query and the links.
CALLS: list[tuple[str, Query, list[str]]] = [
    ("Sequential requests per second", SEQUENTIAL, list(LINKS)),
    ("Requests per second, 64 concurrent", CONCURRENT, ["veth", "2", "20"]),
    ("p50 in ms, at 500 per second", ("agent_latency_p50", {"rate": 500, "bulk": None}), ["2", "20"]),
    ("p99 in ms", ("agent_latency_p99", {"rate": 500, "bulk": None}), ["2", "20"]),
    ("p99 in ms, beside uploads", ("agent_latency_p99", {"rate": 500, "bulk": 1_000_000}), ["2", "20"]),
]
# The label, the query, the system to compare with, and the links.
TRANSFERS: list[tuple[str, Query, str, list[str]]] = [
    ("Requests of 1 MB per second", ("agent_requests", {"bytes": 1_000_000}), "gRPC", list(LINKS)),
    ("Round trip of 10 MB, in ms", ("agent_there_and_back", {}), "gRPC", ["veth", "2", "20"]),
    ("100-byte chunks per second", ("agent_parts", {}), "gRPC", list(LINKS)),
    ("One-way messages per second", MESSAGES, "NATS", list(LINKS)),
    ("Published records per second", ("agent_records", {"subscribers": 1}), "NATS", list(LINKS)),
]
TOKEN_LINKS = [f"{delay}{loss}" for delay in (2, 20, 100) for loss in ("", ":0.1", ":1")]
TOKEN_COLUMNS = [(streams, system) for streams in (40, 400) for system in ("Sluice", "gRPC")]


def forwarders(data: Recorded, flows: int, setting: Params = DEFAULT_SETTING) -> dict[str, Result]:
    return {label: data.find(name, {**params, **setting, "flows": flows})
            for label, (name, params) in FORWARDERS.items()}


def callers(data: Recorded, query: Query, link: str) -> dict[str, Result]:
    return {label: data.find(query[0], {**query[1], **params, "link": link}) for label, params in CALLERS.items()}


def transfer(data: Recorded, query: Query, system: str, link: str) -> Result:
    return data.find(query[0], {**query[1], "system": SYSTEMS[system], "link": link})


def transfers(data: Recorded, query: Query, system: str, links: list[str]) -> Row:
    return [transfer(data, query, system, link) if link in links else "" for link in LINKS]


def token_ages(data: Recorded, link: str) -> Row:
    def ages(streams: int, system: str) -> str:
        params = {"system": SYSTEMS[system], "streams": streams, "link": link}
        return " / ".join(number(data.find(f"agent_tokens_{rank}", params).median) for rank in ("p50", "p99"))

    delay, _, loss = link.partition(":")
    return [f"{delay} ms, {loss} %" if loss else f"{delay} ms", *(ages(*column) for column in TOKEN_COLUMNS)]


def table(headings: list[str], rows: list[Row]) -> str:
    if results := [cell for row in rows for cell in row if isinstance(cell, Result)]:
        require_one_source(results)
    cells = [[cell if isinstance(cell, str) else cell.with_range() for cell in row] for row in rows]
    lines = [f"| {' | '.join(row)} |".replace("  ", " ") for row in [headings, *cells]]
    return "\n".join([lines[0], "|---" * len(headings) + "|", *lines[1:], ""])


def tables(data: Recorded) -> dict[str, str]:
    return {
        "forwarding": table(["Cycles per message", "Flows", *FORWARDERS], [
            [label if flows == FLOWS[0] else "", f"{flows:,}", *forwarders(data, flows, setting).values()]
            for label, setting in SETTINGS.items() for flows in FLOWS]),
        "calls": table(["Workload", "Delay", *CALLERS], [
            [label if link == links[0] else "", LINKS[link], *callers(data, query, link).values()]
            for label, query, links in CALLS for link in links]),
        "transfers": table(["Workload", "System", "No delay", *list(LINKS.values())[1:]], [
            [label if system == "Sluice" else "", system, *transfers(data, query, system, links)]
            for label, query, other, links in TRANSFERS for system in ("Sluice", other)]),
        "tokens": table(["Round trip, loss", *(f"{system}, {streams} streams" for streams, system in TOKEN_COLUMNS)],
                        [token_ages(data, link) for link in TOKEN_LINKS]),
    }


def chart(title: str, remark: str, panels: list[Panel], one_scale: bool) -> str:
    source = conditions([result for panel in panels for result in panel.bars.values()])
    return draw(title, f"{source}, {remark}", panels, one_scale)


def charts(data: Recorded) -> dict[str, str]:
    return {
        "forwarding.svg": chart(
            "Forwarding: CPU cycles per message (fewer is better)",
            "with huge pages, between software ports. testpmd performs no lookup.",
            [Panel(f"{flows:,} flows", forwarders(data, flows)) for flows in FLOWS], one_scale=True),
        "calls.svg": chart(
            "Encrypted calls of 1 kB per second (more is better)",
            "over virtual links. Lines show the range. Each panel has its own scale.",
            [Panel("Sequential requests", callers(data, SEQUENTIAL, "veth")),
             Panel("64 concurrent requests", callers(data, CONCURRENT, "veth")),
             Panel("Sequential requests, with a round trip of 2 ms", callers(data, SEQUENTIAL, "2")),
             Panel("One-way messages", {name: transfer(data, MESSAGES, name, "veth") for name in ("Sluice", "NATS")})],
            one_scale=False),
    }


def with_tables(page: str, data: Recorded) -> str:
    for name, content in tables(data).items():
        marker = f"<!-- perf/results/publish.py: {name} -->\n\n"
        page, count = re.subn(rf"{re.escape(marker)}(\|.*\n)*", marker + content, page)
        if count != 1:
            raise LookupError(f"{PAGE} must contain {marker.strip()} once")
    return page


def missing_headlines(data: Recorded) -> Iterator[str]:
    few_flows, many_flows = ([forwarders(data, flows)[name] for name in ("Sluice", "l3fwd")] for flows in FLOWS)
    calls = [callers(data, CONCURRENT, "veth")[name] for name in SYSTEMS]
    for name, heading, headlines in (("README.md", "Performance", many_flows + calls),
                                     (PAGE, "Summary", few_flows + many_flows + calls)):
        section = (ROOT / name).read_text(encoding="utf-8").partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
        quoted = re.findall(r"\d+(?:[,.]\d+)*", section)
        for result in headlines:
            if number(result.median) not in quoted:
                yield f"{name}: the section {heading} does not quote {number(result.median)} for {result.name}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true")
    options = parser.parse_args()
    data = Recorded(ROOT / "perf/results/recorded.json")
    files = {f"{IMAGES}/{name}": content for name, content in charts(data).items()}
    files[PAGE] = with_tables((ROOT / PAGE).read_text(encoding="utf-8"), data)
    problems = list(missing_headlines(data))
    for name, content in files.items():
        path = ROOT / name
        if not options.check:
            path.write_text(content, encoding="utf-8")
        elif not path.exists() or path.read_text(encoding="utf-8") != content:
            problems.append(f"{name} disagrees with recorded.json; run perf/results/publish.py")
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except LookupError as error:
        sys.exit(f"publish.py: {error}")
