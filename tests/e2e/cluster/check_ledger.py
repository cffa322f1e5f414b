"""Checks the ledger of ledger.sh against the guarantees. Usage: check_ledger.py LEDGER SEAL [EXAMPLES]

1. A confirmed message is handled, unless its receiver or that receiver's gateway is killed, or it is in transit on a
   connection that breaks.
2. Unless the receiver is killed, one side is told of each loss: by an error for that delivery, by a count that covers
   it, or by a warning about loss at the time of the gap. Only posts and broadcasts may vanish unreported.
3. If all operations in the ledger are planned, no call fails, and nothing is lost, repeated or reordered. Only a
   restart of the jobs daemon may repeat an attempt.

Messages must also be intact, be encrypted if the tenant says so, and run no more often than their kind allows. The
report groups the violations by rule, kind of message and fault, and shows EXAMPLES of each group (one by default).
"""
import collections
import itertools
import json
import math
import sys
import time

from ledger import Ledger
from ledger_losses import loss_violations

KINDS = ["request", "repeatable", "send", "stream", "broadcast", "post", "job", "publish", "enqueue"]
CHUNKS = list("1234")
INTERRUPTIONS = ["kill_agent", "pause_agent", "expire_agent", "kill_gateway", "pause_gateway", "reset_clients"]


def runs_too_often(ledger, message):
    if message.kind == "job":
        return ledger.is_planned and not all(
            any("jobs" in fault.target.split() for fault in ledger.faults_between(one["time"], other["time"]))
            for one, other in itertools.pairwise(message.runs))
    if message.is_for_all:
        # A broadcast is for each process, and a record is for each name.
        receivers = [ledger.processes[run["process"]] for run in message.runs]
        return len({process.agent if message.is_record else process for process in receivers}) < len(receivers)
    return len(message.runs) > (2 if message.kind == "repeatable" and not ledger.is_planned else 1)


def has_right_replies(message):
    replies = message.end.get("replies", [])
    if message.kind == "stream":
        return replies == (CHUNKS if message.outcome == "succeeded" else CHUNKS[:len(replies)])
    return set(replies) <= {message.id} and message.result.get("reply", message.id) == message.id


def failure_violations(ledger, message):
    error = message.end
    if message.runs and error["delivered"] == "no":
        yield "handled, but reported as not delivered"
    if message.runs and error["retryable"] and message.kind != "repeatable":
        yield "handled, but reported as retryable"
    # A delivered call reaches its handler, unless the receiver or its connection is interrupted first, the caller gives
    # up while it is in a backlog, or it arrives just before its deadline. The long timeout outlasts every fault.
    was_given_up = (error["reason"] == "timeout" and message.timeout < 30 or
                    error["reason"] == "lost contact" and message.addressee)
    if not message.runs and error["delivered"] == "yes" and message.kind != "job" and not was_given_up and \
            not ledger.faults_between(message.began, message.ended, *INTERRUPTIONS):
        yield "reported as delivered, but not handled"
    has_receiver = any(process.serves_throughout(message) for process in ledger.receivers(message))
    if ledger.is_planned and has_receiver and message.kind not in ("post", "broadcast"):
        yield "failed in planned operations"


def message_violations(ledger, message, seal):
    if runs_too_often(ledger, message):
        yield "handled too often"
    if not all(run["intact"] for run in message.runs):
        yield "damaged"
    must_be_encrypted = seal == "required" or seal == "offered" and message.kind != "post"
    if must_be_encrypted and not all(run["encrypted"] for run in message.runs):
        yield "sent in plaintext"
    if not has_right_replies(message):
        yield "wrong reply"
    if not message.end and message.sender.killed == math.inf:
        yield "never ended"
    if message.outcome == "failed":
        yield from failure_violations(ledger, message)
    if "reason" in message.result:  # No handler fails, and the faults cannot use up a job's attempts.
        yield "stored, but without a result"
    elif message.outcome == "succeeded" and not message.runs and \
            message.kind in ("request", "repeatable", "stream", "job"):
        yield "confirmed, but not handled"
    for id, error in message.end.get("failed", {}).items():
        if error["delivered"] == "no" and any(ledger.processes[run["process"]].id == id for run in message.runs):
            yield "handled, but reported as not delivered"


def order_violations(ledger):
    """A gateway may still deliver the records that a client has reported as failed when it lost its connection."""
    for receiver in ledger.processes.values():
        for publisher, feed in receiver.feeds.items():
            newest = -1
            for message, _ in feed:
                was_given_up = publisher.is_client and (message.outcome == "failed" or message.end.get("count"))
                if message.position < newest and (ledger.is_planned or not was_given_up):
                    yield "out of order", message, [receiver]
                newest = max(newest, message.position)


def violations(ledger, seal):
    """Returns the violated rule, the message and the receivers concerned, for each violation."""
    found = [(rule, message, []) for message in ledger.messages.values()
             for rule in message_violations(ledger, message, seal)]
    return sorted([*found, *loss_violations(ledger), *order_violations(ledger)], key=lambda one: one[1].position)


def clock(seconds):
    return time.strftime("%T", time.gmtime(seconds)) + f".{int(seconds % 1 * 1000):03}"


def print_history(ledger, message, receivers):
    print(f"  {message.id} to {message.to}", *(f"[{process.name} {process.id}]" for process in receivers))
    rows = [row for row in (message.end, message.result, *message.runs) if row]
    first, last = message.began - 5, max([message.began, *(row["time"] for row in rows)]) + 5
    rows += [row for process in {message.sender, *receivers} for row in process.warnings if first < row["time"] < last]
    lines = [(message.began, f"{message.sender.name} began")]
    for row in rows:
        details = {key: value for key, value in row.items() if key not in ("event", "process", "time", "call")}
        lines.append((row["time"], f"{row['process']} {row['event']} {json.dumps(details)}"))
    for fault in ledger.faults_between(first, last):
        lines.append((fault.began, f"FAULT {fault.name} {fault.target}, for {fault.ended - fault.began:.1f} s"))
    for seconds, text in sorted(lines):
        print(f"    {clock(seconds)} {text}")


def print_violations(ledger, found, examples):
    groups = collections.defaultdict(list)
    for rule, message, receivers in found:
        faults = ledger.faults_between(0, message.end.get("time", message.began))
        when = f"after {faults[-1].name} at {clock(faults[-1].began)}" if faults else "before the first fault"
        groups[f"{rule}: {message.kind}, {when}"].append((message, receivers))
    for title, members in groups.items():
        print(f"VIOLATION {title} ({len(members)} times)")
        for message, receivers in members[:examples]:
            print_history(ledger, message, receivers)


def untested_kinds(ledger, seal):
    tested = {message.kind for message in ledger.messages.values()
              if message.runs and message.outcome in ("succeeded", "flushed")}
    return [kind for kind in KINDS if kind not in tested and (kind != "job" or seal != "off")]


def main(path, seal, examples=1):
    with open(path) as lines:
        ledger = Ledger(map(json.loads, lines))
    found, untested = violations(ledger, seal), untested_kinds(ledger, seal)
    print_violations(ledger, found, int(examples))
    if untested:
        print("No message of these kinds has succeeded:", *untested)
    failed = sum(message.outcome == "failed" for message in ledger.messages.values())
    print(f"{len(ledger.faults)} faults, {len(ledger.messages)} messages, {failed} failed, {len(found)} violations")
    return 1 if found or untested else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
