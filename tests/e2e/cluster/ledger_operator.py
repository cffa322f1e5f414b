"""Records what the routers report about a fault. Usage: ledger_operator.py SLUICE FAULT TARGET SECONDS

It keeps asking for at least SECONDS, and until a router names the degraded part or the manual's time for that is over.
ledger_diagnoses.py judges the reports.
"""
import json
import re
import subprocess
import sys
import time

from ledger_bystanders import ROUTERS
from ledger_diagnoses import REPLICA_PROBLEMS, SERVICE_CLEARS_S, names_part

PATIENCE_S = 40  # The manual promises a service's problem within 30 s, and a router's sooner.
INTERVAL_S = 1


def start(sluice, router, *command):
    return subprocess.Popen([sluice, "--socket", f"/run/{router}/api.sock", "--json", *command], stdout=subprocess.PIPE)


def output_of(process):
    return json.loads(process.communicate()[0])


def reports(sluice, checker):
    """Asks all routers for their status, and one of them to check the cluster."""
    statuses = {router: start(sluice, router, "status") for router in ROUTERS}
    check = start(sluice, checker, "cluster", "check")
    for router, process in statuses.items():
        for problem in output_of(process)["problems"]:
            yield {"router": router, **{key: problem[key] for key in ("name", "service", "message")}}
    for finding in output_of(check)["findings"]:
        relayed = re.fullmatch(r"(r\d) reports: (.*)", finding)
        router, message = relayed.groups() if relayed else (checker, finding)
        yield {"router": router, "name": "cluster_obstacle", "service": "", "message": message}


def main(sluice, fault, target, seconds):
    began, is_named, turn = time.monotonic(), False, 0
    # A service's problem names one replica, which may still be that of an earlier fault.
    patience_s = PATIENCE_S + (SERVICE_CLEARS_S if fault in REPLICA_PROBLEMS else 0)
    with open("ledger", "ab", buffering=0) as ledger:
        while time.monotonic() - began < (int(seconds) if is_named else patience_s):
            time.sleep(INTERVAL_S)
            turn += 1
            for report in reports(sluice, ROUTERS[turn % len(ROUTERS)]):
                ledger.write(json.dumps({"event": "reported", "time": time.time(), **report}).encode() + b"\n")
                if not is_named and names_part(fault, target, report):
                    is_named = True
                    print(f"# after {time.monotonic() - began:.0f} s, {report['router']} says: {report['message']}")


main(*sys.argv[1:])
