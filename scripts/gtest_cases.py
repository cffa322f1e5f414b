"""Finds the GoogleTest programs that have certain cases. A test is an entry of meson's intro-tests.json."""

import fnmatch
import os
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

Test = dict[str, Any]


def parse_listing(text: str) -> Iterator[str]:
    """Yields the full names in the output of --gtest_list_tests, which indents the cases below their suite."""
    suite = ""
    for line in filter(str.strip, text.splitlines()):
        if line.startswith(" "):
            yield suite + line.split()[0]
        else:
            suite = line.split()[0]


def cases_of(test: Test) -> list[str]:
    """Returns the cases that the variable GTEST_FILTER can select, which a filter among the arguments overrides."""
    if test["protocol"] != "gtest" or any(word.startswith("--gtest_filter") for word in test["cmd"]):
        return []
    listing = subprocess.run([*test["cmd"], "--gtest_list_tests"], env={**os.environ, **test["env"]},
                             stdout=subprocess.PIPE, text=True, errors="replace", check=True)
    return list(parse_listing(listing.stdout))


def tests_with(tests: list[Test], patterns: list[str]) -> list[Test]:
    """Returns the tests that have a matching case. Exits if a pattern matches nothing, as after a rename."""
    selected, unused = [], set(patterns)
    for test in tests:
        cases = cases_of(test)
        if matching := {pattern for pattern in patterns if fnmatch.filter(cases, pattern)}:
            selected.append(test)
            unused -= matching
    if unused:
        sys.exit(f"no test case matches {', '.join(sorted(unused))}")
    return selected
