// The asking half of an agent: its calls, with their options, their parents, and their wait for a connection.
import {Call, Input, NORMAL_PRIORITY} from './call.js';
import type {Connection} from './connection.js';
import {SluiceError} from './error.js';
import {EMPTY, Kind, MOST_PAYLOAD} from './frames.js';
import type {Gateways} from './gateways.js';
import type {Lane, Passage} from './lane.js';
import {metadataFields, type MetadataFields, type MetadataOptions} from './metadata.js';
import {bytesOf, partsOf, type Payload} from './payload.js';
import type {Reporter} from './reporter.js';
import {parseContext, type Spans, type Step, type TraceContext} from './traces.js';

interface MessageOptions {
  /** With policy hash or range, calls of one conversation get one member. */
  conversation?: string | number;
  /** 0 to 65534; the receiver gets it with the message. */
  type?: number;
  /** 0 to 7, the most urgent. Default: in a handler that of its message, otherwise 3. */
  priority?: number;
  /** The message whose handler makes this call. Name it in a browser, and in a callback of a shared queue. */
  parent?: Input;
  /** In a handler: the call inherits no deadline, priority, metadata or user, and does not end with the request. */
  detached?: boolean;
  /** As in W3C's header; an invalid one is left out. Default: that of the active span, or of the handler's message. */
  traceparent?: string;
  /** As in W3C's header. It is ignored without `traceparent`. */
  tracestate?: string;
  /** The routers record the path of the first datagram, for `sluice trace --recent`. */
  trace?: boolean;
}

export interface PostOptions extends MessageOptions {
  /** After this time, rounded up to a power of two, the message is dropped. */
  lifetimeMs?: number;
}

export interface CallOptions extends MessageOptions, MetadataOptions {
  /** For the whole call. Without it, a request lasts as long as the other agent works on it. */
  timeoutMs?: number;
  /** The request is idempotent: it may be handled twice. */
  repeatable?: boolean;
  /** Saves a round trip between the gateway and a capability, but fails if the chosen replica has just died. */
  eager?: boolean;
  /** For an agent or a first member that is not there. Default: 2000. */
  waitMs?: number;
  /** For which either side may be silent, up to an hour. Default: 5000. */
  silenceMs?: number;
  /** Cancels the call, also at the other agent. */
  signal?: AbortSignal;
}

/** @internal What a call says besides its options. Those without `to` are about selectors. */
export interface Purpose {
  to?: string;
  mode: string;
  record_bytes?: number;
  final?: true | undefined;
  batch?: number;
  /** In a call to sluice-jobs, this is the destination that a submission's span names, or '' for no span. */
  tracedAs?: string;
  /** Replaces what the options and the running handler would give the call. */
  carried?: MetadataFields;
}

const GRACE_MS = 1000; // the gateway times a call, and knows more about it; after this much more, it is silent itself
/** @internal */
export const LONGEST_TIMER_MS = 2 ** 31 - 1;
/** @internal */
export const closed = () => new SluiceError('the agent was closed', 'closed', 'unknown');
/** @internal */
export const later = (ms: number, action: () => void) => setTimeout(action, Math.min(ms, LONGEST_TIMER_MS));
const wholeMs = (ms?: number) => ms === undefined ? undefined : Math.min(Math.max(1, Math.round(ms)), 0xffffffff);
const tooOld = (what: string, release = '0.4.0') =>
  new SluiceError(`${what} needs a gateway of release ${release} or later`);
const noGateway = () => new SluiceError('no gateway answers', 'unreachable', 'no', true);
const isUpTo = (most: number, value: number) => Number.isInteger(value) && value >= 0 && value <= most;

/** @internal */
export function check(to: string, options: CallOptions & PostOptions): void {
  const {timeoutMs = 0, conversation = '', type = 0, priority = 0, waitMs = 0, silenceMs = 0, lifetimeMs = 0} = options;
  const key = typeof conversation === 'number' && isUpTo(Number.MAX_SAFE_INTEGER, conversation) ? '' : conversation;
  if (typeof to !== 'string' || typeof key !== 'string' || to.length + key.length > 8192) {
    throw new SluiceError('a destination must be a string, and `conversation` a string or a non-negative integer; ' +
      'together they can have at most 8192 characters');
  }
  if (!isUpTo(65534, type)) throw new SluiceError('the type must be a number from 0 to 65534');
  if (!isUpTo(7, priority)) throw new SluiceError('the priority must be a number from 0 to 7');
  if (Number.isNaN(Number(timeoutMs)) || typeof timeoutMs === 'string') {
    throw new SluiceError('timeoutMs is not a number');
  }
  if (!(waitMs >= 0 && silenceMs >= 0 && lifetimeMs >= 0)) {
    throw new SluiceError('`waitMs`, `silenceMs` and `lifetimeMs` must be numbers that are not negative');
  }
  if (options.parent !== undefined && !(options.parent instanceof Input)) {
    throw new SluiceError('`parent` must be a message that a handler received');
  }
}

const priorityOf = ({priority}: MessageOptions, parent?: Call) =>
  priority ?? (parent?.priority === NORMAL_PRIORITY ? undefined : parent?.priority);

/** @internal */
export class Asking {
  /** The calls that have not ended, and whether each may be handled twice. */
  readonly calls = new Map<Call, boolean>();
  /** Why there is no connection. */
  away: SluiceError | undefined;
  isClosed = false;
  /** The calls that wait for a connection, and what tries to start each. */
  readonly #unsent = new Map<Call, () => void>();

  constructor(readonly gateways: Gateways, readonly reporter: Reporter, readonly spans?: Spans) {}

  post(to: string, payload: Payload, options: PostOptions): void {
    this.reporter.checkOptions('post()', options);
    check(to, options);
    const data = bytesOf(payload);
    const {step, context} = this.#traced({to, mode: 'post'}, options);
    try {
      this.#post(to, data, options, context);
    } catch (error) {
      step?.endCall({error});
      throw error;
    }
    step?.endCall();
  }

  #post(to: string, data: Uint8Array, options: PostOptions, context?: TraceContext): void {
    const {conversation, type, lifetimeMs} = options;
    const connection = this.gateways.current;
    if (this.isClosed) throw closed();
    if (!connection && this.away?.reason === 'denied') throw this.away;
    if (connection?.isRevised === false && (lifetimeMs || conversation !== undefined)) {
      throw tooOld('post() with `lifetimeMs` or `conversation`');
    }
    this.reporter.count('sent');
    if (!connection || connection.backlog() >= MOST_PAYLOAD) {
      this.reporter.count('dropped_unsent');
      return this.reporter.warn('messages sent with post() are being dropped because no gateway is accepting them');
    }
    const number = connection.nextNumber();
    if (connection.posts.push(number) > 100) connection.posts.shift();
    connection.send(Kind.call, true, number, {to, mode: 'post', conversation, type,
      priority: this.priorityFor(options), lifetime_ms: wholeMs(lifetimeMs || undefined),
      traceparent: context?.traceparent, tracestate: context?.tracestate, trace: options.trace ? true : undefined},
    data);
  }

  /** Makes a call that keeps its order with the others of its lane, and returns the reply. */
  async inOrder(passage: Passage, purpose: Purpose, payload: Payload, options: CallOptions): Promise<Uint8Array> {
    let call: Call | undefined;
    try {
      call = this.call(purpose, payload, options, passage);
      const data = await call.whole(Infinity) ?? EMPTY;
      passage.answered?.(data);
      return data;
    } catch (error) {
      passage.failed?.(error);
      throw error;
    } finally {
      if (call?.connection) passage.lane.openCalls--;
      if (call && (!passage.lane.isOpen || this.gateways.connections.length > 1)) this.gateways.review();
    }
  }

  call(purpose: Purpose, payload: Payload, options: CallOptions, passage?: Passage): Call {
    const {to, mode} = purpose;
    this.reporter.checkOptions('a call', options);
    check('to' in purpose ? to as string : '', options);
    if (this.isClosed) throw closed();
    const {conversation, type, repeatable, waitMs, silenceMs} = options;
    const parts = partsOf(payload);
    const data = parts ? EMPTY : bytesOf(payload);
    const parent = this.#parentOf(options);
    const followed = mode === 'request' && parent?.mode === 'request' ? parent : undefined;
    const carried = purpose.carried ?? (to === undefined ? {} : this.carriedBy(options));
    const {step, context} = this.#traced(purpose, options);
    const call = this.#open(purpose, options, followed, step);
    if (call.hasEnded) return call;
    // Returns false if there is no connection for it.
    const start = (first: Uint8Array) => {
      const ofParent = followed?.number ?
        this.gateways.connections.find((one) => one === followed.connection && one.isUp) : undefined;
      const connection = passage ? passage.lane.connection : ofParent ?? this.gateways.current;
      if (!connection || (passage && !passage.lane.isOpen && !passage.isUrgent)) return false;
      if (to === undefined && !connection.isRevised) call.fail(tooOld('a selector'));
      if (!connection.hasMetadata && (carried.metadata || carried.for_user)) {
        call.fail(tooOld('a call with `metadata` or `forUser`', '0.7.0'));
      }
      if (call.hasEnded) return true;
      connection.add(connection.nextNumber(), call);
      if (passage) passage.lane.openCalls++;
      passage?.started?.();
      call.send(Kind.call, first, !parts, {to, mode, conversation, type, repeatable: repeatable ? true : undefined,
        timeout_ms: wholeMs(call.timeLeftMs()), priority: priorityOf(options, parent),
        wait_ms: wholeMs(waitMs || undefined), silence_ms: wholeMs(silenceMs || undefined),
        parent: ofParent && followed?.number, record_bytes: purpose.record_bytes, traceparent: context?.traceparent,
        tracestate: context?.tracestate, trace: options.trace ? true : undefined, final: purpose.final,
        reroute: options.eager && this.gateways.platform.reroutesEager ? true : undefined,
        eager: options.eager ? true : undefined, batch: purpose.batch, ...connection.hasMetadata && carried});
      return true;
    };
    if (parts) void this.#upload(call, parts, start, waitMs);
    else if (!start(data)) void this.#startLater(call, data, start, waitMs, passage?.lane);
    return call;
  }

  /** Ends a call that a gateway had. It is retryable only if that is safe. */
  fail(call: Call, {message, reason, delivered, retryable, code, members}: SluiceError, kind?: number): void {
    const isSafe = delivered === 'no' || this.calls.get(call) === true;
    call.fail(new SluiceError(message, reason, delivered, retryable && isSafe, code, members), kind);
  }

  connected(): void {
    for (const start of this.#unsent.values()) start();
  }

  lost(connection: Connection, why: SluiceError): void {
    const reason = why.reason === 'denied' ? 'denied' : 'lost contact';
    const error = new SluiceError(why.message, reason, 'unknown', why.retryable);
    for (const [number, call] of connection.calls) if (number % 2 === 1) this.fail(call, error);
  }

  cancelAll(): void {
    for (const call of this.calls.keys()) call.fail(closed(), Kind.cancel);
  }

  priorityFor(options: MessageOptions): number | undefined {
    return priorityOf(options, this.#parentOf(options));
  }

  /** A handler may call through another agent, but nothing is inherited across tenants. */
  carriedBy(options: CallOptions): MetadataFields {
    const parent = this.#parentOf(options);
    return metadataFields(options, parent?.ownTenant === this.gateways.tenant ? parent.fields : undefined);
  }

  /** What outlives its handler is independent. */
  #parentOf({parent, detached}: MessageOptions): Call | undefined {
    if (detached) return undefined;
    const call = parent ? Input.callOf(parent) : this.gateways.platform.context?.getStore();
    return call?.isRunning || (parent && !call?.hasEnded) ? call : undefined;
  }

  /** Returns the trace context of a queued record, whose span ends immediately. */
  contextOfRecord(options: MessageOptions): string | undefined {
    if (this.isClosed) throw closed();
    const {step, context} = this.#traced({mode: 'publish'}, options);
    step?.end();
    return context?.tracestate ? `${context.traceparent}\n${context.tracestate}` : context?.traceparent;
  }

  /** Begins the span of a call. It is in the trace of its handler, also if it is detached or outlives that. */
  #traced({to, mode, tracedAs}: Purpose, options: MessageOptions): {step?: Step; context?: TraceContext} {
    if (tracedAs === '' || (to === undefined && mode !== 'publish')) return {};
    const given = parseContext(options.traceparent, options.tracestate);
    const handled = options.parent ? Input.callOf(options.parent) : this.gateways.platform.context?.getStore();
    const step = this.spans?.sending(tracedAs ?? to ?? '@records', mode === 'request' && !tracedAs, given,
      handled?.context);
    return {step, context: step?.context ?? given ?? handled?.context};
  }

  /** Makes a call that ends at its time, by its signal, or with its parent, which may be at another gateway. */
  #open({to, mode}: Purpose, options: CallOptions, parent?: Call, step?: Step): Call {
    const {signal} = options;
    const timeoutMs = options.timeoutMs ?? Infinity;
    const delivered = () => call.number ? 'unknown' : 'no';
    const cancel = () => call.fail(new SluiceError('the call was cancelled', 'cancelled', delivered()), Kind.cancel);
    const follow = () => isCancelled(parent) && cancel();
    const timer = timeoutMs === Infinity ? undefined : later(timeoutMs + GRACE_MS, () =>
      this.fail(call, new SluiceError('no answer within the time limit', 'timeout', delivered(), true), Kind.cancel));
    const call: Call = new Call(mode, timer === undefined ? undefined : timeoutMs, () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', cancel);
      parent?.followers().delete(follow);
      this.calls.delete(call);
      this.#unsent.delete(call);
      const error = call.failure?.error;
      if (error instanceof SluiceError) this.reporter.count(`failed_${error.reason.replace(' ', '_')}`);
      step?.endCall(call.failure, mode === 'request' && !to?.startsWith('*') ? call.sender : undefined);
    });
    this.calls.set(call, Boolean(options.repeatable));
    this.reporter.count('sent');
    signal?.addEventListener('abort', cancel);
    parent?.followers().add(follow);
    if (signal?.aborted || isCancelled(parent)) cancel();
    return call;
  }

  async #startLater(call: Call, data: Uint8Array, start: (first: Uint8Array) => boolean, waitMs = 0,
                    lane?: Lane): Promise<void> {
    if (call.hasEnded || start(data)) return;
    const copy = new Uint8Array(data);
    const giveUp = () => {
      // Behind the calls at the previous gateway, only the call's own time limit applies.
      if (lane?.target()) return void (timer = later(patienceMs, giveUp));
      const {message, reason, retryable} = this.away ?? noGateway();
      call.fail(new SluiceError(message, reason, 'no', retryable));
    };
    const patienceMs = Math.max(this.gateways.options.acceptTimeoutMs ?? 10_000, waitMs);
    const isHopeless = this.away?.retryable === false;
    let timer = later(isHopeless ? 0 : Math.min(patienceMs, call.timeLeftMs() ?? Infinity), giveUp);
    await Promise.race([call.change(), new Promise<void>((resolve) => this.#unsent.set(call, () => {
      if (!start(copy)) return;
      this.#unsent.delete(call);
      resolve();
    }))]);
    clearTimeout(timer);
  }

  async #upload(call: Call, parts: AsyncIterable<Payload> | Iterable<Payload>, start: (first: Uint8Array) => boolean,
                waitMs?: number): Promise<void> {
    try {
      let hasBegun = false;
      for await (const part of parts) {
        await (hasBegun ? call.write(bytesOf(part)) : this.#startLater(call, bytesOf(part), start, waitMs));
        if (!hasBegun) await call.pace();
        if (call.hasEnded) return;
        hasBegun = true;
      }
      if (!hasBegun) await this.#startLater(call, EMPTY, start, waitMs);
      call.send(Kind.part, EMPTY, true);
    } catch (error) {
      if (!call.hasEnded) call.fail(error, Kind.cancel);
    }
  }
}

/** A handler's own failure is its answer, which leaves its calls alone. */
function isCancelled(parent?: Call): boolean {
  return (parent?.failure?.error as SluiceError | undefined)?.reason === 'cancelled';
}
