// Turns the `call` frames of all connections into one sequence of messages. It keeps the copies of a gateway's backlog
// until they start, drops duplicate broadcasts, and tells each gateway how much room the agent has left.
import type {Connection} from './connection.js';
import {Kind, type Frame} from './frames.js';
import type {Service} from './service.js';

const REMEMBERED_BROADCASTS = 16_384;
const MAX_BACKLOG_BYTES = 64 << 20;
const MAX_STARTS = 1 << 20;
const REPORT_MS = 250;

/** @internal */
export class Arrivals {
  /** Two generations of recent broadcasts, each with the connection that has delivered it. */
  #broadcasts = new Map<string, Connection>();
  #olderBroadcasts = new Map<string, Connection>();
  #reportTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(readonly service: Service) {}

  take(connection: Connection, frame: Frame): void {
    const {start, count = 0, queued} = frame.fields;
    if (queued !== undefined && !connection.hasReleased) return void connection.copies.set(queued, frame);
    if (start === undefined) return this.#accept(connection, frame);
    for (let step = 0; step < Math.min(count, MAX_STARTS); step++) {
      const copy = connection.copies.get(start + step);
      connection.copies.delete(start + step);
      if (copy) this.#accept(connection, {...copy, call: frame.call + 2 * step});
      else connection.send(Kind.part, true, frame.call + 2 * step); // The agent has already taken this one over.
    }
  }

  /** The gateway will not start the messages that have waited there. */
  inheritBacklog(connection: Connection): void {
    connection.hasReleased = true;
    for (const frame of connection.copies.values()) this.#accept(connection, frame);
    connection.copies.clear();
    this.reportBacklog();
  }

  /** Returns how many one-way messages the agent has that the gateway of this connection does not count. */
  backlogBeside(connection?: Connection): number {
    const {backlog, gateways: {options: {maxWaiting = 1000}}} = this.service;
    if (backlog.waitingBytes >= MAX_BACKLOG_BYTES) return maxWaiting; // Each further connection would add to it.
    const counting = connection?.hasReleased === false && connection;
    return [...this.service.accepted].filter((call) => call.mode !== 'request' && call.connection !== counting).length;
  }

  /** Returns how many confirmed messages wait for a handler, and how many are in one. */
  countConfirmed(): {waiting: number; running: number} {
    const sends = [...this.service.accepted].filter((call) => call.mode === 'send');
    const running = sends.filter((call) => call.isRunning).length;
    const copies = this.service.gateways.connections.reduce((sum, one) => sum + one.copies.size, 0);
    return {waiting: sends.length - running + copies, running};
  }

  /** Repeats itself while the number can change. */
  reportBacklog(): void {
    const connections = this.service.gateways.connections.filter((one) => one.isUp && one.handsOver);
    for (const connection of connections) {
      const backlog = this.backlogBeside(connection);
      if (backlog === connection.toldBacklog && !connection.hasReleased) continue;
      connection.toldBacklog = backlog;
      connection.send(Kind.alive, false, 0, {backlog});
    }
    clearTimeout(this.#reportTimer);
    if (connections.length > 1 || connections.some((one) => one.toldBacklog || one.hasReleased)) {
      this.#reportTimer = setTimeout(() => this.reportBacklog(), REPORT_MS);
    }
  }

  #accept(connection: Connection, frame: Frame): void {
    const {from, broadcast, mode, capability} = frame.fields;
    if (mode === 'send' && capability && !broadcast) this.#inheritEarlier(connection, capability);
    if (!broadcast || !this.#isDuplicate(connection, `${from}${broadcast}`)) this.service.accept(connection, frame);
    else if (frame.call) connection.send(Kind.fail, false, frame.call, {duplicate: true});
  }

  /** A capability moves before the name, and its new messages must not pass those at the old gateway. */
  #inheritEarlier(connection: Connection, capability: string): void {
    const {connections} = this.service.gateways;
    for (const older of connections.slice(0, Math.max(0, connections.indexOf(connection)))) {
      for (const [key, copy] of older.copies) {
        if (copy.fields.capability === capability && older.copies.delete(key)) this.#accept(older, copy);
      }
    }
  }

  /** During a move, a plaintext broadcast can arrive on two connections. */
  #isDuplicate(connection: Connection, key: string): boolean {
    const first = this.#broadcasts.get(key) ?? this.#olderBroadcasts.get(key);
    if (first) return first !== connection;
    if (this.#broadcasts.set(key, connection).size >= REMEMBERED_BROADCASTS) {
      this.#olderBroadcasts = this.#broadcasts;
      this.#broadcasts = new Map();
    }
    return false;
  }
}
