"""Copies frames between two interfaces with a delay: slow_link.py INTERFACE INTERFACE ROUND-TRIP-MILLISECONDS."""

import asyncio
import contextlib
import socket
import sys

ALL_PROTOCOLS = 3
SO_RCVBUFFORCE = 33


def deliver(to, frame):
    with contextlib.suppress(OSError):  # The scenario may have taken the link down.
        to.send(frame)


def receive(source, to):
    with contextlib.suppress(OSError):
        frame, (_, _, direction, *_) = source.recvfrom(65536)
        if direction != socket.PACKET_OUTGOING:
            loop.call_later(float(sys.argv[3]) / 2000, deliver, to, frame)


loop = asyncio.new_event_loop()
ends = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
for name, end, other in zip(sys.argv[1:], ends, reversed(ends)):
    end.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20)  # A busy machine must not make the link lossy.
    end.bind((name, ALL_PROTOCOLS))
    loop.add_reader(end, receive, end, other)
print("ready", flush=True)
loop.run_forever()
