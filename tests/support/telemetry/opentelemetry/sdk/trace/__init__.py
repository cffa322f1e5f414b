"""Spans that are recorded if their parent is sampled, or if they have none."""

import contextlib
import random

from opentelemetry import context as contexts, trace


class Span(trace.NonRecordingSpan):
    def __init__(self, processors, name, ids, parent, kind, attributes):
        super().__init__(ids)
        self._processors, self.name, self.parent, self.kind = processors, name, parent, kind
        self.attributes, self.status = dict(attributes or {}), trace.Status()

    def set_attribute(self, key, value):
        self.attributes[key] = value

    def update_name(self, name):
        self.name = name

    def set_status(self, status):
        self.status = status

    def end(self):
        for processor in self._processors:
            processor.on_end(self)


class TracerProvider:
    """It is its own tracer."""

    def __init__(self):
        self._processors = []

    def add_span_processor(self, processor):
        self._processors.append(processor)

    def get_tracer(self, _name):
        return self

    def start_span(self, name, context=None, kind=trace.SpanKind.INTERNAL, attributes=None):
        above = trace.get_current_span(context).get_span_context()
        parent = above if above.is_valid else None
        ids = trace.SpanContext(above.trace_id or random.getrandbits(128), random.getrandbits(64), False,
                                above.trace_flags if parent else 1, above.trace_state)
        if not ids.trace_flags & 1:
            return trace.NonRecordingSpan(ids)
        return Span(self._processors, name, ids, parent, kind, attributes)

    @contextlib.contextmanager
    def start_as_current_span(self, name):
        span = self.start_span(name)
        token = contexts.attach(trace.set_span_in_context(span))
        try:
            yield span
        finally:
            contexts.detach(token)
            span.end()
