"""Judges what the routers report while a part is degraded: they must name that part, and no healthy one.

A report is a problem of `sluice status`, or a finding of `sluice cluster check`, which has the name cluster_obstacle.
"""
import hashlib
import re
import uuid

from ledger_bystanders import PLACES, router_of

CLEARS_S = 10  # A problem of a router clears within this time.
SERVICE_CLEARS_S = 80  # A service's problem clears when its last minute is good, and reports take a while.

CLIENTS = {"python", "node"}
UNNAMED, MISNAMED = "the degraded part was not named", "a healthy part was named"
OWN_PROBLEMS = {"slow_disk": "disk_slow", "slow_controlplane": "controlplane_slow", "slow_gateway": "gateway_slow"}
REPLICA_PROBLEMS = {"slow_replica": "replica_impaired", "failing_replica": "service_degraded"}
DEGRADATIONS = ["narrow_trunk", "slow_database", *OWN_PROBLEMS, *REPLICA_PROBLEMS]


def slow_router_in(report):
    """Returns the router that a finding of the cluster calls slow, or whose connection it calls slow."""
    found = re.match(r"(r\d): .*; (this|the) router or the connection .* is too slow", report["message"])
    if not found or report["name"] != "cluster_obstacle":
        return None
    return report["router"] if found[2] == "this" else found[1]


def id_of(name):
    digest = bytearray(hashlib.sha256(name.encode()).digest()[:16])
    digest[6], digest[8] = digest[6] & 0x0f | 0x80, digest[8] & 0x3f | 0x80
    return str(uuid.UUID(bytes=bytes(digest)))


def replica_in(report):
    """Returns the last part of the replica's name. A router knows only the id while the replica's router is silent."""
    found = re.match(r"its replica (\S+) ", report["message"])
    if not found or report["name"] not in REPLICA_PROBLEMS.values():
        return None
    names = [*(f"e2e/test/probe/probe-{place}" for place in PLACES), *(f"e2e/test/ledger/{name}" for name in CLIENTS)]
    return next((name for name in names if id_of(name) == found[1]), found[1]).rpartition("/")[2]


def names_part(name, target, report):
    """Whether the report is the diagnosis of this fault."""
    if name == "narrow_trunk":
        return slow_router_in(report) == target
    if name == "slow_database":
        return report["name"] == "jobs_store_slow"
    if name in OWN_PROBLEMS:
        return report["name"] == OWN_PROBLEMS[name] and report["router"] == router_of(target)
    return (report["name"], report["service"], replica_in(report)) == (REPLICA_PROBLEMS[name], name, f"probe-{target}")


def names_effect(fault, report):
    """Whether the report is another true description of the degraded part."""
    match fault.name:
        case "narrow_trunk":  # Neither end of a connection can tell on which side it is narrow.
            if slow_router_in(report):
                return fault.target in (report["router"], report["message"].partition(":")[0])
            return report["router"] == fault.target and report["message"].endswith("has not sent all its agents yet")
        case "slow_controlplane":
            return slow_router_in(report) == fault.target
        case "slow_gateway":  # Its clients really are slow replicas.
            return report["name"] == "replica_impaired" and \
                replica_in(report) in {f"probe-{fault.target}", *fault.users & CLIENTS}
        case "slow_replica" | "failing_replica":  # The level varies, and a recurring problem outlasts its episode.
            return report["service"] == fault.name and (
                replica_in(report) == f"probe-{fault.target}" or report["message"].startswith("keeps becoming"))
    return False


def is_true(fault, report):
    clears_s = SERVICE_CLEARS_S if report["service"] else CLEARS_S
    return fault.began <= report["time"] <= fault.recovered + clears_s and (
        names_part(fault.name, fault.target, report) or names_effect(fault, report))


def diagnosis_violations(ledger):
    """Yields the violated rule and a row that shows it."""
    faults = [fault for fault in ledger.faults if fault.name in DEGRADATIONS]
    for fault in faults:
        if not any(fault.began <= report["time"] <= fault.ended and names_part(fault.name, fault.target, report)
                   for report in ledger.reports):
            yield UNNAMED, {"time": fault.ended, "seconds": round(fault.ended - fault.began, 1)}
    for report in ledger.reports:
        if not any(is_true(fault, report) for fault in faults):
            yield f"{MISNAMED}: {report['name']}", report
