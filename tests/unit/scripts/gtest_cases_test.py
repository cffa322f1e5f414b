"""Tests how the second tier finds the programs that have slow cases."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
import gtest_cases  # noqa: E402

STORE = """Running main() from gtest_main.cc
EveryCrash.
  NothingLost
Disk/Opening.
  Works/Full  # GetParam() = 1
"""


def program(name, listing, *arguments, protocol="gtest"):
    return {"name": name, "protocol": protocol, "env": {"LISTING": listing},
            "cmd": ["sh", "-c", 'printf %s "$LISTING"', "sh", *arguments]}


def select(tests, *patterns):
    return [test["name"] for test in gtest_cases.tests_with(tests, list(patterns))]


class Selection(unittest.TestCase):
    def test_a_case_is_found_in_every_program_that_has_it(self):
        tests = [program("a", STORE), program("b", "EveryCrash.\n  NothingLostTwice\n"), program("c", STORE)]
        self.assertEqual(select(tests, "EveryCrash.NothingLost"), ["a", "c"])
        self.assertEqual(select(tests, "Disk/Opening.Works/*"), ["a", "c"])

    def test_a_pattern_without_a_case_is_an_error(self):
        with self.assertRaisesRegex(SystemExit, "matches EveryCrash.Renamed$"):
            select([program("a", STORE)], "EveryCrash.NothingLost", "EveryCrash.Renamed")

    def test_programs_that_ignore_the_variable_are_left_out(self):
        tests = [program("a", STORE), program("b", STORE, "--gtest_filter=*"), program("c", STORE, protocol="tap")]
        self.assertEqual(select(tests, "EveryCrash.*"), ["a"])


if __name__ == "__main__":
    unittest.main()
