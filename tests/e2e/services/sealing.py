"""The programs of sealing.sh.

sealing.py member FILE          serves "echo", "split" and "join", and prints the posts that it gets
sealing.py every FILE TO WORD   makes a call of each kind, whose payload has WORD and the kind; TO is a member's name
sealing.py voucher FILE ADDRESS asks the router there for a voucher, as agent.proto says, and prints the result"""

import asyncio
import base64
import hashlib
import hmac
import os
import pathlib
import re
import socket
import struct
import sys
import time

import sluice


async def member(agent):
    @agent.serve()
    @agent.serve("echo")
    async def echo(message):
        if "-post" in message.text:
            print("got", message.text, flush=True)
        return message.text

    @agent.serve("split")
    async def split(message):
        for _ in range(3):
            yield message.text + "-part"

    @agent.serve("join", parts=True)
    async def join(message):
        return "".join([part.text async for part in message])

    await agent.ready()
    print("serving", flush=True)
    await agent.run()


async def every(agent, to, word):
    async def parts():
        for _ in range(3):
            yield f"{word}-upload"

    agent.post(to, f"{word}-post")
    large = f"{word}-large" + os.urandom(20_000).hex()
    for address, text in ((to, f"{word}-name"), ("@echo", f"{word}-capability"), ("@echo", large)):
        assert (await agent.request(address, text, 20)).text == text
    await agent.send("@echo", f"{word}-send", 20)
    assert [part.text async for part in agent.stream("@split", word, 20)] == [f"{word}-part"] * 3
    assert (await agent.request("@join", parts(), 20)).text == f"{word}-upload" * 3
    assert [reply.text async for reply in agent.stream("*echo", f"{word}-all", 1)] == [f"{word}-all"] * 2


def field(number, value):
    size = bytes([len(value)]) if len(value) < 128 else bytes([len(value) & 127 | 128, len(value) >> 7])
    return bytes([number << 3 | 2]) + size + value


def voucher(file, address):
    text = re.search(r"sluice-pass1\.(\S+)\.(\S+)", pathlib.Path(file).read_text(encoding="utf-8"))
    claims, secret = (base64.urlsafe_b64decode(part + "==") for part in text.groups())
    tenant, service = claims[1], claims[4:4 + claims[3]]
    source, now = hashlib.sha256(service + b"/plain").digest()[:16], time.time_ns()
    source = source[:6] + bytes([source[6] & 15 | 128, source[7], source[8] & 63 | 128]) + source[9:]
    body = b"\xb0\x01" + bytes([tenant])
    mac = hmac.digest(secret, b"sluice-request-1" + struct.pack(">BH16sQ", 4, tenant, source, now) + body, "sha256")
    payload = field(1, body) + field(2, mac) + field(3, claims) + field(4, b"plain")
    envelope = struct.pack(">BBBBBBHHHI16s16sQQ", 0x14, 4, 0, 0x60, 16, 0, len(payload), tenant, 0, 1, bytes(16),
                           source, 0, now)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.settimeout(10)
        udp.sendto(envelope + payload, (address, 7600))
        reply = udp.recv(2000)[64:]
    print("voucher" if claims in reply else "refused: " + reply[4:].decode(errors="replace").lstrip("\1"))


async def main(role, file, *arguments):
    async with sluice.Agent(file) as agent:
        roles = {"member": member, "every": every}
        await roles[role](agent, *arguments)


if sys.argv[1] == "voucher":
    voucher(*sys.argv[2:])
else:
    asyncio.run(main(*sys.argv[1:]))
