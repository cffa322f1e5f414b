"""Tests the checker's rules for bystanders and for diagnoses, with ledgers that it must reject."""

import unittest

from check_ledger_test import BOTH, FAILED as UNEXPLAINED, TO_DIRECT, LedgerTest, error

import check_ledger  # check_ledger_test has added its directory to the path.
from ledger import Ledger
from ledger_bystanders import FAILED, PAUSED_AGAIN, SLOW, bystander_violations, untested_probes
from ledger_diagnoses import MISNAMED, UNNAMED, diagnosis_violations

BEHIND = "it has been behind for 11 s, by 9 batches of changes; the router or the connection to it is too slow"


class FaultTest(LedgerTest):
    def begin_fault(self, name, target, users=()):
        self.now += 100
        self.add("fault", name=name, target=target, planned=False, users=users)

    def expect_of(self, violations, rules):
        self.assertEqual([rule.partition(":")[0] for rule, _ in violations(Ledger(self.rows))], list(rules))


class Bystanders(FaultTest):
    def probe(self, kind, place, to=None, seconds=0.01, error=""):
        self.now += seconds
        self.add("probed", kind=kind, place=place, to=to, seconds=seconds, error=error)

    def expect(self, *rules):
        self.expect_of(bystander_violations, rules)

    def test_a_fault_excuses_only_the_paths_through_it(self):
        for name, target, excused, bystanders in [
            ("crash", "r1", [("call", "r2", "r1"), ("call", "g1", "r3"), ("job", "r2")],
             [("call", "r2", "r3"), ("record", "g2", "r3"), ("registration", "r2")]),
            ("one_way", "r1 to r2", [("call", "r2", "r1")], [("subscription", "r3")]),
            ("loss", "all", [("registration", "r3")], []),
            ("slow_controlplane", "r2", [("registration", "g2"), ("record", "r1", "r2"), ("first call", "r1", "r2")],
             [("call", "r1", "r2"), ("first call", "r1", "r3"), ("job", "r2")]),
            ("narrow_trunk", "r2", [("record", "r2", "r1"), ("first call", "g2", "r3")],
             [("record", "r1", "r3"), ("record", "r2", "g2"), ("registration", "r2"), ("call", "r1", "r2")]),
            ("slow_disk", "r1", [("registration", "r1"), ("subscription", "g1")],
             [("record", "r1", "r2"), ("registration", "r2"), ("job", "r1")]),
            ("slow_gateway", "g1", [("call", "r2", "g1"), ("slow_replica", "r2", "r3")], [("call", "r1", "g2")]),
            ("slow_database", "jobs", [("job", "r3")], [("registration", "r1")]),
            ("failing_replica", "r1", [("failing_replica", "r2", "r1")],
             [("failing_replica", "r2", "r3"), ("slow_replica", "r2", "r1"), ("call", "r2", "r1")]),
            ("kill_agent", "a", [], [("call", "r1", "r2")]),
            ("reset_clients", "all", [], [("call", "g1", "g2")]),
        ]:
            for probe in excused + bystanders:
                with self.subTest(name=name, probe=probe):
                    self.setUp()
                    self.begin_fault(name, target)
                    self.probe(*probe, error="timeout")
                    self.probe(*probe, seconds=8)
                    self.expect(*([] if probe in excused else [FAILED, SLOW]))

    def test_the_bound_also_applies_without_a_fault(self):
        self.now += 100
        self.probe("record", "r1", "r2", 2.3)
        self.expect()
        self.probe("record", "r1", "r2", 2.5)
        self.expect(SLOW)

    def test_a_silent_router_costs_each_publisher_one_pause(self):
        self.begin_fault("narrow_trunk", "r3")
        self.now += 10
        self.probe("record", "r1", "r2", 5)
        self.probe("record", "r2", "r1", 5)
        self.expect()
        self.probe("record", "r1", "g2", 4)
        self.expect(PAUSED_AGAIN)

    def test_each_fault_may_cost_a_pause(self):
        for _ in range(2):
            self.begin_fault("pause_controlplane", "r3")
            self.probe("record", "r1", "r2", 5)
            self.add("repaired")
        self.expect()

    def test_only_records_pause_and_only_for_a_silent_router(self):
        self.begin_fault("crash", "r3")
        self.probe("registration", "r1", seconds=4)
        self.add("repaired")
        self.begin_fault("slow_disk", "r3")
        self.probe("record", "r1", "r2", 4)
        self.expect(SLOW, SLOW)

    def test_a_fault_excuses_nothing_long_after_its_repair(self):
        self.begin_fault("slow_disk", "r1")
        self.add("repaired")
        self.probe("registration", "r1", seconds=3)
        self.expect()
        self.probe("registration", "r1", seconds=3)
        self.expect(SLOW)

    def test_a_fault_does_not_excuse_what_was_overdue_before_it(self):
        self.begin_fault("crash", "r1")
        self.add("probed", kind="call", place="r1", to="r2", seconds=2, error="timeout")
        self.expect()
        self.add("probed", kind="call", place="r1", to="r2", seconds=9, error="timeout")
        self.expect(FAILED)

    def test_each_kind_of_probe_must_have_succeeded(self):
        self.probe("call", "r1", "r2")
        self.probe("record", "r1", "r2", error="timeout")
        untested = untested_probes(Ledger(self.rows))
        self.assertIn("probe:record", untested)
        self.assertNotIn("probe:call", untested)

    def test_a_slow_disk_or_database_excuses_no_failure_of_other_agents(self):
        self.fault("slow_disk", "r1", ["a", "b", "job"])
        self.fault("slow_database", "jobs")
        self.call("request", TO_DIRECT, **error())
        self.call("job", "@work", **error())
        self.publish(BOTH, failed={"b": error()})
        found = check_ledger.violations(Ledger(self.rows), "offered")
        self.assertEqual([rule for rule, _, _ in found], [UNEXPLAINED] * 3)


class Diagnoses(FaultTest):
    def report(self, router, name, message="", service=""):
        self.add("reported", router=router, name=name, message=message, service=service)

    def expect(self, *rules):
        self.expect_of(diagnosis_violations, rules)

    def test_each_degradation_needs_its_own_diagnosis(self):
        def replica(problem, name, service):
            return "r1", problem, f"its replica e2e/test/probe/probe-{name} is unhealthy", service

        for name, target, right, wrongs in [
            ("narrow_trunk", "r3", ("r1", "cluster_obstacle", "r3: " + BEHIND),
             [("r1", "cluster_obstacle", "r2: " + BEHIND), ("r3", "cluster_obstacle", "r1: its clock is 29 s behind")]),
            ("slow_disk", "r2", ("r2", "disk_slow"), [("r1", "disk_slow"), ("r2", "controlplane_slow")]),
            ("slow_controlplane", "r2", ("r2", "controlplane_slow"),
             [("r2", "gateway_hangs"), ("r2", "cluster_obstacle", "r1: " + BEHIND)]),
            ("slow_gateway", "g2", ("r2", "gateway_slow"),
             [("r1", "gateway_slow"), replica("replica_impaired", "r2", "slow_replica")]),
            ("slow_database", "jobs", ("r1", "jobs_store_slow"), [("r1", "disk_slow")]),
            ("slow_replica", "g1", replica("replica_impaired", "g1", "slow_replica"),
             [replica("replica_impaired", "r1", "slow_replica"), replica("replica_impaired", "g1", "turn")]),
            ("failing_replica", "r3", replica("service_degraded", "r3", "failing_replica"),
             [("r1", "service_failing", "fails", "failing_replica")]),
        ]:
            for wrong in wrongs:
                with self.subTest(name=name, wrong=wrong):
                    self.setUp()
                    self.begin_fault(name, target)
                    self.report(*wrong)
                    self.expect(UNNAMED, MISNAMED)
                    self.report(*right)
                    self.expect(MISNAMED)

    def test_a_diagnosis_must_come_during_its_fault_and_end_after_it(self):
        self.begin_fault("slow_disk", "r1")
        self.add("repaired")
        self.report("r1", "disk_slow")
        self.expect(UNNAMED)
        self.now += 20
        self.report("r1", "disk_slow")
        self.expect(UNNAMED, MISNAMED)

    def test_a_narrow_trunk_explains_only_its_own_connections(self):
        late = "this router has been receiving its changes late; this router or the connection from it is too slow"
        self.begin_fault("narrow_trunk", "r3")
        for router, other in ("r1", "r3"), ("r1", "r2"):
            self.report(router, "cluster_obstacle", f"{other}: {late}")
        self.expect(UNNAMED, MISNAMED)
        self.report("r3", "cluster_obstacle", "r1: " + late)
        self.report("r3", "cluster_obstacle", "r1: " + BEHIND)
        self.expect(MISNAMED)

    def test_a_replica_may_be_named_by_its_id(self):
        for target, rules in ("r3", []), ("r2", [UNNAMED, MISNAMED]):
            self.setUp()
            self.begin_fault("slow_replica", target)
            self.report("r1", "replica_impaired", "its replica 1091c047-93d7-8d1e-8873-1603c556e354 is slow",
                        "slow_replica")
            self.expect(*rules)

    def test_the_clients_of_a_slow_gateway_are_slow_replicas(self):
        self.begin_fault("slow_gateway", "g1", ["a", "python"])
        self.report("r1", "gateway_slow")
        for name in "python", "node", "a":
            self.report("r2", "replica_impaired", f"its replica e2e/test/ledger/{name} is slow", "turn")
        self.expect(MISNAMED, MISNAMED)


if __name__ == "__main__":
    unittest.main()
