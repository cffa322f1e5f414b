"""Which tests the names of scripts/test stand for, and which the sanitizers get. Argument: a configured build."""

import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
import source_tree  # noqa: E402
import test_names  # noqa: E402
import test_select  # noqa: E402

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
FINDER = test_names.Finder(test_names.read_tests(BUILD))
LZW = "controlplane/cluster/membership/codec/lzw.cpp"


def named(choice):
    return {f"{test.suite}/{test.name}": cases for test, cases in choice.items()}


class Names(unittest.TestCase):
    def test_a_test_is_run_whole(self):
        self.assertEqual(named(FINDER.find("membership")), {"unit/membership": set()})
        self.assertEqual(named(FINDER.find("store_index")), {"unit/store-index": set()})
        self.assertEqual(named(FINDER.find("e2e/dead-letters")), {"e2e/dead-letters": set()})
        self.assertEqual(named(FINDER.find("tests/e2e/forward.sh")), {"e2e/forward": set()})

    def test_a_source_stands_for_the_cases_of_its_test_file(self):
        wanted = {"unit/membership": test_names.cases_in(f"tests/unit/{LZW[:-4]}_test.cpp")}
        self.assertTrue(wanted["unit/membership"])
        for name in (LZW, str(source_tree.ROOT / LZW), "lzw.cpp", "lzw.hpp", "codec/lzw.cpp", "lzw_test.cpp", "Lzw"):
            self.assertEqual(named(FINDER.find(name)), wanted, name)

    def test_a_folder_stands_for_the_tests_below_its_mirror(self):
        self.assertEqual(set(named(FINDER.find("controlplane/cluster/"))),
                         {"unit/membership", "unit/controlplane-core"})
        self.assertEqual(set(named(FINDER.find("routing/link"))), {"unit/controlplane-core"})

    def test_a_filter_names_single_cases_only_of_partly_chosen_suites(self):
        [(test, cases)] = FINDER.find("Lzw").items()
        self.assertEqual(test_names.gtest_filter(test, cases), "Lzw.*:*/Lzw.*/*:Lzw/*.*")
        self.assertTrue(test_names.gtest_filter(test, {min(cases)}).startswith(min(cases) + ":"))
        self.assertEqual(test_names.gtest_filter(test, set()), "*")

    def test_a_change_concerns_the_tests_that_use_the_file(self):
        self.assertIn("unit/membership", named(FINDER.around(LZW)))
        self.assertIn("golden/golden", named(FINDER.around("dataplane/pipeline/pipeline.cpp")))
        self.assertIn("unit/cli", named(FINDER.around("tests/unit/controlplane/cli/golden/version/version.out")))
        self.assertIn("e2e/forward", named(FINDER.around("tests/e2e/router.sh")))
        self.assertIn("unit/manual", named(FINDER.around("config/manual/appliance/install.md")))
        self.assertIn("unit/membership", named(FINDER.around("controlplane/cluster/membership/deleted.cpp")))

    def test_a_data_file_or_script_concerns_the_tests_that_name_it(self):
        self.assertIn("unit/agent_engine", named(FINDER.around("tests/golden/agent/frames.json")))
        self.assertIn("e2e/forward", named(FINDER.around("tests/support/netns.sh")))
        self.assertIn("unit/wireshark", named(FINDER.around("config/deploy/wireshark/sluice.lua")))
        self.assertNotIn("e2e/forward", named(FINDER.around("tests/golden/agent/frames.json")))

    def test_a_suite_may_end_in_a_slash(self):
        self.assertEqual({test.suite for test in FINDER.find("e2e/")}, {"e2e"})

    def test_core_is_the_suite_and_not_a_folder(self):
        self.assertIn("e2e/forward", named(FINDER.find("core")))
        self.assertNotIn("unit/membership", named(FINDER.find("core")))

    def test_a_scenario_without_a_row_selects_no_other(self):
        script = "tests/e2e/gateway/mcp-conformance"  # With its ending, this file would count as its user.
        self.assertEqual(FINDER.find(script), {})
        self.assertIn("meson.build", FINDER.complaint(script))

    def test_a_wrong_name_gets_suggestions(self):
        self.assertEqual(FINDER.find("membrship"), {})
        self.assertIn("did you mean membership", FINDER.complaint("membrship"))

    def test_every_file_of_tests_belongs_to_a_program(self):
        files = {name for name in source_tree.files() if re.fullmatch(r"tests/.*_test\.cpp", name)}
        self.assertEqual(files - FINDER.test_files, set())

    def test_threads_are_seen_in_a_group_of_files(self):
        targets = {target["name"]: target for target in test_select.introspect(BUILD, "targets")}
        self.assertTrue(test_select.starts_threads([targets["store_threads_test"]]))
        self.assertFalse(test_select.starts_threads([targets["membership_test"]]))


unittest.main()
