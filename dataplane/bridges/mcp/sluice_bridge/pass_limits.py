"""Reads what the bridge's own pass allows. The claims of a pass are the message Claims of agent.proto."""

import base64
import dataclasses
from collections.abc import Iterator

DEFAULT_INSTANCES = 1000
OFFER_FIELD, INSTANCES_FIELD = 5, 9


@dataclasses.dataclass
class PassLimits:
    instances: int = DEFAULT_INSTANCES
    offers: set[str] = dataclasses.field(default_factory=set)


def _varint(data: Iterator[int]) -> int:
    value = 0
    for index, byte in enumerate(data):
        value |= (byte & 0x7f) << 7 * index
        if byte < 0x80:
            break
    return value


def limits_of(pass_: str) -> PassLimits:
    """Returns the defaults for a damaged pass, which the library reports when it registers."""
    limits = PassLimits()
    try:
        data = iter(base64.urlsafe_b64decode(pass_.split(".")[1] + "=="))
    except (IndexError, ValueError):
        return limits
    while tag := _varint(data):
        field, wire_type = divmod(tag, 8)
        number = {1: 8, 5: 4}.get(wire_type) or _varint(data)  # This is a length, unless the wire type is 0.
        content = bytes(byte for _, byte in zip(range(number if wire_type else 0), data))
        if field == INSTANCES_FIELD:
            limits.instances = number
        elif field == OFFER_FIELD:
            limits.offers.add(content.decode(errors="replace"))
    return limits
