#!/usr/bin/python3
"""Checks the imports of the SDKs and of the Python bridges, and exits 1 if one breaks a rule.

A TypeScript module imports only from its own layer and from lower ones, and never in a cycle. Imports of types count.
The modules of the Python SDK do not import each other in a cycle either, not even inside a function.
A bridge uses only the Python SDK's public modules, the names in their `__all__`, and no private attribute of the SDK.
"""

import ast
import graphlib
import pathlib
import re
import sys
from collections.abc import Iterator

import source_tree

TYPESCRIPT = "include/sdk/typescript/src/"
PYTHON = "include/sdk/python/sluice/"
BRIDGES = "dataplane/bridges/"

# The lowest layer comes first.
LAYERS = {
    "values": "arguments callers error frames message metadata options payload reporter traces",
    "call": "call job-attempt pacer",
    "connections": "connection credentials departure gateways lane move-schedule platform websocket",
    "caller": "asking job-protocol jobs record-queue selectors",
    "server": "arrivals backlog handlers offers service",
    "agent": "agent",
    "app": "app collections json-schema schema tool tool-content tool-progress tool-server typed",
    "entry points": "index node testing",
}
RELATIVE_IMPORT = re.compile(r"""\b(?:from|import|require)[\s(]*['"`](\.[^'"`]*)['"`]""")

Sources = dict[str, str]  # maps a file's path to its text


def check_cycles(folder: str, graph: dict[str, list[str]]) -> Iterator[str]:
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        yield f"{folder}: these modules import each other: {' -> '.join(reversed(error.args[1]))}"


def check_layers(sources: Sources, layers: dict[str, str]) -> Iterator[str]:
    names = list(layers)
    level = {module: index for index, modules in enumerate(layers.values()) for module in modules.split()}
    graph = {}
    for path, text in sources.items():
        module = path.removeprefix(TYPESCRIPT).removesuffix(".ts")
        graph[module] = [pathlib.PurePath(imported).stem for imported in RELATIVE_IMPORT.findall(text)]
        if module not in level:
            yield f"{path}: add this module to a layer in scripts/lint_imports.py"
            continue
        for imported in graph[module]:
            if level.get(imported, 0) > level[module]:
                yield (f"{path}: the layer '{names[level[module]]}' must not import {imported} from the higher layer "
                       f"'{names[level[imported]]}'")
    for module in sorted(level.keys() - graph.keys()):
        yield f"scripts/lint_imports.py: the module {module} does not exist; remove it from its layer"
    yield from check_cycles(TYPESCRIPT, graph)


def check_python_cycles(sources: Sources) -> Iterator[str]:
    graph: dict[str, list[str]] = {}
    for path, text in sources.items():
        imported = graph[pathlib.PurePath(path).stem] = []
        for node in ast.walk(ast.parse(text, path)):
            if isinstance(node, ast.ImportFrom) and node.level == 1:
                imported += [node.module] if node.module else [alias.name for alias in node.names]
    return check_cycles(PYTHON, graph)


def is_private(name: str) -> bool:
    return name.startswith("_") and not name.endswith("__")


class PythonApi:
    """The names that the Python SDK exports, and those that it keeps private."""

    def __init__(self, sources: Sources) -> None:
        self._exports: dict[str, list[str]] = {}
        self.private_attributes: set[str] = set()
        for path, text in sources.items():
            stem = pathlib.PurePath(path).stem
            for node in ast.walk(ast.parse(text, path)):
                match node:
                    case ast.Assign(targets=[ast.Name(id="__all__")], value=names) if not is_private(stem):
                        self._exports[f"sluice.{stem}".removesuffix(".__init__")] = ast.literal_eval(names)
                    case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) if is_private(name):
                        self.private_attributes.add(name)
                    case ast.Attribute(attr=name, ctx=ast.Store()) if is_private(name):
                        self.private_attributes.add(name)

    def hides(self, dotted: str) -> bool:
        """Returns whether a name such as sluice.sync.Agent is in the SDK, but not in its public API."""
        module, *parts = dotted.split(".")
        while parts and f"{module}.{parts[0]}" in self._exports:
            module += "." + parts.pop(0)
        return bool(parts) and module in self._exports and parts[0] not in self._exports[module]


def private_uses(tree: ast.AST, api: PythonApi) -> Iterator[tuple[int, str]]:
    """Yields the line and the name of each use. Types are unknown here, so attributes are compared by name."""
    imported = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import) or isinstance(node, ast.ImportFrom) and node.level == 0:
            for alias in node.names:
                name = f"{node.module}.{alias.name}" if isinstance(node, ast.ImportFrom) else alias.name
                imported[alias.asname or alias.name] = name
                if api.hides(name):
                    yield node.lineno, name
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute):
            owner = ast.unparse(node.value)
            name = f"{imported.get(owner, owner)}.{node.attr}"
            if api.hides(name) or node.attr in api.private_attributes and owner not in ("self", "cls", "super()"):
                yield node.lineno, name


def check_bridges(sources: Sources, api: PythonApi) -> Iterator[str]:
    for path, text in sources.items():
        for line, name in private_uses(ast.parse(text, path), api):
            yield f"{path}:{line}: {name} is not in the SDK's public API"


def sources_in(folder: str) -> Sources:
    """Returns the TypeScript and Python files, including scripts without a suffix."""
    texts = {path: source_tree.text_of(path) for path in sorted(source_tree.files()) if path.startswith(folder)}
    return {path: text for path, text in texts.items() if path.endswith((".py", ".ts")) or re.match("#!.*python", text)}


def main() -> int:
    python = sources_in(PYTHON)
    problems = [*check_layers(sources_in(TYPESCRIPT), LAYERS), *check_python_cycles(python),
                *check_bridges(sources_in(BRIDGES), PythonApi(python))]
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
