"""Tests how scripts/test-previous-release compares a scenario's output with the listed differences."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "previous_release"))
from differences import Expected, applicable, has_lost_a_process, surprises  # noqa: E402

FAILED = "not ok 1 - it warns\n# got: the pass expires\n"
LISTED = [Expected("it warns", reason="reworded", output="expires")]


class Differences(unittest.TestCase):
    def test_only_the_listed_failure_is_accepted(self):
        unlisted, stale = "unlisted difference: ", "listed difference that did not occur: it warns"
        for tap, wanted in [
                (FAILED + "1..1\n", []),
                ("ok 1 - it warns\n1..1\n", [stale]),
                ("not ok 1 - it warns\n# got: a crash\n1..1\n", [unlisted + "it warns", stale]),
                (FAILED + FAILED + "1..2\n", [unlisted + "it warns"]),
                (FAILED + "not ok 2 - it works\n1..2\n", [unlisted + "it works"]),
                (FAILED + "Bail out! at x.sh:3\n", [unlisted + "stops after check 1"]),
                ("1..0 # SKIP no TUN\n", [unlisted + "stops after check 0", stale]),
                (FAILED + "1..7\n", [unlisted + "stops after check 1"]),
                (FAILED, [unlisted + "stops after check 1"])]:
            with self.subTest(tap):
                self.assertEqual([each.splitlines()[0] for each in surprises(tap, LISTED)], wanted)

    def test_a_dead_process_is_told_from_other_failures(self):
        self.assertTrue(has_lost_a_process(FAILED + "not ok 2 - r-dp still runs at the end\n1..2\n"))
        self.assertFalse(has_lost_a_process(FAILED + "ok 2 - r-dp still runs at the end\n1..2\n"))

    def test_an_announcement_is_no_reason(self):
        with self.assertRaisesRegex(ValueError, "'it warns' may differ only"):
            applicable([Expected("it warns", reason="The upgrade page announces it.")], old_sdks=False)

    def test_an_entry_can_apply_to_one_kind_of_run(self):
        both, old, new = (Expected("it warns", "Reworded: x", old_sdks=each) for each in (None, True, False))
        self.assertEqual(applicable([both, old, new], old_sdks=True), [both, old])
        self.assertEqual(applicable([both, old, new], old_sdks=False), [both, new])


unittest.main()
