// The client's side of the manual's jobs protocol, without I/O. All SDKs are tested against the tables
// tests/golden/gateway/job_*.tsv.
import {SluiceError, type Delivered, type Reason} from './error.js';
import {Message} from './message.js';
import {bytesOf, partsOf, type Payload} from './payload.js';

export interface JobStatus {
  id: string;
  state: 'waiting' | 'running' | 'done' | 'failed' | 'cancelled';
  to: string;
  /** The number of attempts that count, including a running one. */
  attempt: number;
  /** When a waiting job may run. */
  due: Date | undefined;
  /** When an open job fails, because its lifetime or its pass expires. */
  ends: Date | undefined;
  /** The last failure. */
  error: SluiceError | undefined;
  /** Only status() and Agent.jobs() return this field and the following ones. */
  key?: string;
  /** The number of bytes in the payload. */
  size?: number;
  submitted?: Date;
  /** Why the job waits. */
  obstacle?: string;
  /** The user for whom the job was submitted, such as 'acme/prod/people/ann'. */
  user?: string;
}

const WAIT_MS = 20_000;
const LONGEST_POLL_MS = 20_000;
const MISSING_MS = 2000; // One call waits this long for a daemon to register.
const GRACE_MS = 2000; // This is for the answer to a poll that has used all the time.
const [LIMIT, RESEND, STORE_FAILING] = [429, 503, 507] as const;
const REASON_OF_CODE: Record<number, Reason> = {400: 'invalid', 403: 'denied', 413: 'too large', 422: 'invalid',
  [LIMIT]: 'busy', [RESEND]: 'busy', [STORE_FAILING]: 'busy'};
const OUTAGES: Reason[] = ['unreachable', 'refused', 'busy', 'timeout', 'lost contact', 'restarted', 'closed'];
const REASONS: Record<number, Reason> = {1: 'invalid', 2: 'unreachable', 3: 'refused', 4: 'busy', 6: 'timeout',
  7: 'lost contact', 8: 'restarted', 9: 'too large', 10: 'cancelled', 11: 'denied', 12: 'closed'};
const DELIVERED: Delivered[] = ['no', 'yes'];
const encoder = new TextEncoder();
const decoder = new TextDecoder();
const malformed = () => new SluiceError('the reply of sluice-jobs is malformed', 'system', 'unknown');

/** @internal */
export const seconds = (ms?: number) => (ms ?? undefined) === undefined ? undefined : (Number(ms) / 1000).toFixed(3);

/** @internal */
export function wholeBytes(payload: Payload, what: string, maxMib: number): Uint8Array {
  if (!(payload instanceof Message) && partsOf(payload)) throw new SluiceError(`${what} cannot be streamed in chunks`);
  const data = bytesOf(payload);
  if (data.length > maxMib << 20) throw new SluiceError(`${what} can be at most ${maxMib} MiB long`, 'too large');
  return data;
}

/** @internal */
export function retryDelayText(delayMs: number): string | undefined {
  if (typeof delayMs === 'number' && delayMs >= 0 && delayMs <= 30 * 86_400_000) return seconds(delayMs);
  throw new SluiceError('the retry delay must be a number of milliseconds from 0 to 30 days');
}

/** @internal Computes the C library's sluice_conversation(). */
export function conversationKey(name: string): bigint {
  const times = (a: bigint, b: bigint) => BigInt.asUintN(64, a * b);
  const fnv = encoder.encode(name).reduce((sum, byte) => times(sum ^ BigInt(byte), 0x100000001b3n),
    0xcbf29ce484222325n);
  const half = times(fnv ^ fnv >> 33n, 0xff51afd7ed558ccdn);
  const mixed = times(half ^ half >> 33n, 0xc4ceb9fe1a85ec53n);
  return times(fnv * 0x9e3779b97f4a7c15n & 0xffffffff00000000n | mixed >> 32n | 1n, 0xf1de83e19937733dn);
}

/** The daemon joins a streamed reply, so the ends of its objects or arrays must be found again. */
class StoredReply extends Message {
  override json<T = unknown>(): T {
    const items = this.jsonItems();
    return items.length === 0 ? super.json() : (items.length === 1 ? items[0] : items) as T;
  }

  override jsonItems<T = unknown>(): T[] {
    try {
      return super.jsonItems();
    } catch (error) {
      const {text} = this;
      const items: T[] = [];
      let [start, depth, isInString] = [0, 0, false];
      for (const {0: sign, index = 0} of text.matchAll(/\\.|["[\]{}]/g)) {
        if (sign === '"') isInString = !isInString;
        else if (!isInString && (depth += '[{'.includes(sign) ? 1 : -1) === 0) {
          items.push(JSON.parse(text.slice(start, index + 1)) as T);
          start = index + 1;
        }
      }
      if (text.slice(start).trim() !== '') throw error;
      return items;
    }
  }
}

/** @internal A reply of the daemon. */
export class Answer {
  readonly data: Uint8Array;
  readonly #fields: URLSearchParams;

  /** `reply` is undefined if it was too long to receive. */
  constructor(reply: Uint8Array | undefined, sender: string | undefined, allowsPlaintext: boolean) {
    if (!(sender === undefined ? allowsPlaintext : sender === 'sluice/jobs/daemon')) {
      throw new SluiceError("an agent other than sluice-jobs has answered for 'sluice/jobs'; enable jobs for this " +
        'tenant, which reserves that name', 'denied', 'unknown');
    }
    if (!reply) throw malformed();
    const end = reply.includes(10) ? reply.indexOf(10) : reply.length;
    const line = decoder.decode(reply.subarray(0, end));
    const pairs = line ? line.split('&') : [];
    // Each field needs an equals sign and a name of its own.
    const names = new Set(pairs.filter((pair) => pair.includes('=')).map((pair) => pair.split('=')[0]));
    if (names.size !== pairs.length) throw malformed();
    this.#fields = new URLSearchParams(line);
    this.data = reply.subarray(end + 1);
  }

  text(name: string): string {
    return this.#fields.get(name) ?? '';
  }

  get isOpen(): boolean {
    return ['waiting', 'running'].includes(this.text('state'));
  }

  status(): JobStatus {
    const number = (name: string) => Number(this.text(name));
    const time = (name: string) => number(name) ? new Date(Math.round(number(name) * 1000)) : undefined;
    const error = number('reason') ? new SluiceError(this.text('error'), REASONS[number('reason')] ?? 'system',
      DELIVERED[number('delivered')] ?? 'unknown', false, number('code')) : undefined;
    const status: JobStatus = {id: this.text('id'), state: this.text('state') as JobStatus['state'],
      to: this.text('to'), attempt: number('attempt'), due: time('due'), ends: time('ends'), error};
    if (this.text('key')) status.key = this.text('key');
    if (this.text('size')) status.size = number('size');
    if (this.text('submitted')) status.submitted = time('submitted');
    if (this.text('obstacle')) status.obstacle = this.text('obstacle');
    if (this.text('user')) status.user = this.text('user');
    return status;
  }

  * listed(): Generator<JobStatus, void> {
    for (let rest = this.data; rest.length !== 0;) {
      const line = new Answer(rest, undefined, true);
      yield line.status();
      rest = line.data;
    }
  }

  result(): Message {
    const state = this.text('state');
    if (state === 'done') return new StoredReply(this.data, {from: this.text('from'), type: Number(this.text('type'))});
    if (state === 'cancelled') throw new SluiceError('the job was cancelled', 'cancelled', 'unknown');
    if (!this.isOpen) throw this.status().error ?? new SluiceError('the job has failed', 'refused', 'unknown');
    throw new SluiceError(`no result within the time limit; the job is still ${state}`, 'timeout', 'unknown', true);
  }
}

/** @internal Decides what to send and when to give up. */
export class JobOperation {
  hasRandomKey = false;
  /** Only a worker that cannot encrypt gets its attempts and checkpoints in plaintext. */
  allowsPlaintext = false;
  readonly #line: string;
  readonly #payload: Uint8Array | undefined;
  readonly #isPersistent: boolean;
  readonly #deadline: number;
  readonly #resendUntil: number;
  #pauseMs = 25;
  #mayHaveArrived = false;

  constructor(readonly op: string, fields: Record<string, unknown>, limits: {timeoutMs?: number; waitMs?: number} = {},
              data?: Uint8Array) {
    const line = new URLSearchParams();
    line.append('op', op);
    for (const name in fields) if ((fields[name] ?? undefined) !== undefined) line.append(name, String(fields[name]));
    this.#line = String(line);
    if (data) {
      this.#payload = new Uint8Array(this.#line.length + 1 + data.length);
      this.#payload.set(data, encoder.encodeInto(`${this.#line}\n`, this.#payload).written);
    }
    const now = performance.now();
    this.#isPersistent = ['result', 'load', 'save', 'retry_delay'].includes(op);
    this.#deadline = now + (limits.timeoutMs ?? Infinity);
    this.#resendUntil = Math.min(this.#deadline, this.#isPersistent ? Infinity : now + (limits.waitMs || WAIT_MS));
  }

  nextCall(): {payload: Payload; timeoutMs: number; waitMs: number} {
    const now = performance.now();
    const leftMs = Math.max(0, this.#deadline - now);
    const poll = this.op === 'result' ? `&wait=${seconds(Math.min(Math.ceil(leftMs), LONGEST_POLL_MS))}` : '';
    return {payload: this.#payload ?? `${this.#line}${poll}\n`, timeoutMs: leftMs + (poll ? GRACE_MS : 0),
      waitMs: Math.max(1, Math.min(MISSING_MS, this.#resendUntil - now))};
  }

  /** Returns false if the job has no result yet and there is time to ask again. */
  endsWith(answer: Answer): boolean {
    return this.op !== 'result' || !answer.isOpen || performance.now() >= this.#deadline;
  }

  /** Returns the milliseconds before the next call, or throws the error that ends the operation. */
  pauseAfter({message, reason, delivered, code}: SluiceError): number {
    const leftMs = this.#resendUntil - performance.now();
    const isDown = code ? code === RESEND || code === STORE_FAILING : OUTAGES.includes(reason);
    this.#mayHaveArrived ||= (isDown || !code) && delivered !== 'no';
    this.#pauseMs = Math.min(2 * this.#pauseMs, 1000);
    // Too many calls wait for results. The call at the deadline does not wait, so it is accepted.
    if (this.op === 'result' && code === LIMIT && leftMs > 0) return Math.min(this.#pauseMs, leftMs);
    // The last call needs some time too, or its timeout would hide the cause.
    if (isDown && (this.#isPersistent || code !== STORE_FAILING) && leftMs > 200) {
      return Math.min(this.#pauseMs, leftMs / 2);
    }
    const text = reason !== 'unreachable' ? message : 'sluice-jobs is unreachable; check `sluice status` on a ' +
      `router, or enable jobs for this tenant with \`sluice setup --jobs\` (${message})`;
    const retryable = (isDown || code === LIMIT) && !(this.hasRandomKey && this.#mayHaveArrived);
    throw new SluiceError(text, REASON_OF_CODE[code] ?? reason, this.#mayHaveArrived ? 'unknown' : 'no', retryable,
      code);
  }
}
