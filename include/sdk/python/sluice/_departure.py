"""The states in which a client leaves a connection. The manual's gateway protocol page specifies them."""

from __future__ import annotations

import enum
from typing import NamedTuple


class State(enum.IntEnum):
    SERVING = enum.auto()
    RETIRING = enum.auto()      # The capabilities are withdrawn.
    HANDING_OVER = enum.auto()  # The gateway winds the connection up.
    DRAINING = enum.auto()      # The client does that, because no handover is possible.
    RELEASED = enum.auto()      # Senders wait until the name is connected again.
    CLOSING = enum.auto()       # The last records are flushed.
    CLOSED = enum.auto()


class Situation(NamedTuple):
    """The successor is the connection that serves in place of this one."""

    is_successor_subscribing: bool
    can_hand_over: bool  # There is a successor, and both gateways support handovers.
    is_confirmed: bool   # The gateway has completed the handover or the drain.
    is_idle: bool
    awaits_name: bool    # This connection has the agent's name, and its successor is a stand-in.


def next_state(state: State, now: Situation) -> State:
    """Call this only once the client has decided to leave the connection."""
    if state is State.SERVING:
        return State.RETIRING
    if state is State.RETIRING and not now.is_successor_subscribing:
        return State.HANDING_OVER if now.can_hand_over else State.DRAINING if now.is_idle else state
    if state is State.HANDING_OVER and now.is_confirmed and now.is_idle:
        return State.RELEASED
    if state is State.DRAINING and now.is_confirmed and now.is_idle:
        return State.CLOSING
    if state is State.RELEASED and not now.awaits_name:
        return State.CLOSING
    if state is State.CLOSING and now.is_idle:
        return State.CLOSED
    return state
