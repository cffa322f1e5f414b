"""Checks that scripts/lint_imports.py reports each kind of forbidden import, and accepts the others."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
import lint_imports  # noqa: E402


class LayersTest(unittest.TestCase):
    def problems(self, **modules):
        sources = {f"{lint_imports.TYPESCRIPT}{name}.ts": text for name, text in modules.items()}
        return "\n".join(lint_imports.check_layers(sources, {"low": "a b", "high": "c"}))

    def test_a_module_imports_from_its_own_layer_and_lower_ones(self):
        self.assertEqual(self.problems(a="import './b.js';", b="import 'node:http';", c="import './a.js';"), "")

    def test_every_form_of_import_counts(self):
        for form in ("import {X} from './%s.js';", 'import type {\n  X,\n} from "./%s.js";', "import './%s.js';",
                     "export * from './%s.js';", "type X = import('./%s.js').X;", "import '../src/%s.js';"):
            with self.subTest(form):
                self.assertIn("must not import c", self.problems(a=form % "c", b="", c=""))
                self.assertIn("a -> b -> a", self.problems(a=form % "b", b=form % "a", c=""))

    def test_the_layers_list_exactly_the_modules(self):
        self.assertRegex(self.problems(a="", b="", d=""), "d.ts: add this module.*\n.*c does not exist")


class PythonCyclesTest(unittest.TestCase):
    def test_every_form_of_import_counts(self):
        for form in ("from .%s import X", "from . import %s as other", "if TYPE_CHECKING:\n  from .%s import X",
                     "def f():\n  from .%s import X"):
            with self.subTest(form):
                self.assertEqual(list(lint_imports.check_python_cycles({"a.py": form % "b", "b.py": ""})), [])
                problems = lint_imports.check_python_cycles({"a.py": form % "b", "b.py": form % "a"})
                self.assertIn("a -> b -> a", next(problems))


class BridgesTest(unittest.TestCase):
    api = lint_imports.PythonApi(lint_imports.sources_in(lint_imports.PYTHON))

    def problems(self, text):
        return list(lint_imports.check_bridges({"bridge.py": text}, self.api))

    def test_public_names_and_those_of_other_packages_are_accepted(self):
        for text in ("import sluice; sluice.sync.Agent.close", "from sluice import bridging; bridging.find_gateway",
                     "from sluice_bridge_common import logs", "self._link", "url._replace()"):
            self.assertEqual(self.problems(text), [])

    def test_private_names_are_reported(self):
        for text in ("import sluice._callers", "from sluice._callers import fits", "from sluice import _callers",
                     "from sluice.sync import checked_callers", "import sluice as s; s._identity.lines_of",
                     "from sluice import testing; testing.parse_context", "message._message", "self._agent._opened()"):
            self.assertTrue(self.problems(text), text)


if __name__ == "__main__":
    unittest.main()
