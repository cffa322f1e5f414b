"""Judges the errors and counts of a ledger: whether they are true, and whether a fault can explain them."""
import collections

from ledger_faults import RETRY_S, Harm, Part

REROUTE_S = 3  # Callers skip a replica after a stall of 1 s, and a choice of replica is used for up to 250 ms.
LATENESS_S = 3  # A busy machine may delay a timer by this time.
BACKGROUND_S = 30  # A flush may count a delivery that has failed in the background this much earlier.
NOTICE_S = 10  # A caller gives up on an agent that is silent, or accepts nothing, within this time.
DRAIN_S = 20  # The setting drain-s of the gateways.
STICKY = ("@hash", "@range")


def queued_too_long(message, receiver):
    """A message by name waits at its receiver, whose default handler may be occupied for most of the timeout."""
    occupied_s = sum(max(min(run.ended, message.ended) - max(run.began, message.began), 0)
                     for run in receiver.runs[None])
    return message.end["reason"] == "timeout" and occupied_s > message.timeout / 2


def used_up_timeout(message):
    return message.ended - message.began >= message.timeout - 0.1


def awaited_successor(ledger, message, receiver):
    """A message by name waits while a client hands its name over, and a short timeout can expire meanwhile."""
    return (receiver.is_client and message.end["delivered"] == "no" and message.timeout < DRAIN_S and
            used_up_timeout(message) and (receiver.has_stand_in(message.began, message.ended) or
                                          bool(ledger.faults_on([receiver], message.began, message.ended, Harm.MOVES))))


def is_balanced(ledger, message):
    """Whether the message could have gone to a replica that was healthy."""
    return message.handler and message.to not in STICKY and message.kind != "broadcast" and any(
        process.serves_throughout(message) and not ledger.faults_during(message, [process], Harm.STALLS)
        for process in ledger.receivers(message))


def is_failure_explained(ledger, message):
    def faults_on(processes, harm=Harm.STALLS):
        return ledger.faults_on(processes, since, message.ended, harm)

    receivers, since = ledger.receivers(message), max(message.began, message.ended - NOTICE_S)
    if faults_on([message.sender], Harm.STALLS | Harm.SILENCES if message.is_record else Harm.STALLS):
        return True
    if message.kind == "job":
        return not ledger.is_planned and any(
            fault.touches_jobs and fault.is_felt_between(since, message.ended) for fault in ledger.faults)
    if message.is_record:  # The failure of a subscriber is part of the result.
        return False
    if message.kind == "broadcast":
        return any(ledger.is_disturbed(message, process) for process in receivers)
    if not any(process.serves_throughout(message) for process in receivers):
        return True
    if message.addressee and any(queued_too_long(message, process) or awaited_successor(ledger, message, process)
                                 for process in receivers):
        return True
    if message.runs and message.kind != "repeatable":
        return bool(faults_on(ledger.handlers(message)))
    faults = faults_on(receivers)
    if not is_balanced(ledger, message) or used_up_timeout(message):
        return bool(faults)
    # The message was committed to a faulty replica, which is possible only until callers can know of the fault.
    return message.end["delivered"] != "no" and any(
        fault.kind.part != Part.AGENT or message.began < fault.began + REROUTE_S for fault in faults)


def is_late(ledger, message):
    if message.kind in ("post", "job", "enqueue") or not message.end:
        return False
    deadline = message.began + message.timeout
    for fault in ledger.faults_on([message.sender], message.began, message.ended, Harm.SUSPENDS):
        if fault.began <= deadline + LATENESS_S:
            deadline = max(deadline, fault.ended)
    return message.ended > deadline + LATENESS_S


def unexplained(ledger, what):
    return f"{what} in planned operations" if ledger.is_planned else f"{what} without a fault that explains it"


def error_violations(ledger, message):
    error = message.end
    if message.runs and error["delivered"] == "no":
        yield "handled, but reported as not delivered"
    if message.runs and error["retryable"] and message.kind != "repeatable":
        yield "handled, but reported as retryable"
    # A delivered call reaches its handler, unless the receiver or its connection is interrupted first, the caller gives
    # up while it is in a backlog, or it arrives just before its deadline. The long timeout outlasts every fault.
    was_given_up = (error["reason"] == "timeout" and message.timeout < 30 or
                    error["reason"] == "lost contact" and message.addressee)
    if not message.runs and error["delivered"] == "yes" and message.kind != "job" and not was_given_up and all(
            fault.kind.part in (Part.ROUTER, Part.NETWORK)
            for fault in ledger.faults_during(message, ledger.receivers(message), Harm.STALLS)):
        yield "reported as delivered, but not handled"
    if not is_failure_explained(ledger, message):
        yield unexplained(ledger, "failed")


def may_fail(ledger, record, subscriber):
    """Whether the publisher may report this delivery as failed."""
    return not subscriber.serves_throughout(record) or bool(
        ledger.faults_during(record, [subscriber], Harm.STALLS) or ledger.faults_during(record, [], Harm.SILENCES))


def subscribers_around(ledger, record):
    """A publisher may still know a subscriber that has just ended."""
    return [process for process in ledger.processes.values()
            if record.is_for(process) and process.started <= record.ended and
            record.began <= min(process.killed, process.replaced) + RETRY_S]


def result_violations(ledger, record):
    """Checks the failed subscribers and the silent routers in the result of `publish`."""
    known_ids = {process.id for process in ledger.processes.values()}
    for id, error in record.end.get("failed", {}).items():
        if error["delivered"] == "no" and any(process.id == id for process in ledger.handlers(record)):
            yield "handled, but reported as not delivered"
        named = [process for process in subscribers_around(ledger, record)
                 if process.id == id or process.is_client and id not in known_ids]
        if not any(may_fail(ledger, record, process) for process in named):
            yield unexplained(ledger, "failed")
    for router in record.end.get("silent_routers", ()):
        if not ledger.faults_during(record, [], Harm.SILENCES | Harm.STALLS) and not any(
                fault.silences(router) and fault.is_felt_between(record.began, record.ended)
                for fault in ledger.faults):
            yield unexplained(ledger, "a router was silent")


def count_violations(ledger):
    """Each delivery that a flush counts must be one that may have failed, and none is counted twice."""
    at_risk = collections.defaultdict(collections.deque)  # By publisher: when each such delivery has ended.
    records = sorted((one for one in ledger.messages.values() if one.is_record and one.end), key=lambda one: one.ended)
    last_of_flush = {flush[-1]: flush for flush in ledger.flushes}
    for record in records:
        deliveries = at_risk[record.sender]
        risks = sum(may_fail(ledger, record, process) for process in subscribers_around(ledger, record))
        deliveries.extend([record.ended] * (risks if record.is_for_all else min(risks, 1)))
        if record not in last_of_flush:
            continue
        while deliveries and deliveries[0] < last_of_flush[record][0].began - BACKGROUND_S:
            deliveries.popleft()
        if record.end["count"] > len(deliveries):
            yield unexplained(ledger, "counted as failed"), record, []
        for _ in range(min(record.end["count"], len(deliveries))):
            deliveries.popleft()
