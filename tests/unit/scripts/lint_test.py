#!/usr/bin/python3
"""Which files count as new, and which compiler findings count; in a small repository with copies of the scripts."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
FAULT = "inline int* {}() {{ return 0; }}\n"  # modernize-use-nullptr


class Lint(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        for name in ("scripts/lint_older.py", "scripts/lint_clang.py", "scripts/lint_gcc.py", "scripts/source_tree.py",
                     ".clang-tidy", ".gitignore", "scripts/install-deps"):
            self.write(name, (ROOT / name).read_text())
        self.write("scripts/lint_older.list", "config/old.hpp\n")
        self.write("config/old.hpp", "#pragma once\n" + FAULT.format("old"))
        self.write("config/new.cpp", '#include "config/old.hpp"\n')
        command = "clang++-19 -I.. -std=c++23 -MD -c ../config/new.cpp"
        self.write("build/compile_commands.json", json.dumps([{"file": "../config/new.cpp", "command": command}]))
        self.git("init")
        self.commit()

    def write(self, name, text):
        (self.tree / name).parent.mkdir(exist_ok=True)
        (self.tree / name).write_text(text)

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@b", *words], cwd=self.tree, check=True,
                       capture_output=True)

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-m", "x")

    def run_script(self, name, *words):
        return subprocess.run(["/usr/bin/python3", f"scripts/{name}.py", *words], cwd=self.tree, capture_output=True,
                              text=True, env=os.environ | {"CCACHE_DIR": str(self.tree / "build/cache")})

    def script(self, name, *words):
        done = self.run_script(name, *words)
        self.assertEqual(done.stderr, "")
        return done.returncode, done.stdout

    def clang(self, *words):
        return self.script("lint_clang", "build", "1", *words)

    def test_a_moved_file_stays_old_when_it_is_rewritten_and_exported(self):
        self.git("mv", "config/old.hpp", "config/moved.hpp")
        self.commit()
        self.write("config/moved.hpp", "// something else entirely\n")
        self.commit()
        self.assertEqual(self.script("lint_older", "check")[0], 1)
        self.script("lint_older", "fix")
        shutil.rmtree(self.tree / ".git")
        self.assertEqual(self.script("lint_older", "check"), (0, ""))
        self.assertEqual(self.script("lint_older", "new", "config/moved.hpp", "config/new.cpp")[1], "config/new.cpp\n")

    def test_findings_count_in_new_files_only_and_also_when_they_were_kept(self):
        self.assertEqual(self.clang("tidy", "config/new.cpp"), (0, ""))
        self.write("config/new.cpp", '#include "config/old.hpp"\n' + FAULT.format("fresh"))
        for _ in range(2):
            status, said = self.clang("tidy", "config/new.cpp")
            self.assertEqual(status, 1)
            self.assertRegex(said, r"^config/new.cpp:2:.*modernize-use-nullptr")
            self.assertNotIn("old.hpp", said)

    def test_a_new_header_is_checked_with_its_source(self):
        self.assertRegex(self.clang("tidy", "config/new.cpp", "config/old.hpp")[1], r"^config/old.hpp:2:.*use-nullptr")

    def test_a_header_that_nothing_includes_is_checked(self):
        self.write("config/new.hpp", "#pragma once\n" + FAULT.format("fresh"))
        self.assertRegex(self.clang("tidy", "config/new.hpp")[1], r"^config/new.hpp:2:.*modernize-use-nullptr")

    def test_a_change_of_a_header_is_seen(self):
        for check in ("tidy", "alone"):
            self.assertEqual(self.clang(check, "config/new.cpp"), (0, ""))
        self.write("config/old.hpp", "Undeclared thing;\n")
        for check in ("tidy", "alone"):
            status, said = self.clang(check, "config/new.cpp")
            self.assertEqual(status, 1)
            self.assertIn("Undeclared", said)

    def test_sources_that_are_checked_together_keep_their_findings(self):
        names = [f"config/{name}.cpp" for name in "abc"]
        self.write(names[0], '#include "config/old.hpp"\nstatic int same;\n')
        self.write(names[1], '#include "config/old.hpp"\n\n' + FAULT.format("b"))
        self.write(names[2], "static int same;\nnamespace n { int unused; }\nusing n::unused;\n")
        self.write("build/compile_commands.json", json.dumps(
            [{"file": f"../{name}", "command": f"clang++-19 -I.. -std=c++23 -MD -c ../{name}"} for name in names]))
        for _ in ("checked", "kept"):
            status, said = self.clang("tidy", *names)
            self.assertEqual(status, 1)
            self.assertEqual([line.split(":")[:2] for line in said.splitlines() if ": error: " in line],
                             [["config/b.cpp", "3"], ["config/c.cpp", "3"]])

    def test_what_only_joined_sources_have_is_no_finding(self):
        names = ["config/a.cpp", "config/b.cpp"]
        self.write(names[0], "void fail() { throw 1; }\n")
        self.write(names[1], "void fail();\nvoid call() noexcept { fail(); }\n")
        self.write("build/compile_commands.json", json.dumps(
            [{"file": f"../{name}", "command": f"clang++-19 -I.. -std=c++23 -MD -c ../{name}"} for name in names]))
        for _ in ("checked", "kept"):
            self.assertEqual(self.clang("tidy", *names), (0, ""))

    def test_gcc_reports_faults_in_the_control_flow(self):
        command = "g++ -Wall -Wextra -O2 -D_FORTIFY_SOURCE=2 -MD -c ../config/new.cpp"
        self.write("build/compile_commands.json", json.dumps([{"file": "../config/new.cpp", "command": command}]))
        for source, finding in [
                ("#include <cstdio>\nint f() { return std::getchar(); }\n", ""),
                ("enum E { kA };\nint f(E e) { switch (e) { case kA: return 1; } }\n", "return-type"),
                ("int f(int i) { switch (i) { case 0: ++i; case 1: ++i; } return i; }\n", "implicit-fallthrough"),
                ("static void f() {}\n", "unused-function")]:
            with self.subTest(finding):
                self.write("config/new.cpp", source)
                done = self.run_script("lint_gcc", "build", "1", "config/new.cpp")
                self.assertEqual(done.stdout, f"gcc accepts {0 if finding else 1} of 1 units\n")
                self.assertEqual(done.returncode, 1 if finding else 0)
                self.assertEqual(re.findall(r"\[-Werror=([a-z-]+)", done.stderr), [finding] if finding else [])


unittest.main()
