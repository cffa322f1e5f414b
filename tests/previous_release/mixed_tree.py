"""Assembles a source tree with the current product and the previous release's tests.

Scenarios find the SDKs, the bridges and the programs relative to their own path, so they run there without edits."""

import os
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Scenarios also run the examples and the manual's code blocks, which users of that release have copied.
FROM_RELEASE = ("tests/", "README.md", "config/manual/", "config/deploy/examples/", "include/sdk/examples/")
LIBRARY = "include/sdk/core/libsluice-agent.so.0"
# Links and launchers that meson creates when it configures a build, so that no test lists them.
CONFIGURED = ("controlplane/cli/console-pages", "controlplane/cli/sdk-*", "dataplane/bridges/sluice-*",
              "include/sdk/core/libsluice-agent.so")


def output_of(*command: str | Path) -> bytes:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout


def copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy2(source, target, follow_symlinks=False)


def add_sources(tree: Path, commit: str) -> None:
    for name in output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").decode().split("\0"):
        if name and not name.startswith(FROM_RELEASE) and os.path.lexists(ROOT / name):
            copy(ROOT / name, tree / name)
    subprocess.run(["tar", "-x", "-C", tree], input=output_of("git", "archive", commit, *FROM_RELEASE), check=True)


def add_programs(tree: Path, build: Path) -> None:
    """Copies the programs that are built. A scenario reports a missing one itself."""
    tests = output_of("/usr/bin/python3", "scripts/test_select.py", build, "--suite=e2e").decode().splitlines()
    names = {name for line in tests for name in line.split("\t")[1].split()}
    names.update(str(path.relative_to(build)) for pattern in CONFIGURED for path in build.glob(pattern))
    for name in names:
        if (build / name).exists():
            copy(build / name, tree / "build" / name)


def compile_contract_program(tree: Path) -> None:
    """Compiles the old C++ program with the current headers. The scenario compiles the C program itself."""
    program, library = tree / "build/tests/e2e/contract-in-cxx", tree / "build" / LIBRARY
    program.parent.mkdir(parents=True, exist_ok=True)
    output_of("clang++-19", "-std=c++23", "-pthread", "-I", tree / "include",
              tree / "tests/e2e/contract/ways/in_cxx.cpp", library, f"-Wl,-rpath,{library.parent}", "-o", program)
