"""One server of a list: its members become a Description. Messages name members and variables, but never a value."""

import dataclasses
import difflib
import os
import re
import shlex
import shutil
from collections.abc import Collection
from typing import Any

import sluice
from sluice.bridging import checked_callers
from sluice_bridge_common import headers
from sluice_bridge_common.callers import Callers, bare

from . import jsonc, variables
from .description import SESSIONS, Description
from .passwords import passwords_in

# The first of each row is the usual name; the others are those of Windsurf, Gemini, Cline and Copilot.
URL, TYPE = ("url", "serverUrl", "httpUrl"), ("type", "transport", "transportType")
TOOLS, WITHOUT_TOOLS = ("tools", "includeTools"), ("disabledTools", "excludeTools")
KNOWN = ("command", "args", "env", "envFile", "cwd", "headers", "disabled", "enabled", *URL, *TYPE, *TOOLS,
         *WITHOUT_TOOLS, "callers", "sessions")
FOR_CLIENTS = ("alwaysAllow", "autoApprove", "description", "dev", "gallery", "icon", "name", "timeout", "title",
               "trust", "version")
LOGINS = ("auth", "oauth", "headersHelper")
TRANSPORTS = {"stdio": "stdio", "local": "stdio", "http": "http", "streamablehttp": "http", "remote": "http",
              "sse": "sse"}
OF_SHELL = ("cd", "source", ".", "export", "exec")
_QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*"|\$\{[^}]*\}""")
_OPERATOR = re.compile(r"&&|;\s|\s(?:[|&<]|\d?>)")


@dataclasses.dataclass
class Entry:
    """Without a description, it has an error or is disabled."""

    name: str  # offered as mcp/NAME
    description: Description | None = None
    error: str = ""
    obstacle: str = ""  # why its command cannot start now
    warnings: list[str] = dataclasses.field(default_factory=list)
    env_file: str = ""
    passwords: list[str] = dataclasses.field(default_factory=list, repr=False)


def shown(name: str) -> str:
    """The name of a member, unless it may be a value in the wrong place."""
    return f'"{name}"' if re.fullmatch(r"[^=:\s]{0,32}|[A-Z0-9_]{1,64}|[A-Za-z ]{1,32}", name) else "a key"


def asks_for_sessions(key: str, value: Any) -> bool:
    """Whether a member is meant as "sessions": "caller", however it is spelled."""
    return (not key.startswith(tuple("_$/")) and bool(re.search("ses+ion", bare(key))) and isinstance(value, str)
            and bool(re.fullmatch("(?:per)?cal+ers?", bare(value))))


def at_home(path: str) -> str:
    return os.path.expanduser(path) if path == "~" or path.startswith("~/") else path


class EntryReader:
    def __init__(self, path: str, name: str, members: jsonc.Object, workspace: str, inputs: dict[str, str]) -> None:
        self._path, self._members, self._workspace = path, members, workspace
        self._entry = Entry(name)
        self._variables = variables.Variables(workspace, inputs)

    def read(self) -> Entry:
        try:
            self._check_once(self._members)
            if not self._flag("disabled", False) and self._flag("enabled", True):
                self._warn_of_unknown()
                description = self._entry.description = self._description()
                self._entry.passwords = list(passwords_in(description, self._variables.used))
        except jsonc.Invalid as error:
            self._entry.error = str(error)
        return self._entry

    def _description(self) -> Description:
        url, kind = self._one_of(URL), self._one_of(TYPE)
        has_command = self._has("command")
        if has_command == self._has(url):
            raise self._invalid("command", f'the entry has both "command" and "{url}"; remove one' if has_command
                                else 'the entry needs either "command" or "url"')
        transport = TRANSPORTS.get(re.sub("[-_ ]", "", self._text(kind)).lower()) if self._has(kind) else ""
        if transport is None:
            raise self._invalid(kind, f'"{kind}" must be stdio, http or sse')
        if transport and (transport == "stdio") != has_command:
            needed = "url" if has_command else "command"
            raise self._invalid(kind, f'"{kind}" is {transport}, which needs "{needed}"')
        for key in ("headers",) if has_command else ("args", "env", "cwd"):
            if self._members.get(key):
                self._warn(key, f'"{key}" is ignored, because the server has no {"URL" if has_command else "command"}')
        of_file = self._env_file()
        tools = self._names(self._one_of(TOOLS))
        common = Description(self._entry.name, tools=None if tools is None or "*" in tools else tools,
                             without_tools=self._names(self._one_of(WITHOUT_TOOLS)) or frozenset(),
                             callers=self._callers(), sessions=self._sessions())
        if has_command:
            return self._with_command(common, of_file)
        return self._with_url(dataclasses.replace(common, transport=transport), url)

    def _callers(self) -> Callers:
        """A mistake here would let everybody in, so it is never only worth a warning."""
        for key in self._members:
            if key != "callers" and re.fullmatch(r"(?:allowed)?cal+ers?", bare(key)) and key[0] not in "_$/":
                raise self._invalid(key, f'{shown(key)} is not known; did you mean "callers"?')
        if "callers" not in self._members:
            return None
        try:
            return checked_callers(self._texts("callers"))
        except sluice.Error:
            raise self._invalid("callers", '"callers" must be a list of one or more services, such as '
                                           '["acme/prod/web", "acme/tools/*"]') from None

    def _sessions(self) -> str | None:
        """A mistake here would let callers see each other's state, so it is an error too."""
        for key, value in self._members.items():
            if key != "sessions" and asks_for_sessions(key, value):
                raise self._invalid(key, f'{shown(key)} is not known; did you mean "sessions"?')
        if not self._has("sessions"):
            return None
        if (sessions := str(self._members["sessions"]).strip().lower()) not in SESSIONS:
            raise self._invalid("sessions", '"sessions" must be "caller" or "shared"')
        return sessions

    def _env_file(self) -> dict[str, str]:
        if not self._has("envFile"):
            return {}
        self._entry.env_file = self._path_in("envFile")
        try:
            found = variables.read_env_file(self._entry.env_file)
        except jsonc.Invalid as error:
            raise self._invalid("envFile", str(error)) from None
        if any("\0" in value for value in found.values()):
            raise self._invalid("envFile", f"{self._entry.env_file} has a null character")
        self._variables.add(found)
        return found

    def _with_command(self, common: Description, of_file: dict[str, str]) -> Description:
        env = of_file | {name: at_home(value) if value and value.startswith("~/") else value
                         for name, value in self._pairs("env").items()}
        if not all(re.fullmatch("[^=\0\ud800-\udfff]+", name) for name in env):
            raise self._invalid("env", '"env" must be like {"NAME": "value"}')
        cwd = self._path_in("cwd") if self._has("cwd") else self._workspace
        written = self._words_of_command(cwd)
        command = [at_home(self._expanded("command", word, env)) for word in written]
        command += [at_home(self._expanded("args", word, env)) for word in self._texts("args")]
        if re.match(variables.NAME + "=", command[0]):
            raise self._invalid("command", '"command" begins with a variable; put that into "env"')
        if command[0] in OF_SHELL or len(written) > 1 and _OPERATOR.search(_QUOTED.sub("x", self._text("command"))):
            raise self._invalid("command", '"command" is a shell command line; use "cwd" and "env", or write '
                                           '"command": "sh", "args": ["-c", "LINE"]')
        if "://" in command[0]:
            raise self._invalid("command", '"command" is a URL; write "url" in its place')
        program = os.path.join(cwd, command[0]) if "/" in command[0] else command[0]
        if not os.path.isdir(cwd):
            self._entry.obstacle = self._at("cwd", 'the folder of "cwd" does not exist')
        elif not shutil.which(program, path=env.get("PATH")):
            why = "is not executable" if "/" in program and os.path.isfile(program) else "is not installed"
            self._entry.obstacle = self._at("command", f"the program {written[0][:200]} {why}")
        return dataclasses.replace(common, command=tuple(command), env=env, cwd=cwd)

    def _words_of_command(self, cwd: str) -> list[str]:
        """Cursor takes a whole line as the command, but the path of a program may have spaces, too."""
        line = self._text("command").strip()
        if os.path.isfile(os.path.join(cwd, at_home(self._expanded("command", line)))):
            return [line]
        try:
            words = shlex.split(line)
        except ValueError:
            raise self._invalid("command", 'a quote in "command" is not closed') from None
        if not words or not self._expanded("command", words[0]):
            raise self._invalid("command", '"command" is empty')
        return words

    def _with_url(self, common: Description, key: str) -> Description:
        url = self._expanded(key, self._text(key)).strip()
        if not re.fullmatch(r"https?://[^/?#\s]+\S*", url, re.I):
            raise self._invalid(key, f'"{key}" is not a URL such as http://127.0.0.1:9000/mcp')
        found = []
        for name, value in self._pairs("headers").items():
            line = self._members["headers"].lines[name]
            if not re.fullmatch(headers.TOKEN, name):
                raise self._invalid("headers", '"headers" must be like {"Name": "value"}', line)
            if not (value or "").strip().isprintable():
                raise self._invalid("headers", f"the header {shown(name)} has a line break or hidden character", line)
            found += [] if value is None else [(name, value.strip())]
        if re.search("/mcp/?$", url) and any("sluice-pass" in value for _, value in found):
            self._warn(key, "if this is the gateway of the bridge's own fleet, disable it: its tools would repeat")
        return dataclasses.replace(common, url=url, headers=tuple(found))

    # ---- Members. One that is null counts as missing.

    def _has(self, key: str) -> bool:
        return self._members.get(key) is not None

    def _one_of(self, keys: tuple[str, ...]) -> str:
        given = [key for key in keys if self._has(key)]
        if any(self._members[key] != self._members[given[0]] for key in given):
            raise self._invalid(given[1], f'the entry has both "{given[0]}" and "{given[1]}"; remove one')
        return given[0] if given else keys[0]

    def _flag(self, key: str, default: bool) -> bool:
        value = self._members[key] if self._has(key) else default
        if not isinstance(value, bool):
            raise self._invalid(key, f'"{key}" must be true or false, without quotes')
        return value

    def _text(self, key: str) -> str:
        if not isinstance(value := self._members[key], str):
            raise self._invalid(key, f'"{key}" must be a string')
        return value

    def _path_in(self, key: str) -> str:
        return os.path.normpath(os.path.join(self._workspace, at_home(self._expanded(key, self._text(key)))))

    def _scalar(self, key: str, value: Any) -> str:
        if not isinstance(value, str | bool):
            raise self._invalid(key, f'the values in "{key}" must be strings')
        return str(value).lower() if isinstance(value, bool) else str(value)

    def _texts(self, key: str) -> list[str]:
        values = self._members[key] if self._has(key) else []
        if not isinstance(values, list):
            raise self._invalid(key, f'"{key}" must be a list such as ["a", "b"]')
        return [self._scalar(key, value) for value in values]

    def _names(self, key: str) -> frozenset[str] | None:
        return frozenset(self._texts(key)) if self._has(key) else None

    def _pairs(self, key: str) -> dict[str, str | None]:
        pairs = self._members[key] if self._has(key) else jsonc.Object()
        if not isinstance(pairs, jsonc.Object):
            raise self._invalid(key, f'"{key}" must be an object such as {{"NAME": "value"}}')
        self._check_once(pairs)
        return {name: None if value is None else self._expanded(key, self._scalar(key, value), line=pairs.lines[name])
                for name, value in pairs.items()}

    def _expanded(self, key: str, text: str, kept: Collection[str] = (), line: int = 0) -> str:
        if re.search("[\0\ud800-\udfff]", text):
            raise self._invalid(key, f'"{key}" has a null character, or half of a surrogate pair', line)
        if headers.lacks_braces(text) and not (key in ("command", "args") and self._runs_shell()):
            self._warn(key, f'in "{key}", $NAME is not expanded; for a variable, write ${{NAME}}', line)
        try:
            return self._variables.expand(text, kept)
        except variables.Unknown as error:
            raise self._invalid(key, f'in "{key}", {error}', line) from None

    def _runs_shell(self) -> bool:
        line = " ".join([self._text("command"), *self._texts("args")])
        return bool(re.search(r"\b(?:ba|da|z|fi)?sh (?:-\S+ )*-[a-z]*c ", line))

    # ---- Messages.

    def _check_once(self, members: jsonc.Object) -> None:
        for name, line in members.repeated:
            raise self._invalid(name, f"{shown(name)} is already in line {members.lines[name]}", line)

    def _warn_of_unknown(self) -> None:
        unknown = [key for key in self._members if key not in KNOWN + FOR_CLIENTS and not key.startswith(tuple("_$/"))]
        for key in unknown[:10]:
            meant = [f'; did you mean "{known}"?' for known in difflib.get_close_matches(key[:32].lower(), KNOWN, 1)]
            advice = ['; the bridge cannot log in, so give it a token in "headers"'] if key in LOGINS else meant
            self._warn(key, "".join([f"{shown(key)} is ignored", *advice]))

    def _at(self, key: str, text: str, line: int = 0) -> str:
        return f"{self._path}:{line or self._members.lines.get(key, self._members.line)}: {text}"

    def _warn(self, key: str, text: str, line: int = 0) -> None:
        if (warning := self._at(key, text, line)) not in self._entry.warnings:
            self._entry.warnings.append(warning)

    def _invalid(self, key: str, text: str, line: int = 0) -> jsonc.Invalid:
        return jsonc.Invalid(self._at(key, text, line))
