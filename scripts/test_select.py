#!/usr/bin/python3
"""Selects the tests of a build directory to run, and prints the ninja targets that they need.

    test_select.py BUILD --suite unit [--suite golden] [--no-suite core] [--threads] [--without-grpc]
                         [--compiled] [--with-cases PATTERNS]

Prints one line per test: its name, a tab, its targets separated by blanks. Tests belong to suites by their
declaration (test(..., suite: 'unit')). The filters look at the sources and libraries of a test:

--threads       keeps tests whose own sources start threads, and tests of suite 'threads'
--compiled      keeps tests that are programs of this build, and drops scripts
--without-grpc  drops tests that link gRPC (its headers cost minutes in every instrumented build); their names go to
                stderr, so that a log says what was left out

--with-cases keeps the GoogleTest programs that have a case which matches one of the patterns. These are separated by
colons, and each must match a case. The programs must have been built.
"""

import argparse
import json
import pathlib
import re
import subprocess
import sys

import gtest_cases

STARTS_THREADS = re.compile(r"std::j?thread\b|\bpthread_create\b|std::async\b")


def introspect(build, kind):
    with open(build / "meson-info" / f"intro-{kind}.json", encoding="utf-8") as file:
        return json.load(file)


def suites_of(test):
    """'sluice:unit' is suite 'unit' of project 'sluice'."""
    return {suite.split(":")[-1] for suite in test["suite"]}


def sources_of(targets):
    """Of a grouped target meson names only the generated files, which include the sources."""
    sources = []
    for target in targets:
        for group in target.get("target_sources", []):
            sources += group.get("sources", [])
            for generated in group.get("generated_sources", []):
                if re.search(r"-unity\d+\.cpp$", generated):
                    sources += re.findall(r"#include<(.*)>", pathlib.Path(generated).read_text(encoding="utf-8"))
    return [pathlib.Path(source) for source in sources]


def starts_threads(targets):
    return any(path.is_file() and STARTS_THREADS.search(path.read_text(errors="replace"))
               for path in sources_of(targets))


def links_grpc(build, files):
    if not files:
        return False
    commands = subprocess.run(
        ["ninja", "-C", str(build), "-t", "commands", "-s", *files],
        capture_output=True, text=True, check=True).stdout
    return "grpc++" in commands


def main():
    parser = argparse.ArgumentParser(description="selects tests of a meson build directory")
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--suite", action="append", required=True)
    parser.add_argument("--no-suite", action="append", default=[])
    parser.add_argument("--threads", action="store_true")
    parser.add_argument("--without-grpc", action="store_true")
    parser.add_argument("--compiled", action="store_true")
    parser.add_argument("--with-cases")
    options = parser.parse_args()

    build = options.build.resolve()
    targets = {target["id"]: target for target in introspect(build, "targets")}
    wanted = set(options.suite)
    seen = {}
    tests = [test for test in introspect(build, "tests")
             if wanted & suites_of(test) and not suites_of(test) & set(options.no_suite)]
    if options.compiled:
        tests = [test for test in tests if pathlib.Path(test["cmd"][0]).is_relative_to(build)]
    if options.with_cases:
        tests = gtest_cases.tests_with(tests, options.with_cases.split(":"))
    for test in tests:
        made_of = [targets[name] for name in test["depends"] if name in targets]
        if options.threads and "threads" not in suites_of(test) and not starts_threads(made_of):
            continue
        files = [str(pathlib.Path(f).relative_to(build)) for t in made_of for f in t["filename"]]
        if options.without_grpc and links_grpc(build, files):
            print(f"left out, links gRPC: {test['name']}", file=sys.stderr)
            continue
        if test["name"] in seen:
            sys.exit(f"two tests are named {test['name']}; their gtest results would overwrite each other")
        seen[test["name"]] = files
    for name, files in seen.items():
        print(f"{name}\t{' '.join(files)}")


if __name__ == "__main__":
    main()
