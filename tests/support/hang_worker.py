#!/usr/bin/python3
"""Makes one worker of a dataplane hang until this program ends. Prints "hangs" when the worker has stopped.

  hang_worker.py PID INDEX sending   stops it in the middle of a burst, when it next sends through an AF_PACKET port
  hang_worker.py PID INDEX asleep    stops it when it next goes to sleep
"""
import ctypes
import os
import pathlib
import sys

PTRACE_SYSCALL, PTRACE_SEIZE, PTRACE_INTERRUPT = 24, 0x4206, 0x4207
PTRACE_O_TRACESYSGOOD = 1
WAIT_ALL = 0x40000000
SYSTEM_CALLS = {"sending": ("44", "46", "307"), "asleep": ("271",)}  # sendto, sendmsg, sendmmsg; ppoll


def ptrace(request, thread, data=0):
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.ptrace(request, thread, None, ctypes.c_long(data)) != 0:
        raise OSError(ctypes.get_errno(), "ptrace")


def main(pid, index, place):
    tasks = pathlib.Path("/proc", pid, "task")
    workers = sorted(int(task.name) for task in tasks.iterdir() if "worker" in (task / "comm").read_text())
    thread = workers[int(index)]
    ptrace(PTRACE_SEIZE, thread, PTRACE_O_TRACESYSGOOD)
    ptrace(PTRACE_INTERRUPT, thread)
    os.waitpid(thread, WAIT_ALL)
    print("attached", flush=True)
    while (tasks / str(thread) / "syscall").read_text().split()[0] not in SYSTEM_CALLS[place]:
        ptrace(PTRACE_SYSCALL, thread)
        os.waitpid(thread, WAIT_ALL)
    print("hangs", flush=True)
    os.waitpid(thread, WAIT_ALL)  # A killed dataplane cannot end until its tracer has reaped the thread.


if __name__ == "__main__":
    main(*sys.argv[1:])
