"""Reads the captures that 'sluice loadtest pcap' writes, says whom they touch, and makes other ones of them.

config/manual/protocols/wire.md has the layout of envelope and frame.
"""
import dataclasses
import pathlib
import random
import socket
import struct
import uuid
from collections.abc import Iterable, Iterator

FILE_HEADER = struct.pack("=IHHQII", 0xA1B2C3D4, 2, 4, 0, 65535, 1)
RECORD = struct.Struct("=IIII")
IP, UDP, ENVELOPE, FRAME = 14, 34, 42, 106  # where they begin with untagged IPv4
FRAME_BYTES = 56
DATA, ECHO, HEARTBEAT = 0, 7, 11
CAPABILITY, NOTIFY = 1, 8


@dataclasses.dataclass(frozen=True)
class Datagram:
    """One of the library's; see include/sdk/core/engine/transport/frame_writer.cpp."""

    kind: int
    envelope_flags: int = 0
    frame_flags: int = 0
    has_payload: bool = False


REQUEST = Datagram(1, NOTIFY, frame_flags=8, has_payload=True)
REPLY = Datagram(1, NOTIFY, frame_flags=1, has_payload=True)
ACKNOWLEDGEMENT = Datagram(2)
OFFER = Datagram(3, CAPABILITY | NOTIFY, frame_flags=8, has_payload=True)
ACCEPT = Datagram(4)

# How many of 64 calls are of each kind, and their datagrams. A caller that calls again acknowledges a reply with its
# next request, and needs one offer for 32 requests to a capability (include/sdk/core/engine/caller/slot_table.hpp).
CALLS = (
    (16, [REQUEST, REPLY]),  # by name, again
    (8, [REQUEST, REPLY, ACKNOWLEDGEMENT]),  # by name, once
    (31, [REQUEST, REPLY]),  # to a capability, within a run
    (9, [OFFER, ACCEPT, REQUEST, REPLY, ACKNOWLEDGEMENT]),  # to a capability: eight once, and one begins a run
)
PAYLOAD_BYTES = (32, 1024)
HEARTBEAT_EVERY = 1000  # datagrams: 100,000 agents beat every 10 s, and a worker forwards about 10 M a second


def read(path: pathlib.Path) -> list[bytes]:
    content = path.read_bytes()
    frames, at = [], len(FILE_HEADER)
    while at < len(content):
        start = at + RECORD.size
        at = start + RECORD.unpack_from(content, at)[2]
        frames.append(content[start:at])
    return frames


def write(path: pathlib.Path, frames: Iterable[bytes]) -> None:
    path.write_bytes(FILE_HEADER + b"".join(RECORD.pack(0, 0, len(frame), len(frame)) + frame for frame in frames))


def members(agents: pathlib.Path) -> list[bytes]:
    """Returns the ids of the agents in this file that have a capability."""
    with agents.open(encoding="utf-8") as lines:
        return [uuid.UUID(words[0]).bytes for words in map(str.split, lines) if len(words) > 3]


def touched(frames: Iterable[bytes], member_count: int, capability_count: int) -> int:
    """Returns how many different agents send or get a message. The members of a capability take turns, so all do."""
    senders: set[bytes] = set()
    receivers: set[bytes] = set()
    capabilities: set[bytes] = set()
    for frame in frames:
        ip = IP + 4 if frame[12:14] == b"\x81\x00" else IP
        length = {b"\x08\x00": 20, b"\x86\xdd": 40}.get(frame[ip - 2:ip])
        if length is None:
            continue
        envelope = frame[ip + length + 8:]
        senders.add(envelope[32:48])
        if envelope[1] in (DATA, ECHO):
            (capabilities if envelope[2] & CAPABILITY else receivers).add(envelope[16:32])
    share = len(capabilities) / capability_count
    return len(senders) + round(share * member_count + (1 - share) * len(receivers))


def checksum(data: bytes) -> bytes:
    words = data + bytes(len(data) % 2)
    return (0xFFFF - int.from_bytes(words, "big") % 0xFFFF).to_bytes(2, "big")


def sealed(frame: bytearray) -> bytes:
    """Returns the frame with the lengths and checksums that fit its bytes."""
    struct.pack_into("!H", frame, IP + 2, len(frame) - IP)
    struct.pack_into("!HH", frame, UDP + 4, len(frame) - UDP, 0)
    struct.pack_into("!H", frame, ENVELOPE + 6, len(frame) - FRAME)
    frame[IP + 10:IP + 12] = checksum(bytes(frame[IP:IP + 10] + frame[IP + 12:UDP]))
    frame[UDP + 6:ENVELOPE] = checksum(struct.pack("!HH", socket.IPPROTO_UDP, len(frame) - UDP) + frame[IP + 12:])
    return bytes(frame)


def datagram(offer: bytes, what: Datagram, peer: bytes, payload_bytes: int) -> bytes:
    """Returns a datagram of the offer's sender, to its capability or to the agent `peer`."""
    frame = bytearray(offer[:FRAME + FRAME_BYTES] + bytes(payload_bytes if what.has_payload else 0))
    frame[ENVELOPE + 2] = what.envelope_flags
    if not what.envelope_flags & CAPABILITY:
        frame[ENVELOPE + 16:ENVELOPE + 32] = peer
    frame[FRAME:FRAME + 2] = bytes([0x10 | what.kind, what.frame_flags])
    struct.pack_into("!I", frame, FRAME + 44, len(frame) - FRAME - FRAME_BYTES)
    return sealed(frame)


def heartbeat(offer: bytes) -> bytes:
    """Returns a short heartbeat of the offer's sender. Its ticket is wrong."""
    frame = bytearray(offer[:FRAME])
    frame[ENVELOPE + 1:ENVELOPE + 3] = bytes([HEARTBEAT, 0])
    frame[ENVELOPE + 10:ENVELOPE + 12] = bytes(2)
    return sealed(frame)


def calls(offers: list[bytes], peers: list[bytes]) -> Iterator[bytes]:
    """Yields as many datagrams of calls as there are offers, which provide the senders and the capabilities.

    A port sees one direction: its agents call those behind the other port, and serve their calls.
    """
    chance = random.Random(offers[0])
    mix = [what for share, call in CALLS for what in call * share]
    for number, offer in enumerate(offers, 1):
        if number % HEARTBEAT_EVERY == 0:
            yield heartbeat(offer)
        else:
            yield datagram(offer, chance.choice(mix), chance.choice(peers), chance.randint(*PAYLOAD_BYTES))


def shuffled(frames: list[bytes]) -> list[bytes]:
    return random.Random(1).sample(frames, len(frames))
