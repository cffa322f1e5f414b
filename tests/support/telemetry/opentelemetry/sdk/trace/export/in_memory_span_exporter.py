"""Keeps the spans that have ended."""


class InMemorySpanExporter(list):
    export = list.extend

    def get_finished_spans(self):
        return tuple(self)
