#!/usr/bin/python3
"""Limits the number of functions in a C++ class, and exits 1 if a class outside the tests has too many.

The limit for files does not achieve that, because a class can spread its functions over several source files.
"""

import json
import subprocess
import sys
from collections.abc import Iterator

import source_tree

MAX_FUNCTIONS = 70
# These classes were larger when the limit was introduced. Never add an entry or raise a number.
EXCEPTIONS = {
    "sluice::replication::Replication": 114,
    "sluice::membership::Core": 111,
    "sluice::agentlib::Session": 104,
    "sluice::controlplane::MemberGroups": 99,
    "sluice::gateway::Connection": 86,
    "sluice::agentlib::Core": 83,
    "sluice::agentlib::Sender": 80,
    "sluice::agentlib::Engine": 78,
    "sluice::gateway::ClientAgent": 75,
}

Counts = dict[tuple[str, str], int]  # maps a class's path and qualified name to its number of functions


def count_functions(paths: list[str]) -> Counts:
    """Counts the functions that are declared or defined in each class's body, without those of nested classes."""
    output = subprocess.run(["ctags-universal", "--options=NONE", "--quiet", "--language-force=c++", "--kinds-c++=csfp",
                             "--fields=+neKZ", "--output-format=json", "-f", "-", "-L", "-"],
                            input="\n".join(paths), text=True, capture_output=True, check=True).stdout
    tags = [json.loads(line) for line in output.splitlines()]
    bodies = {}
    for tag in tags:
        if tag["kind"] in ("class", "struct"):
            name = f"{tag['scope']}::{tag['name']}" if "scope" in tag else tag["name"]
            bodies[tag["path"], name] = range(tag["line"], tag.get("end", tag["line"]) + 1)
    counts = dict.fromkeys(bodies, 0)
    for tag in tags:
        owner = (tag["path"], tag.get("scope", ""))
        if tag["kind"] in ("function", "prototype") and tag["line"] in bodies.get(owner, ()):
            counts[owner] += 1
    return counts


def check(counts: Counts, exceptions: dict[str, int]) -> Iterator[str]:
    for (path, name), count in counts.items():
        limit = exceptions.get(name, MAX_FUNCTIONS)
        if count > limit:
            yield f"{path}: {name} has {count} functions, but the limit is {limit}; split the class by its state"
        elif MAX_FUNCTIONS < count < limit:
            yield f"scripts/lint_classes.py: lower the exception for {name} to {count}"
    large = {name for (_, name), count in counts.items() if count > MAX_FUNCTIONS}
    for name in sorted(exceptions.keys() - large):
        yield f"scripts/lint_classes.py: remove the exception for {name}"


def main() -> int:
    paths = [path for path in source_tree.files() if path.endswith((".hpp", ".cpp")) and not path.startswith("tests/")]
    problems = list(check(count_functions(paths), EXCEPTIONS))
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
