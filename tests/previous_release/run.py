"""Runs the previous release's scenarios against a build, and compares their results with differences.toml.

Fails if a check fails that is not listed there, or if a listed difference no longer occurs. The old scenarios have
short time limits, so a scenario with an unexpected result runs once more, alone, unless a process has
died in it."""

import argparse
import concurrent.futures
import dataclasses
import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import mixed_tree
from differences import Expected, applicable, has_lost_a_process, surprises

OUTPUT = mixed_tree.ROOT / "build-previous-release"
TREE = OUTPUT / "tree"


@dataclasses.dataclass(frozen=True)
class Scenario:
    name: str
    programs: str
    limit_s: int
    runs_alone: bool

    @property
    def log(self) -> Path:
        return OUTPUT / f"{Path(self.name).name}.tap"

    @property
    def uses_sdks(self) -> bool:
        return self.name.startswith("sdk/") or any(
            name in self.programs for name in ("agent_shared", "if_plain_library", *mixed_tree.CXX_AGENTS))

    def run(self) -> str:
        """Returns the output. The scenario's PID namespace ends all its processes when it is killed."""
        with self.log.open("wb") as log:
            subprocess.run(["timeout", "--foreground", "--signal=KILL", str(2 * self.limit_s), "bash",
                            TREE / f"tests/e2e/{self.name}.sh"],
                           cwd=TREE / "build", env=os.environ | {"SLUICE_BUILD": str(TREE / "build")},
                           stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
        return self.log.read_text(errors="replace")


def scenarios_of(commit: str) -> list[Scenario]:
    """Returns the rows of the suite e2e in that commit, the longest first."""
    table = mixed_tree.output_of("git", "show", f"{commit}:tests/e2e/meson.build").decode()
    rows = re.sub(r"\n {5,}", " ", table.partition("'e2e': [\n")[2].partition("\n  ],")[0]).splitlines()
    scenarios = []
    for row in rows:
        match = re.fullmatch(r" *\['(.+?)', \[(.*)\], (\d+)(, '.*')?\],", row)
        if not match:
            sys.exit(f"cannot read this row of tests/e2e/meson.build in {commit}: {row}")
        scenarios.append(Scenario(match[1], match[2], int(match[3]), bool(match[4])))
    return sorted(scenarios, key=lambda scenario: -scenario.limit_s)


def select(scenarios: list[Scenario], names: list[str]) -> list[Scenario]:
    by_name = {name: each for each in scenarios for name in (each.name, Path(each.name).name)}
    if unknown := [name for name in names if name not in by_name]:
        sys.exit(f"the previous release has no scenario {', '.join(unknown)}")
    return list(dict.fromkeys(by_name[name] for name in names))


def run_all(scenarios: list[Scenario], expected: dict[Scenario, list[Expected]], jobs: int, retry: bool) -> int:
    """Returns the number of scenarios with unexpected results."""
    def passes(scenario: Scenario, verdict: str = "retry" if retry else "not ok") -> bool:
        listed = expected.get(scenario, [])
        found = surprises(scenario.run(), listed)
        line = f"{verdict} {scenario.name}: see {scenario.log}" if found else f"ok {scenario.name}"
        print("\n  ".join([line + (f" (listed differences: {len(listed)})" if listed else ""), *found]), flush=True)
        return not found

    def passes_alone(scenario: Scenario) -> bool:
        first = shutil.copy(scenario.log, scenario.log.with_suffix(".first.tap"))
        if has_lost_a_process(Path(first).read_text(errors="replace")):
            print(f"not ok {scenario.name}: a process has died; see {first}", flush=True)
            return False
        return passes(scenario, "not ok")

    together = [each for each in scenarios if not each.runs_alone]
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        failed = [each for each, passed in zip(together, pool.map(passes, together)) if not passed]
    failed += [each for each in scenarios if each.runs_alone and not passes(each)]
    return sum(not (retry and passes_alone(each)) for each in failed)


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/test-previous-release", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="run only these scenarios")
    parser.add_argument("--build", type=Path, default=mixed_tree.ROOT / "build", help="use this build as it is")
    parser.add_argument("--jobs", type=int, default=1, help="the number of scenarios that run at the same time")
    parser.add_argument("--no-retry", action="store_true", help="run each scenario only once")
    parser.add_argument("--old-sdks", action="store_true", help="use the release's library, SDKs and bridges")
    options = parser.parse_args()

    listing = tomllib.loads(Path(__file__).with_name("differences.toml").read_text())
    commit = listing.pop("commit")
    scenarios = scenarios_of(commit)
    expected = {select(scenarios, [name])[0]: applicable([Expected(**entry) for entry in entries], options.old_sdks)
                for name, entries in listing.items()}
    chosen = select(scenarios, options.names) or [each for each in scenarios if each.uses_sdks or not options.old_sdks]

    shutil.rmtree(TREE, ignore_errors=True)
    mixed_tree.add_sources(TREE, commit, options.old_sdks)
    mixed_tree.add_programs(TREE, options.build.resolve())
    if options.old_sdks:
        mixed_tree.use_old_library(TREE, commit)
    for name in mixed_tree.CXX_AGENTS:
        if any(name in each.programs for each in chosen):
            mixed_tree.compile_agent(TREE, name)
    for name in ("SLUICE_GATEWAY", "SLUICE_JOBS_DAEMON", "SLUICE_AGENT_LIBRARY"):
        os.environ.pop(name, None)  # These would replace the programs under test.
    failed = run_all(chosen, expected, options.jobs, not options.no_retry)
    print(f"{len(chosen) - failed} passed, {failed} failed")
    return 1 if failed or not chosen else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"this command failed: {' '.join(map(str, error.cmd))}")
