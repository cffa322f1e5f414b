"""The lines of README.md, for the programs in Python and for the suite itself. Any thread may say something."""

import asyncio
import sys
import threading

TIMES = "timeout", "wait", "silence", "lifetime", "delay", "attempt_timeout"
_saying = threading.Lock()


def parse(line):
    """Returns the fields, and the first word as "what"."""
    what, *fields = line.rstrip("\n").split("\t")
    return {"what": what, **dict(field.replace("\v", "\n").partition("=")[::2] for field in fields)}


def compose(what, **fields):
    words = [f"{key}={1 if value is True else value}".replace("\n", "\v")
             for key, value in fields.items() if value is not None and value is not False]
    return "\t".join([what, *words]) + "\n"


def lines_of(entries):
    return "\n".join(f"{key}={value}" for key, value in entries.items()) or None


def entries_in(lines):
    return dict(line.partition("=")[::2] for line in lines.split("\n")) if lines else {}


def say(what, **fields):
    with _saying:
        sys.stdout.write(compose(what, **fields))
        sys.stdout.flush()


async def orders():
    reader = asyncio.StreamReader(1 << 20)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    async for line in reader:
        yield parse(line.decode())
