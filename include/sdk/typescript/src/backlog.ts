// Schedules the one-way messages that a gateway has left to its client.
import type {Fields, Frame} from './frames.js';

interface Queue<Item> {
  key: string;
  handler: {parallel: number};
  waiting: [Item, number, () => void][];
  running: number;
}

const keyOf = ({capability = '', priority}: Fields) => `${priority} ${capability}`;

/** @internal Gives a handler only as many messages as it has slots, so that requests need not wait behind all. */
export class Backlog<Item> {
  waitingBytes = 0;
  readonly #queues = new Map<string, Queue<Item>>();
  readonly #running = new Map<Item, Queue<Item>>();

  /** Whether a message from a new connection must be added, too, to keep its order. */
  isAheadOf(fields: Fields): boolean {
    return this.#queues.size > 0 && Boolean(this.#queues.get(keyOf(fields))?.waiting.length);
  }

  /** `start` must not call back. */
  add(item: Item, {fields, payload}: Frame, handler: {parallel: number}, start: () => void): void {
    const key = keyOf(fields);
    const queue = this.#queues.get(key) ?? {key, handler, waiting: [], running: 0};
    this.#queues.set(key, queue);
    queue.waiting.push([item, payload.length, start]);
    this.waitingBytes += payload.length;
    this.#fill(queue);
  }

  finish(item: Item): void {
    const queue = this.#running.size > 0 && this.#running.get(item);
    if (!queue) return;
    this.#running.delete(item);
    queue.running--;
    this.#fill(queue);
  }

  #fill(queue: Queue<Item>): void {
    for (let next; queue.running < queue.handler.parallel && (next = queue.waiting.shift()); queue.running++) {
      const [item, bytes, start] = next;
      this.waitingBytes -= bytes;
      this.#running.set(item, queue);
      start();
    }
    if (queue.running === 0) this.#queues.delete(queue.key);
  }
}
