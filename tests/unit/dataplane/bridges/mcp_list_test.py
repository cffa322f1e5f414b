"""Lists of MCP servers as people write them, and the overview of --list: mcp_list_test.py SOURCE."""

import contextlib
import io
import json
import logging
import os
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

SOURCE = pathlib.Path(sys.argv[1])
sys.path[:0] = [str(SOURCE / "include/sdk/python"), str(SOURCE / "dataplane/bridges/mcp")]
from sluice_bridge import main, overview, report, server_list  # noqa: E402
from sluice_bridge.description import Description  # noqa: E402
from sluice_bridge.jsonc import Invalid  # noqa: E402
from sluice_bridge.passwords import Passwords  # noqa: E402
from sluice_bridge.server_log import ServerLog  # noqa: E402
from sluice_bridge.survey import Survey, gateway_and_pass  # noqa: E402

SECRET = "hunter2-hunter2"
SERVERS = {"a": {"command": "sh", "args": ["é // /* ,]", "1.10"], "env": {"ON": "true"}},
           "b": {"url": "https://h/mcp", "headers": {"X": "y"}}}
CLEAN = json.dumps({"mcpServers": SERVERS}, indent=2, ensure_ascii=False)


class ListTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.folder / "mcp.json"
        self.enterContext(mock.patch.dict(os.environ, clear=True, PATH="/usr/bin:/bin", HOME="/home/u", EMPTY="",
                                          API_KEY=SECRET, SLUICE_PASS="sluice-pass1." + SECRET))

    def read(self, content):
        self.file.write_bytes(content if isinstance(content, bytes) else content.encode())
        return server_list.read(str(self.file))

    def entry(self, **members):
        """Its members begin in line 4, if they are texts one in each."""
        inputs = [{"id": "region", "default": "eu"}]
        first, good = self.read(json.dumps({"servers": {"a": members, "z": SERVERS["b"]}, "inputs": inputs}, indent=0))
        self.assertTrue(good.description)
        return first

    def check(self):
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            return server_list.check(str(self.file)), printed.getvalue().replace(f"{self.folder}/", "")

    def test_a_mistake_in_callers_lets_nobody_in(self):
        self.assertEqual(self.entry(command="sh", callers=["a/b/*"]).description.callers, ("a/b/*",))
        for wrong in ({"callers": "a/b/c"}, {"callers": []}, {"callers": None}, {"callers": ["web"]},
                      {"Callers": ["a/b/c"]}, {"caller": ["a/b/c"]}, {"allowedCallers": ["a/b/c"]}):
            entry = self.entry(command="sh", **wrong)
            self.assertEqual((entry.description, '"callers"' in entry.error), (None, True), wrong)

    def test_a_mistake_in_sessions_shares_nothing(self):
        for given, meant in ("caller", "caller"), (" Caller", "caller"), ("shared", "shared"), (None, None):
            entry = self.entry(url="http://h", sessions=given)
            self.assertEqual((entry.description.sessions, entry.warnings), (meant, []))
        self.assertEqual(self.entry(command="sh", sessions="shared").description.sessions, "shared")
        self.assertTrue(self.entry(command="sh", sessions="caller").description.has_one_session)
        for wrong in ({"sessions": True}, {"sessions": "user"}, {"sessions": ["caller"]}, {"sessions": ""},
                      {"Sessions": "caller"}, {"session": "caller"}, {"sessionMode": "per-caller"}):
            entry = self.entry(url="http://h", **wrong)
            self.assertEqual((entry.description, '"sessions"' in entry.error), (None, True), wrong)
        self.assertTrue(self.entry(url="http://h", session="of a client", _sessions="caller").description)
        with self.assertRaisesRegex(Invalid, ':1: "sessions" belongs in the entry'):
            self.read(json.dumps({"sessions": "caller", "mcpServers": SERVERS}))
        self.entry(url="http://h", sessions="caller")
        self.assertIn("mcp/a: by HTTP, with a session for each caller\nmcp/z: by HTTP\n", self.check()[1])

    def test_all_forms_of_the_file_give_the_same(self):
        wanted = [Description("a", command=("sh", "é // /* ,]", "1.10"), env={"ON": "true"}, cwd=str(self.folder)),
                  Description("b", url="https://h/mcp", headers=(("X", "y"),))]
        for form in (CLEAN, CLEAN.replace("mcpServers", "servers"), json.dumps(SERVERS),
                     json.dumps({"x": 1, "mcp": {"servers": SERVERS}}),
                     json.dumps({"mcpServers": {"//": "note", "a": SERVERS["a"]}, "servers": {"b": SERVERS["b"]}}),
                     "// it's \"\n/* {\n */" + CLEAN.replace("\n", " // ,\n") + "# end",
                     CLEAN.replace('"\n', '",\n').replace("}\n", "}, /**/\n"),
                     CLEAN.replace('"1.10"', "1.10").replace('"true"', "true"),
                     CLEAN.replace("\n", "//\r"), CLEAN.replace("\n", "\r\n"), CLEAN.replace("  ", "\u00a0\t"),
                     *map(CLEAN.encode, ("utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"))):
            self.assertEqual([entry.description for entry in self.read(form)], wanted, form)

    def test_a_file_is_refused_with_place_and_cause(self):
        def many(count):
            return json.dumps({"servers": {f"s{number}": {"command": "sh"} for number in range(count)}})

        self.assertEqual(len(self.read(many(100))), 100)
        for content, message in (
                (" // nothing", " is empty"), ("[]", ":1: expected an object"), ("{}", ':1: expected "mcpServers"'),
                ('{\n"servers": []}', ':2: "servers" must be an object'),
                (f'{{"a": "b"\n "{SECRET}"}}', ":2:2: .* expected a comma or }"),
                (f'{{"a": {SECRET}}}', ":1:7: .* expected a value"),
                (f'{{"a": "{SECRET}\n"}}', ":1:7: .* string is not closed"),
                ("{'a': 1}", ":1:2: .* not single"), ("{\u201ca\u201d: 1}", ":1:2: .* curly"),
                ("```json\n{}\n```", ":1:1: .* Markdown"), ('"servers": {}', ":1:10: .* around the whole"),
                (r'{"a": "C:\Users"}', ":1:10: .* backslash"), ("{/* a", ":1:2: .* comment is not closed"),
                (CLEAN[:-2], ":.* ends too early"), (CLEAN + "}", ":.* the end of the file"), ("[,]", ":1:2: "),
                (CLEAN.encode("latin-1"), ":6: .* UTF-8"), ("[" * 100_000, ":1: .* 64 levels"),
                (" " * (1 << 20) + CLEAN, " has more than 1 MiB"), (many(10_000), ":1: the file has 10000 servers"),
                ('{"servers": {"a": {},\n"a": {}}}', ":2: the server a is already in line 1"),
                ('{"servers": {"a_b": {}},\n"mcpServers": {"A b": {}}}', ":1: .* line 2 would both be mcp/a-b"),
                ('{\n"projects": {"/a": {"mcpServers": {"a": {}}}}}', ':2: the servers below "projects"'),
                ('{"servers": {},\n"servers": {}}', ':2: "servers" is already in line 1')):
            with self.assertRaisesRegex(Invalid, "mcp.json" + message) as raised:
                self.read(content)
            self.assertNotIn("hunter", str(raised.exception))

    def test_a_mistake_in_an_entry_concerns_only_that_and_shows_no_value(self):
        for members, message in (
                ({}, '3: the entry needs either "command" or "url"'),
                ({"command": "sh", "url": "http://h"}, "4: the entry has both"),
                *(({"command": line}, "4: .* shell command line") for line in (
                    f"cd {SECRET} && x", "cd", "a&&b c", "x | y", "x; y", "x 2>/dev/null", "source a")),
                ({"command": ["sh"]}, '4: "command" must be a string'),
                ({"command": "${EMPTY}"}, '4: "command" is empty'),
                ({"command": f"KEY={SECRET} sh"}, '4: .* into "env"'), ({"command": f"sh '{SECRET}"}, "4: a quote"),
                ({"command": f"https://u:{SECRET}@h"}, '4: .* write "url"'),
                ({"command": "sh", "args": SECRET}, '5: "args" must be a list'),
                ({"command": "sh", "args": [[SECRET]]}, "5: .* must be strings"),
                ({"command": "sh", "args": [SECRET + "\0"]}, "5: .* null"),
                ({"command": "sh", "env": [SECRET]}, '5: "env" must be an object'),
                ({"command": "sh", "env": {"K=" + SECRET: ""}}, '5: "env" must be like'),
                ({"command": "sh", "env": {"A": SECRET, "B": "${NONE}"}}, "7: .* NONE is not set"),
                ({"command": "${input:my-key}"}, "4: .* MY_KEY is not set"), ({"url": "${config:a}"}, "4: .* editor"),
                ({"url": "http://h", "headers": {"A": "${SLUICE_PASS}"}}, "6: .* own SLUICE_PASS"),
                ({"command": "sh", "envFile": "none"}, "5: .*/none cannot be read"),
                ({"command": "sh", "disabled": "true"}, "5: .* without quotes"),
                ({"command": "sh", "type": "http"}, '5: .* needs "url"'),
                ({"url": "x", "type": "ws"}, "5: .* stdio, http"),
                ({"url": "h/?key=" + SECRET}, '4: "url" is not a URL'),
                ({"url": "a", "httpUrl": "b"}, "5: the entry has both"),
                ({"url": "http://h", "headers": {"A": SECRET + "\nB: c"}}, '6: the header "A" has a line break')):
            entry = self.entry(**members)
            self.assertRegex(entry.error, "mcp.json:" + message)
            self.assertIsNone(entry.description)
            status, printed = self.check()
            self.assertEqual((status, "hunter" in printed), (1, False))
        self.assertRegex(self.read('{"a": {"url": "a",\n"url": "b"}}')[0].error, ':2: "url" is already in line 1')

    def test_members(self):
        (self.folder / "my tool").touch()
        (self.folder / ".env").write_text("# c\r\nexport A = 1 # c\nB='x # y'\nC=\"l\\n\\\"m\nn\" # c\nD=\nE=a#b\nF=0")
        for members, field, wanted in (
                ({"command": "npx -y 'a b'", "args": ["c"]}, "command", ("npx", "-y", "a b", "c")),
                ({"command": "./my tool"}, "command", ("./my tool",)),
                ({"command": "~/x", "args": ["~/y", "~z"]}, "command", ("/home/u/x", "/home/u/y", "~z")),
                ({"command": "x", "args": ["${A}${1}$B"], "env": {"A": "1"}}, "command", ("x", "${A}${1}$B")),
                ({"command": "sh -c 'a && b' h?a&b"}, "command", ("sh", "-c", "a && b", "h?a&b")),
                ({"command": "x", "env": {"A": "~/d", "B": "~", "C": "a~/"}}, "env",
                 {"A": "/home/u/d", "B": "~", "C": "a~/"}),
                ({"command": "x", "cwd": "~/d"}, "cwd", "/home/u/d"),
                ({"command": "x", "cwd": "a/../b"}, "cwd", f"{self.folder}/b"),
                ({"command": "x", "envFile": ".env", "env": {"F": "${A}", "G": None}}, "env",
                 {"A": "1", "B": "x # y", "C": 'l\n"m\nn', "D": "", "E": "a#b", "F": "1", "G": None}),
                ({"url": "http://h/${NONE:-${EMPTY:-a}/b}${API_KEY:-${NONE}}"}, "url", "http://h/a/b" + SECRET),
                ({"serverUrl": "http://${NONE:-h}/${EMPTY:-a}${EMPTY}/${input:region}"}, "url", "http://h/a/eu"),
                ({"url": "http://h", "headers": {"A": "${API_KEY} ${env:API_KEY} ${input:api-key}"}}, "headers",
                 (("A", " ".join([SECRET] * 3)),)),
                ({"url": "http://h", "type": "sse"}, "transport", "sse"),
                ({"url": "http://h", "type": "streamable-http"}, "transport", "http"),
                ({"command": "x", "tools": ["*"]}, "tools", None),
                ({"command": "x", "includeTools": []}, "tools", set()),
                ({"command": "x", "disabledTools": ["a"]}, "without_tools", {"a"})):
            self.assertEqual(getattr(self.entry(**members).description, field), wanted, members)
        for members in ({"disabled": True, "command": "${NONE}"}, {"enabled": False}):
            entry = self.entry(**members)
            self.assertEqual((entry.description, entry.error), (None, ""))

    def test_the_project_is_above_the_folder_of_an_editor(self):
        self.file = self.folder / ".vscode/mcp.json"
        self.file.parent.mkdir()
        found = self.entry(command="${workspaceFolder}${/}x", args=["${userHome}"]).description
        self.assertEqual((found.command, found.cwd), ((f"{self.folder}/x", "/home/u"), str(self.folder)))

    def test_names_are_made_to_fit(self):
        for given, wanted in (("-a--1", "^-a--1$"), ("Brave Search", "^brave-search$"), ("_Café_x", "^cafe-x$"),
                              ("github.com/acme/servers/filesystem", "^servers-filesystem-[0-9a-f]{4}$"),
                              ("文件", "^server-[0-9a-f]{4}$"), ("\x1b[31m", "^31m$")):
            self.assertRegex(server_list.fitted(given), wanted)

    def test_check(self):
        self.read(json.dumps({"a": {"command": "sh", "arg": [], "autoApprove": []}, "b": SERVERS["b"],
                              "c": {"command": "x", "disabled": True}}))
        self.assertEqual(self.check(), (0, 'mcp/a: by stdio\n'
                                           'mcp/a: warning: mcp.json:1: "arg" is ignored; did you mean "args"?\n'
                                           "mcp/b: by HTTP\nmcp/c: disabled\nmcp.json is valid\n"))
        self.read(json.dumps({"a": {"command": f"none\x1b --key {SECRET}"}, "b": {"command": "sh", "cwd": "none"}}))
        self.assertEqual(self.check(), (1, "mcp/a: error: mcp.json:1: the program none? is not installed\n"
                                           'mcp/b: error: mcp.json:1: the folder of "cwd" does not exist\n'
                                           "mcp.json: 2 of 2 servers cannot be offered\n"))

    def test_a_clash_of_names_hides_no_other_mistake(self):
        self.file.write_text('{"servers": {"a": {"command": "sh"},\n"a": {"command": "sh"},\n"A": {},\n"b": {}},\n'
                             '"projects": {"/a": {"mcpServers": {"a": {}}}}}')
        status, printed = self.check()
        self.assertEqual(status, 1)
        for text in (":2: the server a is already", ":3: .* both be mcp/a", ":3: the entry needs",
                     ":4: the entry needs", 'warning: mcp.json:5: .* "projects"', "3 of 3 servers cannot"):
            self.assertRegex(printed, text)

    def test_a_variable_without_braces_gets_a_warning(self):
        for members, count in (({"url": "http://h", "headers": {"A": "Bearer $HUNTER"}}, 1),
                               ({"url": "http://h?a=$HUNTER&b"}, 1), ({"command": "$HOME/x"}, 1),
                               ({"command": "sh", "args": ["-c", "x $B"], "env": {"B": "$HUNTER"}}, 1),
                               ({"command": "x", "args": ["--key=$HUNTER"]}, 1), ({"command": "bash -lc '$A'"}, 0),
                               ({"command": "x", "env": {"A": "pa$SW", "B": "$2b$x", "C": "${HOME}", "D": "$ref"}}, 0)):
            warnings = self.entry(**members).warnings
            self.assertEqual(["write ${NAME}" in text and "HUNTER" not in text for text in warnings], [True] * count,
                             members)

    def test_the_last_words_of_a_server_are_those_that_tell_something(self):
        for text, wanted in (("a\nTraceback\n  File\nKeyError: 1", "KeyError: 1"), ("  only", "only"),
                             ("Error: no module\nRequire stack:\n- /a\n  at b {\n}\nNode.js v22", "Error: no module"),
                             ("npm error code E404\nnpm error 404\nnpm error A complete log", "npm error code E404"),
                             ("a" * 290 + " " + SECRET, "a" * 290 + " ...")):
            server_log = ServerLog("t")
            for line in text.split("\n"):
                server_log.write_stderr(line)
            self.assertEqual([server_log.take_last_words() for _ in range(2)], [wanted, ""])

    def test_passwords_are_blanked_and_other_values_stay(self):
        for members in ({"command": "x", "env": {"ANY": SECRET, "MODE": "production", "DIR": "/srv/shared/files"}},
                        {"command": "x", "args": ["--api-key", SECRET, "/srv/shared/files"]},
                        {"command": f"x --token={SECRET}"}, {"command": "x", "args": [f"postgres://u:{SECRET}@h/db"]},
                        {"command": "x", "args": ["${API_KEY}"]}, {"url": f"http://h/?a=1&k={SECRET}"},
                        {"url": "http://h", "headers": {"Authorization": "Bearer " + SECRET}}):
            passwords = Passwords()
            passwords.add(self.entry(**members).passwords)
            record = logging.LogRecord("", 0, "", 0, "production /srv/shared/files 5%% %s", (SECRET,), None)
            passwords.filter(record)
            self.assertEqual(record.getMessage(), "production /srv/shared/files 5% ***", members)

    def test_only_a_pass_without_a_name_is_for_several_agents(self):
        self.assertFalse(report.has_one_name(None))
        for text, wanted in (("pass: sluice-pass1.x", False), ("routers: h", False), ("token: 00ff", True),
                             ("name: a/b/c/d\npass: sluice-pass1.x", True)):
            self.file.write_text(text)
            self.assertEqual(report.has_one_name(str(self.file)), wanted, text)

    def test_which_gateway_is_asked(self):
        self.file.write_text("pass: sluice-pass1.x\nrouters: wss://a/x, wss://b")
        self.assertEqual(gateway_and_pass(str(self.file), None), ("https://a/x", "sluice-pass1.x"))
        self.assertEqual(gateway_and_pass(str(self.file), "http://c/mcp")[0], "http://c")
        self.file.write_text("pass: sluice-pass1.x\nrouters: /run/local")
        self.assertEqual(gateway_and_pass(str(self.file), None)[0], "http://127.0.0.1:7680")

    def test_options_of_another_way_are_refused(self):
        for arguments in ("--config f --mcp a -- x", "--config f -- x", "--config f --tools a", "--config f --json",
                          "--list --check", "--list --url h", "--check", "--mcp a --url http://h -- x"):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()):
                main.parse(arguments.split())


class OverviewTest(unittest.TestCase):
    def test_it_joins_gateway_and_bridges_and_their_texts_stay_text(self):
        found = overview.overview_of(Survey(
            members={"a": 2, "old": 2, "slow": 1, "void": 1}, tools=["a__x", "a__y__z", "old__x"], empty=["void"],
            left_out=[{"server": "a", "tool": "\x1b[2J", "why": "odd"}, {"server": "slow", "why": "too slow"}],
            reports=[{"host": "h", "agent": "1", "problem": "f:1: no\nJSON", "servers": [
                         {"name": "a", "state": "serving", "hidden_tools": ["w"], "error": "early", "error_age_s": 900},
                         {"name": "off", "state": "disabled"}, {"name": "b", "state": "invalid"}]},
                     {"host": "i", "agent": "2", "servers": [
                         {"name": "a", "state": "silent", "error": "it\nended", "error_age_s": 180}]},
                     {"host": 1, "servers": [1, {"name": []}, {"name": "b", "state": {}, "hidden_tools": 1}]}]))
        self.assertEqual(overview.text_of(found, 80), """\
a: degraded, 1 of 2 replicas, 2 tools
  tools       x, y__z
  left out    ?[2J: odd
  left out    w: its bridge is configured to hide it
  bridges     h (serving), i (silent)
  last error  3 min ago on i: it?ended
b: invalid, 0 of 2 replicas, 0 tools
  bridges      (), h (invalid)
off: disabled
old: serving, 2 of 2 replicas, 1 tool
  tools       x
slow: degraded, 1 of 1 replica, 0 tools
  left out    all tools: too slow
void: empty, 1 of 1 replica, 0 tools
  tools       none, and no resources or prompts
warning: the bridge on h keeps its earlier list: f:1: no?JSON""")


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
