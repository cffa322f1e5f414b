"""The headers that a user gives a bridge for its server. They hold passwords, so no message quotes a value."""

import argparse
import base64
import json
import logging
import os
import re

TOKEN = r"[-!#$%&'*+.^_`|~0-9A-Za-z]+"  # RFC 9110, 5.6.2

log = logging.getLogger(__name__)


def parsed(line: str) -> tuple[str, str] | None:
    name, colon, value = (part.strip() for part in line.partition(":"))
    return (name, value) if colon and re.fullmatch(TOKEN, name) and value.isprintable() else None


def header_value(value: object) -> str:
    """Returns any value as a header can have it, in the form of MCP."""
    text = value if isinstance(value, str) else json.dumps(value)
    if re.fullmatch(r"[!-~]([ -~]*[!-~])?", text) and not (text.startswith("=?base64?") and text.endswith("?=")):
        return text
    return f"=?base64?{base64.b64encode(text.encode(errors='replace')).decode()}?="


def lacks_braces(text: str) -> bool:
    """Whether it seems to have a variable as a shell takes it. Within a word, $ may be a letter of a password."""
    names = re.findall(r"(?<![^\s=:/@])\$([A-Za-z_]\w*)(?![^\s:/@&])", text)
    return any(name.isupper() or name in os.environ for name in names)


def option(text: str) -> tuple[str, str]:
    """The type of --header."""
    def value_of(variable: re.Match[str]) -> str:
        if variable[1] not in os.environ:
            log.warning("--header: the variable %s is not set, so its name is sent", variable[1])
            return variable[0]
        return os.environ[variable[1]].strip()

    if not (header := parsed(re.sub(r"\$\{([A-Za-z_]\w*)\}", value_of, text))):
        raise argparse.ArgumentTypeError("the header must be NAME: VALUE on one line")
    if lacks_braces(text):
        log.warning("--header: $NAME is sent as it is; for a variable, write ${NAME}")
    return header
