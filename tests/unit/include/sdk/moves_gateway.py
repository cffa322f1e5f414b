"""Translates between the words of tests/golden/gateway/moves.txt and the frames of one connection."""

import collections
import contextlib
import itertools
import json

from python_peer import FROM

from sluice._frames import ALIVE, CALL, CANCEL, FAIL, HELLO, OFFER, PART, READY

NAME = "a/b/c/chosen"
ANSWERS = {"flush": "0", "publish": '{"agents":[],"failed":{},"silent_routers":[]}'}
CLOSING = {"reason": "closed", "delivered": "no", "retryable": True}


def fields_in(words):
    return {name: json.loads(value or "true") for name, _, value in (word.partition("=") for word in words)}


def payloads_in(batch):
    fields = []
    while batch:
        end = 4 + int.from_bytes(batch[:4], "big")
        fields.append(batch[4:end].decode())
        batch = batch[end:]
    return fields[1::3]


class ScriptedConnection:
    def __init__(self, peer, hello):
        self.peer, self.hello = peer, hello
        self.role = "stand-in" if hello.get("stands_in_for") == NAME and "instance" not in hello else \
            "name" if hello.get("instance") == "chosen" else "anonymous"
        self.events = []
        self.backlog = None
        self.final_flushes = 0
        self.is_up = False
        self.pings = 0
        self._numbers = itertools.count(2, 2)
        self._messages, self._copies, self._batches = {}, [], {}
        self._open = collections.defaultdict(collections.deque)

    async def send(self, *frame):
        with contextlib.suppress(ConnectionError):  # The sequence sees this as the event `close`.
            await self.peer.send(*frame)

    async def say(self, verb, *words):
        if verb == "ready":
            self.is_up = True
            name = NAME + ".stand-in-0123456789abcdef" * (self.role == "stand-in")
            await self.send(READY, 1, {"name": name, "id": FROM, "revision": 2, **fields_in(words)})
        elif verb == "reset":
            self.is_up = False
            self.peer.transport.abort()
        elif verb == "replaced":
            await self.send(FAIL, 0, {"reason": "closed", "retryable": False})
        elif verb == "reject":
            await self.send(FAIL, 1 if words[0] == "hello" else self._open[words[0]].popleft(),
                            {**CLOSING, **fields_in(words[1:])})
        elif verb == "answer":
            payload = "".join(words[1:]) or ANSWERS.get(words[0], "")
            kind = READY if words[0] in ("offer", "draining") else PART
            await self.send(kind, self._open[words[0]].popleft(), None, payload.encode(), True)
        elif verb in ("send", "request", "post", "copy"):
            await self._deliver(verb, words[0], fields_in(words[1:]))
        elif verb == "settle":
            await self.send(ALIVE, 0, {"settled": self._batches[words[0]], **fields_in(words[1:])})
        elif verb == "start":
            numbers = [self._number(name) for name in words]
            await self.send(CALL, numbers[0], {"start": self._copies.index(words[0]) + 1, "count": len(words)})
        else:
            await self.send(ALIVE, 0, fields_in([verb, *words]))

    def _number(self, name):
        self._messages[number := next(self._numbers)] = name
        return number

    async def _deliver(self, verb, name, fields):
        fields = {"from": FROM, "capability": "work", "mode": verb, **fields}
        if verb == "copy":
            self._copies.append(name)
            fields.update(mode="send", queued=len(self._copies))
        payload = name.encode().ljust(fields.pop("mib", 0) << 20)
        await self.send(CALL, 0 if verb == "copy" else self._number(name), fields, payload, True)

    async def take(self, frame):
        fields = frame.fields
        assert frame.kind != HELLO
        if frame.kind == ALIVE:
            self.backlog = fields.pop("backlog", self.backlog)
            self.pings -= fields.pop("pong", False)
            self.events += fields
        elif frame.kind == OFFER and not fields["capabilities"] and "draining" not in fields:
            await self.send(READY, frame.call)
        elif frame.kind in (OFFER, CALL):
            verb = fields.get("mode", "draining" if "draining" in fields else "offer")
            data = bytes(frame.payload[fields.get("record_bytes", 0):])
            words = payloads_in(data) if verb == "enqueue" else sorted(data.decode().split())
            self._batches.update(dict.fromkeys(words, fields.get("batch")))
            if "parent" in fields:
                words += "for", self._messages[fields["parent"]]
            self.final_flushes += fields.get("final", False)
            self._open[verb].append(frame.call)
            self.events.append(" ".join([verb, *words]))
        elif frame.kind != CANCEL:
            verb = "done" if frame.kind == PART else "duplicate" if fields.get("duplicate") else "fail"
            self.events.append(f"{verb} {self._messages.get(frame.call)}")
