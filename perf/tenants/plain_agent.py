"""An agent without the library, as config/manual/protocols/wire.md describes it. It never repeats a message."""

import hashlib
import hmac
import socket
import struct
import time

DATA, REGISTER, REGISTER_REPLY, UNREGISTER, RESOLVE, NOTICE, ECHO, LOAD = 0, 1, 2, 3, 4, 6, 7, 10
HEARTBEAT, HEARTBEAT_REPLY = 11, 12
CAPABILITY, ALL_MEMBERS, TRACE, NOTIFY = 1, 2, 4, 8
KNOWS_HEARTBEATS = 0x4842
ENVELOPE = struct.Struct("!6BHHHI16s16sQQ")


def id_of(name: str) -> bytes:
    digest = bytearray(hashlib.sha256(name.encode()).digest()[:16])
    digest[6], digest[8] = digest[6] & 15 | 128, digest[8] & 63 | 128
    return bytes(digest)


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, data: bytes) -> bytes:
    return varint(number << 3 | 2) + varint(len(data)) + data


def fields_of(message: bytes) -> dict[int, int | bytes]:
    """The fields of a protobuf message, by number."""
    rest = iter(message)

    def number() -> int:
        byte = next(rest)
        return byte if byte < 128 else byte & 127 | number() << 7

    found: dict[int, int | bytes] = {}
    try:
        while True:
            key = number()
            if key & 7 == 0:
                found[key >> 3] = number()
            else:
                size = number() if key & 7 == 2 else {1: 8, 5: 4}[key & 7]
                found[key >> 3] = bytes([next(rest) for _ in range(size)])
    except StopIteration:
        return found


def socket_to(router: str, port: int = 7600) -> socket.socket:
    made = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    made.connect((router, port))
    return made


class Agent:
    """The key of tenant N is the byte N, 16 times."""

    def __init__(self, name: str, tenant: int, through: socket.socket) -> None:
        self.name, self.tenant, self.socket = name, tenant, through
        self.id = id_of(name)
        self.ticket = b""
        key = bytes([tenant]) * 16
        self.token = hmac.digest(key, b"sluice-token-1" + struct.pack("!H", tenant) + self.id, "sha256")

    def send(self, to: bytes, payload: bytes = b"", *, kind: int = DATA, flags: int = 0, sequence: int = 0,
             tag: int = 0, traffic_class: int = 0, hops: int = 16, now: int = 0) -> None:
        self.socket.send(ENVELOPE.pack(0x14, kind, flags, traffic_class << 5, hops, 0, len(payload), self.tenant, tag,
                                       sequence, to, self.id, 0, now or time.time_ns()) + payload)

    def request(self, kind: int, body: bytes, sequence: int = 0, tag: int = 0) -> None:
        now = time.time_ns()
        signed = b"sluice-request-1" + struct.pack("!BH16sQ", kind, self.tenant, self.id, now) + body
        payload = field(1, body) + field(2, hmac.digest(self.token, signed, "sha256"))
        self.send(self.id, payload, kind=kind, sequence=sequence, tag=tag, now=now)

    def register(self, more: bytes = b"", sequence: int = 0, tag: int = 0) -> None:
        """Asks for a lease of ten minutes. `more`: further fields of the request."""
        self.request(REGISTER, field(1, self.name.encode()) + b"\x18" + varint(600) + more, sequence, tag)

    def join(self) -> "Agent":
        """Registers, and waits until the router has agreed."""
        self.socket.settimeout(0.5)
        for _ in range(60):
            self.register(tag=KNOWS_HEARTBEATS)
            try:
                while (reply := self.socket.recv(2048))[1] != REGISTER_REPLY:
                    pass
            except TimeoutError:
                continue
            answer = fields_of(reply[ENVELOPE.size:])
            if answer.get(1, 0) != 0:
                raise SystemExit(f"{self.name} was refused: {answer.get(2)!r}")
            ticket = answer.get(14)
            self.ticket = ticket if isinstance(ticket, bytes) else b""
            self.socket.settimeout(None)
            return self
        raise SystemExit(f"{self.name} got no answer")
