"""Tests the checker of the scenarios random-faults and planned-restarts with ledgers that break each rule."""

import contextlib
import io
import json
import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "e2e/cluster"))
import check_ledger  # noqa: E402
from ledger import Ledger  # noqa: E402

SENDER, DIRECT, CLIENT = "a.1", "b.2", "node.3"
BOTH = [DIRECT, CLIENT]
TO_DIRECT, TO_CLIENT = "e2e/test/ledger/b", "e2e/test/ledger/node"
UNHANDLED, UNTOLD = "confirmed, but not handled", "lost without both a fault and a report"
LOST = "lost in planned operations"
REPEATED, FAILED = "handled too often", "failed without a fault that explains it"


def error(delivered="unknown", reason="lost contact", retryable=False):
    return {"delivered": delivered, "reason": reason, "retryable": retryable}


class LedgerTest(unittest.TestCase):
    is_planned = False

    def setUp(self):
        self.rows, self.now = [], 0
        self.start(SENDER, [])
        for process in BOTH:
            self.start(process)
        self.fault("reboot", "r3")

    def add(self, event, process=None, **fields):
        self.now += 0.01
        self.rows.append({"event": event, "process": process, "time": self.now, **fields})

    def start(self, process, topics=("all", "group")):
        self.add("started", process, client=process == CLIENT)
        self.add("subscribed", process, id=process.partition(".")[0], topics=topics)

    def fault(self, name, target="all", users=(), seconds=0):
        self.add("fault", name=name, target=target, planned=self.is_planned, users=users)
        self.now += seconds
        self.add("repaired")

    def warn(self, process, text="messages may have been lost"):
        self.add("warning", process, text=text)

    def handle(self, call, processes, intact=True, encrypted=True, **fields):
        for process in processes:
            self.add("handled", process, call=call, intact=intact, encrypted=encrypted, **fields)

    def begin(self, kind, to, handlers=(), sender=SENDER, timeout=40):
        call = f"call-{len(self.rows)}"
        self.add("began", sender, call=call, kind=kind, to=to, timeout=timeout, chunks=4)
        self.handle(call, handlers)
        return call

    def call(self, kind, to, handlers=(), **end):
        call = self.begin(kind, to, handlers)
        self.add("failed" if "reason" in end else "succeeded", SENDER, call=call, **end)
        return call

    def publish(self, handlers, agents=(), to="all", failed=(), silent=()):
        return self.call("publish", to, handlers, agents=agents, failed=dict(failed), silent_routers=silent)

    def enqueue(self, records, handlers, count, sender=SENDER):
        calls = [self.begin("enqueue", "all", handlers, sender) for _ in range(records)]
        self.add("flushed", sender, count=count)
        return calls

    def expect(self, *rules, seal="offered"):
        self.assertEqual([rule for rule, _, _ in check_ledger.violations(Ledger(self.rows), seal)], list(rules))


class ConfirmedMessages(LedgerTest):
    def test_each_kind_must_be_handled(self):
        calls = [self.call(kind, "@turn") for kind in ("request", "repeatable", "send", "job")]
        calls += [self.call("stream", "@chunks", replies=list("1234")), self.publish([CLIENT], ["b", "node"]),
                  self.publish([], ["b"], "group")]
        self.expect(*[UNHANDLED] * 7)
        for call in calls:
            self.handle(call, [DIRECT])
        self.expect()

    def test_posts_and_broadcasts_may_vanish(self):
        self.call("post", TO_DIRECT)
        self.call("broadcast", "*turn")
        self.expect()

    def test_only_the_death_of_the_receiver_explains_a_loss(self):
        self.call("send", TO_DIRECT)
        self.add("killed", CLIENT)
        self.warn(DIRECT)
        self.expect(UNHANDLED)
        self.add("killed", DIRECT)
        self.expect()

    def test_a_death_explains_nothing_after_later_messages_were_handled(self):
        self.call("send", TO_DIRECT)
        self.publish(BOTH)
        self.add("killed", DIRECT)
        self.expect(UNHANDLED)

    def test_an_earlier_death_explains_nothing(self):
        self.add("killed", DIRECT)
        self.start("b.4")
        self.call("send", TO_DIRECT)
        self.expect(UNHANDLED)

    def test_a_job_survives_its_worker(self):
        self.call("job", "@work")
        self.add("killed", DIRECT)
        self.expect(UNHANDLED)

    def test_a_client_must_be_told_that_its_gateway_was_killed(self):
        self.call("send", TO_CLIENT)
        self.fault("kill_gateway", "g1", ["node"])
        self.expect(UNHANDLED)
        self.warn(CLIENT)
        self.expect()

    def test_a_reset_may_lose_messages_in_transit_but_no_backlog(self):
        self.enqueue(2, [DIRECT], 0)
        self.now += 3
        self.call("send", TO_CLIENT)
        self.fault("reset_clients")
        self.warn(CLIENT)
        self.expect(UNTOLD, UNTOLD)


class ReportedLosses(LedgerTest):
    """A fault can explain each of these losses, but someone must still be told."""

    def setUp(self):
        super().setUp()
        self.fault("loss")

    def test_a_record_for_nobody_is_lost(self):
        self.publish([])
        self.publish([], to="group")
        self.expect(UNTOLD, UNTOLD, UNTOLD)

    def test_a_later_subscriber_misses_nothing(self):
        self.publish(BOTH)
        self.start("c.4")
        self.expect()

    def test_an_error_must_name_the_subscriber(self):
        self.publish([DIRECT], failed={"node": error()})
        self.publish([DIRECT], failed={"stand-in": error()})
        self.call("publish", "all", **error())
        self.expect()
        self.publish([DIRECT], failed={"b": error()})
        self.publish([CLIENT], failed={"stand-in": error()})
        self.expect(UNTOLD, UNTOLD)

    def test_a_silent_router_explains_only_unconfirmed_records(self):
        self.publish([], ["b"], silent=["r2"])
        self.expect(UNHANDLED)

    def test_the_count_of_the_same_flush_must_cover_the_gap(self):
        self.enqueue(2, [], 4)
        self.enqueue(1, BOTH, 2)
        self.expect()
        self.enqueue(2, [], 3)
        self.expect(UNTOLD)

    def test_a_client_may_count_each_record_once(self):
        self.enqueue(2, [], 2, CLIENT)
        self.expect()
        self.enqueue(2, [CLIENT], 1, CLIENT)
        self.expect(UNTOLD)

    def test_a_warning_must_be_about_loss_at_that_receiver(self):
        self.publish([CLIENT])
        self.warn(DIRECT, "this agent cannot receive messages")
        self.warn(CLIENT)
        self.warn(SENDER)
        self.expect(UNTOLD)
        self.warn(DIRECT)
        self.expect()

    def test_a_warning_must_be_at_the_time_of_the_gap(self):
        self.warn(DIRECT)
        for handlers in BOTH, [CLIENT], BOTH:
            self.publish(handlers)
        self.now += 7
        self.warn(DIRECT)
        self.expect(UNTOLD)

    def test_a_warning_does_not_explain_an_endless_gap(self):
        self.warn(DIRECT)
        self.publish([CLIENT])
        self.now += 20
        self.publish([CLIENT])
        self.expect(UNTOLD)

    def test_a_publisher_is_warned_only_of_recent_records(self):
        self.enqueue(1, [CLIENT], 0)
        self.now += 7
        self.fault("loss")
        self.enqueue(5, [CLIENT], 0)
        self.warn(SENDER, "queued records that may have missed subscribers because a control plane did not answer: 9")
        self.enqueue(1, [CLIENT], 0)
        self.expect(UNTOLD, UNTOLD)


class PlannedOperations(LedgerTest):
    is_planned = True

    def test_no_report_excuses_a_loss(self):
        self.publish([DIRECT], failed={"node": error()})
        self.publish([], to="group")
        self.enqueue(1, [DIRECT], 1)
        self.call("send", TO_CLIENT)
        self.warn(CLIENT)
        self.expect("failed in planned operations", LOST, LOST, LOST, "counted as failed in planned operations", LOST)

    def test_a_draining_agent_owes_only_what_it_has_confirmed(self):
        self.add("draining", DIRECT)
        self.publish([CLIENT])
        self.call("send", TO_DIRECT, **error("no"))
        self.expect()
        self.publish([CLIENT], ["b"])
        self.expect(LOST)

    def test_no_call_fails(self):
        self.call("request", "@turn", **error())
        self.expect("failed in planned operations")

    def test_a_repeatable_request_runs_once(self):
        self.call("repeatable", "@turn", BOTH)
        self.expect(REPEATED)

    def test_only_the_restart_of_the_daemon_repeats_a_job(self):
        job = self.call("job", "@work", [DIRECT])
        self.fault("reboot", "r1 g1 jobs")
        self.handle(job, [DIRECT])
        self.expect()
        self.fault("reboot", "r2 g2")
        self.handle(job, [DIRECT])
        self.expect(REPEATED)

    def test_even_unconfirmed_records_stay_in_order(self):
        for call in reversed(self.enqueue(2, [CLIENT], 2, CLIENT)):
            self.handle(call, [DIRECT])
        self.expect("out of order", "counted as failed in planned operations")


class AllMessages(LedgerTest):
    def setUp(self):
        super().setUp()
        self.fault("loss")

    def test_the_number_of_runs_is_limited(self):
        self.start("c.4", [])
        for call, process in [(self.call("request", "@turn", [DIRECT]), "c.4"),
                              (self.call("repeatable", "@turn", BOTH), "c.4"),
                              (self.call("broadcast", "*turn", BOTH), CLIENT),
                              (self.call("post", TO_CLIENT, [CLIENT]), CLIENT),
                              (self.publish(BOTH), CLIENT),
                              (self.publish([DIRECT], to="group"), CLIENT)]:
            self.expect()
            self.handle(call, [process])
            self.expect(REPEATED, seal="off")
            self.rows.pop()

    def test_records_stay_in_order_even_if_a_flush_has_counted_them(self):
        for sender, count in (CLIENT, 2), (CLIENT, 0), (SENDER, 2):
            for call in reversed(self.enqueue(2, [CLIENT], count, sender)):
                self.handle(call, [DIRECT])
        self.expect(*["out of order"] * 3)

    def test_payloads_are_intact_and_encrypted(self):
        self.handle(self.call("send", "@turn"), [DIRECT], intact=False, encrypted=False)
        self.expect("damaged", "sent in plaintext")
        self.expect("damaged", seal="off")

    def test_replies_are_right(self):
        self.call("stream", "@chunks", [DIRECT], replies=["1", "2"], **error())
        self.expect()
        self.call("stream", "@chunks", [DIRECT], replies=["1", "2"])
        self.call("stream", "@chunks", [DIRECT], replies=["1", "3"], **error())
        self.call("request", "@turn", [DIRECT], replies=["another"])
        self.add("result", SENDER, call=self.call("job", "@work", [DIRECT]), reply="another")
        self.add("result", SENDER, call=self.call("job", "@work", [DIRECT]), **error())
        self.expect(*["wrong reply"] * 4, "stored, but without a result")

    def test_errors_are_true(self):
        self.call("send", "@turn", [DIRECT], **error("no"))
        self.publish(BOTH, failed={"b": error("no")})
        self.call("request", "@turn", [DIRECT], **error(retryable=True))
        self.call("request", "@turn", **error("yes"))
        self.expect(*["handled, but reported as not delivered"] * 2, "handled, but reported as retryable",
                    "reported as delivered, but not handled")

    def test_the_calls_of_a_living_sender_end(self):
        self.begin("request", "@turn")
        self.expect("never ended")
        self.add("killed", SENDER)
        self.expect()


class Report(LedgerTest):
    def failing_report(self):
        with tempfile.NamedTemporaryFile("w") as file, contextlib.redirect_stdout(io.StringIO()) as output:
            print(*map(json.dumps, self.rows), sep="\n", file=file, flush=True)
            self.assertEqual(check_ledger.main(file.name, "offered"), 1)
        return output.getvalue()

    def test_a_violation_names_the_message_the_agents_and_the_fault(self):
        call = self.call("send", TO_DIRECT)
        for text in UNHANDLED, call, SENDER, DIRECT, "reboot r3", "00:00:00.0":
            self.assertIn(text, self.failing_report())

    def test_bystanders_and_diagnoses_are_judged(self):
        self.add("probed", kind="call", place="r1", to="r2", seconds=0, error="timeout")
        self.fault("slow_disk", "r1")
        for text in "a bystander failed: call", "was not named, after slow_disk r1", "2 violations":
            self.assertIn(text, self.failing_report())

    def test_a_run_without_traffic_fails(self):
        self.assertIn("No message of these kinds has succeeded: request", self.failing_report())


if __name__ == "__main__":
    unittest.main()
