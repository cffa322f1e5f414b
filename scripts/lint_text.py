#!/usr/bin/python3
"""Rules that need no compiler: forbidden words by directory, file and line lengths, how a header begins.

    lint_text.py FILE...       paths relative to the tree; prints FILE:LINE: what and why; exits 1 if there is any
    lint_text.py --self-test   checks that each rule finds what it should

Words are looked for outside comments and string literals. A line may be excused by a comment
'lint: allow RULE: REASON', on that line or alone on the line before.
"""

import re
import stat
import sys
import pathlib

import lint_older

PRODUCT = r"(include|dataplane|controlplane|config)/"
# The message path itself, where nothing may allocate, block, format or dispatch dynamically.
FAST = r"(dataplane/pipeline/|include/sluice/(wire|hash|route)/)"
# The folders with the data that workers read, which is created at startup.
NEAR = r"dataplane/(pipeline|table|worker|obs)/"
# The only files that may depend on the processor's architecture: one layer, and a few tests.
CPU_LAYER = (r"include/sluice/cpu/"
             r"|tests/(support/large_pages|unit/include/(hash/(isa|id_hash)|sdk/library_callers)_test)\.cpp")
ARCHITECTURE = "|".join([
    r"\b_mm\d*_\w+|\b__m(64|128|256|512)|\b_(pdep|pext|tzcnt|lzcnt|bzhi|blsr)_u\d+|\b__rdtsc|\b__crc32",
    r"\b__builtin_(ia32|aarch64|arm|neon|cpu)_|\bu?int\d+x\d+(x\d)?_t\b|\bv[a-z0-9]+q(_[a-z]+)?_[su](8|16|32|64)\b",
    r"<(\w*intrin|cpuid|arm_\w+)\.h>|\b__(x86_64|amd64|i386|aarch64|arm)__|\b__(AVX|SSE|BMI|AES|ARM_)",
    r"\b(AUDIT_ARCH|RTE_ARCH|HWCAP)_|\b_SC_PAGE_?SIZE\b|\bgetpagesize\b",
])
TESTS = r"tests/"
# Where new constants are called kMax..., as a regex at the start of the path. "." means the whole tree.
SAYS_MAX = r"include/sdk/core/"
# A field of a Frame. An Envelope also has a message type, and is called envelope, e or about.
FRAME_FIELD = "packet|incarnation|next|heard|map|transfer|offset|size|extra|credit|key"
RAW_FRAME_FIELD = "|".join([
    rf"(\.|->)({FRAME_FIELD})\.(get|set|raw)\(",
    r"(?<!envelope)(?<!\be)(?<!\babout)(\.|->)message_type\.(get|set|raw)\(",
    rf"(\bframe|<Frame>\(.*\))(\.|->)(version_and_kind|flags|message_type|{FRAME_FIELD})\b(?!\()",
])
MAX_LINES = 600
MAX_COLUMNS = 100  # C++; scripts and build files get a little more
MAX_COLUMNS_ELSEWHERE = 120

# Rule, directories (regex at the start of the path), directories excepted, pattern, why.
RULES = [
    ("allocation", FAST, r"$^",
     r"\bnew\b|\b(m|c|re)alloc\s*\(|\brte_(m|z)alloc\w*\s*\(|make_(unique|shared)"
     r"|std::(vector|deque|list|map|set|unordered_\w+)\b",
     "the message path allocates nothing"),
    ("string", FAST, r"include/sluice/wire/inet", r"std::string\b|std::to_string|std::(o|i)?stringstream",
     "the message path makes no strings"),
    ("format", NEAR, r"$^", r"\b\w*printf\s*\(|\bspdlog\b|std::c(out|err)\b|RTE_LOG\s*\(",
     "workers do not print or log"),
    ("dispatch", NEAR, r"$^", r"std::function\b|\bvirtual\b|\bdynamic_cast\b",
     "workers make no indirect calls per message"),
    ("lock", NEAR, r"$^",
     r"std::(\w*mutex|lock_guard|unique_lock|scoped_lock|condition_variable)\b"
     r"|pthread_mutex|rte_spinlock|rte_rwlock",
     "workers take no locks; one writer, RCU readers"),
    # config/schema/node.cpp: throwing is the only way to stop yaml-cpp's parser from within its events.
    # zeroed_memory.hpp, id_index.hpp: throw when memory runs out, as standard containers do.
    # agent.hpp and the headers beside it: for programs of others, which expect exceptions.
    ("throw", PRODUCT,
     r"config/schema/node\.cpp|controlplane/(store/overlay/zeroed_memory|registry/id_index)\.hpp"
     r"|include/sluice/agent(_calls|_handlers|_jobs|_message|_metadata|_service|_testing)?\.hpp",
     r"\bthrow\b",
     "errors are values (Result, verdict)"),
    ("catch", r"(include|dataplane)/", r"dataplane/(app/|main)|include/(sdk/|sluice/agent)",
     r"\b(try\s*\{|catch\s*\()",
     "the dataplane sees no exceptions; app/ may wrap third-party start-up code"),
    ("foreign", r"dataplane/", r"$^", r"\b(grpc|protobuf|nlohmann)::",
     "the dataplane sees no gRPC, protobuf or JSON"),
    ("dpdk", r"controlplane/", r"controlplane/routing/link/", r"\brte_\w+",
     "DPDK stays out of the control plane, except rings under link"),
    ("architecture", r".", CPU_LAYER, ARCHITECTURE, "only include/sluice/cpu depends on the processor"),
    # quick_start.cpp asks only whether DPDK knows the rate.
    ("timer", r".", r"include/sluice/cpu/|dataplane/app/quick_start\.cpp",
     r"\brte_(rdtsc\w*|get_(tsc|timer)_\w+)",
     "these ticks are not cycles on arm64; use cpu::cycles() and cpu::cycles_per_second()"),
    ("shell", r".", r"$^", r"(?<![\w.])system\s*\(|\bpopen\s*\(", "no shell from our programs"),
    ("unbounded", r".", r"$^", r"\b(strcpy|strcat|sprintf|vsprintf|gets)\s*\(", "no unbounded copies"),
    ("random", r".", r"$^", r"\b(std::)?s?rand\s*\(", "rand() is neither random nor seeded for replay"),
    ("volatile", r".", r"$^", r"(?<!asm )(?<!__asm__ )(?<!asm)\bvolatile\b",
     "volatile does not synchronise; use std::atomic"),
    ("sleep", r"tests/unit/", r"$^", r"\b(u|nano)?sleep(_for|_until)?\s*\(",
     "unit tests wait on conditions, never on time"),
    ("skip", TESTS, r"$^", r"\bGTEST_SKIP\b|\bDISABLED_\w+", "a skipped test is a failed test"),
    ("using-namespace", r".", r"$^",
     r"^using\s+namespace\s+(?!std::(literals|\w+_literals|literals::\w+)\s*;)",
     "no using-directive at file scope"),
    ("frame-field", r"include/sdk/", r"$^", RAW_FRAME_FIELD,
     "its meaning depends on the frame's kind; use sluice/wire/frame_views.hpp or frame_writers.hpp"),
    # Only definitions are matched, because new files also use the constants of older files.
    ("maximum", SAYS_MAX, r"$^", r"\bkMost\w*(?=\s*(=(?!=)|\{))", "call an upper limit kMax..."),
]
# These rules leave the files of scripts/lint_older.list alone.
ONLY_NEW_FILES = {"maximum"}
OLDER_FILES = lint_older.older()
RULES = [(rule, re.compile(where), re.compile(but), re.compile(what), why) for rule, where, but, what, why in RULES]
UNFINISHED = re.compile(r"\b(TODO|FIXME|XXX|HACK)\b")
ALLOW = re.compile(r"lint: allow ([a-z-]+): \S")
# The rule 'limit': what must succeed in a scenario gets the 60 s of tests/support/netns.sh.
SCENARIO = re.compile(r"tests/(e2e|interop|integration|support)/.*\.sh$")
WAIT_LIMIT = re.compile(r"\b(wait_for|poll|collect \S+|stop \S+ [A-Z][A-Z0-9]+) \d+(?![\d>])")
COMMAND_LIMIT = re.compile(r"((?<![\w?&])timeout[ =]|\bping\b[^|;]* -[wW] ?|\bcurl\b[^|;]* (-m|--max-time) )([\d.]+)")
# One try of a poll, or a command that need not succeed. The text of a check is removed first.
MAY_FAIL = re.compile(r"\b(wait_for|poll|not|refused|refuses) |\|\| true")
# The rule 'status': a failed command prints nothing, so a check that expects nothing must also see the exit status.
HAS_CHECKS = re.compile(r"(tests|perf)/.*\.sh$")
SUBSTITUTION = r"\$\((?!\()"
LOST_STATUS = re.compile("|".join([
    rf"""\bis "[^"]*" .*{SUBSTITUTION}.*"\s+(''|"")\s*($|[;#&|])""",
    rf"""{SUBSTITUTION}.*(\bwc -[lcw]|\bgrep -\w*c).*\)"\s+(==? |-eq )?["']?0["']?\s*($|[];#&|])""",
    rf'-z "{SUBSTITUTION}',
    rf"""{SUBSTITUTION}.*\)" ==? (''|"")""",
    rf'\bnot grep .*((?<!f) <\(|<<<"{SUBSTITUTION})',
    r'\bnot (ask(_of)?|gets|configure|says|(in_host \S+ )?"\$(sluice|\w+plane)") ',
    r"\bnot on (r\d|router|host) (?!test |grep )",
    r"""\bprints (''|"") metric """,
]))
CPP = (".cpp", ".hpp")
TEXT = (".cpp", ".hpp", ".py", ".sh", ".build", ".txt", ".yaml", ".yml", ".proto", ".md", ".service", ".json",
        ".js", ".mjs", ".ts", ".css", ".html")

LITERAL_OR_COMMENT = re.compile(
    r'R"(?P<tag>[^\s()\\]{0,16})\(.*?\)(?P=tag)"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])+\'|//[^\n]*|/\*.*?\*/', re.S)


def code_of(text):
    """The text with comments and literals emptied; lines stay where they are."""
    def blank(match):
        piece = match.group(0)
        filler = '""' if piece[0] in 'R"' else " "
        return filler + "\n" * piece.count("\n")

    # A digit separator is not a quote.
    return LITERAL_OR_COMMENT.sub(blank, re.sub(r"(?<=[0-9a-fA-F])'(?=[0-9a-fA-F])", "", text))


def excused(lines, index, rule):
    before = lines[index - 1].lstrip() if index > 0 else ""
    for line in (lines[index], before if before.startswith(("//", "# ")) else ""):
        match = ALLOW.search(line)
        if match and match.group(1) == rule:
            return True
    return False


def check_cpp(name, text):
    lines = text.split("\n")
    rules = [rule for rule in RULES if rule[0] not in ONLY_NEW_FILES or name not in OLDER_FILES]
    for index, line in enumerate(code_of(text).split("\n")):
        for rule, where, but, what, why in rules:
            if where.match(name) and not but.match(name) and what.search(line) and not excused(lines, index, rule):
                yield index + 1, f"{rule}: '{what.search(line).group(0).strip()}': {why}"
    if name.endswith(".hpp"):
        if not any(line == "#pragma once" for line in lines):
            yield 1, "header: no #pragma once"
        if not (lines[0].startswith("//") and len(lines) > 1 and lines[1].startswith("//")):
            yield 1, "header: must open with two to eight lines on what it is for, who may call it, what it promises"


def commands_of(lines):
    """Yields the index of each shell command's first line, and its text without continuations and comment lines."""
    first = 0
    for index, line in enumerate(lines):
        command = " ".join(part.rstrip("\\") for part in lines[first:index + 1] if not part.lstrip().startswith("#"))
        is_open = command.lstrip().startswith("is ") and '"$(' in command and ")" not in command.rpartition('"$(')[2]
        if not line.endswith("\\") and not is_open:
            yield first, command
            first = index + 1


def check_statuses(text):
    lines = text.split("\n")
    for first, command in commands_of(lines):
        if LOST_STATUS.search(command) and not excused(lines, first, "status"):
            yield first + 1, ("status: this also passes if the command fails; "
                              "use \"prints '' COMMAND\", \"not mentions PATTERN COMMAND\" or \"refused\"")


def check_scenario(text):
    lines = text.split("\n")
    for first, command in commands_of(lines):
        found = [match.group(0) for match in WAIT_LIMIT.finditer(command)]
        if not MAY_FAIL.search(re.sub(r'check "[^"]*"', "", command)):
            found += [match.group(0) for match in COMMAND_LIMIT.finditer(command) if float(match.group(3)) < 60]
        if found and not excused(lines, first, "limit"):
            yield first + 1, (f"limit: '{found[0]}': give waits no limit and commands 60 s; "
                              "if the limit is the subject, add '# lint: allow limit: REASON'")


def check_text(name, text):
    lines = text.split("\n")
    columns = MAX_COLUMNS if name.endswith(CPP) else MAX_COLUMNS_ELSEWHERE
    if "\r" in text or "\t" in text and not name.endswith(".md"):
        yield 1, "form: tabs or carriage returns"
    if text and not text.endswith("\n") or text.endswith("\n\n"):
        yield len(lines), "form: must end with exactly one newline"
    # The alerts are generated from the table of problems, and users' configurations name this one file.
    if len(lines) - 1 > MAX_LINES and not name.endswith((".json", ".md", "/prometheus-alerts.yml")):
        yield MAX_LINES, f"length: {len(lines) - 1} lines; split it, {MAX_LINES} is the limit"
    for number, line in enumerate(lines, 1):
        if line != line.rstrip():
            yield number, "form: white space at the end of the line"
        if len(line) > columns and not name.endswith((".json", ".md")) and "://" not in line:
            yield number, f"length: {len(line)} columns; {columns} is the limit"
        if UNFINISHED.search(line) and not name.endswith("lint_text.py"):
            yield number, "unfinished: finish it, or open an issue"


def is_text(name, text):
    return name.endswith(TEXT) or text.startswith(("#!", "# shellcheck"))


def check(name, text):
    if is_text(name, text):
        yield from check_text(name, text)
    if name.endswith(CPP):
        yield from check_cpp(name, text)
    if SCENARIO.match(name):
        yield from check_scenario(text)
    if HAS_CHECKS.match(name):
        yield from check_statuses(text)


def check_file(name):
    path = pathlib.Path(name)
    try:
        text = path.read_text(encoding="utf-8")
    except UnicodeDecodeError:
        return  # packet captures, fuzz corpora
    yield from check(name, text)
    if text.startswith("#!") and not path.stat().st_mode & stat.S_IXUSR:
        yield 1, "form: has an interpreter line but may not be executed (chmod +x)"


HEADER = "// What it is for.\n// Who may call it.\n#pragma once\n"
# Path, text, rule expected (None: nothing).
CASES = [
    ("dataplane/pipeline/a.hpp", HEADER + "int* p = new int;\n", "allocation"),
    ("dataplane/pipeline/a.hpp", HEADER + "std::vector<int> v;\n", "allocation"),
    ("dataplane/pipeline/a.hpp", HEADER + "// a new one\nint x = 1'000'000; // std::string\n", None),
    ("dataplane/pipeline/a.hpp", HEADER + 'const char* s = "new // std::string";\n', None),
    ("include/sluice/wire/a.hpp", HEADER + "std::string s;\n", "string"),
    ("include/sluice/wire/a.hpp", HEADER + "std::string_view s;\n", None),
    ("dataplane/worker/a.cpp", "void f() { fprintf(stderr, 0); }\n", "format"),
    ("dataplane/table/a.cpp", "std::function<void()> f;\n", "dispatch"),
    ("dataplane/table/a.cpp", "std::lock_guard l(m);\n", "lock"),
    ("controlplane/registry/a.cpp", "void f() { throw 1; }\n", "throw"),
    ("dataplane/io/a.cpp", "void f() { try { g(); } catch (...) {} }\n", "catch"),
    ("dataplane/app/a.cpp", "void f() { try { g(); } catch (...) {} }\n", None),
    ("dataplane/app/a.cpp", "grpc::Server* s;\n", "foreign"),
    ("controlplane/registry/a.cpp", "int x = rte_lcore_id();\n", "dpdk"),
    ("controlplane/routing/link/a.cpp", "int x = rte_ring_count(r);\n", None),
    ("dataplane/table/a.cpp", "auto x = _mm256_add_epi32(a, b);\n", "architecture"),
    ("dataplane/table/a.cpp", "auto x = vaddq_u32(a, b);\n", "architecture"),
    ("controlplane/store/a.cpp", "#include <immintrin.h>\n", "architecture"),
    ("config/a.cpp", "#ifdef __aarch64__\n#endif\n", "architecture"),
    ("include/sluice/cpu/a.cpp", "auto x = vaddq_u32(a, b);\n", None),
    ("dataplane/worker/a.cpp", "auto x = rte_rdtsc();\n", "timer"),
    ("perf/micro/a.cpp", "int x = system(c);\n", "shell"),
    ("perf/micro/a.cpp", "int x = file_system(c);\n", None),
    ("perf/micro/a.cpp", "int x = std::system(c);\n", "shell"),
    ("perf/micro/a.cpp", "auto x = partner.system();\n", None),
    ("config/a.cpp", "void f() { strcpy(a, b); }\n", "unbounded"),
    ("tests/unit/a.cpp", "int x = rand();\n", "random"),
    ("dataplane/io/a.cpp", "volatile int x;\n", "volatile"),
    ("dataplane/io/a.cpp", 'void f() { asm volatile("" ::: "memory"); }\n', None),
    ("tests/unit/a.cpp", "void f() { std::this_thread::sleep_for(x); }\n", "sleep"),
    ("tests/unit/a.cpp", "TEST(A, DISABLED_x) {}\n", "skip"),
    ("controlplane/api/a.cpp", "using namespace sluice;\n", "using-namespace"),
    ("controlplane/api/a.cpp", "using namespace std::chrono_literals;\n", None),
    ("include/sdk/core/a.cpp", "int x = ack.offset.get();\n", "frame-field"),
    ("include/sdk/core/a.cpp", "void g() { f->message_type.set(1); }\n", "frame-field"),
    ("include/sdk/core/a.cpp", "int x = out.head.frame.flags;\n", "frame-field"),
    ("include/sdk/core/a.cpp", "int x = load<Frame>(in.data()).flags;\n", "frame-field"),
    ("include/sdk/core/a.cpp", "int x = frame.offset() + in.envelope.message_type.get();\n", None),
    ("tests/unit/a.cpp", "int x = frame.offset.get();\n", None),
    ("include/sdk/core/a.cpp", "constexpr int kMostRows = 1;\n", "maximum"),
    ("include/sdk/core/a.cpp", "constexpr Size kMost{1};\n", "maximum"),
    ("include/sdk/core/a.cpp", "bool b = older::kMostRows == kMaxRows;\n", None),
    ("include/sdk/core/abi.cpp", "constexpr int kMostRows = 1;\n", None),
    ("dataplane/io/a.cpp", "volatile int x;  // lint: allow volatile: a device register\n", None),
    ("dataplane/io/a.cpp", "// lint: allow volatile: a device register\nvolatile int x;\n", None),
    ("dataplane/io/a.cpp", "volatile int x;  // lint: allow volatile\n", "volatile"),
    ("dataplane/io/a.cpp", "// " + "TO" + "DO: later\n", "unfinished"),
    ("dataplane/io/a.hpp", "// One.\n// Two.\nint x;\n", "header"),
    ("dataplane/io/a.hpp", "#pragma once\nint x;\n", "header"),
    ("dataplane/io/a.cpp", "int x; \n", "form"),
    ("dataplane/io/a.cpp", "int x;", "form"),
    ("dataplane/io/a.cpp", "//" + "x" * 99 + "\n", "length"),
    ("dataplane/io/a.cpp", "int x;\n" * 601, "length"),
    ("tests/e2e/a.sh", 'check "up" wait_for 5 is_up\n', "limit"),
    ("tests/interop/a.sh", "poll 90 is_up\n", "limit"),
    ("tests/e2e/a.sh", "collect bob 20\n", "limit"),
    ("tests/e2e/a.sh", "stop bob TERM 8\n", "limit"),
    ("tests/e2e/a.sh", 'check "is not down" ping -c1 -W2 h\n', "limit"),
    ("tests/e2e/a.sh", "curl -s \\\n  -m 5 url\n", "limit"),
    ("tests/e2e/a.sh", "sluice ask --timeout 0.5\n", "limit"),
    ("tests/e2e/a.sh", "wait_for is_up 5\nstop bob INT 2>log\nsluice ask --timeout 60\n# poll 5\n", None),
    ("tests/e2e/a.sh", "wait_for ping -W 1 h\nping -W 1 h || true\n", None),
    ("tests/e2e/a.sh", '# lint: allow limit: before the lease ends\ncheck "gone" \\\n  wait_for 5 is_gone\n', None),
    ("tests/e2e/a.sh", "# lint: allow limit\nwait_for 5 is_gone\n", "limit"),
    ("perf/e2e/a.sh", "wait_for 5 is_up\n", None),
    ("tests/e2e/a.sh", "is \"none\" \"$(drops)\" ''\n", "status"),
    ("perf/e2e/a.sh", 'is "none" \\\n  "$(drops)" ""\n', "status"),
    ("tests/package/a.sh", 'is "none" "$(drops |\n  sort)" ""\n', "status"),
    ("tests/e2e/a.sh", 'is "none" "$(drops | grep -c x || true)" 0\n', "status"),
    ("tests/e2e/a.sh", '[ "$(drops | wc -l)" -eq 0 ]\n', "status"),
    ("tests/e2e/a.sh", 'check "none" test -z "$(drops)"\n', "status"),
    ("tests/e2e/a.sh", '[ "$(drops)" = "" ]\n', "status"),
    ("tests/e2e/a.sh", 'check "gone" not ask agent show a\n', "status"),
    ("tests/e2e/a.sh", 'check "other" not gets 1 .a status\n', "status"),
    ("tests/e2e/a.sh", 'check "denied" not in_host h1 "$sluice" ping a\n', "status"),
    ("tests/e2e/a.sh", 'check "waits" not configure commit\n', "status"),
    ("tests/e2e/a.sh", 'check "second" not "$dataplane" --config a\n', "status"),
    ("tests/interop/a.sh", 'check "in use" not on r1 cluster keys remove a\n', "status"),
    ("tests/e2e/a.sh", 'bail "chromium is not on PATH; run this"\n', None),
    ("tests/e2e/a.sh", 'check "none" prints "" metric a\n', "status"),
    ("tests/e2e/a.sh", 'check "none" not grep x <(drops)\n', "status"),
    ("tests/e2e/a.sh", 'check "none" not grep x <<<"$(drops)"\n', "status"),
    ("tests/e2e/a.sh", 'check "none" prints "" drops\nis "zero" "$(count)" 0\nis "two" "$(drops | wc -l)" 2\n', None),
    ("tests/e2e/a.sh", '[ -z "$(drops)" ] # lint: allow status: it is no check\n', None),
]


def self_test():
    wrong = 0
    for name, text, rule in CASES:
        found = [message for _, message in check(name, text)]
        if (rule is None and found) or (rule is not None and not any(m.startswith(rule + ":") for m in found)):
            print(f"lint_text.py --self-test: {name}: {text.strip()[-60:]!r}: expected {rule}, got {found}")
            wrong += 1
    return wrong


def main():
    if sys.argv[1:] == ["--self-test"]:
        return 1 if self_test() else 0
    problems = 0
    for name in sys.argv[1:]:
        for number, message in check_file(name):
            print(f"{name}:{number}: {message}")
            problems += 1
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
