"""The agent of the README. Start it with `sluice run greet.py`, then run: sluice ask @greet --data Ada"""

import sluice

app = sluice.App()


@app.serve("greet")
def greet(name: str) -> str:
    return f"Hello, {name}"
