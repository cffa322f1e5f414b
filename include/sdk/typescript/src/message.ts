// A received payload with its sender, and the ways to decode it.
import {callerOf, type Caller} from './callers.js';
import type {Fields} from './frames.js';
import type {TraceContext} from './traces.js';

const decoder = new TextDecoder('utf-8', {ignoreBOM: true});

/** A received message, a reply, or a part of either. */
export class Message {
  /** The payload. */
  readonly data: Uint8Array;
  /** The id of the sender, to which messages can be sent. */
  readonly sender: string;
  /** Who has sent it; undefined if it came in clear. */
  readonly caller: Caller | undefined;
  readonly type: number;
  /** The sender's trace context, as in W3C's header; undefined if it has given none, and in a reply. */
  readonly traceparent: string | undefined;
  /** The vendor-specific part of that context, as in W3C's header. */
  readonly tracestate?: string | undefined;
  readonly #chunkEnds: readonly number[] | undefined;

  /** @internal */
  constructor(data: Uint8Array, fields: Fields, chunkEnds?: readonly number[], context?: TraceContext) {
    this.#chunkEnds = chunkEnds;
    this.traceparent = context?.traceparent;
    this.tracestate = context?.tracestate;
    this.data = data;
    this.sender = fields.from ?? '';
    this.caller = callerOf(fields);
    this.type = fields.type ?? 0;
  }

  get text(): string {
    return decoder.decode(this.data);
  }

  /** Parses the payload. A stream that is not one JSON document, but has one in each chunk, becomes an array. */
  json<T = unknown>(): T {
    try {
      return JSON.parse(this.text) as T;
    } catch (error) {
      if ((this.#chunkEnds?.length ?? 0) < 2) throw error;
      return this.jsonItems() as T;
    }
  }

  /** Parses each chunk of a streamed payload. The result is an array even if there is only one item, or none. */
  jsonItems<T = unknown>(): T[] {
    const ends = this.#chunkEnds ?? [this.data.length];
    return ends.map((end, index) => decoder.decode(this.data.subarray(ends[index - 1] ?? 0, end)))
      .filter((text) => text.trim() !== '').map((text) => JSON.parse(text) as T);
  }
}
