"""Starts the programs in Python by fork(), because importing the package costs ten times as much as the rest of a row.

    forks.py FOLDER

Its standard input is a socket. Each packet has the name of a program in the folder, and the socket that becomes its
input and output. The answer is the id of its process."""

import gc
import importlib
import os
import pathlib
import signal
import socket
import sys
import traceback

sys.path.insert(0, sys.argv[1])
for module in "aiohttp", "in_python", "pydantic", "sluice", "sluice._gateway", "sluice._native":
    importlib.import_module(module)
programs = {path.name: compile(path.read_text(), path, "exec") for path in pathlib.Path(sys.argv[1]).glob("*.py")}
gc.freeze()
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
suite = socket.socket(fileno=os.dup(0))

while (packet := socket.recv_fds(suite, 256, 1))[0]:
    name, [line], *_ = packet
    if (child := os.fork()) == 0:
        suite.close()
        for number in 0, 1, 2:
            os.dup2(line, number)
        try:
            exec(programs[name.decode()], {"__name__": "__main__"})
        except BaseException:
            traceback.print_exc()
        os._exit(0)
    os.close(line)
    suite.send(str(child).encode())
