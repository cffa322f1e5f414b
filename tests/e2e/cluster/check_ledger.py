"""Checks the ledger of ledger.sh against the guarantees. Usage: check_ledger.py LEDGER SEAL [EXAMPLES]

1. A confirmed message is handled, unless it is still waiting when its receiver is killed, or it is in transit on a
   connection that breaks.
2. A call fails, or a record is lost, only if a fault can harm its sender or that receiver at that time
   (ledger_faults.py).
3. Unless the receiver is killed, one side is told of each loss: by an error for that delivery, by a count that covers
   it, or by a warning about loss at the time of the gap. Only posts and broadcasts may vanish unreported.
4. If all operations in the ledger are planned, no call fails, and nothing is lost, repeated or reordered. Only a
   restart of the jobs daemon may repeat an attempt.
5. A call, record or registration whose path avoids the faulty part neither fails nor slows down
   (ledger_bystanders.py).
6. If a part is degraded, the routers name that part, and no healthy one (ledger_diagnoses.py).

Messages must also be intact, be encrypted if the tenant says so, reach only their addressees, end by their deadlines,
and run no more often than their kind allows. The report groups the violations by rule, kind of message and fault, and
shows EXAMPLES of each group (one by default).
"""
import collections
import itertools
import json
import math
import sys
import time

from ledger import Ledger
from ledger_bystanders import bystander_violations, probe_summary, untested_probes
from ledger_diagnoses import diagnosis_violations
from ledger_failures import count_violations, error_violations, is_late, result_violations, unexplained
from ledger_faults import Harm
from ledger_losses import TRANSIT_S, loss_violations

KINDS = ["request", "repeatable", "eager", "send", "stream", "broadcast", "post", "job", "publish", "enqueue"]


def runs_too_often(ledger, message):
    if message.kind == "job":
        return ledger.is_planned and not all(
            any("jobs" in fault.target.split() for fault in ledger.faults_between(one["time"], other["time"]))
            for one, other in itertools.pairwise(message.runs))
    if message.is_for_all:
        # A broadcast is for each process, and a record is for each name.
        receivers = ledger.handlers(message)
        return len({process.agent if message.is_record else process for process in receivers}) < len(receivers)
    if len(message.runs) < 2:
        return False
    allowed = 1
    if message.kind == "repeatable" and ledger.faults_during(message, ledger.handlers(message), Harm.STALLS):
        allowed += 1
    if message.kind == "repeatable" and not any(run["encrypted"] for run in message.runs):
        allowed += 1  # One link duplicates datagrams.
    return len(message.runs) > allowed


def has_right_replies(message):
    replies = message.end.get("replies", [])
    if message.kind == "stream":
        chunks = [str(number + 1) for number in range(message.chunks)]
        return replies == (chunks if message.outcome == "succeeded" else chunks[:len(replies)])
    return set(replies) <= {message.id} and message.result.get("reply", message.id) == message.id


def broadcast_violations(ledger, message):
    """Only a replica that has never responded may be missing without an error, and replies are retransmitted."""
    handlers, replies = ledger.handlers(message), len(message.end.get("replies", ()))
    if replies > len(handlers):
        yield "wrong reply"
    if replies < sum(not ledger.is_disturbed(message, process) for process in handlers):
        yield "a reply is missing without an error"
    if not ledger.is_planned or any(abs(time - message.began) < TRANSIT_S for time in ledger.overflows):
        return
    if any(process.serves_throughout(message) and process not in handlers and
           not ledger.is_disturbed(message, process) for process in ledger.receivers(message)):
        yield unexplained(ledger, "lost")


def may_handle(ledger, message, process):
    if process.is_client and process is message.sender and message.to.startswith("@") and \
            any(begin <= message.began <= end for begin, end in ledger.old_gateway_spans):
        return True
    if message.is_record and not process.id:  # It was killed before it could record its topics.
        return True
    return message.is_for(process)


def message_violations(ledger, message, seal):
    if runs_too_often(ledger, message):
        yield "handled too often"
    if not all(may_handle(ledger, message, ledger.processes[run["process"]]) for run in message.runs):
        yield "handled by the wrong agent"
    if not all(run["intact"] for run in message.runs):
        yield "damaged"
    must_be_encrypted = seal == "required" or seal == "offered" and message.kind != "post"
    if must_be_encrypted and not all(run["encrypted"] for run in message.runs):
        yield "sent in plaintext"
    if not has_right_replies(message):
        yield "wrong reply"
    if not message.end and message.sender.killed == math.inf:
        yield "never ended"
    if is_late(ledger, message):
        yield "ended after its deadline"
    if message.outcome == "failed":
        yield from error_violations(ledger, message)
    elif message.outcome == "succeeded" and message.kind == "broadcast":
        yield from broadcast_violations(ledger, message)
    if "reason" in message.result:  # No handler fails, and the faults cannot use up a job's attempts.
        yield "stored, but without a result"
    elif message.outcome == "succeeded" and not message.runs and \
            message.kind in ("request", "repeatable", "eager", "stream", "job"):
        yield "confirmed, but not handled"
    yield from result_violations(ledger, message)


def may_have_moved(ledger, run):
    """A record moves to another member of its group if the first one is leaving or cannot be reached."""
    record = run.message
    return not record.is_for_all and any(
        ledger.faults_on([process], record.began, run.began) or process.has_stand_in(record.began, run.began)
        for process in (record.sender, *ledger.receivers(record)))


def order_violations(ledger):
    for receiver in ledger.processes.values():
        for feed in receiver.feeds.values():
            newest = -1
            for run in feed:
                if run.message.position < newest and not may_have_moved(ledger, run):
                    yield "out of order", run.message, [receiver]
                newest = max(newest, run.message.position)


def violations(ledger, seal):
    """Returns the violated rule, the message and the receivers concerned, for each violation."""
    found = [(rule, message, []) for message in ledger.messages.values()
             for rule in message_violations(ledger, message, seal)]
    found += [*loss_violations(ledger), *count_violations(ledger), *order_violations(ledger)]
    return sorted(found, key=lambda one: one[1].position)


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
    for fault in ledger.faults_between(first - 10, last):
        lines.append((fault.began, f"FAULT {fault.name} {fault.target}, for {fault.ended - fault.began:.1f} s, "
                                   f"users: {' '.join(sorted(fault.users))}"))
    for seconds, text in sorted(lines):
        print(f"    {clock(seconds)} {text}")


def after_fault(ledger, seconds):
    faults = ledger.faults_between(0, seconds)
    if not faults:
        return "before the first fault"
    return f"after {faults[-1].name} {faults[-1].target} at {clock(faults[-1].began)}"


def print_row_violations(ledger, found, examples):
    groups = collections.defaultdict(list)
    for rule, row in found:
        groups[f"{rule}, {after_fault(ledger, row['time'])}"].append(row)
    for title, rows in groups.items():
        print(f"VIOLATION {title} ({len(rows)} times)")
        for row in rows[:examples]:
            print(f"    {clock(row['time'])} {json.dumps({key: row[key] for key in row if key != 'time'})}")


def print_violations(ledger, found, examples):
    groups = collections.defaultdict(list)
    for rule, message, receivers in found:
        when = after_fault(ledger, message.end.get("time", message.began))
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
    found, untested = violations(ledger, seal), untested_kinds(ledger, seal) + untested_probes(ledger)
    print_violations(ledger, found, int(examples))
    rows = [*bystander_violations(ledger), *diagnosis_violations(ledger)]
    print_row_violations(ledger, rows, int(examples))
    found += rows
    if ledger.probes:
        print(probe_summary(ledger))
    if untested:
        print("No message of these kinds has succeeded:", *untested)
    failed = sum(message.outcome == "failed" for message in ledger.messages.values())
    print(f"{len(ledger.faults)} faults, {len(ledger.messages)} messages, {failed} failed, {len(found)} violations")
    return 1 if found or untested else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
