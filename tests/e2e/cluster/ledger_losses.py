"""Finds the messages of a ledger that were not handled. A fault must explain each loss, and someone must be told."""
import collections
import math
import re

from ledger_failures import may_fail
from ledger_faults import Harm

RECEIVER_WARNING = "may have been lost"
OWN_RECORDS_WARNING = "queued records may have been lost"
PUBLISHER_WARNING = re.compile(r"may have missed subscribers[^:;]*: (\d+)")
WARNING_DELAY_S = 6  # The library combines the warnings of 5 s.
TRANSIT_S = 2  # After this time, a confirmed message must be at its client, and an idle handler must have started it.

# One of the `receivers` should have handled the message. `is_confirmed` means that one has acknowledged it.
Loss = collections.namedtuple("Loss", "message receivers is_confirmed")


def losses_of(ledger, message):
    receivers = ledger.receivers(message)
    confirmed = [process for process in receivers if process.id in message.end.get("agents", ())]
    if not message.is_for_all:
        if not message.runs:
            yield Loss(message, confirmed or receivers, message.kind == "send" or bool(message.end.get("agents")))
        return
    for agent in sorted({process.agent for process in receivers}):
        processes = [process for process in receivers if process.agent == agent]
        is_confirmed = any(process in confirmed for process in processes)
        is_due = is_confirmed or any(process.serves_throughout(message) for process in processes)
        if is_due and not any(map(message.ran_at, processes)):
            yield Loss(message, processes, is_confirmed)


def is_behind(other, message):
    if other.is_record and message.is_record and other.sender is message.sender:
        return other.position > message.position
    return other.began > message.ended


def overtaken_at(message, receiver):
    """Returns when the receiver's handler began a message that must have been behind this one."""
    return next((run.began for run in receiver.runs[message.handler] if is_behind(run.message, message)), math.inf)


def was_waiting(ledger, message, receiver, time, delays=()):
    """Whether the message may still have been waiting for the receiver, given its faults and these other delays."""
    stalls = [(fault.began, fault.recovered) for fault in ledger.faults_on([receiver], message.began, time, Harm.STALLS)
              if fault.began < time]
    due = message.ended
    for first, last in sorted([*stalls, *delays]):
        if first <= due + TRANSIT_S:
            due = max(due, last)
    return time <= min(due + TRANSIT_S, overtaken_at(message, receiver))


def died_with_receiver(ledger, message, receiver):
    """Only the default handler has a backlog."""
    return receiver.killed < math.inf and was_waiting(
        ledger, message, receiver, receiver.killed,
        [] if message.handler else [(run.began, run.ended) for run in receiver.runs[None]])


def was_warned(receiver, first, last):
    return any(RECEIVER_WARNING in row["text"].replace(OWN_RECORDS_WARNING, "") and
               first <= row["time"] <= last + WARNING_DELAY_S for row in receiver.warnings)


def broke_with_connection(ledger, message, receiver):
    """A client has a copy of its backlog, so a broken connection destroys only what is in transit."""
    return any(message.began <= fault.ended + TRANSIT_S and was_waiting(ledger, message, receiver, fault.began) and
               was_warned(receiver, fault.began, fault.recovered)
               for fault in ledger.faults_on([receiver], message.began, math.inf, Harm.DISCONNECTS))


def fell_into_gap(ledger, record, receiver):
    """A fault has interrupted the subscriptions, and the warning came no later than their return."""
    before = max((run.message.began for run in receiver.feeds[record.sender] if is_behind(record, run.message)),
                 default=-math.inf)
    return any(was_warned(receiver, max(fault.began, before), min(fault.recovered, overtaken_at(record, receiver)))
               for fault in ledger.faults_on([receiver], record.began, record.ended, Harm.STALLS | Harm.SILENCES))


def is_explained_at_receiver(ledger, loss):
    return any(died_with_receiver(ledger, loss.message, receiver) or
               broke_with_connection(ledger, loss.message, receiver) or
               not loss.is_confirmed and fell_into_gap(ledger, loss.message, receiver) for receiver in loss.receivers)


def may_be_unknown(ledger, record, subscriber):
    """Whether a silent router can have hidden the subscriber. A publisher remembers those that it has reached."""
    if ledger.faults_during(record, [subscriber], Harm.STALLS):
        return True
    if not ledger.faults_during(record, [subscriber], Harm.SILENCES):
        return False
    reached = max((run.message.began for run in subscriber.feeds[record.sender]
                   if run.message.to == record.to and is_behind(record, run.message)), default=None)
    if reached is None:
        return True
    # A client leaves that knowledge at its gateway when it moves.
    return record.sender.is_client and bool(ledger.faults_on([record.sender], reached, record.ended) or
                                            record.sender.has_stand_in(reached, record.ended))


class Reports:
    """What the publishers were told. A report excuses no more losses than it counts."""

    def __init__(self, ledger):
        self._ledger = ledger
        self._known_ids = {process.id for process in ledger.processes.values()}
        self._excused = collections.defaultdict(set)  # By report: the losses that it has been used for.

    def excuse(self, loss):
        record = loss.message
        if loss.is_confirmed:
            return False
        if any(may_be_unknown(self._ledger, record, receiver) for receiver in loss.receivers):
            if record.end.get("silent_routers") or record.kind == "enqueue" and self._use_warning(record):
                return True
        return any(self._use_failure(record, receiver) for receiver in loss.receivers
                   if may_fail(self._ledger, record, receiver))

    def _use(self, report, count, loss):
        excused = self._excused[report]
        if len(excused) < count:
            excused.add(loss)
        return loss in excused

    def _use_warning(self, record):
        return any(self._use(id(row), int(found[1]), record) for row in record.sender.warnings
                   if record.began <= row["time"] <= record.ended + WARNING_DELAY_S
                   for found in PUBLISHER_WARNING.finditer(row["text"]))

    def _use_failure(self, record, receiver):
        if record.kind == "enqueue":
            # A client that has lost its connection does not know the subscribers, and counts each record once.
            is_blind = self._ledger.faults_during(record, [], Harm.STALLS | Harm.SILENCES) and record.sender.is_client
            return self._use(id(record.end), record.end["count"], record if is_blind else (record, receiver))
        stand_ins = set(record.end["failed"]) - self._known_ids
        return receiver.id in record.end["failed"] or receiver.is_client and self._use(record, len(stand_ins), receiver)


def loss_violations(ledger):
    """Yields the violated rule, the message and its receivers."""
    reports = Reports(ledger)
    for message in ledger.messages.values():
        if message.kind not in ("send", "publish", "enqueue") or message.outcome not in ("succeeded", "flushed"):
            continue
        for loss in losses_of(ledger, message):
            if ledger.is_planned:
                yield "lost in planned operations", message, loss.receivers
            elif not is_explained_at_receiver(ledger, loss) and not reports.excuse(loss):
                rule = "confirmed, but not handled" if loss.is_confirmed else "lost without both a fault and a report"
                yield rule, message, loss.receivers
