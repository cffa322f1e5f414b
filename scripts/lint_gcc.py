#!/usr/bin/python3
"""Shows changed C++ files to gcc, with the options and in the groups of the release build.

    lint_gcc.py BUILD JOBS FILE...

This finds code that only clang accepts, and local names that clash in a group. It neither optimises nor generates
machine code, which would take several times as long. A header is checked through its own source, or else through one
group that includes it. Exits with 1 if gcc warns or fails.
"""

import concurrent.futures
import dataclasses
import json
import os
import pathlib
import shlex
import subprocess
import sys

import source_tree

# With -flto, gcc stops after it has analysed the control flow. -fsyntax-only would stop before that, and miss a missing
# return, a fall-through and an unused function. _FORTIFY_SOURCE needs the optimiser.
CHECK_ONLY = ("-Werror", "-O0", "-U_FORTIFY_SOURCE", "-flto", "-flto-compression-level=0", "-S", "-o", os.devnull)


@dataclasses.dataclass(frozen=True)
class Unit:
    command: list[str]
    sources: list[str]


def units_of(build: pathlib.Path) -> list[Unit]:
    units = []
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        path = build / entry["file"]
        members = source_tree.INCLUDE.findall(path.read_text(encoding="utf-8")) if "-unity" in path.name else [path]
        names = [os.path.relpath(member, source_tree.ROOT) for member in members]
        words = shlex.split(entry["command"])
        units.append(Unit([*words[:words.index("-MD")], *CHECK_ONLY, entry["file"]],
                          [name for name in names if name in source_tree.files()]))
    return units


def covering(units: list[Unit], changed: set[str]) -> list[Unit]:
    """Returns the units with a changed source, and small further ones for the remaining headers."""
    chosen = []
    changed = changed | {name.removesuffix(".hpp") + ".cpp" for name in changed} & set(source_tree.files())
    for unit in sorted(units, key=lambda each: (changed.isdisjoint(each.sources), len(each.sources))):
        if covered := changed & source_tree.with_includes(unit.sources):
            chosen.append(unit)
            changed = changed - covered
    if changed:
        print("no source of the release build includes:", *sorted(changed))
    return sorted(chosen, key=lambda each: -len(each.sources))


def main() -> int:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    build = pathlib.Path(sys.argv[1]).resolve()
    units = covering(units_of(build), set(sys.argv[3:]))
    with concurrent.futures.ThreadPoolExecutor(int(sys.argv[2])) as pool:
        statuses = list(pool.map(lambda unit: subprocess.call(unit.command, cwd=build), units))
    print(f"gcc accepts {statuses.count(0)} of {len(units)} units")
    return 1 if any(statuses) else 0


if __name__ == "__main__":
    sys.exit(main())
