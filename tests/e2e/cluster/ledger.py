"""Reads the ledger of ledger.sh, which has one JSON object per line. Each has an `event` and a `time`.

    started, subscribed, draining, killed   The life of a `process`, which is named AGENT.PID.
    warning                                 The SDK has warned the process.
    began, succeeded, failed                The sender's view of the message `call`. A job succeeds when it is stored.
    flushed                                 The `count` for all records that the process has queued since the last one.
    handled                                 A handler has started.
    result                                  A job has ended.
    fault, repaired                         The scenario has begun or ended a fault or a planned operation.
"""
import collections
import dataclasses
import math


@dataclasses.dataclass(eq=False)
class Process:
    name: str
    is_client: bool
    started: float
    subscribed: float = math.inf
    draining: float = math.inf
    killed: float = math.inf
    replaced: float = math.inf
    id: str = ""
    topics: tuple = ()
    warnings: list = dataclasses.field(default_factory=list)
    # By publisher: the records outside groups that this process has handled, as pairs of message and time.
    feeds: dict = dataclasses.field(default_factory=lambda: collections.defaultdict(list))

    @property
    def agent(self):
        return self.name.partition(".")[0]

    def serves_throughout(self, message):
        return self.subscribed <= message.began and message.ended <= min(self.draining, self.killed)


@dataclasses.dataclass(eq=False)
class Message:
    id: str
    position: int
    sender: Process
    kind: str
    to: str
    timeout: float
    began: float
    end: dict = dataclasses.field(default_factory=dict)
    result: dict = dataclasses.field(default_factory=dict)
    runs: list = dataclasses.field(default_factory=list)

    @property
    def ended(self):
        return self.end.get("time", math.inf)

    @property
    def outcome(self):
        return self.end.get("event")

    @property
    def is_record(self):
        return self.kind in ("publish", "enqueue")

    @property
    def is_for_all(self):
        return self.kind == "broadcast" or self.is_record and self.to != "group"

    @property
    def addressee(self):
        """The agent of a message by name, and otherwise None."""
        return self.to.rpartition("/")[2] if "/" in self.to else None

    def ran_at(self, process):
        return any(run["process"] == process.name for run in self.runs)


@dataclasses.dataclass
class Fault:
    name: str
    target: str
    is_planned: bool
    began: float
    ended: float = math.inf


class Ledger:
    def __init__(self, rows):
        self.processes, self.messages, self.faults = {}, {}, []
        self.flushes = []  # The records of each flush.
        self._queued = collections.defaultdict(list)
        for row in rows:
            self._add(row)
        self.is_planned = all(fault.is_planned for fault in self.faults)

    def _start(self, process):
        for earlier in self.processes.values():
            if earlier.agent == process.agent:
                earlier.replaced = min(earlier.replaced, process.started)
        self.processes[process.name] = process

    def _add(self, row):
        process, message = self.processes.get(row.get("process")), self.messages.get(row.get("call"))
        time = row["time"]
        match row["event"]:
            case "started":
                self._start(Process(row["process"], row["client"], time))
            case "subscribed":
                process.subscribed, process.id, process.topics = time, row["id"], row["topics"]
            case "draining":
                process.draining = time
            case "killed":
                process.killed = time
            case "warning":
                process.warnings.append(row)
            case "began":
                message = Message(row["call"], len(self.messages), process, row["kind"], row["to"], row["timeout"],
                                  time)
                self.messages[message.id] = message
                if message.kind == "enqueue":
                    self._queued[process].append(message)
            case "succeeded" | "failed":
                message.end = row
            case "flushed":
                self.flushes.append(self._queued.pop(process))
                for queued in self.flushes[-1]:
                    queued.end = row
            case "handled":
                if message.is_record and message.is_for_all and not message.ran_at(process):
                    process.feeds[message.sender].append((message, time))
                message.runs.append(row)
            case "result":
                message.result = row
            case "fault":
                self.faults.append(Fault(row["name"], row["target"], row["planned"], time))
            case "repaired":
                self.faults[-1].ended = time
            case _:
                raise ValueError(f"unknown event: {row}")

    def faults_between(self, first, last, *names):
        return [fault for fault in self.faults
                if fault.began <= last and first <= fault.ended and (not names or fault.name in names)]

    def receivers(self, message):
        """Returns the processes that could have received the message."""
        def matches(process):
            if message.is_record:
                return message.to in process.topics
            if message.addressee:
                return process.agent == message.addressee
            return process is not message.sender and process.agent != "sink"

        return [process for process in self.processes.values() if matches(process) and
                process.started <= message.ended and message.began <= min(process.killed, process.replaced)]
