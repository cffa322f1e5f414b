"""The form of a row, and the check that the table covers the contract."""

import dataclasses
import re
from collections.abc import Callable

from world import HERE, WAYS

CONTRACT = HERE.parents[2] / "config/manual/reference/guarantees.md"
ROWS = []


@dataclasses.dataclass(frozen=True)
class Row:
    run: Callable
    sentences: tuple
    no_caller: tuple = ()  # ways for which it is left out in this role
    no_server: tuple = ()
    only_caller: str = ""  # a way for which this row replaces the others of its sentences
    lasts_s: int = 0       # about; long rows begin first
    together: bool = False  # one run has all pairs of ways
    alone: bool = False    # It disturbs the router, so it runs after all others.
    tenant: int = 0        # if it needs a certain one
    needs_app: bool = False  # It tests an option of App.

    @property
    def name(self):
        return self.run.__name__.replace("_", "-")

    def takes(self, caller, server):
        return (self.only_caller in ("", caller.name) and caller.name not in self.no_caller and
                server.name not in self.no_server and (server.has_app or not self.needs_app))


def row(*sentences, **options):
    def add(function):
        ROWS.append(Row(function, sentences, **options))
        return function
    return add


def gaps(contract, rows):
    """Yields what keeps these rows from covering this text."""
    texts = {int(number): text for number, text in re.findall(r"^(\d+)\. (.*\n?(?: .*\n?)*)", contract, re.M)}
    sentences = set(texts)
    tested = {number for each in rows for number in each.sentences}
    yield from (f"sentence {number} has no row" for number in sorted(sentences - tested))
    yield from (f"there is no sentence {number}" for number in sorted(tested - sentences))
    for each in rows:
        for way in {*each.no_caller, *each.no_server}:
            for number in set(each.sentences).difference(*(row.sentences for row in rows if row.only_caller == way)):
                if not re.search(WAYS[way].term, texts.get(number, "").partition("*Exception:*")[2]):
                    yield f"{each.name} leaves out {way}, but no exception to sentence {number} names that way"
