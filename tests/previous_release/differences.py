"""Compares the TAP output of a scenario with the differences that are expected of it."""

import dataclasses
import re


@dataclasses.dataclass(frozen=True)
class Expected:
    """An entry of differences.toml, which describes the fields."""

    check: str
    reason: str
    output: str = ""
    old_sdks: bool | None = None


def applicable(entries: list[Expected], old_sdks: bool) -> list[Expected]:
    """Returns the entries for this kind of run. Raises ValueError if a reason does not excuse its difference."""
    for entry in entries:
        if not entry.reason.startswith(("Reworded: ", "Corrected: ")):
            raise ValueError(f"'{entry.check}' may differ only through reworded text or a corrected result")
    return [entry for entry in entries if entry.old_sdks in (None, old_sdks)]


@dataclasses.dataclass
class Failure:
    check: str
    output: str = ""


def failures_in(tap: str) -> list[Failure]:
    """Returns the failed checks with their diagnostics. A scenario that stops early has one more failure."""
    failures = []
    for match in re.finditer(r"^not ok \d+ - (.*)\n((?:#.*\n)*)", tap, re.MULTILINE):
        failures.append(Failure(match[1], match[2]))
    parts = re.split(r"^(?:not )?ok \d+ .*\n", tap, flags=re.MULTILINE)
    if len(parts) == 1 or not re.search(rf"^1\.\.{len(parts) - 1}$", tap, re.MULTILINE):
        failures.append(Failure(f"stops after check {len(parts) - 1}", parts[-1]))
    return failures


def has_lost_a_process(tap: str) -> bool:
    return any(failure.check.endswith(" still runs at the end") for failure in failures_in(tap))


def surprises(tap: str, expected: list[Expected]) -> list[str]:
    """Describes the failures that are not listed, and the entries that match none. An entry excuses one failure."""
    unused = list(expected)
    found = []
    for failure in failures_in(tap):
        entry = next((each for each in unused if each.check == failure.check and each.output in failure.output), None)
        if entry:
            unused.remove(entry)
        else:
            found.append("\n".join([f"unlisted difference: {failure.check}", *failure.output.splitlines()[:8]]))
    return found + [f"listed difference that did not occur: {entry.check}" for entry in unused]
