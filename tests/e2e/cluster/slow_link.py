"""Copies frames between two interfaces with a delay: slow_link.py INTERFACE INTERFACE ROUND-TRIP-MILLISECONDS."""

import collections
import contextlib
import os
import socket
import sys
import time

ALL_PROTOCOLS = 3
SO_RCVBUFFORCE = 33

# A busy machine must not break the link, so it has the routers' priority and a large buffer, and works in batches.
with contextlib.suppress(PermissionError):
    os.nice(-10)
ends = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
for name, end in zip(sys.argv[1:], ends):
    end.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20)
    end.bind((name, ALL_PROTOCOLS))
print("ready", flush=True)

delay_s = float(sys.argv[3]) / 2000
in_transit = collections.deque()
while True:
    for source, to in zip(ends, reversed(ends)):
        with contextlib.suppress(OSError):  # No frame is left.
            while True:
                frame, (_, _, direction, *_) = source.recvfrom(65536, socket.MSG_DONTWAIT)
                if direction != socket.PACKET_OUTGOING:
                    in_transit.append((time.monotonic() + delay_s, to, frame))
    while in_transit and in_transit[0][0] <= time.monotonic():
        _, to, frame = in_transit.popleft()
        with contextlib.suppress(OSError):  # The scenario may have taken the link down.
            to.send(frame)
    time.sleep(0.002)
