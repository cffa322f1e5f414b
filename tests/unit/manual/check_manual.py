#!/usr/bin/python3
"""Checks that everything that the READMEs, the manual (config/manual) and the alerts name exists.

    check_manual.py --sluice PROGRAM              prints FILE:LINE: what is wrong; exits 1 when there is anything
    check_manual.py --sluice PROGRAM --self-test  proves on wrong texts that each kind of mistake is found

What is compared with what:

link, anchor      the pages and their headings; pages link only to pages, because they are installed without the tree
                  index.md links to every page, and README.md to index.md
page              a page or anchor that the product names (messages, alerts, man pages, comments): the manual
release           only the compatibility page and the protocols name a release outside of code blocks
command, option   the manual page that PROGRAM makes of its table; of others their manual pages;
                  of scripts their text
key               the configuration: examples in YAML are read by `PROGRAM config check`
file              the source tree
metric, reason    their tables in controlplane/api/metrics and include/sluice/link/drop_reason.hpp
name              any other name_with_underscores: the sources

Commands are looked for in blocks of code marked 'sh', after the prompt in blocks marked 'console', and in inline code;
keys in inline code and blocks marked 'yaml'.
"""

import argparse
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field

from pages import PAGES, ROOT, Block, Page, Problem, anchors, read, take_apart, unroff

INDEX = f"{PAGES}/index.md"
METRICS = f"{PAGES}/generated/metrics.md"
GATEWAY = f"{PAGES}/protocols/gateway.md"  # explains the gateway's refusals
ALERTS = "config/deploy/monitoring/prometheus-alerts.yml"  # their texts name commands and keys, too
C_INTERFACE = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "include/sluice").glob("agent*.h"))
FOLDERS = ("config", "controlplane", "dataplane", "include", "perf", "scripts", "tests", ".ci")
SOURCES = ("config", "controlplane", "dataplane", "include", "perf")
GENERATED = ("node_modules", "__pycache__", "build", "dist")
# These directories name pages that do not exist in the tree: moved pages, and deliberate mistakes.
WITH_OTHER_PAGES = ("config/deploy/manual/", "tests/unit/manual/")
WITH_RELEASES = (f"{PAGES}/reference/compatibility.md", f"{PAGES}/protocols/")
MINOR_VERSION = int(re.findall(r"\bversion: '0\.(\d+)", read(ROOT / "meson.build"))[0])
REASONS = "Drop reason"  # first heading of the table that explains them


@dataclass
class Options:
    """Options of a command: name -> whether a value follows."""

    values: dict[str, bool] = field(default_factory=dict)

    def add(self, heading: str) -> None:
        name, _, rest = heading.partition(" ")
        self.values[name] = bool(re.match(r"[A-Z0-9]", rest))


@dataclass
class Known:
    """What there is."""

    program: str
    commands: dict[str, Options]
    everywhere: Options
    daemons: dict[str, Options]
    keys: set[str]
    metrics: set[str]
    reasons: set[str]
    words: set[str]

    def nouns(self) -> set[str]:
        return {name.split(" ")[0] for name in self.commands}


def ask(program: str, *arguments: str) -> str:
    """What the command prints. It must not look for a router: the socket it is given does not exist."""
    with tempfile.TemporaryDirectory() as directory:
        whole = [program, "--socket", f"{directory}/none", *arguments]
        return subprocess.run(whole, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                              timeout=60).stdout


def read_commands(program: str) -> tuple[dict[str, Options], Options]:
    commands: dict[str, Options] = {}
    everywhere = Options({"--help": False})
    section = ""
    current = everywhere
    for line in unroff(ask(program, "man")).splitlines():
        if line.startswith(".SH "):
            section = line[4:]
            current = everywhere
        elif line.startswith(".SS ") and section == "COMMANDS":
            words = line[4:].split(" ")
            name = " ".join(word for word in words[:2] if re.fullmatch(r"[a-z-]+", word))
            current = commands.setdefault(name, Options())
        elif line.startswith(".B --") and section in ("COMMANDS", "OPTIONS OF ALL COMMANDS"):
            current.add(line[3:])
    # 'sluice run' passes its options to the Python runner.
    runner = read(ROOT / "include/sdk/python/sluice/_run.py")
    for option, flag in re.findall(r'add_argument\("(--[a-z-]+)"(, action="store_true")?', runner):
        commands["run"].values[option] = not flag
    return commands, everywhere


def read_daemons() -> dict[str, Options]:
    daemons = {}
    for page in sorted((ROOT / "config/deploy/man").glob("*.[18]*")):
        names = re.findall(r"--[a-z-]+(?: [A-Z]+)?", unroff(read(page)))
        options = daemons[page.name.partition(".")[0]] = Options()
        for name in names:
            if name not in options.values:
                options.add(name)
    return daemons


def read_keys() -> set[str]:
    """Keys as 'ports.device', out of the tables that the configuration is read by."""
    tables: dict[str, str] = {}
    for path in sorted((ROOT / "config/schema").glob("table*.hpp")):
        for name, body in re.findall(r"constexpr std::tuple (\w+)\{(.*?)\n?\};", read(path), re.S):
            tables[name] = body
    single = {name: key for path in (ROOT / "config/schema").glob("table*.hpp")
              for name, key in re.findall(r"constexpr Key (\w+)\{\s*\"([\w-]+)\"", read(path))}

    def keys_of(table: str, before: str) -> Iterator[str]:
        body = tables[table]
        for key in re.findall(r"\bKey\{\s*\"([\w-]+)\"", body):
            yield before + key
        for name in re.findall(r"\bk\w+Key\b", body):
            yield before + single[name]
        for key, inner in re.findall(r"\b(?:Section|List)\{\s*\"([\w-]+)\",\s*&\w+::\w+,\s*(\w+)", body):
            yield before + key
            yield from keys_of(inner, f"{before}{key}.")

    return set(keys_of("kConfigKeys", "")) | set(keys_of("kGatewayFileKeys", ""))


def source_text() -> str:
    endings = (".hpp", ".cpp", ".proto", ".py")
    return "\n".join(read(path) for directory in SOURCES for path in sorted((ROOT / directory).rglob("*"))
                     if path.suffix in endings)


def learn(program: str) -> Known:
    commands, everywhere = read_commands(program)
    metrics = {name for path in (ROOT / "controlplane/api/metrics").glob("*.?pp")
               for name in re.findall(r'"(sluice_\w+)"', read(path))}
    metrics |= set(re.findall(r'"(sluice_\w+)"', read(ROOT / "dataplane/gateway/http/metrics.cpp")))
    reasons = set(re.findall(r'\bX\(k\w+,\s*"(\w+)"', read(ROOT / "include/sluice/link/drop_reason.hpp")))
    words = set(re.findall(r"\b[a-z0-9]+(?:_[a-z0-9]+)+\b", source_text()))
    known = Known(program, commands, everywhere, read_daemons(), read_keys(), metrics, reasons, words)
    for what in ("commands", "daemons", "keys", "metrics", "reasons", "words"):
        if not getattr(known, what):
            sys.exit(f"check_manual.py: found no {what}: has their table moved?")
    return known


# ---- Checks. Each yields line numbers and what is wrong there.


def check_links(page: Page, known: Known) -> Iterator[Problem]:
    del known
    directory = (ROOT / page.name).parent
    for number, line in enumerate(page.prose, 1):
        for target in re.findall(r"\]\(([^)\s]+)\)", line):
            if re.match(r"[a-z]+:", target):
                continue
            path, _, anchor = target.partition("#")
            file = (directory / path).resolve() if path else ROOT / page.name
            if not file.exists():
                yield number, f"link: there is no {target}"
            elif page.name.startswith(PAGES) and not file.is_relative_to(ROOT / PAGES):
                yield number, f"link: {target} is outside the manual, which is installed alone"
            elif anchor and anchor not in anchors(read(file)):
                yield number, f"anchor: {path or page.name} has no heading #{anchor}"


def shell_commands(text: str) -> Iterator[tuple[int, list[str]]]:
    """The words of each simple command, with the number of its line in the block."""
    joined = ""
    start = 0
    for number, line in enumerate(text.splitlines()):
        if not joined:
            start = number
        joined += line
        if joined.endswith("\\"):
            joined = joined[:-1] + " "
            continue
        lexer = shlex.shlex(joined, posix=True, punctuation_chars=True)
        lexer.whitespace_split = True
        words: list[str] = []
        try:
            for word in lexer:
                if re.fullmatch(r"[();&|]+", word):
                    yield start, words
                    words = []
                else:
                    words.append(word)
        except ValueError:
            words = joined.split()
        yield start, words
        joined = ""


def check_sluice(words: list[str], known: Known) -> Iterator[str]:
    """`words` follow the word sluice."""
    names: list[str] = []
    options: list[str] = []
    index = 0
    while index < len(words):
        word = words[index]
        index += 1
        if word == "--":  # another program follows
            break
        if word.startswith("--"):
            option, equals, _ = word.partition("=")
            options.append(option)
            of_command = known.commands.get(" ".join(names), Options()).values
            if not equals and of_command.get(option, known.everywhere.values.get(option, False)):
                index += 1
        elif not names or (len(names) == 1 and names[0] not in known.commands):
            names.append(word)
    if names and names[0] == names[0].upper():
        names = []  # a placeholder, as in `sluice COMMAND --help`
    if not names:
        of_any: dict[str, bool] = {}
    elif names[0] not in known.nouns():
        yield f"command: there is no 'sluice {names[0]}'"
        return
    else:
        of_any = {}
        for verb in names[1].split("|") if len(names) == 2 else [""]:
            name = f"{names[0]} {verb}".strip()
            if verb and name not in known.commands:
                yield f"command: there is no 'sluice {name}'"
                return
            of_any |= known.commands.get(name, Options()).values
    for option in options:
        if option not in of_any and option not in known.everywhere.values:
            yield f"option: 'sluice {' '.join(names)}' has no {option}"


def script_options(path: pathlib.Path) -> set[str]:
    """Options that a script's text has; of scripts/bench also those of the programs it runs."""
    texts = [read(path)]
    if path.name == "bench":
        texts += [read(source) for kind in ("*.cpp", "*.py", "*.sh") for source in (ROOT / "perf").rglob(kind)]
    return {option for text in texts for option in re.findall(r"--[a-z][a-z0-9-]*", text)}


def check_script(words: list[str]) -> Iterator[str]:
    path = ROOT / words[0]
    if not path.is_file():
        yield f"file: there is no {words[0]}"
        return
    there = script_options(path)
    for word in words[1:]:
        option = word.partition("=")[0]
        if re.match(r"--[a-z]", word) and option not in there:
            yield f"option: {words[0]} has no {option}"
    if words[0] == "scripts/bench" and len(words) > 1 and re.match(r"[a-z]", words[1]):
        if not re.search(rf"^{re.escape(words[1])} +perf/", read(path), re.M):
            yield f"command: scripts/bench has no suite {words[1]}"


def check_command(words: list[str], known: Known) -> Iterator[str]:
    for index, word in enumerate(words):
        name = word.rsplit("/", 1)[-1]
        if name == "sluice" and (index == 0 or not words[index - 1].startswith("-")):
            yield from check_sluice(words[index + 1:], known)
            return
        if name in known.daemons:
            for option in words[index + 1:]:
                if option == "--":  # another program follows
                    break
                if option.startswith("--") and option.partition("=")[0] not in known.daemons[name].values:
                    yield f"option: {name} has no {option}"
            return
        if word.startswith(("scripts/", "tests/", "perf/", ".ci/")) and not word.endswith("/"):
            yield from check_script(words[index:])
            return


def check_commands(page: Page, known: Known) -> Iterator[Problem]:
    for block in page.blocks:
        if block.language in ("sh", "console"):
            typed = block.text if block.language == "sh" else re.sub(r"(?m)^(?:\$ |.*)", "", block.text)
            for offset, words in shell_commands(typed):
                for text in check_command(words, known):
                    yield block.line + offset, text
    options = set(known.everywhere.values)
    for table in (*known.commands.values(), *known.daemons.values()):
        options |= set(table.values)
    for number, span in page.inline_code():
        first = span.split(" ")[0]
        if first.startswith("--"):
            scripts = (path for path in (ROOT / "scripts").iterdir() if path.is_file())
            if first not in options and not any(first in script_options(path) for path in scripts):
                yield number, f"option: nothing has {first}"
        elif " " in span:
            for text in check_command(span.split(), known):
                yield number, text


def check_keys(page: Page, known: Known) -> Iterator[Problem]:
    sections = {key.split(".")[0] for key in known.keys if "." in key}
    leaves = {key.split(".")[-1] for key in known.keys}
    for number, span in page.inline_code():
        dotted = re.fullmatch(r"([a-z-]+(?:\[\d*\])?(?:\.[a-z-]+(?:\[\d*\])?)+)(?:: .*)?", span)
        alone = re.fullmatch(r"([a-z-]+):(?: \S+)?", span)
        if dotted:
            key = re.sub(r"\[\d*\]", "", dotted.group(1))
            section, _, rest = key.partition(".")
            of_item = f"{section}.{rest.partition('.')[2]}"  # ports.agents.mtu: mtu of the port named agents
            if section in sections and key not in known.keys and of_item not in known.keys:
                yield number, f"key: the configuration has no {key}"
        elif alone and alone.group(1) not in leaves:
            yield number, f"key: the configuration has no {alone.group(1)}"
    for block in page.blocks:
        if block.language == "yaml":
            yield from check_yaml(block, known)


def check_yaml(block: Block, known: Known) -> Iterator[Problem]:
    """An example may be a part: what is missing, and files that it names, are no mistakes."""
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory) / "example.yaml"
        file.write_text(block.text, encoding="utf-8")
        command = ("gateway", "show", "--file") if block.text.startswith("gateway:") else ("config", "check")
        for line in ask(known.program, *command, str(file)).splitlines():
            place = re.match(r".*example\.yaml:(\d+):\d+: (.*)", line)
            if place and not re.search(r"is missing|[Nn]o such file", place.group(2)):
                yield block.line + int(place.group(1)) - 1, f"key: {place.group(2)}"


def check_files(page: Page, known: Known) -> Iterator[Problem]:
    del known
    for number, span in page.inline_code():
        path = span.rstrip("/")
        if not re.fullmatch(r"[\w.*+-]+(/[\w.*+-]+)+", path) or " " in span:
            continue
        header = re.search(r"\.(hpp|cpp|proto|py|sh|md)$", path)
        if path.split("/")[0] not in FOLDERS and not header:
            continue
        bases = [ROOT, ROOT / "include", (ROOT / page.name).parent]
        if not any(any(base.glob(path)) for base in bases):
            yield number, f"file: there is no {path}"


def check_names(page: Page, known: Known) -> Iterator[Problem]:
    for number, line in enumerate(page.prose, 1):
        for name in re.findall(r"\bsluice_[a-z0-9_]+\b", line):
            if name not in known.metrics and not re.search(rf"\b{name}\b", C_INTERFACE):
                yield number, f"metric: there is no {name}"
    for number, span in page.inline_code():
        for name in re.findall(r"(?<![\w/.-])[a-z0-9]+(?:_[a-z0-9]+)+(?![\w/.-])", span):
            # DPDK numbers its devices: net_tap0.
            if not name.startswith("sluice_") and not {name, name.rstrip("0123456789")} & known.words:
                yield number, f"name: the sources have no {name}"


def explained_reasons(page: Page) -> Iterator[tuple[int, str]]:
    """First cells of tables whose first heading is REASONS."""
    inside = False
    for number, line in enumerate(page.prose, 1):
        cells = [cell.strip() for cell in line.strip().strip("|").split("|")]
        if not line.startswith("|"):
            inside = False
        elif cells[0] == REASONS:
            inside = True
        elif inside and not set(cells[0]) <= set(":- "):
            yield number, cells[0].strip("`")


def check_reasons(page: Page, known: Known) -> Iterator[Problem]:
    for number, name in explained_reasons(page):
        if name not in known.reasons:
            yield number, f"reason: there is no drop reason {name}"


def check_releases(page: Page, known: Known) -> Iterator[Problem]:
    """The current release counts too, because it becomes an old one."""
    del known
    if page.name.startswith(WITH_RELEASES) or not page.name.endswith(".md"):
        return
    text = "\n".join(page.prose)
    # Without a word such as "release", only 0.N.0 is taken for a release. A2A has similar version numbers.
    pattern = r"(?:(?:[Rr]eleases?|Sluice)\s+|(?<![\w.@=])(?<!A2A\s)(?=0\.\d+\.0))(0\.([1-9]\d*)(?:\.\d+)?)(?!\.?\d)"
    for found in re.finditer(pattern, text):
        if int(found[2]) <= MINOR_VERSION:
            yield text.count("\n", 0, found.end()) + 1, f"release: move the fact about {found[1]} to {WITH_RELEASES[0]}"


CHECKS = (check_links, check_commands, check_keys, check_files, check_names, check_reasons, check_releases)


def check(pages: list[Page], known: Known) -> Iterator[str]:
    for page in pages:
        for test in CHECKS:
            for number, text in test(page, known):
                yield f"{page.name}:{number}: {text}"
    explained = {name for page in pages for _, name in explained_reasons(page)}
    for name in sorted(known.reasons - explained):
        yield f"{PAGES}: reason: no table explains the drop reason {name}"


def tree_files() -> Iterator[str]:
    """The files of the tree, without the manual and without what package managers and builds leave there."""
    yield "meson.build"
    for folder in FOLDERS:
        for directory, inner, files in os.walk(ROOT / folder):
            inner[:] = sorted(name for name in inner if name not in GENERATED and not name.endswith(".egg-info"))
            here = pathlib.Path(directory).relative_to(ROOT)
            if not here.is_relative_to(PAGES):
                yield from (str(here / name) for name in sorted(files))


def check_named_pages(text: str) -> Iterator[Problem]:
    """Pages that any text names as PAGE.md, FOLDER/PAGE.md or manual/FOLDER/PAGE.md, with or without an anchor."""
    for number, line in enumerate(text.splitlines(), 1):
        if ".md" not in line:
            continue
        pattern = r"(manual/|(?<![\w/.-]))((?:[a-z]+/)?[a-z][a-z0-9-]*\.md)\b(?:#([\w-]+))?"
        for prefix, name, anchor in re.findall(pattern, unroff(line).replace("\\n", " ")):
            file = ROOT / PAGES / name
            if not prefix and not file.parent.is_dir():
                continue
            if not file.exists():
                yield number, f"page: the manual has no {name}"
            elif anchor and anchor not in anchors(read(file)):
                yield number, f"anchor: {name} has no heading #{anchor}"


def unlinked(text: str, targets: list[str]) -> list[str]:
    linked = set(re.findall(r"\]\(([^)#\s]+)", text))
    return [target for target in targets if target not in linked]


def check_tree(known: Known) -> list[str]:
    files = [name for name in tree_files() if not name.startswith(WITH_OTHER_PAGES)]
    pages = sorted(str(path.relative_to(ROOT / PAGES)) for path in (ROOT / PAGES).rglob("*.md"))
    readmes = ["README.md", "tests/README.md",
               *(name for name in files if name.endswith("/README.md") and not name.startswith("tests/"))]
    texts = {name: read(ROOT / name) for name in [*readmes, *(f"{PAGES}/{page}" for page in pages), ALERTS]}
    problems = list(check([take_apart(name, text) for name, text in texts.items()], known))
    for name, targets in ("README.md", [INDEX]), (INDEX, [page for page in pages if page != "index.md"]):
        problems += [f"{name}: link: none leads to {target}" for target in unlinked(texts[name], targets)]
    for name in files:
        problems += [f"{name}:{number}: {what}" for number, what in check_named_pages(read(ROOT / name))]
    listed = set(re.findall(r"^\| `(sluice_\w+)`", texts[METRICS] + texts[GATEWAY], re.M))
    refusals = re.findall(r'ROW\(k\w+, "(\w+)"', read(ROOT / "dataplane/gateway/common/refusals.hpp"))
    problems += [f"{GATEWAY}: reason: {name} is missing" for name in refusals if f"`{name}`" not in texts[GATEWAY]]
    problems += [f"{METRICS}: metric: {name} is missing; the test 'metrics' writes this page"
                 for name in sorted(known.metrics - listed)]
    return problems


# Text of a page, what must be found in it; None: nothing.
CASES: list[tuple[str, str | None]] = [
    ("[a](internals/design.md)", None),
    ("[a](https://example.org/x#y)", None),
    ("[a](no-such-page.md)", "link: there is no no-such-page.md"),
    ("[a](../../README.md)", "link: ../../README.md is outside the manual"),
    ("[a](internals/design.md#no-such-heading)", "anchor: internals/design.md has no heading"),
    ("`sluice agent list --tenant 1 --json`", None),
    ("`sluice COMMAND --help`", None),
    ("`sluice dev -- node --test`", None),
    ("`sluice agent add\\|delete`", None),
    ("`sluice agnt list`", "command: there is no 'sluice agnt'"),
    ("`sluice agent lst`", "command: there is no 'sluice agent lst'"),
    ("`sluice agent add\\|remove`", "command: there is no 'sluice agent remove'"),
    ("`sluice agent list --tenants 1`", "option: 'sluice agent list' has no --tenants"),
    ("`--no-such-option`", "option: nothing has --no-such-option"),
    ("```sh\nip netns exec h sluice \\\n  --socket /x drops --watch 2 | cat\n```", None),
    ("```sh\ntrue\nip netns exec h sluice --socket /x drps\n```", "3: command: there is no 'sluice drps'"),
    ("```sh\ntrue && sluice status --wiat 3 # why\n```", "2: option: 'sluice status' has no --wiat"),
    ("```console\nsluice is running\n$ sluice drps\n```", "3: command: there is no 'sluice drps'"),
    ("```sh\nsluice-dataplane --check\n```", None),
    ("```sh\nsluice-dataplane --chek\n```", "option: sluice-dataplane has no --chek"),
    ("```sh\nscripts/quickstart --keep\n```", None),
    ("```sh\nscripts/quickstart --kep\n```", "option: scripts/quickstart has no --kep"),
    ("```sh\nscripts/quickstrt\n```", "file: there is no scripts/quickstrt"),
    ("```sh\nscripts/bench pipeline --guard on\n```", None),
    ("```sh\nscripts/bench pipelin\n```", "command: scripts/bench has no suite pipelin"),
    ("`store.fsync` `ports[].device` `store.fsync: each` `idle: poll`", None),
    ("`ports.agents.mtu`", None),
    ("`ports.agents.mut`", "key: the configuration has no ports.agents.mut"),
    ("`store.fsnc`", "key: the configuration has no store.fsnc"),
    ("`ports[].devce`", "key: the configuration has no ports.devce"),
    ("`idel: poll`", "key: the configuration has no idel"),
    ("```yaml\nstore:\n  fsync: each\n```", None),
    ("```yaml\nstore:\n  fsnc: each\n```", "3: key: store.fsnc: unknown key"),
    ("```yaml\ngateway:\n  sign-in: {isuer: a}\n```", "3: key: gateway.sign-in.isuer: unknown key"),
    ("```yaml\nstore: {fsync: sometimes}\n```", "2: key: store.fsync: "),
    ("`include/sluice/link/drop_reason.hpp` `controlplane/cli/` `sluice/agent/agent.hpp`", None),
    ("`include/sluice/link/drop_reasons.hpp`", "file: there is no include/sluice/link/drop_reasons.hpp"),
    ("`controlplane/no-such-directory/`", "file: there is no controlplane/no-such-directory"),
    ("0.4 s, 10.0.1.0/24, 0.0.0.0, A2A 0.3.0, serf 0.99.0", None),
    ("Routers of 0.4.0.", "release: move the fact about 0.4.0"),
    ("Up to release\n0.4, it differs.", "2: release: move the fact about 0.4 "),
    ("sluice_store_failing", None),
    ("sluice_store_fails", "metric: there is no sluice_store_fails"),
    ("`source_denied` `event=store_failed`", None),
    ("`source_denyed`", "name: the sources have no source_denyed"),
    ("`event=stor_failed`", "name: the sources have no stor_failed"),
    (f"| {REASONS} | x |\n|---|---|\n| `hop_limit` | y |", None),
    (f"| {REASONS} | x |\n|---|---|\n| `limit` | y |", "3: reason: there is no drop reason limit"),
]

# Text of a source or man page, and all that must be found in it.
PRODUCT_CASES: list[tuple[str, list[Problem]]] = [
    ('"see internals/design.md#architecture."', []),
    (r'"see\ninternals/design.md"', []),
    (r"\fBappliance/load\-testing.md\fR", []),
    ("services/design.md", [(1, "page: the manual has no services/design.md")]),
    ("config/manual/intern/design.md", [(1, "page: the manual has no intern/design.md")]),
    ("README.md, other/notes.md, hashlib.md5", []),
    ('\n"see desgin.md"', [(2, "page: the manual has no desgin.md")]),
    (r"/usr/share/doc/sluice/manual/no\-page.md,", [(1, "page: the manual has no no-page.md")]),
    ("config/manual/internals/design.md#treads", [(1, "anchor: internals/design.md has no heading #treads")]),
]


def self_test(known: Known) -> list[str]:
    wrong = []
    for text, problems in PRODUCT_CASES:
        if (named := list(check_named_pages(text))) != problems:
            wrong.append(f"--self-test: {text!r}: expected {problems}, got {named}")
    if unlinked("[a](a.md) [b](b.md#part) (c.md)", ["a.md", "b.md", "c.md"]) != ["c.md"]:
        wrong.append("--self-test: a page that the index omits is not found")
    for text, expected in CASES:
        page = take_apart(f"{PAGES}/example.md", text)
        found = [f"{number}: {what}" for test in CHECKS for number, what in test(page, known)]
        good = not found if expected is None else len(found) == 1 and expected in found[0]
        if not good:
            wrong.append(f"--self-test: {text!r}: expected {expected!r}, got {found}")
    missing = [problem for problem in check([], known) if "no table explains" in problem]
    if len(missing) != len(known.reasons):
        wrong.append("--self-test: a drop reason that no page explains is not found")
    return wrong


def main() -> int:
    parser = argparse.ArgumentParser(description="checks the names in README.md and the manual")
    parser.add_argument("--sluice", required=True, help="the built command")
    parser.add_argument("--self-test", action="store_true", help="check the checker")
    options = parser.parse_args()
    known = learn(options.sluice)
    problems = self_test(known) if options.self_test else check_tree(known)
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
