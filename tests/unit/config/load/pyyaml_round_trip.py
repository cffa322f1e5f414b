"""Prints each example configuration, and the text after PyYAML has loaded and saved it, for shorthand_test.cpp.

The output is a series of name, original and saved text, each followed by a form feed.
"""
import pathlib
import re
import textwrap

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[4]
# The manual's examples omit the sections that they do not explain.
REQUIRED = {"dataplane": "{workers: [1]}", "ports": "[{name: one, device: net_null0}]"}


def examples():
    for path in [*ROOT.glob("config/deploy/examples/*.yaml"), *ROOT.glob("perf/**/*.yaml")]:
        yield path, path.read_text(encoding="utf-8")
    for path in [ROOT / "README.md", *ROOT.glob("config/manual/**/*.md")]:
        for block in re.findall(r"```yaml\n(.*?) *```", path.read_text(encoding="utf-8"), re.S):
            yield path, textwrap.dedent(block)


for name, text in examples():
    sections = yaml.safe_load(text)
    if "gateway" not in sections:
        text += "".join(f"{key}: {value}\n" for key, value in REQUIRED.items() if key not in sections)
    for flow in (False, True):
        print(name, text, yaml.safe_dump(yaml.safe_load(text), default_flow_style=flow), sep="\f", end="\f")
