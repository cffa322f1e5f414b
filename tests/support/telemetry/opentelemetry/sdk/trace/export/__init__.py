"""Writes each span when it ends."""

import json
import sys


def json_of(span):
    ids = {"trace_id": f"0x{span.context.trace_id:032x}", "span_id": f"0x{span.context.span_id:016x}"}
    parent = span.parent and f"0x{span.parent.span_id:016x}"
    return json.dumps({"name": span.name, "context": ids, "parent_id": parent}) + "\n"


class ConsoleSpanExporter:
    def __init__(self, out=sys.stdout, formatter=json_of):
        self._out, self._formatter = out, formatter

    def export(self, spans):
        print("".join(map(self._formatter, spans)), end="", file=self._out, flush=True)


class SimpleSpanProcessor:
    def __init__(self, exporter):
        self._exporter = exporter

    def on_end(self, span):
        self._exporter.export([span])
