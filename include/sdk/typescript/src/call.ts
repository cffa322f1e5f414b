// One call, of this agent or to it: its parts in both directions, and their credit.
import type {SluiceError} from './error.js';
import {EMPTY, Kind, type Fields, type Frame} from './frames.js';
import type {JobAttempt} from './job-attempt.js';
import {Message} from './message.js';
import {headersOf, metadataOf, userOf, type Metadata, type User} from './metadata.js';
import {Pacer} from './pacer.js';
import {parseContext, type TraceContext} from './traces.js';

export const NORMAL_PRIORITY = 3;
const FIRST_CREDIT = 1 << 20;
const cost = (payload: Uint8Array) => Math.max(payload.length, 1024);
// Middleware may attach its own `user` or `metadata` to a message. That does not change what nested calls inherit.
const ownProperty = (value: unknown): PropertyDescriptor =>
  ({value, writable: true, enumerable: true, configurable: true});

/** A message for a handler. With `parts: true`, `for await` yields its parts, beginning with this one. */
export class Input extends Message {
  /** The capability that the sender has addressed; undefined: the agent itself. */
  readonly capability: string | undefined;
  readonly wantsReply: boolean;
  /** 0 to 7, the most urgent. */
  readonly priority: number;
  readonly #call: Call;
  #metadata: Metadata | undefined;
  #user: User | undefined;

  /** @internal */
  constructor(data: Uint8Array, call: Call) {
    super(data, call.fields, call.chunkEnds, parseContext(call.fields.traceparent, call.fields.tracestate));
    this.capability = call.fields.capability || undefined;
    this.wantsReply = call.mode === 'request';
    this.priority = call.priority;
    this.#call = call;
  }

  /** @internal */
  static callOf(input: Input): Call {
    return input.#call;
  }

  /** The durable job of which this request is an attempt. It is undefined in an ordinary call. */
  get job(): JobAttempt | undefined {
    return this.#call.job;
  }

  /** The caller's unverified entries, which this handler's requests, sends and jobs inherit. */
  get metadata(): Metadata {
    return this.#metadata ??= metadataOf(this.#call.fields);
  }

  set metadata(value: Metadata) {
    Object.defineProperty(this, 'metadata', ownProperty(value));
  }

  /** The signed-in caller, or the user for whom the caller may act. Grant nothing if it is undefined. */
  get user(): User | undefined {
    return this.#user ??= userOf(this.#call.fields);
  }

  set user(value: User | undefined) {
    Object.defineProperty(this, 'user', ownProperty(value));
  }

  /** Returns the HTTP headers that pass the metadata and the user on to a gateway. Empty ones are omitted. */
  headers(): Record<string, string> {
    return headersOf(this.#call.fields);
  }

  /** How long the requester still waits; undefined: as long as this agent is working on the request. */
  get timeLeftMs(): number | undefined {
    return this.wantsReply ? this.#call.timeLeftMs() : undefined;
  }

  /** Whether nobody waits for the handler any longer. */
  get cancelled(): boolean {
    return this.#call.failure !== undefined;
  }

  /** Is aborted when nobody waits for the handler any longer. */
  get signal(): AbortSignal {
    return this.#call.signal();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Message, void> {
    yield this;
    yield* this.#call.parts();
  }
}

/** @internal What a call needs from the connection that carries it. */
export interface Channel {
  send(kind: number, last: boolean, call: number, fields?: object, payload?: Uint8Array): void;
  /** Removes a call that has ended. */
  forget(call: number): void;
  /** Resolves after the event loop has run. */
  nextTurn(): Promise<void>;
}

/** @internal Knows for which call a handler runs, also after an await. */
export interface CallStorage {
  run<T>(call: Call | undefined, action: () => T): T;
  getStore(): Call | undefined;
}

/** @internal */
export class Call {
  connection: Channel | undefined;
  /** On the connection; 0 before and after. */
  number = 0;
  priority = NORMAL_PRIORITY;
  /** Of the agent, in a call to it. */
  ownTenant = 0;
  /** What the calls of its handler carry. */
  context: TraceContext | undefined;
  job: JobAttempt | undefined;
  /** In Node.js, its handler runs in this storage. */
  storage: CallStorage | undefined;
  /** Who has sent the latest part, read or not. */
  sender: string | undefined;
  /** Its handler has begun, and has not ended. */
  isRunning = false;
  /** Of the latest part that has named its sender. */
  fields: Fields = {};
  /** The other side has sent its last part. */
  isComplete = false;
  hasEnded = false;
  /** Why it has failed: a SluiceError, or what the program's own iterator has thrown. */
  failure: {error: unknown} | undefined;
  /** The offset at which each chunk ends in the result of whole(), if the payload was streamed. */
  chunkEnds: number[] | undefined;
  readonly #deadline: number | undefined;
  #inbox: Frame[] = [];
  #credit = FIRST_CREDIT;
  #owed = 0;
  #pacer: Pacer | undefined;
  #waiting: (() => void)[] = [];
  #aborter: AbortController | undefined;
  #followers: Set<() => void> | undefined;

  constructor(readonly mode: string, timeoutMs: number | undefined, readonly onEnd?: (call: Call) => void) {
    this.#deadline = timeoutMs === undefined ? undefined : performance.now() + timeoutMs;
  }

  timeLeftMs(): number | undefined {
    return this.#deadline === undefined ? undefined : Math.max(0, this.#deadline - performance.now());
  }

  signal(): AbortSignal {
    this.#aborter ??= new AbortController();
    if (this.failure) this.#aborter.abort(this.failure.error);
    return this.#aborter.signal;
  }

  /** What is called if this call fails. Unlike a signal, it takes any number without a warning. */
  followers(): Set<() => void> {
    return this.#followers ??= new Set();
  }

  /** Resolves when a part or credit has come, or the call has ended. */
  change(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #changed(): void {
    if (this.#waiting.length > 0) for (const resolve of this.#waiting.splice(0)) resolve();
  }

  take(frame: Frame): void {
    if (frame.kind === Kind.credit) {
      this.#credit += frame.fields.bytes ?? 0;
    } else if (!this.isComplete) {
      this.#inbox.push(frame);
      this.sender = frame.fields.from ?? this.sender;
      this.isComplete = frame.last;
    }
    this.#changed();
  }

  /** Takes the call off the connection, with a last frame of this kind. */
  end(kind?: number, fields?: object): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    if (this.number && kind) this.connection?.send(kind, kind === Kind.part, this.number, fields);
    if (this.number) this.connection?.forget(this.number);
    this.number = 0;
    this.onEnd?.(this);
    this.#changed();
  }

  /** Parts that have come can still be read, unless this side ends the call, with a frame. */
  fail(error: unknown, kind?: number, fields?: object): void {
    this.failure ??= {error};
    if (kind) this.#inbox = [];
    this.end(kind, fields);
    for (const follower of this.#followers ?? []) follower();
    const aborter = this.#aborter;
    if (!aborter) return;
    // Listeners run in the current context, which may belong to the handler of another user's message.
    if (this.storage) this.storage.run(undefined, () => aborter.abort(error));
    else aborter.abort(error);
  }

  refuse(error: SluiceError): void {
    const {reason, message: detail, delivered, retryable, code} = error;
    this.fail(error, Kind.fail, {reason, detail, delivered, retryable, code: code || undefined});
  }

  send(kind: number, payload: Uint8Array, last: boolean, fields?: object): void {
    this.#credit -= cost(payload);
    if (this.number) this.connection?.send(kind, last, this.number, fields, payload);
  }

  /** Sends a part that is not the last, when there is credit. Returns false if the call has ended. */
  async write(payload: Uint8Array): Promise<boolean> {
    while (this.#credit <= 0 && !this.hasEnded) await this.change();
    this.send(Kind.part, payload, false);
    const turn = this.pace();
    if (turn) await turn;
    return !this.hasEnded;
  }

  /** Await this after each item of the program's generator, which may never let the event loop run by itself. */
  pace(): Promise<void> | undefined {
    return (this.#pacer ??= new Pacer()).shouldYield(performance.now()) ? this.connection?.nextTurn() : undefined;
  }

  /** Returns the next part that has come, and gives its credit back. */
  next(): Frame | undefined {
    const frame = this.#inbox.shift();
    if (!frame) return undefined;
    if (frame.kind === Kind.call || frame.fields.from !== undefined) this.fields = frame.fields;
    this.#owed += cost(frame.payload);
    if (this.#owed >= FIRST_CREDIT / 4 && this.number && !this.isComplete) {
      this.connection?.send(Kind.credit, false, this.number, {bytes: this.#owed});
      this.#owed = 0;
    }
    return frame;
  }

  async *parts(): AsyncGenerator<Message, void> {
    for (;;) {
      const frame = this.next();
      if (frame) {
        if (!frame.last || frame.payload.length > 0) yield new Message(frame.payload, this.fields);
        if (frame.last) return;
      } else if (this.failure) {
        throw this.failure.error;
      } else if (this.isComplete || this.hasEnded) {
        return;
      } else {
        await this.change();
      }
    }
  }

  /** Joins all parts. Returns nothing if they have more than `most` bytes. */
  async whole(most: number): Promise<Uint8Array | undefined> {
    let joined: Uint8Array = EMPTY;
    let size = 0;
    for (;;) {
      const frame = this.next();
      if (!frame) {
        if (this.failure) throw this.failure.error;
        await this.change();
        continue;
      }
      if (frame.last && size === 0) return frame.payload;
      const needed = size + frame.payload.length;
      if (needed > most) return undefined;
      if (needed > joined.length) {
        const larger = new Uint8Array(frame.last ? needed : Math.min(2 * needed, most));
        larger.set(joined);
        joined = larger;
      }
      joined.set(frame.payload, size);
      if (needed > size) (this.chunkEnds ??= []).push(needed);
      size = needed;
      if (frame.last) return joined.subarray(0, size);
    }
  }
}
