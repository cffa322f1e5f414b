"""Reads recorded.json, a list of reports in the form that `scripts/bench --json` writes, and formats its figures."""

import json
import pathlib
from collections.abc import Mapping
from dataclasses import dataclass

Params = Mapping[str, object]


@dataclass(frozen=True)
class Result:
    """A measurement. `extremes` holds the minimum and maximum, if they were recorded."""

    name: str
    params: Params
    cpu: str
    runs: int
    median: float
    extremes: tuple[float, float] | None

    def with_range(self) -> str:
        if not self.extremes:
            return number(self.median)
        return f"{number(self.median)} ({number(self.extremes[0])}–{number(self.extremes[1])})"


def number(value: float) -> str:
    """Rounds to three significant digits, and at most two decimals. An integer gets no decimals."""
    rounded = float(f"{value:.3g}")
    decimals = 0 if isinstance(value, int) or rounded >= 100 else 1 if rounded >= 10 else 2
    return f"{rounded:,.{decimals}f}"


class Recorded:
    def __init__(self, path: pathlib.Path) -> None:
        self.results = [
            Result(result["name"], result["params"], report["cpu"], result["runs"], result["median"],
                   (result["min"], result["max"]) if "min" in result else None)
            for report in json.loads(path.read_text(encoding="utf-8")) for result in report["results"]]

    def find(self, name: str, params: Params) -> Result:
        """Returns the only result with these parameters. The value None requires that a parameter is absent."""
        found = [result for result in self.results
                 if result.name == name and all(result.params.get(key) == value for key, value in params.items())]
        if len(found) != 1:
            raise LookupError(f"recorded.json has {len(found)} results for {name} {dict(params)}, instead of one")
        return found[0]


def require_one_source(results: list[Result]) -> None:
    """The results of one table or chart must come from the same machine, with the same number of runs."""
    sources = {(result.runs, result.cpu) for result in results}
    if len(sources) != 1:
        raise LookupError(f"a table or chart mixes machines or numbers of runs: {sorted(sources)}")


def conditions(results: list[Result]) -> str:
    """Describes where the results of one chart come from."""
    require_one_source(results)
    return f"Medians of {results[0].runs} runs on a two-core {results[0].cpu} VM"
