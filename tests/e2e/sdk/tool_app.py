"""The tools of tool-functions.sh. tool_app.mjs has the same ones."""

import os
import pathlib
import time

import sluice

app = sluice.App(instructions="Add before you pay.")
REPLICA = os.environ["REPLICA"]


@app.serve("py/cart/add", tool=True)
def add() -> str:
    return REPLICA


@app.serve("py/single", parallel=1, tool=True)
def single(*, hold: bool = False) -> str:
    if hold:
        pathlib.Path("held").write_text(REPLICA)
        while os.path.exists("held"):
            time.sleep(0.05)
    return REPLICA


@app.serve("py/find", tool=True, title="Find", annotations={"readOnlyHint": True})
def find() -> str:
    raise sluice.HandlerError(404, "not sold here")


@app.serve("py/crash", tool=True)
def crash() -> str:
    raise RuntimeError("a bug")


@app.serve("py/private", tool=True, callers=["e2e/test/admin"])
def private() -> str:
    return "secret"


@app.serve("py/internal")
def internal() -> str:
    return "secret"


@app.serve("py/chart", tool=True)
def chart() -> sluice.Media:
    for step in 1, 1, 2:
        sluice.report_progress(step, 2, "drawing")
    return sluice.Media(b"\xff", "image/png")


@app.serve("py/figure", tool=True)
def figure() -> list[str | sluice.Media]:
    return ["title", sluice.Media(b"\xff", "image/png")]


@app.serve("py/pages", tool=True)
def pages():
    yield from "ab"


@app.serve("py/slides", tool=True)
def slides():
    yield "title"
    yield sluice.Media(b"\xff", "image/png")


@app.serve("py/ported", tool=True)
def ported() -> sluice.ToolResult:
    return sluice.ToolResult(content=[{"type": "text", "text": "no"}], isError=True)


@app.serve("py/echo", tool=True)
def echo(*, value: dict):
    return value
