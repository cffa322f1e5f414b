"""The module sluice.bridging: part of python_gateway_test.py."""

import os
import pathlib
import tempfile
import unittest
import unittest.mock

from python_peer import PASS

import sluice
from sluice import bridging


class BridgingTest(unittest.TestCase):
    def setUp(self):
        self.file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "a.agent"
        self.enterContext(unittest.mock.patch.dict(os.environ, clear=True))

    def test_callers_match_by_service_and_tenant(self):
        patterns = bridging.checked_callers(["x/y/z", "a/**"])
        caller = sluice.Caller("a/b/c/1", "a/b/c", 2, "0a")
        self.assertTrue(bridging.caller_matches(caller, patterns, 2))
        self.assertFalse(bridging.caller_matches(caller, patterns, 1))
        self.assertFalse(bridging.caller_matches(caller, patterns[:1], 2))
        self.assertFalse(bridging.caller_matches(None, ["**"], 2))
        self.assertRaises(sluice.Error, bridging.checked_callers, ["a/b"])

    def test_no_list_admits_everyone(self):
        self.assertTrue(bridging.caller_matches(None, bridging.checked_callers(None), 1))

    def test_an_invalid_url_is_rejected(self):
        self.file.write_text(PASS)
        for url in "http://[", "http://127.0.0.1:x", "ftp://127.0.0.1", "http://:80":
            with self.subTest(url), self.assertRaisesRegex(sluice.Error, "URL of the gateway"):
                bridging.find_gateway(self.file, url=url)

    def test_a_pattern_is_not_mistaken_for_a_list_or_a_prefix(self):
        caller = sluice.Caller("a/b/c/1", "a/b/c", 1, "0a")
        self.assertRaises(TypeError, bridging.caller_matches, caller, "x/y/*", 1)
        self.assertRaises(sluice.Error, bridging.caller_matches, caller, ["a"], 1)

    def test_trace_headers_omit_invalid_values(self):
        parent = f"00-{'1' * 32}-{'2' * 16}-01"
        self.assertEqual(bridging.trace_headers(parent, "a=1,?"), {"traceparent": parent, "tracestate": "a=1"})
        self.assertEqual(bridging.trace_headers(parent, 7), {"traceparent": parent})
        self.assertEqual(bridging.trace_headers("00", "a=1"), {})

    def test_credentials_are_read_as_an_agent_reads_them(self):
        self.assertRaises(sluice.Error, bridging.read_credentials, self.file)
        self.file.write_text(f"name: 'one' # a comment\n{PASS}\n")
        self.assertEqual(bridging.read_credentials(self.file), {"name": "one", "pass": PASS})

    def test_the_most_specific_gateway_is_found(self):
        def found(**options):
            return bridging.find_gateway(self.file, default_url="http://default.invalid", **options)

        self.file.write_text(f"{PASS}\nrouters: 127.0.0.1")
        self.assertRaises(sluice.Error, bridging.find_gateway, self.file)
        self.assertEqual(found(), ("http://default.invalid", PASS))
        os.environ["SLUICE_URL"] = "ws://variable.invalid"
        self.assertEqual(found()[0], "http://variable.invalid")
        self.file.write_text(f"{PASS}\nrouters: wss://file.invalid/connect, wss://second.invalid")
        self.assertEqual(found()[0], "https://file.invalid")
        self.assertEqual(found(url="http://given.invalid/")[0], "http://given.invalid")
