#!/usr/bin/python3
"""Finds the tests that a name on the command line of scripts/test stands for.

    test_names.py BUILD NAME...
    test_names.py BUILD --changed [--since REV]
    test_names.py BUILD --list [NAME...]

Prints a line per test, with tabs between: suite, name, gtest filter ('*': all its cases), ninja targets. With --list
it prints a table for people instead. Remarks go to stderr. A name that stands for no test ends it with status 2.
"""

import argparse
import collections
import dataclasses
import difflib
import functools
import os
import pathlib
import re
import sys

import source_tree
import test_select

# The cheapest first: a name that several suites have stands for the test of the first.
SUITES = ("unit", "golden", "simulation", "integration", "e2e", "interop", "ordering")
# Folders whose tests are too many to be those of one file.
TOO_WIDE = ("", "tests", "tests/unit", "tests/unit/controlplane", "tests/unit/dataplane", "tests/unit/include")
READERS = (".sh", ".py", ".cpp", ".hpp")  # endings of the files that can read others
CASE = re.compile(r"^(?:TYPED_)?TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\)", re.M)


@dataclasses.dataclass(frozen=True)
class Test:
    suite: str
    name: str
    files: frozenset[str]  # its own sources, or its script
    targets: tuple[str, ...]
    is_core: bool = False


# A test, and the cases that are wanted of it, as "Suite.Case"; none stands for all.
Choice = dict[Test, set[str]]


def read_tests(build: pathlib.Path) -> list[Test]:
    targets = {target["id"]: target for target in test_select.introspect(build, "targets")}
    tests = []
    for test in test_select.introspect(build, "tests"):
        suites = [suite for suite in SUITES if suite in test_select.suites_of(test)]
        if not suites:
            continue
        made_of = [targets[name] for name in test["depends"] if name in targets]
        program = [target for target in made_of if test["cmd"][0] in target["filename"]]
        paths = test_select.sources_of(program) + [build / word for word in test["cmd"]]
        own = {os.path.relpath(path, source_tree.ROOT) for path in paths} & source_tree.files()
        built = (os.path.relpath(name, build) for target in made_of for name in target["filename"])
        tests.append(Test(suites[0], test["name"], frozenset(own), tuple(built),
                          "core" in test_select.suites_of(test)))
    return sorted(tests, key=lambda test: (SUITES.index(test.suite), test.name))


def cases_in(name: str) -> set[str]:
    return {f"{suite}.{case}" for suite, case in CASE.findall(source_tree.text_of(name))}


def mentions(reader: str, path: str) -> bool:
    """By its name, if no other file has that; else with its folder."""
    name = os.path.basename(path)
    if name in ambiguous_names() and os.path.dirname(reader) != os.path.dirname(path):
        name = "/".join(path.split("/")[-2:])
    text = source_tree.text_of(reader)
    return name in text and re.search(rf"(?<![\w.-]){re.escape(name)}(?![\w-])", text) is not None


@functools.cache
def ambiguous_names() -> set[str]:
    counts = collections.Counter(os.path.basename(name) for name in source_tree.files())
    return {name for name, count in counts.items() if count > 1}


def add(choice: Choice, more: Choice) -> None:
    for test, cases in more.items():
        whole = not cases or choice.get(test) == set()
        choice[test] = set() if whole else choice.get(test, set()) | cases


def plain(name: str) -> str:
    return name.replace("_", "-").lower()


def is_scenario(path: str) -> bool:
    return path.startswith("tests/e2e/") and path.endswith(".sh")


def mirror_of(path: str) -> str:
    """Where the unit tests of a file or folder of the product are."""
    if path.startswith(("tests/", "perf/")):
        return path
    if path == "README.md" or (path + "/").startswith("config/manual/"):
        return "tests/unit/manual"
    return "tests/unit/" + re.sub(r"^(include)/sluice\b|^(include/sdk)/core\b", r"\1\2", path)


class Finder:
    def __init__(self, tests: list[Test]) -> None:
        self.tests = tests
        self.test_files = {name for test in tests for name in test.files}
        self.paths = {str(path) for name in source_tree.files()
                      for path in (pathlib.PurePath(name), *pathlib.PurePath(name).parents)} - {"."}

    def of_test_files(self, names: set[str]) -> Choice:
        """The cases in these files. A file without cases, such as a helper, stands for its whole program."""
        choice: Choice = {}
        for test in self.tests:
            chosen = test.files & names
            for name in chosen:
                add(choice, {test: set() if chosen == test.files else cases_in(name)})
        return choice

    def below(self, folder: str) -> Choice:
        return self.of_test_files({name for name in self.test_files if name.startswith(folder + "/")})

    def nearest(self, folder: str) -> Choice:
        while folder not in TOO_WIDE:
            if choice := self.below(folder):
                return choice
            folder = os.path.dirname(folder)
        return {}

    def including(self, path: str) -> Choice:
        """The tests in files that include this header, or that of this source, themselves or by a header of tests."""
        users = {path, os.path.splitext(path)[0] + ".hpp"}
        candidates = [name for name in source_tree.files() if name.startswith("tests/") and name.endswith("pp")]
        while more := {name for name in candidates if name not in users and source_tree.includes(name) & users}:
            users |= more
        choice = self.of_test_files(users)
        if path.startswith("tests/"):
            return choice
        return {test: cases for test, cases in choice.items() if test.suite in ("unit", "golden")}

    def naming(self, path: str) -> Choice:
        """The tests that name this data file or script, themselves or by a script or helper of tests."""
        users = {path}
        candidates = {name for name in source_tree.files() if name.startswith("tests/") and name.endswith(READERS)}
        while more := {name for name in candidates - users
                       if any(mentions(name, used) for used in users - self.test_files if not used.endswith("pp"))}:
            users |= more
        choice = self.of_test_files(users)
        for helper in users - self.test_files:
            if helper.endswith("pp"):
                add(choice, self.including(helper))
        return choice

    def around(self, path: str) -> Choice:
        """What a change of this file concerns."""
        if path.startswith("tests/") and path in self.test_files:
            return self.of_test_files({path})
        is_cpp = path.endswith(source_tree.CPP)
        choice = self.including(path) if is_cpp else self.naming(path)
        if not choice and is_scenario(path):
            return {}
        if not (choice and is_cpp and path.startswith("tests/")):
            mirror = mirror_of(path)
            add(choice, self.below(mirror) or self.nearest(os.path.dirname(mirror)))
        return choice

    def of_path(self, path: str) -> Choice:
        if path not in source_tree.files():
            return self.below(mirror_of(path)) or self.nearest(mirror_of(path))
        mirror = pathlib.PurePath(mirror_of(path))
        own = {str(folder / f"{mirror.stem}_test.cpp") for folder in mirror.parents}
        return self.of_test_files(own) or self.around(path)

    def of_cases(self, name: str) -> Choice:
        choice: Choice = {}
        for test in self.tests:
            cases = {case for file in test.files for case in cases_in(file) if name in (case, *case.split("."))}
            if cases:
                choice[test] = cases
        return choice

    def paths_ending(self, name: str) -> list[str]:
        """Files and folders with this name; a file's ending may be left out."""
        return sorted(path for path in self.paths
                      if f"/{path}".endswith("/" + name) or f"/{os.path.splitext(path)[0]}".endswith("/" + name))

    def find(self, name: str) -> Choice:
        named = [test for test in self.tests if plain(name) in (plain(test.name), plain(f"{test.suite}/{test.name}"))]
        if named:
            for other in named[1:]:
                print(f"'{name}' is the test of suite {named[0].suite}; there is also {other.suite}/{other.name}",
                      file=sys.stderr)
            return {named[0]: set()}
        if name.rstrip("/") in SUITES:
            return {test: set() for test in self.tests if test.suite == name.rstrip("/")}
        if name == "core":
            return {test: set() for test in self.tests if test.is_core}
        exact = [path for path in (os.path.relpath(os.path.realpath(name), source_tree.ROOT), os.path.normpath(name))
                 if path in self.paths]
        choice: Choice = {}
        for path in exact[:1] or self.paths_ending(name.rstrip("/")):
            add(choice, self.of_path(path))
        return choice or self.of_cases(name)

    def complaint(self, name: str) -> str:
        if any(map(is_scenario, self.paths_ending(name))):
            return f"'{name}' has no row in tests/e2e/meson.build, or needs --suite nic or --suite conformance"
        if os.path.exists(name) or name in self.paths or self.paths_ending(name):
            return f"no unit test belongs to '{name}'; name a scenario that uses it (scripts/test --list e2e)"
        # In the form that the user has typed: a path, a file's name, or that without its ending.
        paths = [pathlib.PurePath(path) for path in self.paths if path.endswith(("pp", ".sh")) or "." not in path]
        alike = {str(path) if "/" in name else path.name if "." in name else path.stem for path in paths}
        known = sorted(alike | {f"{test.suite}/{test.name}" if "/" in name else test.name for test in self.tests})
        near = [test.name for test in self.tests if plain(name) in plain(test.name)]
        near = list(dict.fromkeys(near + difflib.get_close_matches(name, known, n=5, cutoff=0.65)))[:6]
        hint = f"; did you mean {', '.join(near)}?" if near else "."
        return f"there is no test, file or folder '{name}'{hint} scripts/test --list shows all tests"


def gtest_filter(test: Test, cases: set[str]) -> str:
    """Also takes the instances of tests with parameters and with types. A whole suite needs only one pattern, which
    keeps the filter of a large folder within the size limit of an environment variable."""
    if not cases:
        return "*"
    partial = {case.split(".")[0] for name in test.files for case in cases_in(name) - cases}
    patterns = {case if case.split(".")[0] in partial else case.split(".")[0] + ".*" for case in cases}
    return ":".join(f"{one}:*/{one}/*:{one.replace('.', '/*.')}" for one in sorted(patterns))


def describe(test: Test, cases: set[str]) -> str:
    own = [name for name in test.files if name.startswith("tests/")] or list(test.files)
    place = os.path.commonpath([name for name in own if "_test." in name] or own) if own else ""
    return f"{test.suite:12}{test.name:28}{place}" + (f"  ({len(cases)} of its cases)" if cases else "")


def main() -> int:
    parser = argparse.ArgumentParser(description="finds tests by name")
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--changed", action="store_true")
    parser.add_argument("--since")
    parser.add_argument("--list", action="store_true")
    options = parser.parse_intermixed_args()

    finder = Finder(read_tests(options.build.resolve()))
    choice: Choice = {} if options.names or options.changed else {test: set() for test in finder.tests}
    for name in options.names:
        found = finder.find(name)
        if not found:
            print(f"test: {finder.complaint(name)}", file=sys.stderr)
            return 2
        add(choice, found)
    if options.changed:
        for path in source_tree.changed_since(options.since or source_tree.branch_point() or "HEAD"):
            found = finder.around(path)
            if not found:
                print(f"no test of its own: {path}", file=sys.stderr)
            add(choice, found)
    for test in finder.tests:
        if test in choice and options.list:
            print(describe(test, choice[test]))
        elif test in choice:
            print(test.suite, test.name, gtest_filter(test, choice[test]), " ".join(test.targets), sep="\t")
    return 0


if __name__ == "__main__":
    sys.exit(main())
