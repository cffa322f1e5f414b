#!/usr/bin/python3
"""Discards what one TCP connection after another sends: tcp_sink.py ADDRESS:PORT"""

import contextlib
import socket
import sys


def main(where: str) -> None:
    address, port = where.split(":")
    buffer = bytearray(1 << 20)
    with socket.create_server((address, int(port))) as server:
        print("ready", flush=True)
        while True:
            with server.accept()[0] as connection, contextlib.suppress(ConnectionResetError):
                while connection.recv_into(buffer, 0, socket.MSG_TRUNC):
                    pass


main(sys.argv[1])
