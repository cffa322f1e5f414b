// Publish/subscribe by content: an agent's selectors, which each new connection gets again, and records.
import type {Asking} from './asking.js';
import type {Connection} from './connection.js';
import {SluiceError, textOf} from './error.js';
import {EMPTY, Kind, errorOf, type Fields} from './frames.js';
import {Lane} from './lane.js';
import {Message} from './message.js';
import {bytesOf, type Payload} from './payload.js';
import {RecordQueue} from './record-queue.js';

export interface SelectorOptions {
  /** Without it, the call fails when the router has not answered for 10 s. */
  timeoutMs?: number;
}

export interface WantOptions extends SelectorOptions {
  /** Among the replicas of a service that give the same name, one gets each record. */
  group?: string;
}

export interface RecordOptions {
  /** The trace context. Default: that of the current span, or of the handler's message. */
  traceparent?: string;
  /** As in W3C's header. It is ignored without `traceparent`. */
  tracestate?: string;
}

/** The agents that a record concerns, each once. */
export interface Recipients {
  /** The ids of those that have got the message, or can get one. */
  agents: string[];
  /** The others, by id. */
  failed: Record<string, SluiceError>;
  /** Routers that may have more, but do not answer. */
  silentRouters: string[];
}

const AGAIN_MS = 10_000;
const SOON_MS = 1000;
const GAP = "this agent's subscriptions were interrupted, so records and messages may have been lost";
const AT_ONCE = 10_000; // of at most 500 bytes each

function recipientsIn(data: Uint8Array): Recipients {
  const found = new Message(data, {})
    .json<{agents: string[]; failed: Record<string, Fields>; silent_routers: string[]}>();
  const failed = Object.entries(found.failed).map(([id, fields]) => [id, errorOf({fields})] as const);
  return {agents: found.agents, failed: Object.fromEntries(failed), silentRouters: found.silent_routers};
}

/** @internal */
export class Selectors {
  readonly #wanted = new Set<string>();
  #again: ReturnType<typeof setTimeout> | undefined;
  /** The open calls that give `#wanted` to the lane's connection. */
  #restoring = 0;
  #interruption: SluiceError | undefined;
  readonly lane: Lane = new Lane(() => this.asking.gateways.subscribers[0], () => this.#restore());
  readonly queue: RecordQueue;

  constructor(readonly asking: Asking) {
    this.queue = new RecordQueue(asking);
  }

  get isEmpty(): boolean {
    return this.#wanted.size === 0;
  }

  /** `given`: texts, or lists of them, and perhaps the options at the end. */
  async change(mode: 'want' | 'unwant', given: unknown[]): Promise<void> {
    const all = given.flat();
    const {group, ...options}: WantOptions = typeof all.at(-1) === 'object' ? all.pop() ?? {} : {};
    this.asking.reporter.checkOptions('want()', options);
    if (group !== undefined && !/^[^=\n]+$/.test(group)) {
      throw new SluiceError("the name of a group must not be empty or contain '='");
    }
    const selectors = all.filter((one): one is string => typeof one === 'string' && /^[^\n]+$/.test(one))
      .map((one) => group ? `=${group}=${one}` : one);
    if (selectors.length < all.length) throw new SluiceError("a selector must be a string like 'order.customer=4711'");
    const data = bytesOf(selectors.join('\n'));
    const started = () => { // During a move, an older connection would keep the subscription alive.
      for (const other of mode === 'unwant' ? this.asking.gateways.subscribers : []) {
        if (other !== this.lane.connection) other.send(Kind.call, true, other.nextNumber(), {mode}, data);
      }
    };
    const answered = () => selectors.forEach((one) => this.#wanted[mode === 'want' ? 'add' : 'delete'](one));
    await this.asking.inOrder({lane: this.lane, started, answered}, {mode}, data, {timeoutMs: options.timeoutMs});
  }

  isSubscribing(connection: Connection): boolean {
    return connection.maySubscribe && (this.lane.connection !== connection || this.#restoring > 0);
  }

  isSubscribed(connection: Connection): boolean {
    return this.lane.connection === connection && this.#restoring === 0 && this.#again === undefined;
  }

  enqueue(record: Payload, payload: Payload, options: RecordOptions): void {
    this.asking.reporter.checkOptions('enqueue()', options);
    const json = bytesOf(record);
    const data = payload === undefined ? json : bytesOf(payload);
    this.queue.add([json, data, bytesOf(this.asking.contextOfRecord(options) ?? '')]);
  }

  async find(mode: 'affected' | 'publish', record: Payload, payload: Payload,
    {traceparent, tracestate, ...options}: SelectorOptions & RecordOptions): Promise<Recipients> {
    this.asking.reporter.checkOptions('publish/subscribe', options);
    const first = bytesOf(record);
    const second = payload === undefined ? EMPTY : bytesOf(payload);
    const both = new Uint8Array(first.length + second.length);
    both.set(first);
    both.set(second, first.length);
    const purpose = {mode, record_bytes: payload === undefined ? undefined : first.length};
    this.queue.send();
    const given = {timeoutMs: options.timeoutMs, traceparent, tracestate};
    if (mode === 'affected') return recipientsIn(await this.asking.call(purpose, both, given).whole(Infinity) ?? EMPTY);
    let recipients!: Recipients;
    const answered = (data: Uint8Array) => {
      recipients = recipientsIn(data);
      this.queue.noteFailures(Object.keys(recipients.failed).length);
    };
    const failed = () => this.queue.noteFailures(1);
    await this.asking.inOrder({lane: this.queue.lane, answered, failed}, purpose, both, given);
    return recipients;
  }

  /** The warning is repeated when the gap ends, because only then can a program reload its state safely. */
  reportGap(why: SluiceError): void {
    this.#interruption = this.#isInEffect() ? undefined : why;
    this.asking.reporter.count('subscription_gaps');
    this.asking.reporter.warn(GAP, why);
  }

  #isInEffect(): boolean {
    return this.asking.gateways.subscribers.some((connection) => this.isSubscribed(connection));
  }

  /** Call this when a connection has ended. It may have used up the quota for subscriptions. */
  retrySoon(): void {
    if (this.#again !== undefined) this.#restoreIn(SOON_MS);
  }

  end(): void {
    clearTimeout(this.#again);
    this.#again = undefined;
  }

  #restoreIn(ms: number): void {
    this.end();
    this.#again = setTimeout(() => this.lane.openCalls > 0 ? this.#restoreIn(SOON_MS) : this.#restore(), ms);
  }

  #restore(): void {
    this.end();
    const {lane, lane: {connection}} = this;
    const all = connection?.isDraining ? [] : [...this.#wanted];
    const answered = () => {
      this.#restoring--;
      if (!this.#interruption || !this.#isInEffect()) return;
      this.asking.reporter.warn(`${GAP}; the subscriptions are in effect again`, this.#interruption);
      this.#interruption = undefined;
    };
    const failed = (error: unknown) => {
      this.#restoring--;
      if (!connection?.isUp || this.asking.isClosed) return;
      this.asking.reporter.warn(`this agent's selectors are not in effect: ${textOf(error)}`, error);
      this.#restoreIn(AGAIN_MS);
    };
    for (let at = 0; at < all.length && connection?.isUp; at += AT_ONCE) {
      this.#restoring++;
      this.asking.inOrder({lane, isUrgent: true, answered, failed}, {mode: 'want'},
        all.slice(at, at + AT_ONCE).join('\n'), {}).catch(() => undefined);
    }
  }
}
