// The answering half of an agent: its handlers, their places, and their orderly end.
import {Backlog} from './backlog.js';
import {Call, Input, NORMAL_PRIORITY} from './call.js';
import {checkedCallers, refusalBy} from './callers.js';
import type {Connection} from './connection.js';
import {HandlerError, SluiceError, encodeOutput, refusalOf, textOf} from './error.js';
import {Kind, MOST_PAYLOAD, type Frame} from './frames.js';
import type {Gateways} from './gateways.js';
import {HandlerTable} from './handlers.js';
import type {JobClient} from './jobs.js';
import {Message} from './message.js';
import {Offers, type Terms} from './offers.js';
import {bytesOf, partsOf, type Payload} from './payload.js';
import type {Reporter} from './reporter.js';
import type {Spans} from './traces.js';

/**
 * Returns the reply, or yields it in parts. If it throws, the requester gets the error's text, and the code of a
 * HandlerError.
 */
export type Handler = (message: Input) => Payload;

/** @internal A handler that runs under the concurrency limit and the access list of this capability. */
export interface Route {
  capability: string;
  handler: Handler;
  /** The handler sets this for its span if its reply describes a failure. */
  failure?: {error: unknown};
}

/** @internal */
export const ROUTER = Symbol.for('sluice.router');
/** @internal */
export const MASKS_ERRORS = Symbol.for('sluice.masksErrors');

export interface ServeOptions {
  /** For how many messages the handler runs at a time; while it does, other members are preferred. Default: 100. */
  parallel?: number;
  /** The handler begins with the first part of a message, and reads them all with `for await`. */
  parts?: boolean;
  /**
   * The services that may call, such as ['acme/prod/web', 'tools/**@2']. All others are denied, and so are messages in
   * clear. The list also protects the function's other capabilities that have none. The list for the agent itself
   * protects all capabilities without one.
   */
  callers?: readonly string[];
  /** @internal Diverts some messages to another of the agent's capabilities. */
  [ROUTER]?: (message: Message) => Route | undefined;
  /** @internal Only the text of a HandlerError reaches the caller. */
  [MASKS_ERRORS]?: boolean;
}

interface Served extends Terms {
  handler: Handler;
  router: ServeOptions[typeof ROUTER];
  parts: boolean;
  masksErrors: boolean;
  running: number;
  /** Calls that wait for a place, and what begins each. */
  queue: Map<Call, () => void>;
}

const STUCK_MS = 1000;
const busy = (text: string) => new SluiceError(text, 'busy', 'no', true);
const closing = () => busy('the agent is closing');
const addressed = (capability?: string) => capability ? `'${capability}'` : 'messages to the agent itself';

/** @internal */
export class Service {
  /** Calls to this agent that are not handled yet. */
  readonly accepted = new Set<Call>();
  readonly finished: Promise<void>;
  hasHandlers = false;
  #finish!: () => void;
  readonly #served = new HandlerTable<Served>();
  readonly #offers: Offers;
  readonly backlog = new Backlog<Call>();
  /** What has come in this turn of the event loop. */
  readonly #arrived: (() => void)[] = [];
  /** The gateway keeps the slot of each of these cancelled calls until its function is called. */
  readonly #confirmations = new Map<Call, () => void>();
  #isDraining = false;
  #isDrained = false;

  constructor(readonly gateways: Gateways, readonly reporter: Reporter, readonly jobs: JobClient,
              readonly spans?: Spans) {
    this.finished = new Promise((resolve) => this.#finish = resolve);
    this.#offers = new Offers(gateways, (name) => this.#served.termsOf(name), reporter.warn);
  }

  async serve(capability: string, handler: Handler, options: ServeOptions): Promise<void> {
    if (typeof options !== 'object' || Array.isArray(options) || 'caller' in options) {
      throw new SluiceError("the options of serve() must be an object, such as {callers: ['acme/prod/web']}");
    }
    this.reporter.checkOptions('serve()', options);
    const {parallel = 100, parts = false, [ROUTER]: router, [MASKS_ERRORS]: masksErrors = false} = options;
    const callers = checkedCallers(options.callers);
    if (typeof handler !== 'function' || !(parallel >= 1)) {
      throw new SluiceError('serve() needs a function as handler, and `parallel` of at least 1');
    }
    this.hasHandlers = true;
    const before = this.#served.get(capability);
    if (before) { // it is offered already, or will be
      this.#served.set(capability, Object.assign(before, {handler, router, parallel, parts, callers, masksErrors}));
      this.#resume(before);
      return this.#offers.repeat();
    }
    this.#served.set(capability,
      {handler, router, parallel, parts, callers, masksErrors, running: 0, queue: new Map()});
    return new Promise((resolve, reject) => this.#offers.add(capability, (error) => {
      if (!error) return resolve();
      this.#served.delete(capability);
      reject(error);
    }));
  }

  /** Resolves when the new connection offers what the agent has. */
  async connected(connection: Connection): Promise<void> {
    if (this.#isDraining) void this.#drainConnections();
    await (this.#isDraining ? connection.drain() : this.#offers.sync());
  }

  drain(): void {
    this.#isDraining = true;
    this.#offers.end();
    void this.#drainConnections();
  }

  /** A new connection can confirm messages before it drains. An agent that is still at work handles them. */
  async #drainConnections(): Promise<void> {
    if (this.accepted.size > 0) this.#isDrained = false;
    await Promise.all(this.gateways.connections.map((connection) => connection.drain()));
    if (this.gateways.connections.every(({isDrained}) => isDrained)) this.#drained();
  }

  #drained(): void {
    this.#isDrained = true;
    if (this.accepted.size === 0) this.#finish();
  }

  /** Ends all calls to this agent; those whose handler has not begun can go to other members. */
  giveUp(): void {
    const ended = new SluiceError('the agent was closed before its handler had finished', 'refused', 'yes');
    let abandoned = this.accepted.size;
    for (const {copies} of this.gateways.connections) {
      abandoned += copies.size;
      copies.clear();
    }
    if (abandoned > 0) this.reporter.warn(`messages abandoned at shutdown: ${abandoned}`);
    for (const call of this.accepted) call.refuse(call.isRunning ? ended : closing());
    this.accepted.clear();
    this.#drained();
  }

  /** Answers a ping, when the calls before it have begun. */
  pinged(connection: Connection): void {
    this.#soon(() => connection.send(Kind.alive, false, 0, {pong: true}));
  }

  /** A frame without a call number is part of a backlog that the gateway has left to this agent. */
  accept(connection: Connection, frame: Frame): void {
    const {capability, mode = 'request', timeout_ms: timeoutMs, priority = NORMAL_PRIORITY} = frame.fields;
    const served = this.#served.find(capability);
    const call = new Call(mode, timeoutMs || undefined);
    call.priority = priority;
    call.ownTenant = connection.tenant;
    if (frame.call && (mode !== 'post' || connection.isRevised)) connection.add(frame.call, call);
    call.take(frame);
    if (this.#isDrained) {
      this.reporter.count('refused_closing');
      if (mode === 'send') this.reporter.warn('confirmed messages were dropped because the agent is closing');
      call.refuse(closing());
    } else if (mode !== 'send' && !connection.handsOver &&
               this.accepted.size >= (this.gateways.options.maxWaiting ?? 1000)) {
      // An older gateway does not count cancelled handlers that go on. It has confirmed a send to its sender.
      this.reporter.count(mode === 'post' ? 'dropped_full' : 'refused_full');
      this.reporter.warn('messages are being rejected because the handlers cannot keep up');
      call.refuse(busy('the agent is busy: its message queue is full'));
    } else if (!served) {
      this.reporter.warn(`this agent has no handler for ${addressed(capability)}`);
      call.refuse(new SluiceError('this agent has no handler for this message', 'refused', 'yes'));
    } else {
      this.reporter.count(mode === 'post' ? 'received_unconfirmed' : 'received');
      this.accepted.add(call);
      const place = () => this.#place(call, frame, served, call.next()?.payload);
      const waits = mode !== 'request' && frame.last && (!frame.call || this.backlog.isAheadOf(frame.fields));
      if (waits) this.backlog.add(call, frame, served, () => this.#soon(place));
      else if (frame.last || served.parts) this.#soon(place);
      else void this.#join(call, frame, served);
    }
  }

  /** The gateway has cancelled the call. It is told when the handler has returned or will never start. */
  cancel(connection: Connection, call: Call): void {
    const {number} = call;
    if (connection.isRevised) {
      this.#confirmations.set(call, () => connection.send(Kind.fail, false, number, {reason: 'cancelled'}));
    }
    this.abandon(call, 'the sender has cancelled the message, or has disconnected');
  }

  /** Nobody waits for the call any longer. A whole message that wants no reply is still handled. */
  abandon(call: Call, why: string): void {
    if (call.mode === 'request' || !call.isComplete) call.fail(new SluiceError(why, 'cancelled', 'unknown'));
    else call.end();
  }

  /** After all frames that have come: a program that has stood still finds the end of a call behind the call. */
  #soon(action: () => void): void {
    if (this.#arrived.push(action) > 1) return;
    queueMicrotask(() => {
      for (const one of this.#arrived.splice(0)) one();
    });
  }

  #forget(call: Call): void {
    this.#confirmations.get(call)?.();
    this.#confirmations.delete(call);
    this.accepted.delete(call);
    this.backlog.finish(call);
    if (this.#isDrained && this.accepted.size === 0) this.#finish();
  }

  async #join(call: Call, first: Frame, served: Served): Promise<void> {
    const data = await call.whole(MOST_PAYLOAD).catch(() => undefined);
    if (!data) {
      call.refuse(new SluiceError('the handler accepts only non-streamed messages of at most 16 MiB', 'too large'));
    }
    this.#place(call, first, served, data);
  }

  #place(call: Call, first: Frame, addressee: Served, data: Uint8Array | undefined): void {
    if (!data || call.failure) return this.#forget(call);
    const route = addressee.router?.(new Message(data, first.fields));
    const served = (route && this.#served.get(route.capability)) ?? addressee;
    const isNext = served.running < served.parallel && served.queue.size === 0;
    if (isNext) return this.#begin(call, first, served, data, route);
    // The gateway enforces the limit, but does not know of diverted calls or of another connection. An older gateway
    // also overlooks cancelled handlers that are still running.
    served.queue.set(call, () => this.#begin(call, first, served, data, route));
    call.followers().add(() => served.queue.delete(call) && this.#forget(call));
    if (!first.fields.movable) return;
    setTimeout(() => served.queue.has(call) && call.refuse(busy('the handler is at its concurrency limit')), STUCK_MS);
  }

  /** Makes no promise for a handler that needs none: the context makes each of them expensive. */
  #begin(call: Call, first: Frame, served: Served, data: Uint8Array, route?: Route): void {
    const {handler} = route ?? served;
    const {capability} = route ?? first.fields;
    if (call.mode === 'post' && call.timeLeftMs() === 0) {
      call.end(Kind.part);
      return this.#forget(call);
    }
    const refusal = refusalBy(this.#served.listsOf(served, capability), first.fields, call.ownTenant);
    if (refusal) {
      call.refuse(refusal);
      return this.#forget(call);
    }
    const {spans, gateways: {platform: {context}}} = this;
    const input = new Input(data, call);
    if (first.fields.job) call.job = this.jobs.attemptOf(input, first.fields.job);
    call.context = input.traceparent ? {traceparent: input.traceparent, tracestate: input.tracestate} : undefined;
    const run = () => spans ? answerInSpan(spans, handler, input, call, route) : answer(handler, input, call);
    served.running++;
    call.isRunning = true;
    call.storage = context;
    try {
      const running = context ? context.run(call, run) : run();
      if (running) {
        return void running.catch((error) => this.#failed(call, capability, served, error))
          .then(() => this.#end(call, served));
      }
    } catch (error) {
      this.#failed(call, capability, served, error);
    }
    this.#end(call, served);
  }

  #failed(call: Call, capability: string | undefined, {masksErrors}: Served, error: unknown): void {
    if (call.failure) return;
    this.reporter.count('handler_failed');
    const isExpected = error instanceof HandlerError;
    const detail = masksErrors ? `: ${textOf(error)}` : ''; // not every log shows the cause
    if (!isExpected) this.reporter.warn(`the handler of ${addressed(capability)} has failed${detail}`, error);
    call.refuse(refusalOf(error, call.job !== undefined, masksErrors && !isExpected));
  }

  #end(call: Call, served: Served): void {
    call.isRunning = false;
    served.running--;
    this.#forget(call);
    this.#resume(served);
  }

  #resume(served: Served): void {
    if (served.queue.size === 0) return;
    this.#soon(() => {
      for (const [waiting, begin] of served.queue) {
        if (served.running >= served.parallel) return;
        served.queue.delete(waiting);
        begin();
      }
    });
  }
}

/** @internal Runs a handler, and sends what it returns or yields. Returns nothing if that has ended already. */
export function answer(handler: Handler, input: Input, call: Call): Promise<void> | undefined {
  const result = handler(input);
  if (typeof (result as PromiseLike<Payload> | undefined)?.then !== 'function') return reply(result, input, call);
  return Promise.resolve(result).then((value) => reply(value, input, call));
}

async function answerInSpan(spans: Spans, handler: Handler, input: Input, call: Call, route?: Route): Promise<void> {
  const step = spans.processing(route?.capability ?? input.capability, input.sender, input.wantsReply, call.context);
  call.context = step.context;
  try {
    await spans.within(step, () => answer(handler, input, call));
  } catch (error) {
    step.endHandler(call.failure, input.timeLeftMs, {error});
    throw error;
  }
  step.endHandler(call.failure, input.timeLeftMs, route?.failure);
}

function reply(result: Payload, input: Input, call: Call): Promise<void> | undefined {
  const parts = partsOf(result);
  if (parts) return replyInParts(parts, input, call);
  if (input.wantsReply) call.send(Kind.part, encodeOutput(() => bytesOf(result)), true);
  call.end(input.wantsReply ? undefined : Kind.part);
  return undefined;
}

async function replyInParts(parts: AsyncIterable<Payload> | Iterable<Payload>, input: Input,
                            call: Call): Promise<void> {
  for await (const part of parts) {
    if (input.wantsReply ? !await call.write(encodeOutput(() => bytesOf(part))) : call.failure) break;
    if (!input.wantsReply) await call.pace();
  }
  call.end(Kind.part);
}
