"""The variables in a list of servers, as Claude, Cursor and VS Code write them, and the files that define more."""

import os
import re
from collections.abc import Collection, Mapping

from . import jsonc

NAME = r"[A-Za-z_][A-Za-z0-9_]*"
_VARIABLE = re.compile(r"\$\{([^{}$]*:-(?:\$\{[^{}]*\}|[^{}])*|[^{}]*)\}")  # a default may have variables
_ASSIGNMENT = re.compile(rf"""[ \t]*(?:export[ \t]+)?(?P<name>{NAME})[ \t]*=[ \t]*
    (?: "(?P<double>[^"\\]*(?:\\.[^"\\]*)*)"[ \t]* | '(?P<single>[^']*)'[ \t]* | (?!["' \t])(?P<bare>[^\n]*) )
    (?:\#[^\n]*)?(?:\n|\Z)""", re.X | re.S)
_NO_ASSIGNMENT = re.compile(r"[ \t]*(?:#[^\n]*)?(?:\n|\Z)")


class Unknown(Exception):
    """A variable has no value."""


def workspace_of(path: str) -> str:
    """The project that a list belongs to: relative paths start there."""
    if not os.path.isfile(path):  # a pipe
        return os.getcwd()
    folder = os.path.dirname(os.path.abspath(path))
    return os.path.dirname(folder) if os.path.basename(folder) in (".vscode", ".cursor") else folder


def read_env_file(path: str) -> dict[str, str]:
    """Reads lines NAME=VALUE. Raises jsonc.Invalid."""
    text, at, found = jsonc.text_of(path), 0, {}
    while at < len(text):
        if line := _ASSIGNMENT.match(text, at):
            if line["double"] is not None:
                value = re.sub(r'\\([n"\\])', lambda escape: escape[1].replace("n", "\n"), line["double"])
            else:
                value = line["single"] or re.split(r"\s#", line["bare"] or "")[0].strip()
            found[line["name"]] = value
        elif not (line := _NO_ASSIGNMENT.match(text, at)):
            number = text.count("\n", 0, at) + 1
            raise jsonc.Invalid(f"{path}:{number}: expected NAME=VALUE, with both quotes or none")
        at = line.end()
    return found


class Variables:
    """For one server. `inputs`: the defaults of VS Code's questions, by id. `used`: the values that were put in."""

    def __init__(self, workspace: str, inputs: Mapping[str, str]) -> None:
        self.used: dict[str, str] = {}
        self._inputs = inputs
        self._values = dict(os.environ)
        self._places = {"workspaceFolder": workspace, "workspaceRoot": workspace, "cwd": workspace,
                        "workspaceFolderBasename": os.path.basename(workspace), "userHome": os.path.expanduser("~"),
                        "pathSeparator": "/", "/": "/"}

    def add(self, values: Mapping[str, str]) -> None:
        self._values |= values

    def expand(self, text: str, kept: Collection[str] = ()) -> str:
        """`kept`: variables that the server gets, and puts in by itself, as a shell and mcp-remote do."""
        return _VARIABLE.sub(lambda found: found[0] if found[1] in kept and found[1] not in self._values
                             else self._value_of(found[1]), text)

    def _value_of(self, inside: str) -> str:
        if inside in self._places:
            return self._places[inside]
        if asked := re.fullmatch(r"input:([-.\w]+)", inside):
            return self._look_up(re.sub("[-.]", "_", asked[1]).upper(), self._inputs.get(asked[1]),
                                 f"the bridge cannot prompt for the input {asked[1]}, and ")
        if named := re.fullmatch(rf"(?:env:)?({NAME})(?::-(.*))?", inside, re.S):
            needs_default = named[2] is not None and not self._values.get(named[1])
            return self._look_up(named[1], self.expand(named[2]) if needs_default else None)
        if kind := re.match(r"(config|command|workspaceFolder):", inside):
            raise Unknown(f"only an editor can expand ${{{kind[1]}:...}}; write the value, or ${{NAME}} for a variable")
        return f"${{{inside}}}"  # of a shell, such as ${1} or ${name%.txt}

    def _look_up(self, name: str, default: str | None, introduction: str = "") -> str:
        if name == "SLUICE_PASS":
            raise Unknown("servers may not use the bridge's own SLUICE_PASS; if this is the Sluice gateway, disable it")
        value = self._values.get(name)
        if not value and default is not None:
            value = default
        if value is None:
            raise Unknown(f"{introduction}the variable {name} is not set")
        self.used[name] = value
        return value
