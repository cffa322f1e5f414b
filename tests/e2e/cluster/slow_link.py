"""Copies frames between two interfaces with a delay, and optionally with a rate limit, reordering and duplication.

Prints "overflow TIME" when the queue of the rate limit drops frames.
"""

import argparse
import contextlib
import heapq
import itertools
import math
import os
import random
import select
import socket
import time

ALL_PROTOCOLS = 3
SO_RCVBUFFORCE = 33
BATCH_S = 0.002
QUEUE_S = 0.05
DETOUR_S = 0.02  # A reordered frame or a duplicate is late by up to this time.
REPORT_INTERVAL_S = 0.1


class Direction:
    def __init__(self, source, to, options):
        self.source, self.to, self.options = source, to, options
        self.in_transit = []  # A heap of arrival time, number and frame.
        self.numbers = itertools.count()
        self.idle_at = self.reported_at = 0

    def receive(self):
        with contextlib.suppress(OSError):  # No frame is left.
            while True:
                frame, (_, _, direction, *_) = self.source.recvfrom(65536, socket.MSG_DONTWAIT)
                if direction != socket.PACKET_OUTGOING:
                    self.transmit(frame, time.monotonic())

    def transmit(self, frame, now):
        if self.idle_at > now + QUEUE_S:
            if now > self.reported_at + REPORT_INTERVAL_S:
                self.reported_at = now
                print("overflow", time.time(), flush=True)
            return
        self.idle_at = max(self.idle_at, now) + len(frame) * 8e-6 / self.options.mbit
        delays = [random.uniform(0, DETOUR_S) if random.random() < self.options.reorder / 100 else 0]
        if random.random() < self.options.duplicate / 100:
            delays.append(random.uniform(0, DETOUR_S))
        for delay in delays:
            arrival = self.idle_at + self.options.round_trip_ms / 2000 + delay
            heapq.heappush(self.in_transit, (arrival, next(self.numbers), frame))

    def deliver(self):
        while self.in_transit and self.in_transit[0][0] <= time.monotonic():
            with contextlib.suppress(OSError):  # The scenario may have taken the link down.
                self.to.send(heapq.heappop(self.in_transit)[2])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("interfaces", nargs=2)
    parser.add_argument("round_trip_ms", type=float)
    parser.add_argument("--mbit", type=float, default=math.inf, help="the rate of each direction, in Mbit/s")
    parser.add_argument("--reorder", type=float, default=0, help="the percentage of frames that arrive late")
    parser.add_argument("--duplicate", type=float, default=0, help="the percentage of frames that arrive twice")
    options = parser.parse_args()

    # A busy machine must not break the link, so it has the routers' priority and a large buffer, and works in batches.
    with contextlib.suppress(PermissionError):
        os.nice(-10)
    ends = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
    for name, end in zip(options.interfaces, ends):
        end.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20)
        end.bind((name, ALL_PROTOCOLS))
    print("ready", flush=True)

    directions = [Direction(*ends, options), Direction(*reversed(ends), options)]
    while True:
        arrivals = [one.in_transit[0][0] for one in directions if one.in_transit]
        readable, _, _ = select.select(ends, [], [], max(min(arrivals) - time.monotonic(), 0) if arrivals else None)
        for direction in directions:
            if direction.source in readable:
                direction.receive()
            direction.deliver()
        time.sleep(BATCH_S)


main()
