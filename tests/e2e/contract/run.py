"""Runs the table side by side, for contract.sh: run.py WORK [WORD...]

Prints "yes" or "no" and a text for each verdict, what was said in a run that has failed, and at last "end"."""

import asyncio
import atexit
import dataclasses
import itertools
import sys
import time
import traceback

import rows  # noqa: F401
import rows_bridges  # noqa: F401
import rows_callers  # noqa: F401
import rows_declarations  # noqa: F401
import rows_jobs  # noqa: F401
import rows_metadata  # noqa: F401
import rows_records  # noqa: F401
import rows_service  # noqa: F401
import rows_traces  # noqa: F401
from scene import Scene
from table import CONTRACT, ROWS, gaps
from world import CLEAR, SEALED, WAYS, C, World

RUNS_AT_A_TIME = 96
FORMS = {"sealed": SEALED, "clear": CLEAR}


def verdict(text, faults):
    print("no" if faults else "yes", text)
    for line in faults:
        print("  ", line.replace("\n", " "))


def check_table():
    contract = CONTRACT.read_text()
    verdict("each sentence has a row, and each way that is left out an exception", list(gaps(contract, ROWS)))
    lacking = [dataclasses.replace(row, no_server=("cxx",)) for row in ROWS if 6 not in row.sentences]
    found = "\n".join(gaps(contract, lacking))
    verdict("a table with gaps is noticed",
            [text for text in ("sentence 6 has no row", "cxx, but no exception to sentence 3 ") if text not in found])


def choose(words):
    """Returns the runs, each a row, its pairs of ways, a tenant, and whether handlers are declared through App."""
    pairs = {f"{caller.name}:{server.name}": (caller, server)
             for caller, server in itertools.product(WAYS.values(), repeat=2) if server.serves}
    names = {row: {row.name, *map(str, row.sentences)} for row in ROWS}
    if unknown := words - {"all-pairs", "cluster", "app", "agent"}.union(FORMS, WAYS, pairs, *names.values()):
        sys.exit(f"no row, sentence or way: {' '.join(unknown)}\nthe rows: {' '.join(row.name for row in ROWS)}")
    ways = [way for name, way in WAYS.items() if name in words] or list(WAYS.values())
    chosen = [pair for name, pair in pairs.items() if name in words] or [
        (caller, server) for caller, server in pairs.values()
        if (caller in ways or server in ways if "all-pairs" in words else
            any((caller, server) in ((way, C), (C, way)) for way in ways))]
    runs, forms = [], [tenant for name, tenant in FORMS.items() if name in words]
    for row in sorted([row for row in ROWS if names[row] & words] or ROWS, key=lambda row: -row.lasts_s):
        taken = [pair for pair in chosen if row.takes(*pair)]
        if row.together:
            runs += [(row, taken, SEALED, "app" in words)] if taken else []
            continue
        for pair in taken:
            turn = ROWS.index(row) + sum(list(WAYS).index(way.name) for way in pair) + (pair[0] is C)
            tenants = [row.tenant] if row.tenant else forms or [(SEALED, CLEAR)[turn % 2]]
            # Of Python's two ways, one uses App in each row. This alternates half as often as the tenant does.
            has_turn = (ROWS.index(row) // 2 + pair[1].at_gateway) % 2 == 1
            uses_app = pair[1].has_app and ("app" in words or "agent" not in words and has_turn)
            runs += [(row, [pair], tenant, uses_app) for tenant in tenants]
    return runs


async def run(world, places, row, pairs, tenant, uses_app):
    async with places:
        scene, faults = Scene(world, pairs, tenant, uses_app), []
        with scene.cleanup:
            try:
                await row.run(scene)
                scene.check()
            except Exception as error:
                frames = [frame for frame in traceback.extract_tb(error.__traceback__) if "/rows" in frame.filename]
                faults = [f"{type(error).__name__}: {error}",
                          *(f"at {frame.filename.rpartition('/')[2]}:{frame.lineno}: {frame.line}" for frame in frames),
                          *(line[:200] for line in scene.transcript[-12:])]
        who = "all ways" if row.together else f"{pairs[0][0].name}:{pairs[0][1].name}"
        who += "" if row.together else ":sealed" if tenant == SEALED else ":clear"
        who += ":app" * uses_app
        if faults:
            (world.work / f"{row.name}-{who}.txt").write_text("\n".join(scene.transcript) + "\n")
        verdict(f"{row.name} {who} ({', '.join(map(str, row.sentences))})", faults)


async def main(work, *words):
    runs, began = choose(set(words)), time.monotonic()
    check_table()
    verdict("there is something to run", [] if runs else ["these rows are left out for these ways"])
    world, places = World(work, "cluster" in words), asyncio.Semaphore(RUNS_AT_A_TIME)
    world.start_jobs()
    atexit.register(world.kill_jobs)
    for tenant in FORMS.values():
        world.usual_passes[tenant] = await world.make_pass("usual", "--instances", 10_000, tenant=tenant)
    await asyncio.gather(*(run(world, places, *each) for each in runs if not each[0].alone))
    for each in runs:
        if each[0].alone:
            await run(world, places, *each)
    print(f"{len(runs)} runs in {time.monotonic() - began:.0f} s\nend")


asyncio.run(main(*sys.argv[1:]))
