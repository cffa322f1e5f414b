"""Tells a server who calls, for which user, in which trace and with which metadata: in `_meta`, and by HTTP also in
headers. It also decides which callers count as the same."""

import dataclasses
from typing import NamedTuple, TypeAlias

import sluice
from sluice.bridging import trace_headers
from sluice_bridge_common import callers

from .messages import Json, Message

KEY = "sluice/caller"

Principal: TypeAlias = tuple[int | str | None, ...]
Party: TypeAlias = tuple[str, Principal | None]


def principal_of(message: sluice.Message) -> Principal | None:
    """Returns the verified identity that owns a session or a question, or None for a plaintext call. It omits the
    agent's name and pass, which may change between two requests."""
    caller = message.caller
    return None if caller is None else (caller.tenant, caller.service, caller.user, callers.delegated_user(message))


class Origin(NamedTuple):
    """Where a request comes from."""

    sender: str
    identity: Json  # This patch of `_meta` names the caller. It is empty for a plaintext call.
    principal: Principal | None

    @property
    def party(self) -> Party:
        """Tells agents apart, and also the users for whom one agent acts."""
        return self.sender, self.principal

    @staticmethod
    def of(message: sluice.Message) -> "Origin":
        return Origin(message.sender, _identity_of(message), principal_of(message))


def without_claims(message: Message, place: str) -> Message:
    """Removes what its client says of the caller in "params" or "result". Of two members with one name, the message's
    value has only the last, so each object on the way is written anew."""
    members = message.get(place)
    patch: Json = {name: {key: None for key in meta if callers.bare(key) == "sluicecaller"}
                   for name, meta in (members.items() if isinstance(members, dict) else ())
                   if isinstance(meta, dict) and callers.bare(name) == "meta"}
    if place == "params" and patch in ({}, {"_meta": {}}):  # the bridge writes these two anew in any case
        return message
    return message.patched({place: patch})


def with_trace(request: Message, traceparent: str | None, tracestate: str | None) -> Message:
    """A valid context of the request itself stays. A `tracestate` beside an invalid one is of another trace."""
    if traceparent is None or trace_headers(request.get("params", "_meta", "traceparent")):
        return request
    return request.patched({"params": {"_meta": {"traceparent": traceparent, "tracestate": tracestate}}})


def with_baggage(request: Message, baggage: str) -> Message:
    """The client's own `_meta.baggage` stays unchanged, and never becomes the header."""
    if not baggage:
        return request
    if request.get("params", "_meta", "baggage") is None:
        request = request.patched({"params": {"_meta": {"baggage": baggage}}})
    return request._replace(baggage=baggage)


def _identity_of(message: sluice.Message) -> Json:
    caller = message.caller
    return {} if caller is None else {KEY: dataclasses.asdict(caller) | {"for_user": callers.delegated_user(message)}}


def headers_of(message: Message) -> dict[str, str]:
    found = message.get("params", "_meta", KEY)
    headers = {} if found is None else callers.headers_for(found["name"], found["tenant"], found.get("user"),
                                                           found.get("for_user"))
    context = trace_headers(message.get("params", "_meta", "traceparent"), message.get("params", "_meta", "tracestate"))
    return headers | context | ({"baggage": message.baggage} if message.baggage else {})
