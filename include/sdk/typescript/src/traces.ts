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
  context: {active(): Context; with(context: Context, action: () => unknown): unknown};
  trace: {
    getTracer(name: string): Tracer;
    getSpanContext(context: Context): SpanIds | undefined;
    setSpanContext(context: Context, ids: SpanIds): Context;
    setSpan(context: Context, span: object): Context;
  };
}

const FORM = /^(?!ff)([\da-f]{2})-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(-|$)/;
const MOST_TEXT = 256; // characters of a destination in a span
const SpanKind = {server: 1, client: 2, producer: 3, consumer: 4} as const;
const STATUS_ERROR = 2;

/** @internal Returns it in version 00. Only later versions may have more fields. */
export function validTraceparent(text: unknown): string | undefined {
  const found = typeof text === 'string' ? FORM.exec(text) : null;
  return !found || (found[1] === '00' && found[2]) ? undefined : `00${found[0].slice(2, 55)}`;
}

const textOf = (ids?: SpanIds) => ids &&
  validTraceparent(`00-${ids.traceId}-${ids.spanId}-${(ids.traceFlags & 0xff).toString(16).padStart(2, '0')}`);

/** @internal A call, or a handler's work. */
export class Step {
  /** What the call, or the handler's calls, carry. */
  readonly traceparent: string | undefined;

  constructor(readonly span: Span, parent: string | undefined) {
    this.traceparent = textOf(span.spanContext()) ?? parent;
  }

  endCall(failure?: {error: unknown}, member?: string): void {
    if (member) this.span.setAttribute('sluice.member', member);
    if (failure?.error instanceof SluiceError) this.span.setAttribute('sluice.delivered', failure.error.delivered);
    this.end(failure);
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
  sending(to: string, isRequest: boolean, given?: string, ofHandler?: string): Step {
    const active = this.api.context.active();
    const current = given ? undefined : textOf(this.api.trace.getSpanContext(active));
    const parent = given ?? current ?? ofHandler;
    const isCapability = /^[@*]/.test(to);
    const name = withoutPasses(to.slice(Number(isCapability))).slice(0, MOST_TEXT);
    return new Step(this.#start('send', isRequest ? SpanKind.client : SpanKind.producer, isCapability ? name : '',
      {'messaging.destination.name': name}, current || !parent ? active : this.#contextOf(parent)), parent);
  }

  processing(capability: string | undefined, sender: string, isRequest: boolean, parent?: string): Step {
    const attributes = {'sluice.sender': sender, ...capability && {'messaging.destination.name': capability}};
    const kind = isRequest ? SpanKind.server : SpanKind.consumer;
    return new Step(this.#start('process', kind, capability, attributes, this.#contextOf(parent)), parent);
  }

  within<T>({span}: Step, action: () => T): T {
    return this.api.context.with(this.api.trace.setSpan(this.api.ROOT_CONTEXT, span), action) as T;
  }

  #start(operation: string, kind: number, capability: string | undefined, more: object, context: Context): Span {
    const attributes = {'messaging.system': 'sluice', 'messaging.operation.name': operation, ...more};
    return this.#tracer.startSpan(capability ? `${operation} ${capability}` : operation, {kind, attributes}, context);
  }

  /** Has nothing of the active context, which in a handler is that of whoever has connected. */
  #contextOf(traceparent?: string): Context {
    if (!traceparent) return this.api.ROOT_CONTEXT;
    const [, traceId = '', spanId = '', flags = ''] = traceparent.split('-');
    return this.api.trace.setSpanContext(this.api.ROOT_CONTEXT,
      {traceId, spanId, traceFlags: parseInt(flags, 16), isRemote: true});
  }
}
