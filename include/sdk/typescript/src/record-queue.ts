// Records that are published in the background. They travel in batches, which grow while the gateway has not answered
// the earlier ones. tests/golden/gateway/record_queue.tsv has the rules.
import type {Asking} from './asking.js';
import {SluiceError, textOf} from './error.js';
import {EMPTY} from './frames.js';
import {Lane} from './lane.js';

const BATCH_RECORDS = 1000;
const BATCH_BYTES = 1 << 20;
const OPEN_BATCHES = 2;
const MAX_UNSETTLED = 1000; // An older gateway settles batches only with a flush.
const MAX_ENTRY_BYTES = 16 << 20;
const MAX_QUEUED_BYTES = 64 << 20;
const decoder = new TextDecoder();

interface Batch {
  data: Uint8Array;
  bytes: number;
  records: number;
}

/** @internal */
export class RecordQueue {
  readonly #batches: Batch[] = [];
  #bytes = 0;
  #open = 0;
  /** The number of records in each batch that a gateway has got, until it reports their outcome. */
  readonly #unsettled = new Map<number, number>();
  /** The gateway's next flush will include these failed deliveries. */
  #settledFailures = 0;
  /** These are the numbers of the latest batch that was created, was sent, and is followed by a final flush. */
  #created = 0;
  #sent = 0;
  #finalFlushAfter = 0;
  #unconfirmed = 0;
  /** The gateway has reported failed deliveries, which it may still be attempting. */
  #hasFailures = false;
  readonly lane: Lane =
    new Lane(() => this.asking.gateways.current, () => this.#writeOff(), () => this.#flushOldConnection());

  constructor(readonly asking: Asking) {}

  get isFlushed(): boolean {
    return this.#bytes === 0 && this.#unsettled.size === 0 && this.#settledFailures === 0;
  }

  /** Whether records are unconfirmed, or have failed without a flush() reporting it. */
  get mayHaveLosses(): boolean {
    return !this.isFlushed || this.#unconfirmed > 0;
  }

  /** The fields are the record, the payload and the trace context. They are copied. */
  add(fields: Uint8Array[]): void {
    const bytes = fields.reduce((sum, field) => sum + 4 + field.length, 0);
    if (bytes > MAX_ENTRY_BYTES) {
      throw new SluiceError('a record and its payload can have at most 16 MiB', 'too large');
    }
    if (this.#bytes + bytes > MAX_QUEUED_BYTES) return this.#drop(1, 'the gateway does not accept them quickly enough');
    const batch = this.#batchWithRoom(bytes);
    const view = new DataView(batch.data.buffer);
    for (const field of fields) {
      view.setUint32(batch.bytes, field.length);
      batch.data.set(field, batch.bytes + 4);
      batch.bytes += 4 + field.length;
    }
    batch.records += 1;
    this.#bytes += bytes;
    this.send(OPEN_BATCHES);
  }

  /** Sends batches until so many are open. */
  send(limit = Infinity): void {
    for (const batch of this.#batches.splice(0, Math.max(0, limit - this.#open))) void this.#transmit(batch);
  }

  async flush(timeoutMs?: number): Promise<number> {
    this.send();
    await this.#flush(false, timeoutMs);
    const count = this.#unconfirmed;
    this.#unconfirmed = 0;
    return count;
  }

  noteFailures(count: number): void {
    this.#hasFailures ||= count > 0;
  }

  /** All deliveries up to this batch have an outcome. */
  settle(lastBatch: number, failures: number): void {
    for (const batch of this.#unsettled.keys()) {
      if (batch > lastBatch) break;
      this.#unsettled.delete(batch);
    }
    this.#settledFailures = failures;
    this.noteFailures(failures);
  }

  #flush(isFinal: boolean, timeoutMs?: number): Promise<unknown> {
    let sentBefore = 0;
    const started = () => void (sentBefore = this.#sent);
    const answered = (data: Uint8Array) => {
      this.settle(sentBefore, 0);
      const count = Number(decoder.decode(data));
      this.#unconfirmed += count;
      if (!isFinal) this.noteFailures(count);
    };
    return this.asking.inOrder({lane: this.lane, isUrgent: isFinal, started, answered},
      {mode: 'flush', final: isFinal || undefined}, EMPTY, {timeoutMs, repeatable: true});
  }

  #batchWithRoom(bytes: number): Batch {
    let batch = this.#batches.at(-1);
    if (!batch || batch.records === BATCH_RECORDS || batch.bytes + bytes > BATCH_BYTES) {
      this.#batches.push(batch = {data: EMPTY, bytes: 0, records: 0});
    }
    if (batch.bytes + bytes > batch.data.length) {
      const grown = new Uint8Array(2 * batch.bytes + bytes);
      grown.set(batch.data);
      batch.data = grown;
    }
    return batch;
  }

  async #transmit({data, bytes, records}: Batch): Promise<void> {
    this.#open += 1;
    const batch = ++this.#created;
    let isSent = false;
    const started = () => {
      isSent = true;
      this.#sent = batch;
      this.#unsettled.set(batch, records);
      if (this.#unsettled.size > MAX_UNSETTLED + this.#open) this.#mergeOldest();
    };
    const failed = (error: unknown) => {
      if (!isSent || this.#unsettled.delete(batch)) this.#drop(records, textOf(error));
    };
    const problem = await this.asking.inOrder({lane: this.lane, started, failed}, {mode: 'enqueue', batch},
      data.subarray(0, bytes), {detached: true}).catch(() => EMPTY);
    if (problem.length > 0) this.asking.reporter.warn(`a queued record was dropped: ${decoder.decode(problem)}`);
    this.#open -= 1;
    this.#bytes -= bytes;
    this.send(OPEN_BATCHES);
  }

  #mergeOldest(): void {
    const [oldest, next] = this.#unsettled;
    if (!oldest || !next) return;
    this.#unsettled.delete(oldest[0]);
    this.#unsettled.set(next[0], oldest[1] + next[1]);
  }

  #flushOldConnection(): void {
    const isNeeded = this.#hasFailures || (this.#unsettled.size > 0 && this.#sent > this.#finalFlushAfter);
    this.#hasFailures = false;
    if (!this.lane.connection?.isUp || !isNeeded) return;
    this.#finalFlushAfter = this.#sent;
    this.#flush(true).catch(() => undefined);
  }

  /** A flush confirms only the records of its own connection. */
  #writeOff(): void {
    const count = [...this.#unsettled.values()].reduce((sum, records) => sum + records, 0);
    this.#unconfirmed += count + this.#settledFailures;
    this.settle(this.#sent, 0);
    if (count === 0 || this.asking.isClosed) return;
    this.asking.reporter.warn(`up to ${count} queued records may have been lost with the connection to a gateway`);
  }

  #drop(records: number, why: string): void {
    this.#unconfirmed += records;
    this.asking.reporter.count('dropped_records', records);
    this.asking.reporter.warn(`published records are being dropped: ${why}`);
  }
}
