"""An App with the tools that MCP's conformance scenarios call. app.mjs has the same ones."""

import json
import time
from pathlib import Path

import sluice

app = sluice.App()
IMAGE = {"type": "image", "data": "/w==", "mimeType": "image/png"}
RESOURCE = {"type": "resource", "resource": {"uri": "test://embedded", "mimeType": "text/plain", "text": "embedded"}}
SCHEMA = json.loads(Path(__file__).with_name("app.schema.json").read_text())


@app.serve("py/json_schema_2020_12_tool", tool=True, input_schema=SCHEMA)
def contact(details: dict):
    """Has its own schema"""
    return details


def fail():
    raise sluice.HandlerError(400, "This tool fails on purpose")


def report():
    for progress in 0, 50, 100:
        sluice.report_progress(progress, 100)
        time.sleep(0.05)
    return "done"


for name, function in {
    "simple_text": lambda: "This is a simple text response for testing.",
    "image_content": lambda: sluice.Media(b"bytes", "image/png"),
    "audio_content": lambda: sluice.Media(b"bytes", "audio/wav"),
    "embedded_resource": lambda: sluice.ToolResult(content=[RESOURCE]),
    "multiple_content_types": lambda: sluice.ToolResult(content=[{"type": "text", "text": "Several"}, IMAGE, RESOURCE]),
    "error_handling": fail,
    "tool_with_progress": report,
}.items():
    function.__doc__ = name
    app.serve(f"py/test_{name}", tool=True)(function)
