// What programs give as payloads, as bytes or in parts.
import {SluiceError} from './error.js';
import {EMPTY, MOST_PAYLOAD} from './frames.js';
import {Message} from './message.js';

/**
 * Bytes, a text (UTF-8), a Message, or anything that JSON can hold. An iterator, an asynchronous iterable, a
 * ReadableStream or a Blob is sent in parts, and may be longer than 16 MiB.
 */
export type Payload = unknown;

const encoder = new TextEncoder();

// Unlike instanceof, this recognizes objects from another realm, such as those that Node.js gives to a Jest test.
export const hasTag = (value: unknown, tag: string) =>
  (value as {[Symbol.toStringTag]?: string} | null)?.[Symbol.toStringTag] === tag;

export const isBinary = (value: unknown) => ArrayBuffer.isView(value) || hasTag(value, 'ArrayBuffer');

export const base64Of = (bytes: Uint8Array) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));

/** Big integers become decimal strings. A replacer is slow, so it is used only if necessary. */
export function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return JSON.stringify(value, (_, field: unknown) => typeof field === 'bigint' ? String(field) : field);
  }
}

export function bytesOf(payload: Payload): Uint8Array {
  let bytes: Uint8Array;
  if (payload === undefined) bytes = EMPTY;
  else if (payload instanceof Uint8Array) bytes = payload;
  else if (payload instanceof Message) bytes = payload.data;
  else if (ArrayBuffer.isView(payload)) bytes = new Uint8Array(payload.buffer, payload.byteOffset, payload.byteLength);
  else if (hasTag(payload, 'ArrayBuffer')) bytes = new Uint8Array(payload as ArrayBuffer);
  else if (hasTag(payload, 'Promise')) throw new SluiceError('a promise is not a payload: await it');
  else bytes = encoder.encode(typeof payload === 'string' ? payload : jsonOf(payload));
  if (bytes.length <= MOST_PAYLOAD) return bytes;
  throw new SluiceError('a message or a chunk can be at most 16 MiB long', 'too large');
}

/** Not all browsers can iterate over a stream. */
async function* read(stream: ReadableStream<unknown>): AsyncGenerator<Payload> {
  const reader = stream.getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    await reader.cancel();
  }
}

/** Returns the parts of a payload, or nothing if it is sent as a whole. */
export function partsOf(payload: Payload): AsyncIterable<Payload> | Iterable<Payload> | undefined {
  if (typeof payload !== 'object' || payload === null || payload instanceof Uint8Array) return undefined;
  if (Symbol.asyncIterator in payload) return payload as AsyncIterable<Payload>;
  if (Symbol.iterator in payload && 'next' in payload) return payload as Iterable<Payload>;
  if (payload instanceof Blob) return read(payload.stream());
  return payload instanceof ReadableStream ? read(payload) : undefined;
}
