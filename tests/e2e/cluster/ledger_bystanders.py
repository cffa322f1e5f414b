"""The bystander rule: an operation of ledger_probes.py whose path avoids all faults neither fails nor slows down.

The bounds come from the manual ("Slow links" in the cluster reference, and "If a control plane is down" in the guide to
publish/subscribe). The only cost that a bystander may pay is one pause of each publisher for a router that is silent.
"""
from ledger_faults import RECONNECT_S, Harm, Layer, Part

ROUTERS, GATEWAYS = ["r1", "r2", "r3"], ["g1", "g2"]
PLACES = ROUTERS + GATEWAYS
SHARED = ["slow_replica", "failing_replica"]

LONGEST_WAIT_S = 1  # For a publisher's cached subscribers, or for a subscription while a publisher does not answer.
ROUND_TRIP_S = 0.1  # The longest one of the healthy site. Waits grow by up to four of them.
BUSY_MACHINE_S = 1
BOUND_S = LONGEST_WAIT_S + 4 * ROUND_TRIP_S + BUSY_MACHINE_S
PAUSE_S = 5  # Publishers wait for a silent router until its outage is this old.

# A probe cannot move, so it needs its own place back. A link that flaps returns to service after up to 12.8 s, and a
# client's next attempt to connect can be a whole backoff away.
RETURN_S = {Layer.FORWARDING: 12.8 + BOUND_S, Layer.GATEWAY: RECONNECT_S + BOUND_S}

FAILED, SLOW, PAUSED_AGAIN = "a bystander failed", "a bystander was slow", "a bystander paused more than once"


def router_of(place):
    return "r" + place[1:]


def way_to(*places):
    """Messages need only the dataplanes and the gateways."""
    return {*((Layer.FORWARDING, router_of(place)) for place in places),
            *((Layer.GATEWAY, place) for place in places if place in GATEWAYS)}


def at_routers(places, *layers):
    return {(layer, router_of(place)) for place in places for layer in layers}


def path_of(probe):
    """Returns the layers, each with its place, that the operation depends on."""
    kind, place, to = probe["kind"], probe["place"], probe["to"]
    match kind:
        case "call":
            return way_to(place, to)
        case "record" | "first call":
            replication = [Layer.REPLICATION] if router_of(place) != router_of(to) else []
            return way_to(place, to) | at_routers([place, to], Layer.CONTROL_PLANE, *replication)
        case "registration" | "subscription":
            return way_to(place) | at_routers([place], Layer.CONTROL_PLANE, Layer.DISK)
        case "job":  # The daemon runs at r1, and gets its passes from that control plane.
            return way_to(place, "r1") | {(Layer.JOBS, "jobs"), (Layer.CONTROL_PLANE, "r1")}
    # A call to a capability may be offered to any replica, but only one handler runs.
    return way_to(*PLACES) | {(Layer.HANDLER, (kind, to))}


def hit_by(fault):
    if fault.kind.layer == Layer.HANDLER:
        return {(Layer.HANDLER, (fault.name, fault.target))}
    places = ROUTERS if fault.kind.part == Part.NETWORK else fault.target.split()
    return {(fault.kind.layer, place) for place in places}


def began(probe):
    return probe["time"] - probe["seconds"]


def faults_within(ledger, probe, seconds):
    """A fault that begins when the operation is already overdue excuses nothing."""
    return [fault for fault in ledger.faults if fault.began <= began(probe) + min(probe["seconds"], seconds) and
            began(probe) <= max(fault.recovered, fault.ended + RETURN_S.get(fault.kind.layer, 0))]


def is_bystander(ledger, probe, seconds=BOUND_S):
    path = path_of(probe)
    return not any(hit_by(fault) & path for fault in faults_within(ledger, probe, seconds))


def bystander_violations(ledger):
    """Yields the violated rule and the probe's row."""
    pauses = {}  # When each publisher's pause began, by its place and the beginning of the fault.
    for probe in sorted(ledger.probes, key=began):
        if not probe["error"] and probe["seconds"] <= BOUND_S:
            continue
        silences = [fault for fault in faults_within(ledger, probe, BOUND_S)
                    if Harm.SILENCES in fault.kind.harm and probe["kind"] == "record"]
        allowed_s = BOUND_S + (PAUSE_S if silences else 0)
        if not is_bystander(ledger, probe, allowed_s):
            continue
        if probe["error"]:
            yield f"{FAILED}: {probe['kind']}", probe
        elif probe["seconds"] > allowed_s:
            yield f"{SLOW}: {probe['kind']}", probe
        elif not any(probe["time"] <= pauses.setdefault((probe["place"], fault.began), began(probe)) + allowed_s
                     for fault in reversed(silences)):
            yield f"{PAUSED_AGAIN}: {probe['kind']}", probe


def untested_probes(ledger):
    tested = {probe["kind"] for probe in ledger.probes if not probe["error"]}
    kinds = ["call", "record", "registration", "first call", "subscription", *SHARED] if ledger.probes else []
    return [f"probe:{kind}" for kind in kinds if kind not in tested]


def probe_summary(ledger):
    times = [probe["seconds"] for probe in ledger.probes
             if ledger.faults_between(began(probe), probe["time"]) and is_bystander(ledger, probe)]
    return (f"{len(ledger.probes)} probes, of which {len(times)} were bystanders of a fault and took up to "
            f"{max(times, default=0):.2f} s")
