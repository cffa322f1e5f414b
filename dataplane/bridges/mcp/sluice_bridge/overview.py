"""sluice-bridge --list: joins a survey into one record for each server, and writes these for people."""

import textwrap
from typing import Any

from .description import is_server_name
from .messages import Json
from .survey import Survey, items_in

# A server without a serving replica has the first of these states that one of its bridges reports.
STATES = ("starting", "silent", "down", "invalid", "stopping", "stopped", "disabled")
INDENT = 14


def _text(value: Any) -> str:
    return value[:1000] if isinstance(value, str) else ""


def _number(value: Any) -> int:
    return value if type(value) is int else 0


def _bridge_of(report: Json, row: Json) -> Json:
    host = _text(report.get("host"))
    error = {"text": _text(row.get("error")), "host": host, "seconds_ago": _number(row.get("error_age_s"))}
    return {"host": host, "agent": _text(report.get("agent")), "state": _text(row.get("state")),
            "starts": _number(row.get("starts")), "version": _text(row.get("version")),
            "last_error": error if error["text"] else None}


def _server_of(name: str, rows: list[tuple[Json, Json]], survey: Survey) -> Json:
    """`rows`: what bridges say of it, each with its report. One with a single server and no trouble says nothing."""
    def said_by_gateway(notes: list[Json]) -> list[Json]:
        return [{"tool": _text(note.get("tool")) or None, "why": _text(note.get("why"))}
                for note in notes if note.get("server") == name]

    def said_by_bridges(key: str, why: str) -> list[Json]:
        return [{"tool": tool, "why": why}
                for tool in sorted({_text(tool) for _, row in rows for tool in items_in(row.get(key), str)})]

    bridges = sorted((_bridge_of(*pair) for pair in rows), key=lambda bridge: bridge["agent"])
    states = [bridge["state"] for bridge in bridges]
    serving = max(survey.members.get(name, 0) - states.count("silent"), states.count("serving"))  # those are members
    idle = sum(state not in ("serving", "disabled") for state in states)
    left_out = said_by_gateway(survey.left_out)
    if not serving:
        state = next((state for state in STATES if state in states), "down")
    else:
        state = "degraded" if idle or any(note["tool"] is None for note in left_out) else "serving"
    left_out += said_by_bridges("hidden_tools", "its bridge is configured to hide it")
    left_out += said_by_bridges("missing_tools", "its bridge's tool filter names it, but the server has no such tool")
    if state == "serving" and name in survey.empty and not left_out:
        state = "empty"
    errors = [bridge["last_error"] for bridge in bridges if bridge["last_error"]]
    return {"name": name, "state": state, "replicas": serving + idle, "serving": serving,
            "tools": [tool for tool in survey.tools if tool.startswith(name + "__")],
            "left_out": left_out, "mended": said_by_gateway(survey.mended),
            "last_error": min(errors, key=lambda error: error["seconds_ago"], default=None), "bridges": bridges}


def overview_of(survey: Survey) -> Json:
    rows: dict[str, list[tuple[Json, Json]]] = {name: [] for name in survey.members}
    warnings = list(survey.warnings)
    for report in survey.reports:
        for row in items_in(report.get("servers"), dict):
            if is_server_name(row.get("name")):
                rows.setdefault(row["name"], []).append((report, row))
        if problem := _text(report.get("problem")):
            warnings.append(f"the bridge on {_text(report.get('host'))} keeps its earlier list: {problem}")
    return {"servers": [_server_of(name, rows[name], survey) for name in sorted(rows)], "warnings": warnings}


def _counted(number: int, what: str) -> str:
    return f"{number} {what}{'' if number == 1 else 's'}"


def _ago(seconds: int) -> str:
    size, unit = next((size, unit) for size, unit in ((86400, "d"), (3600, "h"), (60, "min"), (1, "s"))
                      if seconds >= 2 * size or size == 1)
    return f"{seconds // size} {unit} ago"


def _plain(text: str) -> str:
    """Texts of servers neither command the terminal nor begin a line."""
    return "".join(c if c.isprintable() else "?" for c in text)


def _field(label: str, text: str, width: int) -> list[str]:
    return textwrap.wrap(_plain(text), max(width, 60), initial_indent=f"  {label}".ljust(INDENT),
                         subsequent_indent=" " * INDENT, break_long_words=False, break_on_hyphens=False)


def _lines_of(server: Json, width: int) -> list[str]:
    if server["state"] == "disabled":
        return [f"{server['name']}: disabled"]
    lines = [f"{server['name']}: {server['state']}, {server['serving']} of {_counted(server['replicas'], 'replica')}, "
             f"{_counted(len(server['tools']), 'tool')}"]
    tools_text = ", ".join(tool.partition("__")[2] for tool in server["tools"])
    lines += _field("tools", "none, and no resources or prompts" if server["state"] == "empty" else tools_text, width)
    for label, key in (("left out", "left_out"), ("mended", "mended")):
        by_reason: dict[str, list[str]] = {}
        for note in server[key]:
            by_reason.setdefault(note["why"], []).append(note["tool"] or "all tools")
        for why, tools in by_reason.items():
            lines += _field(label, f"{', '.join(tools)}: {why}", width)
    lines += _field("bridges", ", ".join(f"{one['host']} ({one['state']})" for one in server["bridges"]), width)
    if error := server["last_error"]:
        lines += _field("last error", f"{_ago(error['seconds_ago'])} on {error['host']}: {error['text']}", width)
    return lines


def text_of(overview: Json, width: int) -> str:
    lines = [line for server in overview["servers"] for line in _lines_of(server, width)]
    lines = lines or ["no bridge offers a server that this pass may call"]
    lines += ["warning: " + _plain(text) for text in overview["warnings"]]
    return "\n".join(lines)
