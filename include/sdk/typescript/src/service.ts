// The answering half of an agent: its offers, its handlers, and their orderly end.
import {Call, Input} from './call.js';
import type {Connection} from './connection.js';
import {SluiceError, textOf} from './error.js';
import {Kind, MOST_PAYLOAD, errorOf, header, type Frame} from './frames.js';
import {bytesOf, partsOf, type Payload} from './payload.js';

/** Returns the reply, or yields it in parts. If it throws, the requester gets the error's text. */
export type Handler = (message: Input) => Payload;

export interface ServeOptions {
  /** For how many messages the handler runs at a time; while it does, other members are preferred. Default: 100. */
  parallel?: number;
  /** The handler begins with the first part of a message, and reads them all with `for await`. */
  parts?: boolean;
}

interface Served extends Required<ServeOptions> {
  handler: Handler;
  running: number;
  /** Calls that wait for a place, and what tells them whether they have got one. */
  queue: Map<Call, (hasPlace: boolean) => void>;
}

/** @internal */
export interface Reporter {
  count(name: string): void;
  warn(text: string, cause?: unknown): void;
}

const AGAIN_MS = 10_000; // after a gateway has refused what an earlier one had confirmed
const closing = () => new SluiceError('the agent is closing', 'busy', 'no', true);

/** @internal */
export class Service {
  /** Calls to this agent that are not handled yet, and whether their handler has begun. */
  readonly accepted = new Map<Call, boolean>();
  readonly finished: Promise<void>;
  #finish!: () => void;
  readonly #served = new Map<string, Served>(); // '': messages to the agent itself
  readonly #offered = new Set<string>();
  #offerNumber = 0;
  #offering: Promise<unknown> = Promise.resolve();
  #answer: ((error?: SluiceError) => void) | undefined;
  #again: ReturnType<typeof setTimeout> | undefined;
  #isDraining = false;
  #isDrained = false;

  constructor(readonly connection: Connection, readonly reporter: Reporter) {
    this.finished = new Promise((resolve) => this.#finish = resolve);
  }

  async serve(capability: string, handler: Handler, {parallel = 100, parts = false}: ServeOptions): Promise<void> {
    if (typeof handler !== 'function' || !(parallel >= 1)) {
      throw new SluiceError('serve() needs a function as handler, and `parallel` of at least 1');
    }
    const before = this.#served.get(capability);
    if (before) { // it is offered already, or will be
      Object.assign(before, {handler, parallel, parts});
      return this.#offering.then(() => this.changedConnection());
    }
    this.#served.set(capability, {handler, parallel, parts, running: 0, queue: new Map()});
    // One capability at a time, so that a refusal hits the right one.
    const offered = this.#offering.then(() => this.#add(capability));
    this.#offering = offered.catch(() => undefined);
    return offered;
  }

  async #add(capability: string): Promise<void> {
    if (this.#isDraining) return;
    if (capability) this.#offered.add(capability);
    try {
      header(Kind.offer, false, 0, this.#offer()); // throws if it is too long
      const error = await new Promise<SluiceError | undefined>((resolve) => {
        this.#answer = resolve;
        this.changedConnection();
      });
      if (error) throw error;
    } catch (error) {
      this.#offered.delete(capability);
      this.#served.delete(capability);
      this.changedConnection();
      throw error;
    } finally {
      this.#answer = undefined;
    }
  }

  #offer(): object {
    if (this.#isDraining) return {capabilities: [], draining: true};
    const limits = ['', ...this.#offered].map((name) => {
      const most = this.#find(name)?.parallel ?? 0; // 0: none
      return [name, most < 2 ** 32 ? Math.floor(most) : 0] as const;
    });
    return {capabilities: [...this.#offered], limits: Object.fromEntries(limits)};
  }

  #find(capability = ''): Served | undefined {
    return this.#served.size === 1 ? this.#served.values().next().value : this.#served.get(capability);
  }

  /** Offers all that the agent has, also after a change of that. */
  changedConnection(isNew = false): void {
    clearTimeout(this.#again);
    this.#offerNumber = 0;
    if (!this.connection.isUp) return this.#answered();
    if (isNew && this.#served.size === 0 && !this.#isDraining) return;
    this.#offerNumber = this.connection.nextNumber();
    this.connection.send(Kind.offer, false, this.#offerNumber, this.#offer());
  }

  /** Returns false if the frame does not answer the latest offer. */
  takeAnswer(frame: Frame): boolean {
    if (frame.call !== this.#offerNumber || frame.call === 0) return false;
    const error = frame.kind === Kind.fail ? errorOf(frame) : undefined;
    if (this.#answer) {
      this.#answer(error);
    } else if (error && !this.#isDraining) {
      this.reporter.warn(`this agent gets no messages: ${error.message}`, error);
      this.#again = setTimeout(() => this.changedConnection(), AGAIN_MS);
    }
    this.#answered();
    return true;
  }

  #answered(): void {
    this.#isDrained ||= this.#isDraining;
    this.#check();
  }

  #check(): void {
    if (this.#isDrained && this.accepted.size === 0) this.#finish();
  }

  drain(): void {
    this.#isDraining = true;
    this.#answer?.();
    this.changedConnection();
  }

  /** Ends all calls to this agent; those whose handler has not begun can go to other members. */
  giveUp(): void {
    const ended = new SluiceError('the agent was closed before its handler had ended', 'refused', 'yes');
    if (this.accepted.size > 0) this.reporter.warn(`messages given up at closing: ${this.accepted.size}`);
    for (const [call, hasBegun] of this.accepted) call.refuse(hasBegun ? ended : closing());
    this.accepted.clear();
    this.#answered();
  }

  accept(frame: Frame): void {
    const served = this.#find(frame.fields.capability);
    const call = new Call(this.connection, frame.fields.mode ?? 'request', frame.fields.timeout_ms || undefined, () => {
      if (!call.failure) return;
      served?.queue.get(call)?.(false);
      served?.queue.delete(call);
    });
    if (call.mode !== 'post') this.connection.calls.set(call.number = frame.call, call);
    call.take(frame);
    if (this.#isDrained) {
      this.reporter.count('refused_closing');
      call.refuse(closing());
    } else if (call.mode !== 'send' && this.accepted.size >= (this.connection.options.maxWaiting ?? 1000)) {
      // A gateway counts neither posts nor cancelled handlers that go on. It has confirmed a send to its sender.
      this.reporter.count(call.mode === 'post' ? 'dropped_full' : 'refused_full');
      this.reporter.warn('messages are turned away, because the handlers do not keep up');
      call.refuse(new SluiceError('the agent has no room for more messages', 'busy', 'no', true));
    } else if (!served) {
      this.reporter.warn(`this agent has no handler for ${addressed(frame)}`);
      call.refuse(new SluiceError('this agent has no handler for it', 'refused', 'yes'));
    } else {
      this.reporter.count(call.mode === 'post' ? 'received_unconfirmed' : 'received');
      this.accepted.set(call, false);
      void this.#handle(call, frame, served);
    }
  }

  /** Nobody waits for the call any longer. A whole message that wants no reply is still handled. */
  abandon(call: Call, why: string): void {
    if (call.mode === 'request' || !call.isComplete) call.fail(new SluiceError(why, 'cancelled', 'unknown'));
    else call.end();
  }

  async #handle(call: Call, first: Frame, served: Served): Promise<void> {
    let hasPlace = false;
    try {
      const data = first.last || served.parts ? call.next()?.payload : await call.whole(MOST_PAYLOAD);
      if (!data) {
        return call.refuse(new SluiceError('the handler takes only whole messages of at most 16 MiB', 'too large'));
      }
      hasPlace = served.running < served.parallel;
      if (hasPlace) served.running++;
      else if (!call.failure) hasPlace = await new Promise<boolean>((resolve) => served.queue.set(call, resolve));
      if (!hasPlace || call.failure) return;
      this.accepted.set(call, true);
      await answer(served.handler, new Input(data, call), call);
    } catch (error) {
      if (!call.failure) {
        this.reporter.count('handler_failed');
        this.reporter.warn(`the handler of ${addressed(first)} has failed`, error);
        call.refuse(new SluiceError(textOf(error), 'refused', 'yes'));
      }
    } finally {
      if (hasPlace) passOn(served);
      this.accepted.delete(call);
      this.#check();
    }
  }
}

/** @internal Runs a handler, and sends what it returns or yields. */
export async function answer(handler: Handler, input: Input, call: Call): Promise<void> {
  let result = handler(input);
  if (typeof (result as PromiseLike<Payload> | undefined)?.then === 'function') result = await result;
  const parts = partsOf(result);
  if (parts) {
    for await (const part of parts) {
      if (input.wantsReply ? !await call.write(bytesOf(part)) : call.failure) break;
    }
  } else if (input.wantsReply) {
    call.send(Kind.part, bytesOf(result), true);
    call.end();
  }
  call.end(Kind.part);
}

/** Gives a handler's place to the call that has waited longest. */
function passOn(served: Served): void {
  for (const [call, admit] of served.queue) {
    served.queue.delete(call);
    return admit(true);
  }
  served.running--;
}

const addressed = ({fields}: Frame) => fields.capability ? `'${fields.capability}'` : 'messages to the agent itself';
