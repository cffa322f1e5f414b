"""Finds the records and one-way messages of a ledger that were not handled, and judges whether anyone was told."""
import collections
import math

RECEIVER_WARNING = "may have been lost"
PUBLISHER_WARNING = "may have missed subscribers"
WARNING_DELAY_S = 6  # The library combines the warnings of 5 s.
MAX_DISTANCE_S = 30  # No event explains the loss of a message that is further away in time.
TRANSIT_S = 2  # After this time, a message that a gateway has confirmed must be at its client.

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


def gap_around(message, receiver):
    """Returns the period around the message in which the receiver got no records from the message's sender."""
    def is_earlier(other):
        return other.position < message.position if message.is_record else other.ended < message.began

    def is_later(other):
        return other.position > message.position if message.is_for_all else other.began > message.ended

    feed = receiver.feeds[message.sender]
    first = max((other.began for other, _ in feed if is_earlier(other)), default=-math.inf)
    last = min((handled for other, handled in feed if is_later(other)), default=math.inf)
    return max(first, message.began - MAX_DISTANCE_S), min(last, message.ended + MAX_DISTANCE_S)


def died_with_receiver(loss):
    return any(receiver.killed <= gap_around(loss.message, receiver)[1] for receiver in loss.receivers)


def warning_times(process, text, first, last):
    return [row["time"] for row in process.warnings
            if text in row["text"] and first <= row["time"] <= last + WARNING_DELAY_S]


def receiver_was_told(ledger, loss, receiver):
    """A direct agent has what it has confirmed, and a reset destroys only what is in transit to a client."""
    if loss.is_confirmed and not receiver.is_client:
        return False
    resets = [fault.began for fault in ledger.faults
              if receiver.is_client and fault.name == "reset_clients" and fault.began > loss.message.ended + TRANSIT_S]
    return any(time < min(resets, default=math.inf)
               for time in warning_times(receiver, RECEIVER_WARNING, *gap_around(loss.message, receiver)))


def publisher_was_told(ledger, loss):
    message = loss.message
    if loss.is_confirmed:
        return False
    if message.kind == "enqueue":
        return bool(warning_times(message.sender, PUBLISHER_WARNING, message.began, message.ended))
    failed = set(message.end["failed"])
    stand_ins = failed - {process.id for process in ledger.processes.values()}
    return bool(message.end["silent_routers"]) or any(
        receiver.id in failed or receiver.is_client and stand_ins for receiver in loss.receivers)


def is_explained(ledger, loss):
    return died_with_receiver(loss) or publisher_was_told(ledger, loss) or any(
        receiver_was_told(ledger, loss, receiver) for receiver in loss.receivers)


def is_counted(losses):
    """A client that has lost its connection does not know the subscribers, and counts each record once."""
    message = losses[0].message
    missing = {loss.message for loss in losses} if message.sender.is_client else losses
    return len(missing) <= message.end.get("count", 0)


def loss_violations(ledger):
    """Yields the violated rule, the message and its receivers."""
    singles = [[message] for message in ledger.messages.values()
               if message.kind in ("send", "publish") and message.outcome == "succeeded"]
    for messages in singles + ledger.flushes:
        losses = [loss for message in messages for loss in losses_of(ledger, message)]
        if ledger.is_planned:
            yield from (("lost in planned operations", loss.message, loss.receivers) for loss in losses)
            continue
        losses = [loss for loss in losses if not is_explained(ledger, loss)]
        if losses and not is_counted(losses):
            for loss in losses:
                rule = "confirmed, but not handled" if loss.is_confirmed else "lost, and nobody was told"
                yield rule, loss.message, loss.receivers
