"""Reads the ledger of ledger.sh, which has one JSON object per line. Each has an `event` and a `time`.

    started, subscribed, draining, killed   The life of a `process`, which is named AGENT.PID.
    warning                                 The SDK has warned the process.
    began, succeeded, failed                The sender's view of the message `call`. A job succeeds when it is stored.
    flushed                                 The `count` for all records that the process has queued since the last one.
    handled                                 A handler has started, and will take `seconds`. `sender` is an agent's id.
    result                                  A job has ended.
    fault, repaired                         The scenario has begun or ended a fault or a planned operation. `users` are
                                            the agents at the routers of its `target`.
    overflow                                The queue of a link has dropped frames.
    probed                                  An operation of ledger_probes.py has ended, perhaps with an `error`.
    reported                                During a fault, `router` has reported a problem to ledger_operator.py.
"""
import collections
import dataclasses
import math

from ledger_faults import MOVE_S, Fault, Harm

# What the handler of a `message` has recorded.
Run = collections.namedtuple("Run", "message began ended")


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
    stand_in_calls: list = dataclasses.field(default_factory=list)  # When calls of its stand-ins began.
    # By handler: its runs in this process.
    runs: dict = dataclasses.field(default_factory=lambda: collections.defaultdict(list))
    # By publisher: the first run of each record in this process.
    feeds: dict = dataclasses.field(default_factory=lambda: collections.defaultdict(list))

    @property
    def agent(self):
        return self.name.partition(".")[0]

    def has_stand_in(self, first, last):
        """Whether the client was seen moving around this period. It also moves without a fault, in a failback."""
        return any(first - MOVE_S <= time <= last + MOVE_S for time in self.stand_in_calls)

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
    chunks: int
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

    @property
    def handler(self):
        """The capability, or None for the default handler, which takes one message at a time."""
        return None if self.is_record or self.addressee else self.to[1:]

    def is_for(self, process):
        if self.is_record:
            return self.to in process.topics
        if self.addressee:
            return process.agent == self.addressee
        if self.to.startswith("@only-"):
            return process.agent == self.to.removeprefix("@only-")
        return process.agent != "sink" and (process is not self.sender or self.kind == "job")

    def ran_at(self, process):
        return any(run["process"] == process.name for run in self.runs)


class Ledger:
    def __init__(self, rows):
        self.processes, self.messages, self.faults = {}, {}, []
        self.flushes = []  # The records of each flush.
        self.overflows = []
        self.old_gateway_spans = []  # A gateway of 0.6.0 lets a moving client receive its own messages.
        self.probes, self.reports = [], []  # Their rows.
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
            case "old_gateways":
                self.old_gateway_spans.append([time, math.inf])
            case "no_old_gateways":
                self.old_gateway_spans[-1][1] = time
            case "draining":
                process.draining = time
            case "killed":
                process.killed = time
            case "warning":
                process.warnings.append(row)
            case "began":
                message = Message(row["call"], len(self.messages), process, row["kind"], row["to"], row["timeout"],
                                  row.get("chunks", 0), time)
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
                run = Run(message, time, time + row.get("seconds", 0))
                process.runs[message.handler].append(run)
                if message.is_record and not message.ran_at(process):
                    process.feeds[message.sender].append(run)
                if message.sender.is_client and message.kind != "job" and \
                        row.get("sender", message.sender.id) != message.sender.id:
                    message.sender.stand_in_calls.append(message.began)
                message.runs.append(row)
            case "result":
                message.result = row
            case "fault":
                self.faults.append(Fault(row["name"], row["target"], row["planned"], time, {*row.get("users", ())}))
            case "repaired":
                self.faults[-1].ended = time
                self.faults[-1].users.update(row.get("users", ()))
            case "overflow":
                self.overflows.append(time)
            case "probed":
                self.probes.append(row)
            case "reported":
                self.reports.append(row)
            case _:
                raise ValueError(f"unknown event: {row}")

    def faults_between(self, first, last):
        return [fault for fault in self.faults if fault.began <= last and first <= fault.ended]

    def faults_on(self, processes, first, last, harm=~Harm(0)):
        """Returns the faults that can do such harm to one of the processes at some time in this period."""
        return [fault for fault in self.faults if fault.kind.harm & harm and fault.is_felt_between(first, last) and
                any(map(fault.touches, processes))]

    def faults_during(self, message, receivers, harm=~Harm(0)):
        """Returns the faults that can do such harm to the message on its way to one of the receivers."""
        return self.faults_on([message.sender, *receivers], message.began, message.ended, harm)

    def is_disturbed(self, message, receiver):
        """Whether anything has happened to either side of the message, even a move."""
        return bool(self.faults_during(message, [receiver])) or any(
            process.has_stand_in(message.began, message.ended) for process in (message.sender, receiver))

    def handlers(self, message):
        return [self.processes[run["process"]] for run in message.runs]

    def receivers(self, message):
        """Returns the processes that could have received the message."""
        return [process for process in self.processes.values() if message.is_for(process) and
                process.started <= message.ended and message.began <= min(process.killed, process.replaced)]
