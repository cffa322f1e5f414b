"""The spans of calls and handlers. These are made by the program's own OpenTelemetry. The package never imports that:
a program that has not done so has no spans, and pays nothing."""

from __future__ import annotations

import asyncio
import sys
from typing import Any

from ._message import Error, HandlerError, Message, without_secrets
from ._options import Handling, handling
from ._trace_context import TraceContext, bounded_state, parse_context

RECORDS = "@records"  # The spans of published records have this destination.
_MOST_TEXT = 256  # characters of a destination in a span
_API = "opentelemetry.trace"
_DEADLINE_SLACK_S = 0.02  # A caller that times out can cancel this much before the handler's own deadline.


def valid_traceparent(text: Any) -> str | None:
    """The MCP bridge of release 0.4.0 imports this function."""
    return context.traceparent if (context := parse_context(text)) else None


def is_caller_fault(reason: str, code: int = 0) -> bool:
    """This is a copy of the rule in include/sluice/agent/call_report.hpp."""
    return reason == "refused" and code // 100 == 4 or reason in ("denied", "too large", "cancelled")


def _trace_of(span: Any) -> TraceContext | None:
    ids = span.get_span_context()
    if not ids.is_valid:
        return None
    return TraceContext(f"00-{ids.trace_id:032x}-{ids.span_id:016x}-{ids.trace_flags & 0xff:02x}",
                        bounded_state(ids.trace_state.to_header()) if getattr(ids, "trace_state", None) else None)


def _context_of(api: Any, parent: TraceContext | None) -> Any:
    """Has nothing of the current context, which in a handler is that of whoever opened the agent."""
    empty = sys.modules["opentelemetry.context"].Context()
    if parent is None:
        return empty
    _, trace_id, span_id, flags = parent.traceparent.split("-")
    state = [api.TraceState.from_header([parent.tracestate])] if parent.tracestate else []
    ids = api.SpanContext(int(trace_id, 16), int(span_id, 16), True, api.TraceFlags(int(flags, 16)), *state)
    return api.set_span_in_context(api.NonRecordingSpan(ids), empty)


class Step:
    """A call, or a handler's work, for `with`. `context` is what the call carries. This one has no span."""

    __slots__ = ("context",)

    def __init__(self, context: TraceContext | None) -> None:
        self.context = context

    def __enter__(self) -> Step:
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        pass

    def answered(self, reply: Any) -> Any:
        """Returns the reply, or part."""
        return reply

    def abandoned(self) -> None:
        """Nobody has waited for the handler's reply."""

    def name_after(self, capability: str) -> None:
        """The handler runs the function of this other capability."""

    def note_error(self, error: BaseException | None) -> None:
        """Records an error without ending the span."""


UNTRACED = Step(None)


class _Sending(Step):
    __slots__ = ("_api", "_span", "_wants_member")

    def __init__(self, api: Any, span: Any, context: TraceContext | None, wants_member: bool = False) -> None:
        super().__init__(context)
        self._api, self._span, self._wants_member = api, span, wants_member

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if isinstance(error, Error):
            self._span.set_attribute("sluice.delivered", error.delivered)
        self._end(error)

    def answered(self, reply: Any) -> Any:
        if self._wants_member:
            self._wants_member = False
            self._span.set_attribute("sluice.member", reply.sender)
        return reply

    def _end(self, error: BaseException | None) -> None:
        self.note_error(error)
        self._span.end()

    def note_error(self, error: BaseException | None) -> None:
        if isinstance(error, (asyncio.CancelledError, KeyboardInterrupt)):
            self._fail("cancelled")
        elif isinstance(error, (Error, HandlerError)):
            if error.code:
                self._span.set_attribute("sluice.code", error.code)
            # An Error that escapes from a handler's own call is a crash, and its code does not reach the caller.
            self._fail(getattr(error, "reason", "refused"), error.code if isinstance(error, HandlerError) else 0)
        elif isinstance(error, Exception):  # a stream that the program has left is no failure
            self._fail(type(error).__name__)

    def _fail(self, kind: str, code: int = 0) -> None:
        """Without the error's text, which may tell what sealing hides."""
        self._span.set_attribute("error.type", kind.replace(" ", "_"))
        self._span.set_status(self._api.Status(self._api.StatusCode.ERROR))


class _Processing(_Sending):
    """Without a span, it only makes the sender's the current one, for tracers that are not global."""

    __slots__ = ("_context", "_message", "_token")

    def __init__(self, api: Any, span: Any, context: Any, message: Message) -> None:
        super().__init__(api, span or api.INVALID_SPAN, None)
        self._context = api.set_span_in_context(span, context) if span else context
        self._message = message

    def __enter__(self) -> Step:
        self._token = sys.modules["opentelemetry.context"].attach(self._context)
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if not isinstance(error, GeneratorExit):  # the garbage collector has another context
            sys.modules["opentelemetry.context"].detach(self._token)
        self._end(error)

    def abandoned(self) -> None:
        self._fail("cancelled")

    def name_after(self, capability: str) -> None:
        self._span.update_name(f"process {capability}")
        self._span.set_attribute("messaging.destination.name", capability)

    def _fail(self, kind: str, code: int = 0) -> None:
        reason = "refused"  # This is how the call ends for the caller.
        if kind == "cancelled" and self._message.cancelled:
            left = self._message.time_left
            reason = "timeout" if left is not None and left < _DEADLINE_SLACK_S else "cancelled"
        if is_caller_fault(reason, code):
            self._span.set_attribute("error.type", kind)
        else:
            super()._fail(kind)


class Telemetry:
    """That of one agent. `given`: True for the global TracerProvider, another one, or False for no spans."""

    def __init__(self, given: Any = True) -> None:
        if not isinstance(given, bool) and not hasattr(given, "get_tracer"):
            raise TypeError("'telemetry' must be True, False, or an OpenTelemetry TracerProvider")
        self._is_global = given is True
        self._tracer: Any = None if isinstance(given, bool) else given.get_tracer("sluice")

    def _has_tracer(self, api: Any) -> bool:
        """The program may set its provider after it has opened the agent. Many programs import the API and never do,
        and its variable says that much faster than its function."""
        if self._tracer is None and self._is_global and getattr(api, "_TRACER_PROVIDER", True) is not None:
            provider = api.get_tracer_provider()
            if not isinstance(provider, (api.ProxyTracerProvider, api.NoOpTracerProvider)):
                self._tracer = provider.get_tracer("sluice")
        return self._tracer is not None

    def _start(self, api: Any, operation: str, kind: str, capability: str | None, context: Any,
               attributes: dict[str, str]) -> Any:
        attributes.update({"messaging.system": "sluice", "messaging.operation.name": operation,
                           "messaging.operation.type": operation})
        name = operation if capability is None else f"{operation} {capability}"
        return self._tracer.start_span(name, context, api.SpanKind[kind], attributes)

    def sending(self, to: str, traceparent: Any, tracestate: Any, is_request: bool) -> Step:
        """The parent is the one that is given, or else the current span, or else that of the handler's message."""
        given = None if traceparent is None else parse_context(traceparent, tracestate)
        work = handling.get()
        parent = given or (work.context if work else None)
        if _API in sys.modules and (api := _imported_api()) and isinstance(to, str):
            span = api.INVALID_SPAN if given else api.get_current_span()
            current = None if span is api.INVALID_SPAN else _trace_of(span)
            parent = current or parent
            if self._has_tracer(api):
                return self._send(api, to, is_request, parent, None if current else _context_of(api, parent))
        return Step(parent) if parent else UNTRACED

    def _send(self, api: Any, to: str, is_request: bool, parent: TraceContext | None, context: Any) -> Step:
        is_capability = to.startswith(("@", "*"))
        name = without_secrets(to[is_capability:])[:_MOST_TEXT]
        span = self._start(api, "send", "CLIENT" if is_request else "PRODUCER", name if is_capability else None,
                           context, {"messaging.destination.name": name})
        return _Sending(api, span, _trace_of(span) or parent, not to.startswith("*"))

    def processing(self, message: Message, work: Handling) -> Step:
        if _API not in sys.modules or not (api := _imported_api()):
            return UNTRACED
        if not self._has_tracer(api):
            is_plain = work.context is None and api.get_current_span() is api.INVALID_SPAN
            return UNTRACED if is_plain else _Processing(api, None, _context_of(api, work.context), message)
        context, capability = _context_of(api, work.context), message.capability
        attributes = {"sluice.sender": message.sender}
        if capability is not None:
            attributes["messaging.destination.name"] = capability
        span = self._start(api, "process", "SERVER" if message.wants_reply else "CONSUMER", capability, context,
                           attributes)
        return _Processing(api, span, context, message)


def _imported_api() -> Any:
    """Returns None while another thread is importing it; use_span() is defined last."""
    api = sys.modules.get(_API)
    return api if hasattr(api, "use_span") else None
