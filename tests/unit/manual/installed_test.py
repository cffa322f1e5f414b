"""Checks that the pages which earlier releases name lead somewhere in the installed manual.

    installed_test.py BUILD

The manual is assembled from Meson's installation plan, because a real installation needs every program to be built."""

import json
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

# From the alerts, messages, man pages and SDK packages of releases 0.1.0 to 0.5.0. None of them names an anchor.
RELEASED = """agents backup clients gateway gateway-protocol install jobs mcp-lists oauth problems proxy sign-in
typed-typescript""".split()


def install_manual(build, manual):
    for source, target in json.loads((build / "meson-info/intro-installed.json").read_text()).items():
        if target.endswith("/doc/sluice/manual"):
            shutil.copytree(source, manual, dirs_exist_ok=True)
        elif "/doc/sluice/manual/" in target:
            shutil.copy(source, manual / target.partition("/doc/sluice/manual/")[2])


class InstalledManual(unittest.TestCase):
    def test_released_names_lead_to_pages(self):
        manual = Path(self.enterContext(tempfile.TemporaryDirectory()))
        install_manual(Path(sys.argv[1]), manual)
        for name in RELEASED:
            with self.subTest(name):
                successor, index = re.findall(r"\]\((.*?)\)", (manual / f"{name}.md").read_text())
                self.assertIn(f"]({successor}", (manual / index).read_text())
                self.assertTrue((manual / successor).is_file())


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
