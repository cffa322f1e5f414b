// Publish/subscribe by content: an agent's selectors, which each new connection gets again, and records.
import type {Asking} from './asking.js';
import {Message} from './call.js';
import type {Connection} from './connection.js';
import {SluiceError, textOf} from './error.js';
import {EMPTY, errorOf, type Fields} from './frames.js';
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
const AT_ONCE = 10_000; // of at most 500 bytes each

/** @internal */
export class Selectors {
  readonly #wanted = new Set<string>();
  #again: ReturnType<typeof setTimeout> | undefined;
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
    await this.asking.call({mode}, selectors.join('\n'), {timeoutMs: options.timeoutMs}).whole(0);
    for (const selector of selectors) this.#wanted[mode === 'want' ? 'add' : 'delete'](selector);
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
    const data = await this.asking.call(purpose, both, {timeoutMs: options.timeoutMs, traceparent, tracestate})
      .whole(Infinity);
    const found = new Message(data ?? EMPTY, {})
      .json<{agents: string[]; failed: Record<string, Fields>; silent_routers: string[]}>();
    const failed = Object.entries(found.failed).map(([id, fields]) => [id, errorOf({fields})] as const);
    return {agents: found.agents, failed: Object.fromEntries(failed), silentRouters: found.silent_routers};
  }

  /** Call this with each new connection that has the agent's name. */
  restore(connection: Connection): void {
    this.end();
    const all = [...this.#wanted];
    for (let at = 0; at < all.length && connection.isUp; at += AT_ONCE) {
      this.asking.call({mode: 'want'}, all.slice(at, at + AT_ONCE).join('\n'), {}).whole(0).catch((error) => {
        if (!connection.isUp) return;
        this.asking.reporter.warn(`this agent's selectors are not in effect: ${textOf(error)}`, error);
        this.end();
        this.#again = setTimeout(() => this.restore(connection), AGAIN_MS);
      });
    }
  }

  end(): void {
    clearTimeout(this.#again);
  }
}
