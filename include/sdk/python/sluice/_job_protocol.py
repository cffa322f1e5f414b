"""The client's side of the manual's jobs protocol, without I/O. All SDKs are tested against the tables
tests/golden/gateway/job_*.tsv."""

from __future__ import annotations

import dataclasses
import math
import os
import time
import urllib.parse
from typing import Any

from ._arguments import check_destination
from ._calls import Call, Received
from ._message import Error, Message, encode, has_parts
from ._options import Attached, checked_priority, checked_type, handling
from ._trace_context import TraceContext

DAEMON = "@sluice/jobs"
_DAEMON_SERVICE = "sluice/jobs/daemon"
_WAIT_S = _LONGEST_POLL_S = 20
_MISSING_S = 2  # One call waits this long for a daemon to register.
_GRACE_S = 2    # This is for the answer to a poll that has used all the time.
_LIMIT, _RESEND, _STORE_FAILING = 429, 503, 507
_REASON_OF_CODE = {400: "invalid", 403: "denied", 413: "too large", 422: "invalid", _LIMIT: "busy", _RESEND: "busy",
                   _STORE_FAILING: "busy"}
_OUTAGES = "unreachable", "refused", "busy", "timeout", "lost contact", "restarted", "closed"
_REASONS = {"1": "invalid", "2": "unreachable", "3": "refused", "4": "busy", "6": "timeout", "7": "lost contact",
            "8": "restarted", "9": "too large", "10": "cancelled", "11": "denied", "12": "closed"}
_OPEN = "waiting", "running"


@dataclasses.dataclass(frozen=True)
class JobStatus:
    """`state` is "waiting", "running", "done", "failed" or "cancelled". `due` is when a waiting job may run, and `ends`
    when an open job fails, both as in time.time(). `error` is the last failure. Only status() and Agent.jobs()
    return the `key`, the payload's `size`, the time when the job was `submitted`, and the `obstacle` for which it
    waits. `user` is the user for whom the job was submitted, as SERVICE/NAME."""

    id: str
    state: str
    to: str
    attempt: int
    due: float | None
    ends: float | None
    error: Error | None
    key: str | None = None
    size: int | None = None
    submitted: float | None = None
    obstacle: str | None = None
    user: str | None = None


@dataclasses.dataclass
class Answer:
    """A reply of the daemon."""

    fields: dict[str, str]
    data: bytes = b""

    def status(self) -> JobStatus:
        fields, error = self.fields, None
        if fields.get("reason", "0") != "0":
            delivered = {"0": "no", "1": "yes"}.get(fields.get("delivered", "0"), "unknown")
            error = Error(fields.get("error", ""), _REASONS.get(fields["reason"], "system"), delivered,
                          code=int(fields.get("code", 0)))
        due, ends, submitted = (float(fields.get(name, 0)) or None for name in ("due", "ends", "submitted"))
        return JobStatus(fields["id"], fields["state"], fields.get("to", ""), int(fields.get("attempt", 0)), due, ends,
                         error, fields.get("key"), int(fields["size"]) if "size" in fields else None, submitted,
                         fields.get("obstacle"), fields.get("user"))

    def listed(self) -> list[JobStatus]:
        return [Answer(dict(urllib.parse.parse_qsl(line.decode()))).status() for line in self.data.splitlines()]

    def message(self) -> Message:
        call = Call(0, 0, {"from": self.fields.get("from", ""), "type": int(self.fields.get("type", 0))}, 0)
        return Message(Received(None, call, 0, memoryview(self.data)))

    def result(self) -> Message:
        state = self.fields["state"]
        if state == "done":
            return self.message()
        if state in _OPEN:
            raise Error(f"no result within the time limit; the job is still {state}", "timeout", "unknown", True)
        if state == "cancelled":
            raise Error("the job was cancelled", "cancelled", "unknown")
        raise self.status().error or Error("the job has failed", "refused", "unknown")

    def checkpoint(self) -> bytes | None:
        return self.data if self.fields.get("found") == "1" else None


class Operation:
    """Decides what to send and when to give up. `attempt` is the message whose checkpoint is loaded or saved."""

    def __init__(self, op: str, fields: dict[str, Any], data: bytes = b"", timeout: float | None = None,
                 wait: float | None = None, attempt: Message | None = None) -> None:
        if not (wait or 0) >= 0 or math.isnan(timeout or 0):
            raise Error("'timeout' must be a number, and 'wait' a number that is not negative")
        self.op, self.fields, self.data, self._attempt = op, fields, data, attempt
        self.context: TraceContext | None = None
        self.attached: Attached | None = None
        given = {name: value for name, value in fields.items() if value is not None}
        self._has_random_key = op == "submit" and "key" not in given
        if self._has_random_key:
            given["key"] = os.urandom(16).hex()
        self._line = urllib.parse.urlencode({"op": op, **given}, safe="/")
        self._is_persistent = op in ("result", "load", "save", "retry_delay")
        now = time.monotonic()
        self._deadline = math.inf if timeout is None else now + timeout
        self._resend_until = self._deadline if self._is_persistent else min(self._deadline, now + (wait or _WAIT_S))
        self._pause = 0.025
        self._may_have_arrived = False

    def next_call(self) -> tuple[bytes, float | None, float]:
        """Returns the payload, the timeout and the option `wait` of a request to the daemon."""
        now = time.monotonic()
        line, left = self._line, max(0.0, self._deadline - now)
        if self.op == "result":
            line, left = f"{line}&wait={min(left, _LONGEST_POLL_S):.3f}", left + _GRACE_S
        wait = max(0.001, min(_MISSING_S, self._resend_until - now))
        return f"{line}\n".encode() + self.data, None if left == math.inf else left, wait

    def answer_in(self, reply: Message) -> Answer | None:
        """Returns None if the job has no result yet and there is time to ask again."""
        caller = reply.caller
        # Only a worker that cannot encrypt gets its attempts and checkpoints in plaintext.
        is_plaintext = self._attempt is not None and self._attempt.caller is None
        if not (caller.service == _DAEMON_SERVICE if caller else is_plaintext):
            raise Error("an agent other than sluice-jobs has answered for 'sluice/jobs'; enable jobs for this tenant, "
                        "which reserves that name", "denied", "unknown")
        line, _, data = bytes(reply).partition(b"\n")
        pairs = line.split(b"&") if line else []
        # Each field needs an equals sign and a name of its own.
        if len({pair.partition(b"=")[0] for pair in pairs if b"=" in pair}) != len(pairs):
            raise Error("the reply of sluice-jobs is malformed", "system", "unknown")
        fields = dict(urllib.parse.parse_qsl(line.decode()))
        asks_again = self.op == "result" and fields["state"] in _OPEN and time.monotonic() < self._deadline
        return None if asks_again else Answer(fields, data)

    def pause_after(self, error: Error) -> float:
        """Returns the seconds before the next call, or raises the error that ends the operation."""
        code, left = error.code, self._resend_until - time.monotonic()
        is_down = code in (_RESEND, _STORE_FAILING) if code else error.reason in _OUTAGES
        self._may_have_arrived |= (is_down or not code) and error.delivered != "no"
        delivered = "unknown" if self._may_have_arrived else "no"
        if is_down and self._attempt is not None and self._attempt.cancelled:
            raise Error("this attempt has ended", "cancelled", delivered) from None
        self._pause = min(2 * self._pause, 1)
        # Too many calls wait for results. The call at the deadline does not wait, so it is accepted.
        if self.op == "result" and code == _LIMIT and left > 0:
            return min(self._pause, left)
        # The last call needs some time too, or its timeout would hide the cause.
        if is_down and (self._is_persistent or code != _STORE_FAILING) and left > 0.2:
            return min(self._pause, left / 2)
        text = str(error)
        if error.reason == "unreachable":
            text = ("sluice-jobs is unreachable; check `sluice status` on a router, or enable jobs for this tenant "
                    f"with `sluice setup --jobs` ({text})")
        retryable = (is_down or code == _LIMIT) and not (self._has_random_key and self._may_have_arrived)
        raise Error(text, _REASON_OF_CODE.get(code, error.reason), delivered, retryable, code) from None


def whole_bytes(payload: Any, what: str, max_mib: int) -> bytes:
    if has_parts(payload):
        raise Error(f"{what} cannot be streamed in chunks")
    data = bytes(encode(payload))
    if len(data) > max_mib << 20:
        raise Error(f"{what} can be at most {max_mib} MiB long", "too large")
    return data


def retry_delay_text(seconds: float) -> str:
    if not isinstance(seconds, (int, float)) or not 0 <= seconds <= 30 * 86400:
        raise Error("the retry delay must be a number of seconds from 0 to 2592000 (30 days)")
    return f"{seconds:.3f}"


def _conversation_key(conversation: Any) -> int:
    """Computes sluice_conversation(), which a client of a gateway does not have."""
    if isinstance(conversation, int):
        return int(conversation)
    mask, fnv = (1 << 64) - 1, 0xcbf29ce484222325
    for byte in str(conversation).encode():
        fnv = (fnv ^ byte) * 0x100000001b3 & mask
    mixed = (fnv ^ fnv >> 33) * 0xff51afd7ed558ccd & mask
    mixed = (mixed ^ mixed >> 33) * 0xc4ceb9fe1a85ec53 & mask
    return (fnv * 0x9e3779b97f4a7c15 & 0xffffffff00000000 | mixed >> 32 | 1) * 0xf1de83e19937733d & mask


def submission(to: str, payload: Any, timeout: float | None, wait: float | None, key: str | None, attempts: int | None,
               priority: int | None, kind: int, conversation: Any, **durations: float | None) -> Operation:
    check_destination(to, conversation)
    if priority is None and (work := handling.get()) is not None and work.message is not None:
        priority = work.message.priority
    try:
        seconds = {name: f"{float(value):.3f}" for name, value in durations.items() if value is not None}
    except (TypeError, ValueError):
        raise Error("the options 'delay', 'attempt_timeout' and 'lifetime' must be numbers of seconds") from None
    fields = {"to": to, "key": key, "attempts": attempts, "priority": checked_priority(priority), **seconds,
              "type": checked_type(kind) or None,
              "conversation": None if conversation is None else _conversation_key(conversation) or None}
    return Operation("submit", fields, whole_bytes(payload, "the payload of a job", 15), timeout, wait)
