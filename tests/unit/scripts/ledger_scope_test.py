"""Tests that the ledger's checker excuses only what a fault can explain: that receiver, that time and that number."""

import pathlib
import re
import unittest

from check_ledger_test import (BOTH, CLIENT, DIRECT, FAILED, REPEATED, SENDER, TO_CLIENT, TO_DIRECT, UNHANDLED, UNTOLD,
                               LedgerTest, error)

import ledger_faults  # check_ledger_test has added its directory to the path.

MISSED = "queued records that may have missed subscribers because a control plane did not answer: "
COUNTED, SILENT = (f"{what} without a fault that explains it" for what in ("counted as failed", "a router was silent"))
WRONG_AGENT = "handled by the wrong agent"


class Kinds(unittest.TestCase):
    def test_each_fault_of_the_scenarios_has_a_scope(self):
        folder = pathlib.Path(ledger_faults.__file__).parent
        names = re.findall(r"^fault_(\w+)", (folder / "random-faults.sh").read_text(), re.MULTILINE)
        for planned in ("planned-restarts.sh", "../../previous_release/rolling_upgrade.sh"):
            names += re.findall(r"\boperate (\w+)", (folder / planned).read_text())
        self.assertEqual(set(names), set(ledger_faults.KINDS))


class Deaths(LedgerTest):
    def test_an_idle_replica_holds_a_message_only_briefly(self):
        self.call("send", "@turn")
        self.now += 5
        self.call("send", "@turn")
        self.add("killed", CLIENT)
        self.expect(UNHANDLED)

    def test_a_suspended_replica_holds_it_longer(self):
        self.call("send", "@turn")
        self.fault("pause_agent", "b", seconds=10)
        self.add("killed", CLIENT)
        self.expect(UNHANDLED)
        self.add("killed", DIRECT)
        self.expect()

    def test_a_backlog_counts_while_the_handler_works_on_it(self):
        backlog = [self.call("send", TO_DIRECT) for _ in range(3)]
        for call in backlog[:2]:
            self.handle(call, [DIRECT], seconds=4)
            self.now += 4
        self.add("killed", DIRECT)
        self.expect()
        self.rows[-1]["time"] += 5
        self.expect(UNHANDLED)

    def test_only_the_end_of_the_queue_dies(self):
        self.call("send", "@only-b")
        self.call("send", "@only-b", [DIRECT])
        self.call("send", "@only-b")
        self.add("killed", DIRECT)
        self.expect(UNHANDLED)


class Warnings(LedgerTest):
    def test_a_warning_needs_a_broken_connection_of_that_client(self):
        self.call("send", "@turn")
        self.fault("kill_gateway", "g1", ["b", "python"])
        self.fault("crash", "r2", ["node"])
        self.warn(CLIENT)
        self.expect(UNHANDLED)

    def test_a_warning_excuses_only_the_messages_in_transit(self):
        for _ in range(2):
            self.now += 5
            self.call("send", "@turn")
        self.fault("kill_gateway", "g2", ["node"])
        self.warn(CLIENT)
        self.now += 5
        self.call("send", "@turn")
        self.expect(UNHANDLED, UNHANDLED)

    def test_a_warning_about_its_own_records_tells_a_receiver_nothing(self):
        self.call("send", TO_CLIENT)
        self.fault("reset_clients")
        self.warn(CLIENT, "up to 3 queued records may have been lost with the connection to a gateway")
        self.expect(UNHANDLED)

    def test_a_gap_needs_a_fault_at_that_subscriber(self):
        self.fault("crash", "r2", ["b"])
        self.publish([])
        for process in BOTH:
            self.warn(process)
        self.expect(UNTOLD)

    def test_a_publishers_warning_excuses_as_many_records_as_it_counts(self):
        self.fault("kill_controlplane", "r2", ["b"])
        self.enqueue(5, [CLIENT], 0)
        self.warn(SENDER, MISSED + "3; interruptions: 100")
        self.expect(UNTOLD, UNTOLD)


class SilentRouters(LedgerTest):
    def test_a_silent_router_hides_only_its_own_new_subscribers(self):
        self.fault("kill_controlplane", "r2", ["b"])
        self.publish([CLIENT], silent=["r2"])
        self.expect()
        self.publish([DIRECT], silent=["r2"])
        self.expect(UNTOLD)

    def test_known_subscribers_keep_receiving_without_a_control_plane(self):
        self.publish(BOTH)
        self.fault("kill_controlplane", "r2", ["b"])
        self.publish([CLIENT], silent=["r2"])
        self.enqueue(1, [CLIENT], 0)
        self.warn(SENDER, MISSED + "1")
        self.expect(UNTOLD, UNTOLD)

    def test_a_known_subscriber_may_vanish_with_its_whole_router(self):
        self.publish(BOTH)
        self.fault("crash", "r2", ["b"])
        self.publish([CLIENT], silent=["r2"])
        self.expect()

    def test_only_a_faulty_router_is_silent(self):
        self.fault("crash", "r2")
        self.publish(BOTH, silent=["r2", "r3"])
        self.now += 20
        self.publish(BOTH, silent=["r2"])
        self.expect(SILENT, SILENT)


class Failures(LedgerTest):
    def test_a_failure_needs_a_fault_at_that_time(self):
        self.call("request", TO_DIRECT, **error("no"))
        self.fault("crash", "r2", ["b"])
        self.call("request", TO_DIRECT, **error("no"))
        self.now += 20
        self.call("request", TO_DIRECT, **error("no"))
        self.expect(FAILED, FAILED)

    def test_a_short_fault_does_not_explain_a_call_that_hangs_long_after_it(self):
        call = self.begin("request", TO_DIRECT, [DIRECT])
        self.fault("pause_agent", "b", seconds=2)
        self.now += 38
        self.add("failed", SENDER, call=call, **error("yes", "timeout"))
        self.expect(FAILED)

    def test_a_failure_needs_a_fault_at_the_caller_or_at_that_receiver(self):
        self.fault("crash", "r2", ["b"])
        self.call("request", "@turn", [DIRECT], **error())
        self.expect()
        self.call("request", TO_CLIENT, **error())
        self.call("request", "@turn", [CLIENT], **error())
        self.publish(BOTH, failed={"node": error()})
        self.expect(FAILED, FAILED, FAILED)

    def test_graceful_operations_and_control_planes_fail_no_call(self):
        for name, target in ("reboot", "r1"), ("restart_gateway", "g1"), ("kill_controlplane", "r1"):
            self.fault(name, target, ["a", "b", "node"])
        self.call("request", TO_CLIENT, **error())
        self.expect(FAILED)

    def test_new_requests_avoid_a_faulty_replica(self):
        self.fault("pause_agent", "b")
        self.call("eager", "@turn", **error("unknown", "timeout"))
        self.call("request", "@hash", **error("no", "unreachable"))
        self.expect()
        self.call("request", "@turn", **error("no", "unreachable"))
        self.now += 4
        self.call("eager", "@turn", **error("unknown", "timeout"))
        self.expect(FAILED, FAILED)

    def test_a_backlog_explains_a_timeout_only_at_its_own_handler(self):
        self.handle(self.call("send", TO_DIRECT), [DIRECT], seconds=39)
        calls = [self.begin("request", to) for to in (TO_DIRECT, TO_CLIENT, "@only-b")]
        self.now += 40
        for call in calls:
            self.add("failed", SENDER, call=call, **error("unknown", "timeout"))
        self.expect(FAILED, FAILED)

    def test_only_a_short_timeout_expires_while_a_client_hands_its_name_over(self):
        for to, timeout in (TO_CLIENT, 3), (TO_CLIENT, 40), (TO_DIRECT, 3):
            call = self.begin("request", to, timeout=timeout)
            self.fault("reboot", "r2", ["b", "node"], seconds=timeout)
            self.add("failed", SENDER, call=call, **error("no", "busy"))
        self.expect(FAILED, FAILED)

    def test_a_job_fails_only_with_its_submitter_or_the_daemon(self):
        self.fault("crash", "r2", ["b"])
        self.call("job", "@work", **error())
        self.fault("crash", "r1", ["job"])
        self.call("job", "@work", **error())
        self.expect(FAILED)

    def test_only_the_suspension_of_the_caller_postpones_a_deadline(self):
        for suspended in "a", "b":
            call = self.begin("request", TO_DIRECT, [DIRECT])
            self.fault("pause_agent", suspended, seconds=50)
            self.add("failed", SENDER, call=call, **error("yes", "timeout"))
        self.expect("ended after its deadline")


class Counts(LedgerTest):
    def test_a_flush_counts_only_deliveries_that_a_fault_can_harm(self):
        self.fault("pause_agent", "b")
        self.enqueue(3, BOTH, 3)
        self.expect()
        self.enqueue(3, BOTH, 4)
        self.expect(COUNTED)

    def test_a_count_does_not_cover_a_healthy_subscriber(self):
        self.fault("pause_agent", "b")
        self.enqueue(1, [DIRECT], 1)
        self.expect(UNTOLD)

    def test_a_delivery_in_the_background_is_counted_once_and_soon(self):
        self.fault("pause_agent", "b")
        for _ in range(2):
            self.publish([CLIENT], failed={"b": error()})
        self.now += 10
        self.enqueue(1, BOTH, 1)
        self.expect()
        self.now += 40
        self.enqueue(1, BOTH, 1)
        self.expect(COUNTED)

    def test_a_failed_stand_in_excuses_one_client(self):
        self.start("python.4")
        self.rows[-2]["client"] = True
        self.fault("reset_clients")
        self.publish([DIRECT], failed={"stand-in": error()})
        self.expect(UNTOLD)


class Receivers(LedgerTest):
    def test_only_the_addressee_handles_a_message(self):
        self.call("send", TO_DIRECT, [CLIENT])
        self.call("request", "@only-node", [DIRECT])
        self.publish([*BOTH, SENDER])
        self.call("request", "@turn", [SENDER])
        self.expect(*[WRONG_AGENT] * 4)

    def test_a_client_must_not_get_its_own_message_even_through_a_stand_in(self):
        for sender in "stand-in", "node":
            call = self.begin("request", "@turn", sender=CLIENT)
            self.handle(call, [CLIENT], sender=sender)
            self.add("succeeded", CLIENT, call=call)
            self.now += 20
        self.expect(WRONG_AGENT, WRONG_AGENT)

    def test_gateways_of_the_previous_release_excuse_only_the_own_message_of_a_client(self):
        self.add("old_gateways", CLIENT)
        self.handle(call := self.begin("request", "@turn", sender=CLIENT), [CLIENT])
        self.add("succeeded", CLIENT, call=call)
        self.call("request", "@turn", [SENDER])
        self.expect(WRONG_AGENT)

    def test_that_excuse_ends_with_the_last_old_gateway(self):
        self.add("old_gateways", CLIENT)
        self.add("no_old_gateways", CLIENT)
        self.now += 1
        self.handle(call := self.begin("request", "@turn", sender=CLIENT), [CLIENT])
        self.add("succeeded", CLIENT, call=call)
        self.expect(WRONG_AGENT)

    def test_a_broadcast_has_the_reply_of_each_healthy_replica(self):
        for _ in range(2):
            call = self.begin("broadcast", "*turn", BOTH)
            self.add("succeeded", SENDER, call=call, replies=[call])
            self.fault("pause_agent", "b")
        self.expect("a reply is missing without an error")

    def test_a_group_member_gets_records_in_order_unless_they_may_have_moved(self):
        for _ in range(2):
            for call in reversed([self.publish([], ["b"], "group") for _ in range(2)]):
                self.handle(call, [DIRECT])
            self.fault("pause_agent", "node")
        self.expect("out of order")

    def test_the_network_repeats_only_plaintext_repeatable_requests_and_only_once(self):
        for kind, runs in ("post", 2), ("repeatable", 2), ("post", 3), ("send", 2):
            self.handle(self.call(kind, TO_DIRECT), [DIRECT] * runs, encrypted=False)
        self.call("repeatable", "@turn", BOTH)
        self.expect(REPEATED, REPEATED, REPEATED, REPEATED, seal="off")


class PlannedOperations(LedgerTest):
    is_planned = True

    def test_a_flush_counts_only_the_records_of_a_leaving_subscriber(self):
        self.enqueue(1, BOTH, 1)
        self.now += 1
        self.add("draining", DIRECT)
        self.enqueue(1, [CLIENT], 1)
        self.expect("counted as failed in planned operations")

    def test_a_broadcast_misses_a_replica_only_in_a_move_or_an_overflow(self):
        self.call("broadcast", "*turn")
        self.now += 10
        self.add("overflow")
        self.call("broadcast", "*turn")
        self.now += 10
        self.fault("reboot", "r1", ["a"])
        self.call("broadcast", "*turn")
        self.expect("lost in planned operations")


if __name__ == "__main__":
    unittest.main()
