"""The API: ids, the current span and the global provider."""

import dataclasses
import enum
import types

from . import context as contexts

SpanKind = enum.Enum("SpanKind", "INTERNAL SERVER CLIENT PRODUCER CONSUMER")
StatusCode = enum.Enum("StatusCode", "UNSET OK ERROR")
TraceFlags = int
ProxyTracerProvider = NoOpTracerProvider = types.NoneType
_TRACER_PROVIDER = None


@dataclasses.dataclass
class Status:
    status_code: StatusCode = StatusCode.UNSET
    description: str | None = None
    is_ok = property(lambda self: self.status_code != StatusCode.ERROR)


class TraceState(str):
    @classmethod
    def from_header(cls, headers):
        return cls(",".join(headers))

    def to_header(self):
        return str(self)


@dataclasses.dataclass
class SpanContext:
    trace_id: int
    span_id: int
    is_remote: bool
    trace_flags: int = 0
    trace_state: TraceState = TraceState()
    is_valid = property(lambda self: self.trace_id != 0 and self.span_id != 0)


class NonRecordingSpan:
    def __init__(self, ids):
        self.context = ids

    def get_span_context(self):
        return self.context

    def end(self, *_):
        pass

    set_attribute = set_status = update_name = end


INVALID_SPAN = NonRecordingSpan(SpanContext(0, 0, False))


def set_span_in_context(span, context=None):
    return (contexts.get_current() if context is None else context) | {"span": span}


def get_current_span(context=None):
    return (contexts.get_current() if context is None else context).get("span", INVALID_SPAN)


def set_tracer_provider(provider):
    global _TRACER_PROVIDER
    _TRACER_PROVIDER = provider


def get_tracer_provider():
    return _TRACER_PROVIDER


def get_tracer(name):
    return _TRACER_PROVIDER.get_tracer(name)


def use_span(span):
    """Only its name is used."""
    raise NotImplementedError(span)
