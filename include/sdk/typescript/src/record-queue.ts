// Records that are published in the background. They travel in batches, which grow while the gateway has not answered
// the earlier ones.
import type {Asking} from './asking.js';
import type {Call} from './call.js';
import {SluiceError, textOf} from './error.js';
import {EMPTY} from './frames.js';

const BATCH_RECORDS = 1000;
const BATCH_BYTES = 1 << 20;
const OPEN_BATCHES = 2;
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
  /** So many records have been queued, answered by a gateway, and accounted for by a flush or as unconfirmed. */
  #total = 0;
  #answered = 0;
  #settled = 0;
  /** The connection that has the answered records that are not settled. */
  #carrier: Call['connection'];
  #unconfirmed = 0;

  constructor(readonly asking: Asking) {}

  get isFlushed(): boolean {
    return this.#settled >= this.#total;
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
    this.#total += 1;
    this.send(OPEN_BATCHES);
  }

  /** Sends batches until so many are open. */
  send(limit = Infinity): void {
    for (const batch of this.#batches.splice(0, Math.max(0, limit - this.#open))) void this.#transmit(batch);
  }

  async flush(timeoutMs?: number): Promise<number> {
    const mark = this.#total;
    this.send();
    const call = this.asking.call({mode: 'flush'}, EMPTY, {timeoutMs, repeatable: true});
    const atGateway = Number(decoder.decode(await call.whole(Infinity) ?? EMPTY));
    this.#noteCarrier(call.connection);
    const count = this.#unconfirmed + atGateway;
    this.#settled = Math.max(this.#settled, mark);
    this.#unconfirmed = 0;
    return count;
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
    try {
      const call = this.asking.call({mode: 'enqueue'}, data.subarray(0, bytes), {detached: true});
      const problem = decoder.decode(await call.whole(Infinity) ?? EMPTY);
      if (problem) this.asking.reporter.warn(`a queued record was dropped: ${problem}`);
      this.#noteCarrier(call.connection);
    } catch (error) {
      this.#settled += records;
      this.#drop(records, textOf(error));
    }
    this.#open -= 1;
    this.#bytes -= bytes;
    this.#answered += records;
    this.send(OPEN_BATCHES);
  }

  /** A flush confirms only the records of its own connection. */
  #noteCarrier(connection: Call['connection']): void {
    if (connection === this.#carrier) return;
    this.#unconfirmed += Math.max(this.#answered - this.#settled, 0);
    this.#settled = Math.max(this.#settled, this.#answered);
    this.#carrier = connection;
  }

  #drop(records: number, why: string): void {
    this.#unconfirmed += records;
    this.asking.reporter.count('dropped_records', records);
    this.asking.reporter.warn(`published records are being dropped: ${why}`);
  }
}
