"""An agent that knows only config/manual/protocols/wire.md and agent.proto, with the Noise of python3-dissononce.
It makes one sealed request, and prints the name of the agent that has answered, and the reply.

    noise_peer.py PASS ROUTER-ADDRESS NAME|@CAPABILITY TEXT"""

import base64
import hashlib
import hmac
import ipaddress
import secrets
import socket
import struct
import sys
import time

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from dissononce.cipher.aesgcm import AESGCMCipher
from dissononce.dh.x25519.private import PrivateKey
from dissononce.dh.x25519.x25519 import X25519DH
from dissononce.hash.sha256 import SHA256Hash
from dissononce.processing.handshakepatterns.interactive.IX import IXHandshakePattern
from dissononce.processing.impl.cipherstate import CipherState
from dissononce.processing.impl.handshakestate import HandshakeState
from dissononce.processing.impl.symmetricstate import SymmetricState

ENVELOPE, FRAME = struct.Struct("!6B3HI16s16sQQ"), struct.Struct("!BBHIQIIQQIIIHH")
DATA, REGISTER, RESOLVE = 0, 1, 4
CAPABILITY, NOTIFY, ENCRYPTED = 1, 8, 32
PIECE, ACKNOWLEDGEMENT, OFFER, ACCEPT = 1, 2, 3, 4
REPLY, ANSWER_WANTED = 1, 8
SEAL, HELLO, WELCOME = 1, 2, 3
SEALS = 64  # the feature
INSTANCE = b"noise"


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def protobuf(*fields):
    """A field is its number and bytes or a number; a list holds a fixed64."""
    def one(number, value):
        if isinstance(value, bytes):
            return varint(number << 3 | 2) + varint(len(value)) + value
        return varint(number << 3 | 1) + struct.pack("<Q", *value) if isinstance(value, list) else (
            varint(number << 3) + varint(value))
    return b"".join(one(*field) for field in fields)


def fields_of(data):
    """Of a repeated field, the first."""
    rest, found = iter(data), {}

    def number(byte):
        return byte if byte < 128 else byte & 127 | number(next(rest)) << 7
    for first in rest:
        key = number(first)
        value = number(next(rest)) if key & 7 in (0, 2) else {1: 8, 5: 4}[key & 7]
        value = bytes(next(rest) for _ in range(value)) if key & 7 else value
        found.setdefault(key >> 3, int.from_bytes(value, "little") if key & 7 in (1, 5) else value)
    return found


def id_of(name):
    digest = bytearray(hashlib.sha256(name).digest()[:16])
    digest[6], digest[8] = digest[6] & 15 | 0x80, digest[8] & 63 | 0x80
    return bytes(digest)


def mac(key, *parts):
    return hmac.digest(key, b"".join(parts), "sha256")


def covered(header, frame):
    """What a tag covers beside the payload."""
    return header[:3] + bytes(2) + header[5:-16] + bytes(16) + frame


class Peer:
    def __init__(self, pass_, router):
        self.claims, self.secret = (base64.urlsafe_b64decode(part + "==") for part in pass_.split(".")[1:])
        self.tenant, self.name = fields_of(self.claims)[1], fields_of(self.claims)[2] + b"/" + INSTANCE
        self.id, self.router = id_of(self.name), router
        milliseconds, rest = divmod(time.time_ns(), 1_000_000)
        self.incarnation = milliseconds << 20 | rest
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.connect((router, 7600))
        self.socket.settimeout(30)
        self.channel = secrets.randbits(31) + 1
        self.trust = self.other = self.theirs = self.sending = self.receiving = None
        self.counter = self.heard = 0

    def envelope(self, kind, to, size, flags=0, options=b"", key=0, now=None):
        return ENVELOPE.pack(0x14 + len(options) // 16, kind, flags, 3 << 5, 16, 0, size, self.tenant,
                             0xffff if kind == DATA else 0, 1, to, self.id, key, now or time.time_ns()) + options

    def ask_router(self, kind, body):
        now = time.time_ns()
        proof = mac(self.secret, b"sluice-request-1", struct.pack("!BH16sQ", kind, self.tenant, self.id, now), body)
        signed = protobuf((1, body), (2, proof), (3, self.claims), (4, INSTANCE))
        self.socket.send(self.envelope(kind, bytes(16), len(signed), now=now) + signed)
        reply = fields_of(self.socket.recv(2000)[64:])
        assert reply.get(1, 0) == 0, reply[2]
        return reply, proof

    def register(self):
        address = ipaddress.ip_address("::ffff:" + self.router).packed
        self.ask_router(REGISTER, protobuf((1, self.name), (4, address), (6, [self.incarnation]), (7, 1)))
        reply, proof = self.ask_router(RESOLVE, protobuf((22, self.tenant)))
        assert reply[23] == mac(self.secret, b"sluice-trust-1", proof, reply[22])
        self.trust = fields_of(reply[22])

    def frame(self, kind, flags=0, packet=0, transfer=0, size=0, extra=0, arrived=0):
        """`arrived`: the one packet that it acknowledges."""
        return FRAME.pack(0x10 | kind, flags, 0, packet, self.incarnation, arrived and arrived + 1,
                          self.heard & 0xffffffff, bool(arrived) if self.heard else SEALS, transfer, 0, size, extra,
                          64, 0)

    def send(self, to, frame, payload=b"", **more):
        self.socket.send(self.envelope(DATA, to, len(frame + payload), **more) + frame + payload)

    def send_sealed(self, frame, payload=b"", key=0):
        option = struct.pack("!BBxxIQ16x", SEAL, 2, self.theirs, self.counter)
        header = self.envelope(DATA, self.other, len(frame + payload), ENCRYPTED, option, key)
        self.sending.set_nonce(self.counter)
        sealed = self.sending.encrypt_with_ad(covered(header, frame), payload)
        self.counter += 1
        self.socket.send(header[:-16] + sealed[-16:] + frame + sealed[:-16])

    def receive(self, option):
        """Returns header, frame and payload of the next datagram with this option."""
        while True:
            data = self.socket.recv(2000)
            end = 16 * (data[0] & 15)
            if data[1] == DATA and end > 64 and data[64] == option:
                return data[:end], data[end:end + FRAME.size], data[end + FRAME.size:]

    def receive_sealed(self, kind):
        while True:
            header, frame, payload = self.receive(SEAL)
            channel, counter = struct.unpack_from("!IQ", header, 68)
            assert channel == self.channel
            self.receiving.set_nonce(counter)
            payload = self.receiving.decrypt_with_ad(covered(header, frame), payload + header[-16:])
            if frame[0] & 15 == kind:
                return FRAME.unpack(frame), payload

    def answer_hello(self):
        """Returns the name that the other agent has proved."""
        header, _, first = self.receive(HELLO)
        self.other = header[32:48]
        noise = HandshakeState(SymmetricState(CipherState(AESGCMCipher()), SHA256Hash()), X25519DH())
        noise.initialize(IXHandshakePattern(), False, b"sluice-channel-1" + self.other + self.id,
                         s=X25519DH().generate_keypair(PrivateKey(mac(self.secret, b"sluice-static-1"))))
        noise.read_message(first, payload := bytearray())
        given = fields_of(payload)
        until, key, signature, claims = given[1][:8], given[1][8:12], given[1][12:76], given[1][76:]
        signer = fields_of(self.trust[2])
        assert signer[1] == int.from_bytes(key, "big") and int.from_bytes(until, "big") > time.time()
        Ed25519PublicKey.from_public_bytes(signer[2]).verify(signature,
                                                             b"sluice-voucher-1" + until + noise.rs.data + claims)
        name = fields_of(claims)[2] + b"/" + given[2]
        assert id_of(name) == self.other and fields_of(claims)[1] == self.tenant
        self.heard, self.theirs = given[3], given[5]
        own = protobuf((1, self.trust[3]), (2, INSTANCE), (3, [self.incarnation]), (4, SEALS), (5, self.channel))
        self.receiving, self.sending = noise.write_message(own, second := bytearray())
        self.send(self.other, self.frame(ACKNOWLEDGEMENT, extra=SEALS), bytes(second),
                  options=struct.pack("!BBxxI8x", WELCOME, 1, self.theirs))
        return name

    def request(self, to, text):
        address, is_capability = id_of(to.lstrip(b"@")), to.startswith(b"@")
        offer = self.frame(OFFER, ANSWER_WANTED, transfer=1 << 63 | secrets.randbits(63), size=len(text))
        self.send(address, offer, flags=NOTIFY | CAPABILITY * is_capability)
        name = self.answer_hello()
        self.receive_sealed(ACCEPT)
        key = int.from_bytes(address[:7] + self.other[-1:], "big") * is_capability
        self.send_sealed(self.frame(PIECE, ANSWER_WANTED, 1, 1, len(text)), text, key)
        frame, reply = self.receive_sealed(PIECE)
        assert frame[1] & REPLY and frame[8] == 1, frame
        self.send_sealed(self.frame(ACKNOWLEDGEMENT, extra=SEALS, arrived=frame[3]))
        return name, reply


peer = Peer(*sys.argv[1:3])
peer.register()
print(b" ".join(peer.request(sys.argv[3].encode(), sys.argv[4].encode())).decode())
