"""How signals stop both commands."""

import asyncio
import signal

STOP_S = 20  # for the running requests
LAST_S = 1  # for the errors of those that are given up


def take_signals(stopped: asyncio.Event, hurry: asyncio.Event) -> None:
    """SIGTERM and SIGHUP set `stopped`. SIGINT, or a second SIGTERM, also sets `hurry`: running requests are given up.
    A terminal that is closed can send SIGHUP twice. Under nohup, it stays ignored."""
    def take(number: int) -> None:
        if stopped.is_set() and number == signal.SIGTERM or number == signal.SIGINT:
            hurry.set()
        stopped.set()

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(number, take, number)
