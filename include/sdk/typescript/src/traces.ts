// Trace context in the form of W3C, and the spans of calls and handlers, which the program's own OpenTelemetry makes.
import {HandlerError, SluiceError, withoutPasses} from './error.js';

interface Context {
  getValue(key: symbol): unknown;
  setValue(key: symbol, value: unknown): Context;
  deleteValue(key: symbol): Context;
}

interface SpanIds {
  traceId: string;
  spanId: string;
  traceFlags: number;
  traceState?: {serialize(): string};
  isRemote?: boolean;
}

interface Span {
  spanContext(): SpanIds;
  setAttribute(name: string, value: string | number): unknown;
  setStatus(status: {code: number}): unknown;
  end(): void;
}

interface Tracer {
  startSpan(name: string, options: object, context: Context): Span;
}

/** What the package uses of the module `@opentelemetry/api`. */
export interface Telemetry {
  ROOT_CONTEXT: Context;
  createTraceState?(text: string): {serialize(): string};
  context: {active(): Context; with(context: Context, action: () => unknown): unknown};
  trace: {
    getTracer(name: string): Tracer;
    getSpanContext(context: Context): SpanIds | undefined;
    setSpanContext(context: Context, ids: SpanIds): Context;
    setSpan(context: Context, span: object): Context;
  };
}

const FORM = /^(?!ff)([\da-f]{2})-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(-|$)/;
const STATE_ENTRY = /^[a-z\d][a-z\d_*/@-]*=[ -<>-~]+$/;
const MAX_STATE_BYTES = 110; // This much fits into a message header.
const DEADLINE_SLACK_MS = 20; // A caller that times out can cancel this much before the handler's own deadline.
const MOST_TEXT = 256; // characters of a destination in a span
const SpanKind = {server: 1, client: 2, producer: 3, consumer: 4} as const;
const STATUS_ERROR = 2;

/** @internal */
export interface TraceContext {
  traceparent: string;
  tracestate?: string;
}

/** Skips invalid and oversized entries, and then drops entries from the end until the rest fits. */
function boundedState(text: string): string | undefined {
  let kept: string | undefined;
  for (const entry of text.split(',').map((padded) => padded.trim())) {
    if (entry.length > MAX_STATE_BYTES || !STATE_ENTRY.test(entry)) continue;
    const longer = kept ? `${kept},${entry}` : entry;
    if (longer.length > MAX_STATE_BYTES) break;
    kept = longer;
  }
  return kept;
}

/** @internal Returns a valid context in version 00. Only later versions may have more fields. */
export function parseContext(traceparent: unknown, tracestate: unknown): TraceContext | undefined {
  const found = typeof traceparent === 'string' ? FORM.exec(traceparent) : null;
  if (!found || (found[1] === '00' && found[2])) return undefined;
  return {traceparent: `00${found[0].slice(2, 55)}`,
    tracestate: typeof tracestate === 'string' ? boundedState(tracestate) : undefined};
}

/** @internal This is a copy of the rule in include/sluice/agent/call_report.hpp. */
export function isCallerFault(reason: string, code: number): boolean {
  return reason === 'refused' ? code >= 400 && code < 500 : ['denied', 'too large', 'cancelled'].includes(reason);
}

const traceOf = (ids?: SpanIds): TraceContext | undefined => ids && parseContext(
  `00-${ids.traceId}-${ids.spanId}-${(ids.traceFlags & 0xff).toString(16).padStart(2, '0')}`,
  ids.traceState?.serialize());

/** @internal A call, or a handler's work. */
export class Step {
  /** What the call, or the handler's calls, carry. */
  readonly context: TraceContext | undefined;

  constructor(readonly span: Span, parent: TraceContext | undefined) {
    this.context = traceOf(span.spanContext()) ?? parent;
  }

  endCall(failure?: {error: unknown}, member?: string): void {
    if (member) this.span.setAttribute('sluice.member', member);
    if (failure?.error instanceof SluiceError) this.span.setAttribute('sluice.delivered', failure.error.delivered);
    this.end(failure);
  }

  /** `ofCall` is a failure that has ended the call before the handler returned or threw. */
  endHandler(ofCall: {error: unknown} | undefined, timeLeftMs: number | undefined, thrown?: {error: unknown}): void {
    // An error that escapes from a handler's own call is a crash, and its code does not reach the caller.
    const code = !ofCall && thrown?.error instanceof HandlerError ? thrown.error.code : 0;
    const reason = ofCall?.error instanceof SluiceError ? ofCall.error.reason : 'refused';
    const isLate = reason === 'cancelled' && (timeLeftMs ?? Infinity) < DEADLINE_SLACK_MS;
    if (!isCallerFault(isLate ? 'timeout' : reason, code)) return this.end(ofCall ?? thrown);
    if (code) this.span.setAttribute('sluice.code', code);
    this.span.setAttribute('error.type', reason.replace(' ', '_'));
    this.span.end();
  }

  /** Without the error's text, which may tell what sealing hides. */
  end(failure?: {error: unknown}): void {
    if (failure) {
      const {error} = failure;
      const isOwn = error instanceof SluiceError || error instanceof HandlerError;
      if (isOwn && error.code) this.span.setAttribute('sluice.code', error.code);
      this.span.setAttribute('error.type', error instanceof SluiceError ? error.reason.replace(' ', '_') :
        isOwn ? 'refused' : error instanceof Error ? error.name : '_OTHER');
      this.span.setStatus({code: STATUS_ERROR});
    }
    this.span.end();
  }
}

/** @internal Only an agent with the option `telemetry` has one. */
export class Spans {
  readonly #tracer: Tracer;

  constructor(readonly api: Telemetry) {
    if (typeof api.trace?.getTracer !== 'function' || !api.context || !api.ROOT_CONTEXT) {
      throw new SluiceError("'telemetry' must be the module from: import * as telemetry from '@opentelemetry/api'");
    }
    this.#tracer = api.trace.getTracer('sluice');
  }

  /** The parent is the one that is `given`, or else the active span, or else that of the handler. */
  sending(to: string, isRequest: boolean, given?: TraceContext, ofHandler?: TraceContext): Step {
    const active = this.api.context.active();
    const current = given ? undefined : traceOf(this.api.trace.getSpanContext(active));
    const parent = given ?? current ?? ofHandler;
    const isCapability = /^[@*]/.test(to);
    const name = withoutPasses(to.slice(Number(isCapability))).slice(0, MOST_TEXT);
    return new Step(this.#start('send', isRequest ? SpanKind.client : SpanKind.producer, isCapability ? name : '',
      {'messaging.destination.name': name}, current || !parent ? active : this.#contextOf(parent)), parent);
  }

  processing(capability: string | undefined, sender: string, isRequest: boolean, parent?: TraceContext): Step {
    const attributes = {'sluice.sender': sender, ...capability && {'messaging.destination.name': capability}};
    const kind = isRequest ? SpanKind.server : SpanKind.consumer;
    return new Step(this.#start('process', kind, capability, attributes, this.#contextOf(parent)), parent);
  }

  within<T>({span}: Step, action: () => T): T {
    return this.api.context.with(this.api.trace.setSpan(this.api.ROOT_CONTEXT, span), action) as T;
  }

  #start(operation: string, kind: number, capability: string | undefined, more: object, context: Context): Span {
    const attributes = {'messaging.system': 'sluice', 'messaging.operation.name': operation,
      'messaging.operation.type': operation, ...more};
    return this.#tracer.startSpan(capability ? `${operation} ${capability}` : operation, {kind, attributes}, context);
  }

  /** Has nothing of the active context, which in a handler is that of whoever has connected. */
  #contextOf(parent?: TraceContext): Context {
    if (!parent) return this.api.ROOT_CONTEXT;
    const [, traceId = '', spanId = '', flags = ''] = parent.traceparent.split('-');
    const traceState = parent.tracestate ? this.api.createTraceState?.(parent.tracestate) : undefined;
    return this.api.trace.setSpanContext(this.api.ROOT_CONTEXT,
      {traceId, spanId, traceFlags: parseInt(flags, 16), traceState, isRemote: true});
  }
}
