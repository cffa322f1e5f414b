"""Checks the ledger of ledger_agent.py against the guarantees. Usage: check_ledger.py LEDGER SEAL"""
import collections
import json
import sys


def overlaps(events, faults, *names):
    times = [row["time"] for rows in events.values() for row in rows]
    # A client needs a moment after a fault to end its second connection.
    return any(fault["name"] in names and fault["from"] <= max(times) and min(times) <= fault["until"] + 10
               for fault in faults)


def violations(events, seal, faults):
    (began,), runs = events["began"], events["handled"]
    # Each replica gets a broadcast, and a call to a name may also reach the next process with that name.
    counts = collections.Counter(None if began["to"][0] == "@" else run["process"] for run in runs)
    allowed = 1 if began["kind"] != "repeatable" else 3 if seal == "off" else 2
    # A client that is moving between gateways can get a broadcast on each connection.
    if began["kind"] == "broadcast":
        counts.subtract(run["process"] for run in runs if began["time"] < run["connection"] + 2)
    if max(counts.values(), default=0) > allowed:
        yield "handled too often"
    if not all(run["intact"] for run in runs):
        yield "damaged"
    if seal != "off" and not all(run["encrypted"] for run in runs):
        yield "sent in plaintext"
    for end in events["succeeded"]:
        if not end["correct"]:
            yield "wrong reply"
        if not runs and began["kind"] not in ("send", "broadcast"):
            yield "succeeded without a handler"
    for end in events["failed"]:
        if runs and end["delivered"] == "no":
            yield "handled, but reported as not delivered"
        if runs and end["retryable"] and began["kind"] != "repeatable":
            yield "handled, but reported as retryable"
        # A delivered call reaches its handler, unless the receiver or its gateway is interrupted first, or the call
        # arrives just before its deadline. The long timeout outlasts every fault.
        may_have_expired = end["reason"] == "timeout" and began["timeout"] < 30
        if not runs and end["delivered"] == "yes" and not may_have_expired and not overlaps(
                events, faults, "kill_agent", "pause_agent", "kill_gateway", "pause_gateway"):
            yield "reported as delivered, but not handled"


def main(ledger, seal):
    calls, faults = collections.defaultdict(lambda: collections.defaultdict(list)), []
    with open(ledger) as lines:
        for row in map(json.loads, lines):
            (faults if row["event"] == "fault" else calls[row["call"]][row["event"]]).append(row)
    broken = [(text, events) for events in calls.values() for text in violations(events, seal, faults)]
    for text, events in broken[:10]:
        print(text, json.dumps(events))
    succeeded = sum(bool(events["succeeded"]) for events in calls.values())
    print(f"{len(calls)} calls, {succeeded} succeeded, {len(broken)} violations")
    return 1 if broken or not succeeded else 0


sys.exit(main(*sys.argv[1:]))
