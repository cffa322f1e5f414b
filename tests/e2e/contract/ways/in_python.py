"""What the programs with and without asyncio share: from orders to arguments, and from results to lines."""

import contextlib
import logging
import re

import sluice
from lines import TIMES, entries_in, lines_of, say

_decorators = []


class Warnings(logging.Handler):
    def emit(self, record):
        say("warning", text=record.getMessage() + (f": {record.exc_info[1]}" if record.exc_info else ""))


def arguments_of_agent(order):
    logging.getLogger("sluice").addHandler(Warnings(logging.WARNING))
    given = {"file": order.get("file"), "pass_": order.get("pass"), "routers": order.get("routers"),
             "max_waiting": int(order.get("max_waiting", 0)), "open_timeout_ms": 60_000}
    return {key: value for key, value in given.items() if value}


def options_of_call(order):
    return {**{key: int(order[key]) / 1000 for key in TIMES if key in order},
            **{key: int(order[key]) for key in ("priority", "type", "attempts") if key in order},
            **{key: order[key] for key in ("conversation", "traceparent", "tracestate", "key", "for_user")
               if key in order},
            **({"metadata": entries_in(order["metadata"])} if "metadata" in order else {}),
            **{key: True for key in ("repeatable", "eager", "detached", "trace") if key in order}}


def options_of_handler(order):
    return {**({"parallel": int(order["parallel"])} if "parallel" in order else {}),
            **({"callers": order["callers"].split(",")} if "callers" in order else {}),
            **({"tool": True} if "tool" in order else {})}


def declare(owner, order, handler):
    """Python evaluates stacked decorators from the top, and then applies them from the bottom."""
    _decorators.append(owner.serve(order.get("capability"), **options_of_handler(order)))
    while _decorators and "stacked" not in order:
        _decorators.pop()(handler)


def caller_of(message):
    who = message.caller
    return who and f"{who.name} {who.service} {who.tenant} {who.pass_id} {who.user or ''}".rstrip()


def payload_of(order):
    return iter(re.findall(r"\S+ ?", order["data"])) if "pieces" in order else order["data"]


def say_message(what, order, message):
    fields = {} if message is None else {"text": message.text, "sender": message.sender, "caller": caller_of(message),
                                         "traceparent": message.traceparent}
    say(what, id=order["id"], **fields)


def job_operation(agent, order):
    if order["op"] == "submit":
        return agent.submit(order["to"], order["data"], **options_of_call(order))
    return getattr(agent.job(order["of"]), "status" if order["op"] == "user" else order["op"])(**options_of_call(order))


def checkpoint_operation(message, order):
    if order["what"] == "retry_delay":
        return message.job.set_retry_delay(int(order["delay"]) / 1000)
    return message.job.load() if order["what"] == "load" else message.job.save(order["text"])


def fields_of(outcome):
    """Describes what one of these two operations has returned."""
    if isinstance(outcome, sluice.JobStatus):
        return {"state": outcome.state, "attempt": outcome.attempt, "to": outcome.to, "error": outcome.error,
                "due": int((outcome.due or 0) * 1000), "ends": int((outcome.ends or 0) * 1000),
                "user": outcome.user}
    if isinstance(outcome, sluice.Message):
        return {"text": outcome.text, "sender": outcome.sender}
    return {"text": outcome.decode() if isinstance(outcome, bytes) else outcome and outcome.id}


def say_error(what, order, error):
    say(what, id=order.get("id"), reason=error.reason, delivered=error.delivered, retryable=error.retryable,
        code=error.code, text=str(error))


@contextlib.contextmanager
def reported(order):
    try:
        yield (fields := {})
        say("done", id=order["id"], **fields)
    except sluice.Error as error:
        say_error("failed", order, error)


def say_cancelled(order):
    say("failed", id=order["id"], reason="cancelled")


def say_about(order, agent):
    say("done", id=order["id"], name=agent.name, agent=agent.id, registered=agent.registered)


def job_of(message):
    return (re.findall(r'"([a-z]+-tool-\d+)"', message.text) or message.text.split())[0]


def say_begun(message):
    left, user = message.time_left, message.user
    say("begun", job=job_of(message), text=message.text, sender=message.sender, capability=message.capability,
        type=message.type, priority=message.priority, wants_reply=message.wants_reply, caller=caller_of(message),
        time_left=None if left is None else int(left * 1000), traceparent=message.traceparent,
        tracestate=message.tracestate, attempt=message.job and f"{message.job.id} {message.job.attempt}",
        metadata=lines_of(message.metadata), user=user and f"{user.service}/{user.name}",
        delegated=user and user.delegated, headers=lines_of(message.headers()))
