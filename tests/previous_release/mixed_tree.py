"""Assembles a source tree with the current product and the previous release's tests.

Scenarios find the SDKs, the bridges and the programs relative to their own path, so they run there without edits."""

import os
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Scenarios also use the examples, the manual's code blocks and the API's schema, which users have copied.
FROM_RELEASE = ("tests/", "README.md", "config/manual/", "config/deploy/examples/", "include/sdk/examples/",
                "controlplane/api/proto/")
# What runs on the hosts of agents, which users upgrade later than their routers.
SDKS = ("include/", "dataplane/bridges/")
LIBRARY = "include/sdk/core/libsluice-agent.so.0"
# The source and the program for each name in the release's table of scenarios.
CXX_AGENTS = {
    "agent_burst": ("tests/unit/include/sdk/burst.cpp", "tests/unit/include/sdk/agent-burst"),
    "contract_in_cxx": ("tests/e2e/contract/ways/in_cxx.cpp", "tests/e2e/contract-in-cxx"),
    "datagram_agent": ("tests/integration/agent/datagram_agent.cpp", "tests/integration/agent/datagram_agent"),
    "echo_agent": ("include/sdk/examples/echo.cpp", "tests/unit/include/sdk/echo-agent"),
    "replica_agent": ("tests/unit/include/sdk/replica.cpp", "tests/unit/include/sdk/replica-agent"),
    "slow_agent": ("tests/unit/include/sdk/slow.cpp", "tests/unit/include/sdk/slow-agent"),
}
# Files that meson creates when it configures a build, so that no test lists them.
CONFIGURED = ("controlplane/cli/console-pages", "meson-info/intro-buildoptions.json", "dataplane/bridges/sluice-*",
              "include/sdk/core/libsluice-agent.so")


def output_of(*command: str | Path) -> bytes:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout


def copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy2(source, target, follow_symlinks=False)


def extract(tree: Path, commit: str, *paths: str) -> None:
    tree.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", tree], input=output_of("git", "archive", commit, *paths), check=True)


def add_sources(tree: Path, commit: str, old_sdks: bool) -> None:
    old = FROM_RELEASE + SDKS if old_sdks else FROM_RELEASE
    for name in output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").decode().split("\0"):
        if name and not name.startswith(old) and os.path.lexists(ROOT / name):
            copy(ROOT / name, tree / name)
    extract(tree, commit, *old)


def add_programs(tree: Path, build: Path) -> None:
    """Copies the programs that are built. A scenario reports a missing one itself."""
    tests = output_of("/usr/bin/python3", "scripts/test_select.py", build, "--suite=e2e").decode().splitlines()
    names = {name for line in tests for name in line.split("\t")[1].split()}
    names.update(str(path.relative_to(build)) for pattern in CONFIGURED for path in build.glob(pattern))
    for name in names:
        if (build / name).exists():
            copy(build / name, tree / "build" / name)
    for name, target in (("sdk-python", "include/sdk/python"), ("sdk-library", "build/include/sdk/core")):
        (tree / "build/controlplane/cli" / name).symlink_to(tree / target)


def use_old_library(tree: Path, commit: str) -> None:
    """Builds the release's library once, and makes the bridges and `sluice dev` use it."""
    release = tree.with_name(commit)
    if not (release / "build" / LIBRARY).exists():
        shutil.rmtree(release, ignore_errors=True)
        extract(release, commit)
        output_of("meson", "setup", release / "build", release, "-Dagent-only=true", "-Dtests=false")
        output_of("ninja", "-C", release / "build", LIBRARY)
    for path in [release / "build" / LIBRARY, *release.glob("build/dataplane/bridges/sluice-*")]:
        copy(path, tree / path.relative_to(release))


def datagram_class_options(tree: Path) -> list[str | Path]:
    """Generates the tree's protocol messages. The class for single datagrams needs them instead of the library."""
    generated = tree / "build/include/sluice/agent"
    generated.mkdir(parents=True, exist_ok=True)
    output_of("protoc", f"--cpp_out={generated}", f"--proto_path={tree / 'include/sluice/agent'}", "agent.proto")
    return ["-isystem", generated, generated / "agent.pb.cc", "-lprotobuf", "-lcrypto"]


def compile_agent(tree: Path, name: str) -> None:
    """Compiles an old C++ program with the tree's headers and library. The scenario compiles the C program itself."""
    source, target = CXX_AGENTS[name]
    program, library = tree / "build" / target, tree / "build" / LIBRARY
    program.parent.mkdir(parents=True, exist_ok=True)
    options = datagram_class_options(tree) if name == "datagram_agent" else [library, f"-Wl,-rpath,{library.parent}"]
    output_of("clang++-19", "-std=c++23", "-pthread", "-I", tree / "include", tree / source, *options, "-o", program)
