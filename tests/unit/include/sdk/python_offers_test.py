"""The settings that a Python agent offers to its gateways: python_offers_test.py SOURCE."""

import sys
import threading
import unittest
from unittest import mock

sys.path.insert(0, sys.argv.pop(1) + "/include/sdk/python")
from sluice import Error, _offers  # noqa: E402


class Settings(unittest.TestCase):
    def setUp(self):
        self.offers = _offers.Offers(threading.Condition())

    def test_declaring_many_functions_does_not_rebuild_the_offer_for_each(self):
        with mock.patch.object(self.offers, "tick") as tick:
            for number in range(500):
                for capability in f"shop/{number}", "":
                    self.offers.allow(capability, ("a/b/c",))
                    self.offers.limit(capability, 100)
        self.assertEqual(tick.call_count, 2)

    def test_only_the_current_caller_lists_count_towards_their_limit(self):
        self.offers.allow("a", ("a" * 200_000,))
        self.offers.allow("a", ("b" * 200_000,))
        self.assertRaisesRegex(Error, "350,000", self.offers.allow, "b", ("b" * 200_000,))
        self.offers.allow("a", None)
        self.offers.allow("b", ("b" * 340_000,))


if __name__ == "__main__":
    unittest.main()
