// The frames of a gateway's WebSocket; tests/golden/gateway has examples.
import {SluiceError, type Delivered, type Reason} from './error.js';

export const Kind = {hello: 1, offer: 2, ready: 3, call: 4, part: 5, fail: 6, cancel: 7, credit: 8, alive: 9} as const;
export const REVISION = 2;
export const MOST_PAYLOAD = 16 << 20;
export const MOST_FRAME = 8 + 0xffff + MOST_PAYLOAD;
export const EMPTY = new Uint8Array(0);

/** The members that a gateway sends. */
export interface Fields {
  name?: string;
  id?: string;
  tenant?: number;
  from?: string;
  caller?: {name: string; service: string; tenant: number; pass_id: string; user?: string | null};
  capability?: string;
  mode?: string;
  timeout_ms?: number;
  type?: number;
  bytes?: number;
  reason?: string;
  detail?: string;
  delivered?: string;
  retryable?: boolean;
  code?: number;
  members?: Record<string, string>;
  revision?: number;
  priority?: number;
  traceparent?: unknown;
  tracestate?: unknown;
  /** In `ready`, whether the gateway supports metadata and users. In `call`, the encoded metadata. */
  metadata?: unknown;
  user?: {name: string; service: string; delegated: boolean};
  job?: {id: string; attempt: number; token: string};
  movable?: boolean;
  ping?: boolean;
  stopping?: boolean;
  failback?: boolean;
  out_of_service?: boolean;
  renew?: boolean;
  warning?: string;
  dropped?: number;
  subscription_gaps?: number;
  queued?: number;
  start?: number;
  count?: number;
  broadcast?: string;
  hands_over?: boolean;
  settled?: number;
  unconfirmed?: number;
  holds_subscriptions?: boolean;
  release?: boolean;
  handed_over?: boolean;
}

export interface Frame {
  kind: number;
  last: boolean;
  call: number;
  fields: Fields;
  payload: Uint8Array;
}

const TYPES = new Map(Object.entries({
  name: 'string', id: 'string', from: 'string', capability: 'string', mode: 'string', timeout_ms: 'number',
  type: 'number', bytes: 'number', reason: 'string', detail: 'string', delivered: 'string', code: 'number',
  revision: 'number', priority: 'number', warning: 'string', dropped: 'number', tenant: 'number', members: 'object',
  job: 'object', subscription_gaps: 'number', queued: 'number', start: 'number', count: 'number', broadcast: 'string',
}));
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true});
const scratch = new Uint8Array(8 + 0xffff);
const room = scratch.subarray(8);

/** A gateway refuses JSON with half of a surrogate pair. */
const wellFormed = (_: string, value: unknown) =>
  typeof value === 'string' ? decoder.decode(encoder.encode(value)) : value;

/** Returns what comes before the payload. It is valid until the next call. */
export function header(kind: number, last: boolean, call: number, fields?: object): Uint8Array {
  let length = 0;
  if (fields) {
    let text = JSON.stringify(fields);
    if (text.includes('\\ud')) text = JSON.stringify(fields, wellFormed);
    const {read, written} = encoder.encodeInto(text, room);
    if (read < text.length) throw new SluiceError('the names in a call or capability list exceed 64 KiB in total');
    length = written;
  }
  scratch[0] = kind;
  scratch[1] = last ? 1 : 0;
  scratch[2] = length >> 8;
  scratch[3] = length;
  for (let at = 4; at < 8; at++) scratch[at] = call >>> (8 * (7 - at));
  return scratch.subarray(0, 8 + length);
}

/** Returns the fields of an offer as a payload if they are too long for the header. */
export function longOffer(fields: object): Uint8Array | undefined {
  const bytes = encoder.encode(JSON.stringify(fields, wellFormed));
  if (bytes.length > 512 << 10) {
    throw new SluiceError("an agent's capabilities and 'callers' lists can have at most 512 KiB together");
  }
  return bytes.length > room.length ? bytes : undefined;
}

function isCaller(value: unknown): boolean {
  const {name, service, tenant, pass_id: passId, user} = value as Record<string, unknown>;
  return typeof tenant === 'number' && [name, service, passId, user ?? ''].every((one) => typeof one === 'string');
}

function isUser(value: unknown): boolean {
  const {name, service, delegated} = value as Record<string, unknown>;
  return typeof name === 'string' && typeof service === 'string' && typeof delegated === 'boolean';
}

/** Throws for what is not a frame. */
export function decode(bytes: Uint8Array): Frame {
  const byte = (at: number) => bytes[at] ?? 0;
  const kind = byte(0);
  const end = 8 + (byte(2) << 8 | byte(3));
  if (kind < Kind.hello || kind > Kind.alive || end > bytes.length) {
    throw new Error('a frame from the gateway has an unknown kind or a wrong length');
  }
  const parsed: unknown = end === 8 ? {} : JSON.parse(decoder.decode(bytes.subarray(8, end)));
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
    throw new Error('the JSON of a frame from the gateway is not an object');
  }
  const fields = parsed as Record<string, unknown>;
  for (const name in fields) {
    const value = fields[name] ??= undefined;
    if (value !== undefined && typeof value !== (TYPES.get(name) ?? typeof value)) {
      throw new Error('a field of a frame from the gateway has the wrong type');
    }
  }
  if (fields.caller !== undefined && !isCaller(fields.caller)) throw new Error('a caller field has the wrong type');
  if (fields.user !== undefined && !isUser(fields.user)) throw new Error('a user field has the wrong type');
  const call = (byte(4) << 24 | byte(5) << 16 | byte(6) << 8 | byte(7)) >>> 0;
  return {kind, last: (byte(1) & 1) === 1, call, fields, payload: bytes.subarray(end)};
}

/** What a frame `fail` says. */
export function errorOf({fields}: Pick<Frame, 'fields'>): SluiceError {
  const reason = (fields.reason ?? 'unknown').replaceAll('_', ' ') as Reason;
  const delivered = (fields.delivered ?? 'unknown') as Delivered;
  return new SluiceError(fields.detail || reason, reason, delivered, fields.retryable === true, fields.code,
    fields.members);
}
