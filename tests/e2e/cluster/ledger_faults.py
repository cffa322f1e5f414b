"""The scope of each fault in a ledger: which part it hits, which agents use it, what it can do to them, and when.

A rule may excuse something only by a fault whose scope covers it. Ledger.faults_on() finds such faults.
"""
import collections
import dataclasses
import enum
import math

JOBS_AGENT = "job"  # The name under which the routers list the agents of the jobs daemon.


class Part(enum.Enum):
    ROUTER = enum.auto()  # The users of the routers in the target.
    GATEWAY = enum.auto()  # The clients among those users.
    NETWORK = enum.auto()  # All agents.
    CONNECTIONS = enum.auto()  # All clients.
    AGENT = enum.auto()  # The target.
    JOBS = enum.auto()  # The jobs daemon.
    REPLICA = enum.auto()  # One handler of the probe in the target.


class Layer(enum.Enum):
    """What exactly a fault hits at the places in its target. The path of a probe is made of such layers."""
    FORWARDING = enum.auto()  # A router's dataplane and links.
    CONTROL_PLANE = enum.auto()
    REPLICATION = enum.auto()  # A router's connections to the other control planes.
    DISK = enum.auto()  # The disk of a router's store.
    GATEWAY = enum.auto()
    JOBS = enum.auto()
    HANDLER = enum.auto()  # A probe's handler of the capability that has the fault's name.


class Harm(enum.Flag):
    MOVES = enum.auto()  # The agents move, or leave gracefully. This can lose posts and broadcasts.
    SILENCES = enum.auto()  # A router does not answer publishers, and its agents may fail over.
    STALLS = enum.auto()  # The agents cannot be reached. Their calls may fail, and their subscriptions may lapse.
    DISCONNECTS = enum.auto()  # Connections to a gateway break, with the messages that are in transit.
    SUSPENDS = enum.auto()  # The agents do not run, so even their timers are late.


# `recovery_s` is the time after the repair in which the harm may continue. A fault without a `layer` hits no probe.
Kind = collections.namedtuple("Kind", "part harm recovery_s layer", defaults=[None])

MOVE_S = 5  # Both routers serve a moving agent for up to 4 s.
RETRY_S = 5  # An agent notices within 4 s that its router has changed.
RECONNECT_S = 10  # The longest backoff of a client.
REPLICATION_S = 10  # A connection between routers that has lost packets resumes or is replaced within this time.
BACKLOG_S = 2  # The writes that have waited for a slow disk end within this time.

ROUTER_OUTAGE = Kind(Part.ROUTER, Harm.MOVES | Harm.SILENCES | Harm.STALLS, REPLICATION_S, Layer.FORWARDING)
CONTROL_PLANE_OUTAGE = Kind(Part.ROUTER, Harm.MOVES | Harm.SILENCES, RETRY_S, Layer.CONTROL_PLANE)
AGENT_PAUSE = Kind(Part.AGENT, Harm.STALLS | Harm.SUSPENDS, RETRY_S)
KINDS = {
    **dict.fromkeys(["crash", "kill_dataplane", "pause_router", "isolate", "one_way", "cut_lan"], ROUTER_OUTAGE),
    **dict.fromkeys(["kill_controlplane", "pause_controlplane"], CONTROL_PLANE_OUTAGE),
    **dict.fromkeys(["pause_agent", "expire_agent"], AGENT_PAUSE),
    "reboot": Kind(Part.ROUTER, Harm.MOVES, MOVE_S, Layer.FORWARDING),
    "restart_controlplane": CONTROL_PLANE_OUTAGE,
    "replace_dataplane": Kind(Part.ROUTER, Harm.MOVES, MOVE_S, Layer.FORWARDING),
    "restart_jobs": Kind(Part.JOBS, Harm.MOVES, MOVE_S, Layer.JOBS),
    "await_failback": Kind(Part.AGENT, Harm.MOVES, MOVE_S),
    "loss": Kind(Part.NETWORK, ROUTER_OUTAGE.harm, REPLICATION_S, Layer.FORWARDING),
    "kill_gateway": Kind(Part.GATEWAY, Harm.STALLS | Harm.DISCONNECTS, RECONNECT_S, Layer.GATEWAY),
    "pause_gateway": Kind(Part.GATEWAY, Harm.STALLS, RETRY_S, Layer.GATEWAY),
    "restart_gateway": Kind(Part.GATEWAY, Harm.MOVES, MOVE_S, Layer.GATEWAY),
    "reset_clients": Kind(Part.CONNECTIONS, Harm.STALLS | Harm.DISCONNECTS, RETRY_S),
    "kill_agent": Kind(Part.AGENT, Harm.STALLS, RETRY_S),
    "restart_agent": Kind(Part.AGENT, Harm.MOVES, MOVE_S),
    "kill_jobs": Kind(Part.JOBS, Harm.STALLS, RETRY_S, Layer.JOBS),
    "narrow_trunk": Kind(Part.ROUTER, Harm.SILENCES, REPLICATION_S, Layer.REPLICATION),
    "slow_disk": Kind(Part.ROUTER, Harm(0), BACKLOG_S, Layer.DISK),
    "slow_controlplane": CONTROL_PLANE_OUTAGE,
    "slow_gateway": Kind(Part.GATEWAY, Harm.STALLS, RETRY_S, Layer.GATEWAY),
    "slow_database": Kind(Part.JOBS, Harm(0), BACKLOG_S, Layer.JOBS),
    **dict.fromkeys(["slow_replica", "failing_replica"], Kind(Part.REPLICA, Harm(0), 0, Layer.HANDLER)),
}


@dataclasses.dataclass
class Fault:
    name: str
    target: str
    is_planned: bool
    began: float
    users: set
    ended: float = math.inf

    @property
    def kind(self):
        return KINDS[self.name]

    @property
    def recovered(self):
        return self.ended + self.kind.recovery_s

    @property
    def touches_jobs(self):
        if not self.kind.harm:
            return False
        return self.kind.part in (Part.JOBS, Part.NETWORK) or self.kind.part == Part.ROUTER and JOBS_AGENT in self.users

    def is_felt_between(self, first, last):
        return self.began <= last and first <= self.recovered

    def touches(self, process):
        match self.kind.part:
            case Part.ROUTER:
                return process.agent in self.users
            case Part.GATEWAY:
                return process.is_client and process.agent in self.users
            case Part.CONNECTIONS:
                return process.is_client
            case Part.AGENT:
                return process.agent in self.target.split()
        return self.kind.part == Part.NETWORK

    def silences(self, router):
        return Harm.SILENCES in self.kind.harm and (self.kind.part == Part.NETWORK or router in self.target.split())
