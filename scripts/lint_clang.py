#!/usr/bin/python3
"""Shows C++ files to clang, headers too, with the options of a build that is not grouped.

    lint_clang.py BUILD JOBS tidy FILE...    runs clang-tidy; findings count only if they lie in one of the files
    lint_clang.py BUILD JOBS deep FILE...    the same, with the analyzer following calls: up to a minute for a file
    lint_clang.py BUILD JOBS alone FILE...   checks that each compiles alone: a group hides a missing include

Results are kept beside the compiler's cache, under a hash of the file, of all that it includes of this tree, of its
options, of the tool and of the versions of the packages that have headers. Exits with 1 if anything is wrong.
"""

import concurrent.futures
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

import source_tree

FINDING = re.compile(r"^(?=\S+:\d+:\d+: (?:fatal error|error|warning): )", re.M)
COMPILER_ERROR = "[clang-diagnostic-error]"
GROUP = 12  # sources that clang-tidy sees at once: most of its time goes into the headers of libraries


def output_of(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def versions_of_headers() -> list[str]:
    """Of the compiler's own headers, and of the libraries that building, the gateway and the tests need."""
    wanted = re.findall(r"[\w+-]+-dev\b", (pathlib.Path(__file__).parent / "install-deps").read_text(encoding="utf-8"))
    installed = output_of("dpkg-query", "--show", "--showformat=${Package} ${Version}\n").splitlines()
    return [line for line in installed if line.split()[0] in wanted or re.match(r"(libc6|libstdc..-\d+)-dev ", line)]


class Options:
    """The compiler's options for each file of the tree."""

    def __init__(self, build: pathlib.Path) -> None:
        self.known: dict[str, list[str]] = {}
        for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
            words = shlex.split(entry["command"])
            name = os.path.relpath(build / entry["file"], source_tree.ROOT)
            # The first command is the product's own. tests/ordering compiles some of its sources again.
            if name in source_tree.files() and name not in self.known:
                self.known[name] = [word for word in words[1:words.index("-MD")]
                                    if not word.startswith(("-fdiagnostics-color", "-fcolor", "-Xclang"))]

    def of(self, name: str) -> list[str]:
        """A header gets those of the nearest source that includes it; a file that nothing builds, of any neighbour."""
        if name in self.known:
            return self.known[name]
        nearest = sorted(self.known, key=lambda other: (-len(os.path.commonprefix([name, other])), other))
        users = (other for other in nearest
                 if f"--include={name}" in self.known[other] or name in source_tree.with_includes([other]))
        user = next(users, nearest[0])
        return self.known[user] + ([] if name.endswith(".cpp") else ["-xc++-header"])


class Checker:
    def __init__(self, build: pathlib.Path, mode: str) -> None:
        self.build = build
        self.tidy = mode != "alone"
        self.more = ["-Xclang", "-analyzer-config", "-Xclang", "mode=shallow"] if mode == "tidy" else []
        self.options = Options(build)
        self.tool = "clang-tidy-22" if self.tidy else "clang++-19"
        self.version = output_of(self.tool, "--version").splitlines()[0]
        self.version += "".join(versions_of_headers())
        self.cache = pathlib.Path(output_of("ccache", "--get-config", "cache_dir")) / "sluice-lint"
        self.cache.mkdir(parents=True, exist_ok=True)

    def command(self, path: str, options: list[str]) -> list[str]:
        options = options + ["-w", "-fno-color-diagnostics"] + self.more
        if self.tidy:
            return [self.tool, "--quiet", "--header-filter=.*", path, "--", *options]
        return [self.tool, "-fsyntax-only", *options, path]

    def command_for(self, name: str) -> list[str]:
        return self.command(os.path.relpath(source_tree.ROOT / name, self.build), self.options.of(name))

    def kept(self, name: str) -> pathlib.Path:
        read = sorted(source_tree.with_includes([name])) + [".clang-tidy"] * self.tidy
        read += ["tests/.clang-tidy"] * (self.tidy and name.startswith("tests/"))
        command = shlex.join(self.command_for(name)).replace(str(source_tree.ROOT), "")
        facts = [self.version, command, *map(source_tree.text_of, read)]
        return self.cache / hashlib.sha256(json.dumps(facts).encode()).hexdigest()

    def keep(self, name: str, found: list[str]) -> None:
        unfinished = self.kept(name).with_suffix(f".{os.getpid()}")
        unfinished.write_text(json.dumps(found), encoding="utf-8")
        unfinished.replace(self.kept(name))

    def run(self, command: list[str]) -> list[str]:
        """Each finding begins with the path of its file, from the top of the tree."""
        done = subprocess.run(command, cwd=self.build, capture_output=True, text=True, errors="replace", check=False)
        said = done.stdout if "tidy" in command[0] else done.stderr
        said = re.sub(rf"^(?:{re.escape(str(self.build))}/)?\.\./|^{re.escape(str(source_tree.ROOT))}/", "", said,
                      flags=re.M)
        found = FINDING.split(said)[1:]
        if done.returncode not in (0, 1) or (done.returncode == 1 and not found):
            return [f"{command[0]} ended with status {done.returncode} {COMPILER_ERROR}\n{done.stderr}"]
        return found

    def alone(self, name: str) -> list[str]:
        if self.kept(name).exists():
            return own(name, json.loads(self.kept(name).read_text(encoding="utf-8")))
        found = self.run(self.command_for(name))
        # What does not compile may lack a package, which the key does not cover.
        if self.tidy and not any(map(is_compiler_error, found)) or not found:
            self.keep(name, found)
        return found

    def findings(self, names: list[str]) -> list[str]:
        if len(names) == 1:
            return self.alone(names[0])
        options = self.options.of(names[0]) + [word for name in names for word in self.options.of(name)
                                               if is_folder_of_target(word)]
        with Joined(self.build, names) as joined:
            errors = joined.placed(self.run(["clang++-19", "-fsyntax-only", "-w", "-ferror-limit=0", *options,
                                             joined.path]))
            found = [] if errors else joined.placed(self.run(self.command(joined.path, options)))
        if errors or any(map(is_compiler_error, found)):  # usually, two files use one local name
            apart = [name for name in names[1:] if name in map(file_of, errors)] or names[len(names) // 2:]
            return self.findings([name for name in names if name not in apart]) + self.findings(apart)
        for name in names:
            self.keep(name, own(name, found))
        return [finding for name in names for finding in own(name, found)]

    def groups(self, names: list[str]) -> list[list[str]]:
        """Puts sources that have no result yet together, if their options are the same."""
        groups: list[list[str]] = []
        last: dict[tuple[object, ...], list[str]] = {}
        for name in sorted(names):
            is_alone = not self.tidy or name not in self.options.known or self.kept(name).exists()
            options = [word for word in self.options.of(name) if not is_folder_of_target(word)]
            kind = (name,) if is_alone else (name.startswith("tests/"), *options)
            if kind not in last or len(last[kind]) == GROUP:
                last[kind] = []
                groups.append(last[kind])
            last[kind].append(name)
        return sorted(groups, key=len, reverse=True)


class Joined:
    """Sources copied into one file. Included, they would escape the checks that look only at the main file."""

    def __init__(self, build: pathlib.Path, names: list[str]) -> None:
        self.folder = tempfile.TemporaryDirectory(dir=build)
        self.path = f"{self.folder.name}/joined.cpp"
        self.first_lines: dict[int, str] = {}
        text = ""
        for name in names:
            text += "#undef SLUICE_NEXT_FILE\n#define SLUICE_NEXT_FILE\n"  # after it, no include counts as repeated
            self.first_lines[text.count("\n") + 1] = name
            text += source_tree.text_of(name)
        pathlib.Path(self.path).write_text(text, encoding="utf-8")
        if names[0].startswith("tests/"):
            shutil.copy(source_tree.ROOT / "tests/.clang-tidy", self.folder.name)

    def __enter__(self) -> "Joined":
        return self

    def __exit__(self, *error: object) -> None:
        self.folder.cleanup()

    def placed(self, findings: list[str]) -> list[str]:
        """Gives them the names and lines of the sources."""
        def place(match: re.Match[str]) -> str:
            first = max((line for line in self.first_lines if line <= int(match[1])), default=min(self.first_lines))
            return f"{self.first_lines[first]}:{int(match[1]) - first + 1}:"

        return [re.sub(r"^\S*joined\.cpp:(\d+):", place, finding, flags=re.M) for finding in findings]


def is_folder_of_target(option: str) -> bool:
    return option.startswith("-I") and not option.startswith("-I/")


def is_compiler_error(finding: str) -> bool:
    return COMPILER_ERROR in finding


def file_of(finding: str) -> str:
    return finding.split(":")[0]


def own(name: str, found: list[str]) -> list[str]:
    """The findings that a file has by itself. One that leads through another source depends on how they were joined."""
    read = source_tree.with_includes([name])
    return [finding for finding in found
            if file_of(finding) in read and set(re.findall(r"^(\S+\.cpp):\d+:", finding, re.M)) <= read]


def main() -> int:
    if len(sys.argv) < 4 or sys.argv[3] not in ("tidy", "deep", "alone"):
        sys.exit(__doc__)
    checker = Checker(pathlib.Path(sys.argv[1]).resolve(), sys.argv[3])
    # What this build leaves out, such as the benchmarks' comparisons with other programs, may need more packages.
    names = [name for name in sys.argv[4:] if checker.tidy or name in checker.options.known]
    # A header costs as much as a source, and clang-tidy sees it in the sources that include it.
    sources = [name for name in names if name.endswith(".cpp")]
    seen = source_tree.with_includes(sources) if checker.tidy else set(sources)
    units = sources + [name for name in names if name not in seen]
    told: set[str] = set()
    with concurrent.futures.ThreadPoolExecutor(int(sys.argv[2])) as pool:
        for found in pool.map(checker.findings, checker.groups(units)):
            for finding in found:
                counts = not checker.tidy or file_of(finding) in names or is_compiler_error(finding)
                if counts and finding.splitlines()[0] not in told:
                    told.add(finding.splitlines()[0])
                    print(finding, end="", flush=True)
    return 1 if told else 0


if __name__ == "__main__":
    sys.exit(main())
