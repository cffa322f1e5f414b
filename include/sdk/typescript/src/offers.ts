// Keeps an agent's capabilities offered at its current gateway. One that is refused concerns no other.
import type {Connection} from './connection.js';
import {SluiceError} from './error.js';
import {Kind} from './frames.js';
import type {Gateways} from './gateways.js';

const AGAIN_MS = 10_000; // after a gateway has refused what an earlier one had confirmed
const MAX_SINGLE_OFFERS = 32; // More new capabilities than this share one frame.

const batchesOf = (names: string[]) => names.length > MAX_SINGLE_OFFERS ? [names] : names.map((name) => [name]);

/** @internal How a handler takes its messages. */
export interface Terms {
  parallel: number;
  callers: string[] | undefined;
}

/** @internal The name '' stands for the messages to the agent itself. */
export class Offers {
  /** Those that have been confirmed once, and those of them that `#at` has. */
  readonly #known = new Set<string>();
  #held: string[] = [];
  #at: Connection | undefined;
  /** New ones, and what tells the program of the answer. */
  readonly #pending = new Map<string, (error?: SluiceError) => void>();
  #queue = Promise.resolve();
  #again: ReturnType<typeof setTimeout> | undefined;
  #hasEnded = false;

  constructor(readonly gateways: Gateways, readonly termsOf: (capability: string) => Terms | undefined,
              readonly warn: (text: string, cause: unknown) => void) {}

  /** `answered` is called when the router has confirmed or refused it. */
  add(capability: string, answered: (error?: SluiceError) => void): void {
    if (this.#hasEnded) return answered();
    this.#pending.set(capability, answered);
    void this.sync();
  }

  /** Offers all again, as after a change of a limit. */
  repeat(): Promise<void> {
    this.#at = undefined;
    return this.sync();
  }

  /** Resolves when the current connection has all that it lacked. */
  sync(): Promise<void> {
    return this.#queue = this.#queue.then(async () => {
      const connection = this.gateways.current;
      if (connection && connection !== this.#at) await this.#offerKnown(this.#at = connection);
      if (connection) await this.#offerPending(connection);
    });
  }

  end(): void {
    this.#hasEnded = true;
    clearTimeout(this.#again);
    for (const answered of this.#pending.values()) answered();
    this.#pending.clear();
  }

  async #offerKnown(connection: Connection): Promise<void> {
    clearTimeout(this.#again);
    if (this.#known.size === 0 || !await this.#offer(connection, [...this.#known])) return;
    this.#held = [];
    const decided = (name: string, error?: SluiceError) => {
      if (!error) return;
      this.warn(`this agent cannot receive messages${name && ` for '${name}'`}: ${error.message}`, error);
      clearTimeout(this.#again);
      this.#again = setTimeout(() => void this.repeat(), AGAIN_MS);
    };
    for (const batch of batchesOf([...this.#known])) await this.#extend(connection, batch, decided);
  }

  async #offerPending(connection: Connection): Promise<void> {
    for (const batch of batchesOf([...this.#pending.keys()])) {
      let wasRefused = false;
      await this.#extend(connection, batch, (name, error) => {
        const answered = this.#pending.get(name);
        this.#pending.delete(name);
        if (error) wasRefused = true;
        else this.#known.add(name);
        answered?.(error);
      });
      if (wasRefused) await this.#offer(connection, this.#held); // the limits depend on the handlers that are left
    }
  }

  /** Adds the names in one frame. A refusal does not say which name it means, so each half is then tried by itself. */
  async #extend(connection: Connection, names: string[],
                decided: (name: string, error?: SluiceError) => void): Promise<void> {
    if (names.length === 0) return;
    const error = await this.#offer(connection, [...this.#held, ...names]);
    if ((error && !connection.isUp) || this.#hasEnded) return;
    const concernsAll = error?.retryable && names.every((name) => this.#pending.has(name));
    if (!error || concernsAll || names.length === 1) return names.forEach((name) => decided(name, error));
    await this.#extend(connection, names.slice(0, names.length >> 1), decided);
    await this.#extend(connection, names.slice(names.length >> 1), decided);
  }

  async #offer(connection: Connection, names: string[]): Promise<SluiceError | undefined> {
    if (this.#hasEnded) return undefined;
    const capabilities = names.filter((name) => name !== '');
    const limits = Object.fromEntries(['', ...capabilities].map((name) => {
      const most = this.termsOf(name)?.parallel ?? 0; // 0: none
      return [name, most < 2 ** 32 ? Math.floor(most) : 0] as const;
    }));
    const lists = ['', ...capabilities].map((name) => [name, this.termsOf(name)?.callers] as const)
      .filter(([, list]) => list !== undefined);
    // It names no caller. Other members should get the calls that this one would refuse.
    if (!connection.isRevised && lists.length > 0 && names.length > 0) {
      return new SluiceError("the 'callers' option needs a gateway of release 0.4.0 or later");
    }
    const callers = lists.length > 0 ? Object.fromEntries(lists) : undefined;
    const error = await connection.ask(Kind.offer, {capabilities, limits, callers});
    if (!error) this.#held = names;
    return error;
  }
}
