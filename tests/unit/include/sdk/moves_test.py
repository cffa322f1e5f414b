"""Runs tests/golden/gateway/moves.txt against an SDK: moves_test.py SOURCE python|typescript [-k PATTERN]."""

import asyncio
import contextlib
import functools
import os
import pathlib
import re
import subprocess
import sys
import unittest

from moves_gateway import ScriptedConnection, fields_in
from python_peer import SOURCE, Case

LANGUAGE = sys.argv[2]
TIMEOUT_S = 120
# These lines of the program are not events. Whether it logs an outage depends on the order of its attempts.
IGNORED = re.compile(r"(finish|nest|enqueue) returns|warns .*cannot receive messages")


def read_sequences():
    blocks, steps = {}, []
    for number, line in enumerate((SOURCE / "tests/golden/gateway/moves.txt").read_text().splitlines(), 1):
        if line.startswith(("steps ", "test ")):
            assert line not in blocks, line
            steps = blocks[line] = []
            continue
        for step in filter(None, map(str.strip, line.partition("#")[0].split(";"))):
            step = step.removeprefix(f"{LANGUAGE}: ")
            if step.startswith("do "):
                steps += blocks[f"steps {step[3:]}"]
            elif not step.startswith(("python: ", "typescript: ")):
                steps.append((number, step))
    return {title: steps for title, steps in blocks.items() if title.startswith("test ")}


@functools.cache
def program_command():
    path = pathlib.Path(__file__).with_name("moves_program")
    if LANGUAGE == "python":
        return sys.executable, "-B", f"{path}.py", SOURCE
    return "node", f"{path}.mjs", subprocess.check_output([SOURCE / "scripts/npm-modules", "--sdk"], text=True).strip()


class MovesTest(Case):
    program = None  # Sequences share the process until one fails or exits.

    @classmethod
    def tearDownClass(cls):
        if cls.program is not None:
            with cls.program:
                cls.program.kill()
            cls.program = None

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        MovesTest.program = self.program or subprocess.Popen(program_command(), 0, stdin=subprocess.PIPE,
                                                             stdout=subprocess.PIPE)
        self.changed, self.has_exited = asyncio.Event(), False
        self.events, self.warnings, self.output = [], set(), b""
        self.connections, self.hellos, self.refused, self.urls, self.tasks = {}, [], {}, [], []
        asyncio.get_running_loop().add_reader(self.program.stdout, self.read_program)
        for gateway in "ABC":
            url, peers = await self.gateway()
            self.urls.append(url)
            self.tasks.append(asyncio.create_task(self.accept(gateway, peers)))

    def read_program(self):
        data = os.read(self.program.stdout.fileno(), 65536)
        if not data:
            self.has_exited, data = True, b"exit returns\n"
            asyncio.get_running_loop().remove_reader(self.program.stdout)
        *lines, self.output = (self.output + data).split(b"\n")
        for line in (line.decode().strip() for line in lines):
            if not IGNORED.match(line) and line.partition(";")[0] not in self.warnings:
                self.events.append(line)
            if line.startswith("warns"):
                self.warnings.add(line)
        self.changed.set()

    async def accept(self, gateway, peers):
        while True:
            self.tasks.append(asyncio.create_task(self.read_peer(gateway, await peers.get())))

    async def read_peer(self, gateway, peer):
        connection = ScriptedConnection(peer, (await peer.frames.get()).fields)
        if self.refused.get(gateway) in ("all", connection.role):
            await connection.say("reject", "hello")
            return
        self.hellos.append((gateway, connection))
        self.changed.set()
        self.tasks.append(asyncio.create_task(peer.closed.wait()))
        self.tasks[-1].add_done_callback(lambda _: peer.frames.put_nowait(None))
        while frame := await peer.frames.get():
            await connection.take(frame)
            self.changed.set()
        if connection.is_up:
            connection.events.append("close")
        connection.is_up = False
        self.changed.set()

    async def until(self, condition):
        async with asyncio.timeout(TIMEOUT_S):
            while not (result := condition()):
                self.changed.clear()
                await self.changed.wait()
        return result

    async def next_event(self, events, is_candidate):
        event = await self.until(lambda: next(filter(is_candidate, events), None))
        events.remove(event)
        return event

    def command(self, *words):
        self.program.stdin.write(f"{' '.join(words)}\n".encode())

    async def settle(self):
        """Returns when the client has reacted to all earlier steps."""
        if self.has_exited:
            return
        self.command("sync")
        await self.next_event(self.events, "sync returns".__eq__)
        for connection in self.connections.values():
            if connection.is_up:
                connection.pings += 1
                await connection.say("ping")
        await self.until(lambda: not any(one.is_up and one.pings for one in self.connections.values()))

    def unexpected(self):
        return [f"{name} < {event}" for name, one in {"program": self, **self.connections}.items()
                for event in one.events] + [f"{one.role} connects {gateway}" for gateway, one in self.hellos]

    async def expect(self, subject, verb, *words):
        text, connection = " ".join([verb, *words]), self.connections.get(subject)
        if subject == "program":
            event = await self.next_event(self.events, lambda event: event.startswith(f"{verb} "))
            self.assertRegex(event, " ".join(words) if verb == "warns" else f"^{text}$")
        elif verb == "final":
            self.assertEqual(connection.final_flushes, int(words[0]))
        elif verb == "backlog":
            await self.until(lambda: str(connection.backlog).lower() == words[0])
        else:
            event = await self.next_event(connection.events, lambda event: (event == "offer") == (verb == "offer"))
            self.assertEqual(event, text)

    async def perform(self, subject, action="", *words):
        if subject == "forget":
            self.warnings.clear()
        elif subject == "quiet":
            for _ in range(3):
                await self.settle()
            self.assertFalse(self.unexpected())
        elif action == "refuses":
            self.refused[subject] = words[0]
        elif action == "connects":
            gateway, connection = await self.next_event(self.hellos, bool)
            self.connections[subject] = connection
            self.assertIn(gateway, words[0].split("|"))
            self.assertEqual(connection.role, words[1])
            expected = fields_in(words[2:])
            self.assertEqual({name: connection.hello.get(name) for name in expected}, expected)
        elif action == "<":
            await self.expect(subject, *words)
        else:
            self.assertEqual(action, ">")
            await self.settle()
            if subject != "program":
                await self.connections[subject].say(*words)
            else:
                self.has_exited = words[0] == "exit"
                self.command(words[0], *[",".join(self.urls)] * (words[0] == "connect"), *words[1:])

    async def play(self, steps):
        with contextlib.ExitStack() as stack:
            stack.callback(self.tearDownClass)
            for number, step in [*steps, (steps[-1][0], "quiet")]:
                try:
                    await self.perform(*step.split())
                except (AssertionError, TimeoutError) as error:
                    raise AssertionError(f"moves.txt:{number}: {step}: {error!r}; {self.unexpected()}") from None
            if not self.has_exited:
                self.command("abort")
                await self.expect("program", "abort", "returns")
                await self.settle()
                stack.pop_all()


def test_of(steps):
    async def test(self):
        await self.play(steps)
    return test


if __name__ == "__main__":
    for title, sequence in read_sequences().items():
        setattr(MovesTest, re.sub(r"\W+", "_", title), test_of(sequence))
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
