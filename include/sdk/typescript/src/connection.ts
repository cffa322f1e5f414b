// Keeps a WebSocket to one of an agent's gateways: hello, signs of life, and the next gateway when it ends.
import type {Call} from './call.js';
import {SluiceError, textOf} from './error.js';
import {EMPTY, Kind, decode, errorOf, header, type Frame} from './frames.js';

export const PROTOCOL = 'sluice.1';
const TICK_MS = 2000;
const ALIVE_MS = 8000; // with a tick, at most 10 s
const SILENCE_MS = 30_000;
const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 10_000;
const LAST_NUMBER = 0xffff0000;

export interface Options {
  /**
   * The URLs of gateways, such as wss://agents.example.com, best first. In Node.js by default SLUICE_ROUTERS, or
   * SLUICE_URL if that has no URL.
   */
  routers?: string | readonly string[];
  /** From `sluice pass create`. A function is asked for each connection. In Node.js by default SLUICE_PASS. */
  pass?: string | (() => string | Promise<string>);
  /** Only in Node.js: the agent's file, which has both. It is read for each connection. */
  file?: string;
  /** organisation/namespace/service/instance, or only the instance. By default the first gateway chooses one. */
  name?: string;
  /** Messages that are accepted and not handled yet. Default: 1000. */
  maxWaiting?: number;
  /** For a gateway to register the agent. Default: 5000. */
  openTimeoutMs?: number;
  /** For which a call waits while there is no connection. Default: 10,000. */
  acceptTimeoutMs?: number;
  /** To finish the work at the end. Default: 20,000. */
  closeTimeoutMs?: number;
  /** Hears of lost gateways, failed handlers and dropped messages. Default: console.warn. */
  onWarning?: (text: string, cause?: unknown) => void;
  /** Only in Node.js: further options of https.request(), such as `ca`, or the `agent` of a proxy. */
  https?: object;
}

/** @internal */
export interface Socket {
  /** Bytes that are not sent yet. */
  backlog(): number;
  /** Sends both as one message, and keeps neither. */
  send(head: Uint8Array, payload: Uint8Array): void;
  /** Sends what is left; `ended` follows the gateway's answer. */
  close(): void;
  abort(): void;
}

/** @internal */
export interface Listener {
  opened(): void;
  /** Bytes have come, perhaps of a message that takes long. */
  heard(): void;
  message(bytes: Uint8Array): void;
  ended(why: string): void;
}

/** @internal What differs between Node.js and browsers. */
export interface Platform {
  dial(url: URL, listener: Listener, options: Options): Socket;
  /** Adds what files and the environment say. */
  complete(options: Options): Promise<Options>;
}

/** @internal */
export interface Owner {
  connected(): void;
  disconnected(why: SluiceError): void;
  received(frame: Frame): void;
  warn(text: string): void;
}

/** Another program has connected with this agent's name. */
const isReplaced = (why: SluiceError) => why.reason === 'closed' && !why.retryable;

function urlsOf(routers: Options['routers']): URL[] {
  const texts = typeof routers === 'string' ? routers.split(',') : routers ?? [];
  if (texts.length === 0) throw new SluiceError('the agent has no routers; specify the URL of a gateway');
  return texts.map((text) => {
    const match = /^(?:ws|http)(s?:\/\/[^/?#@\s]+[^?#\s]*?)(?:\/connect)?\/*$/i.exec(text.trim());
    try {
      return new URL(match ? `ws${match[1]}/connect` : '');
    } catch {
      throw new SluiceError('each of the routers must be the URL of a gateway, such as wss://agents.example.com');
    }
  });
}

/** @internal */
export class Connection {
  /** The open calls, by their numbers. */
  readonly calls = new Map<number, Call>();
  name = '';
  id = '';
  isUp = false;
  #socket: Socket | undefined;
  #number = 1;
  #sentAt = 0;
  #isClosing = false;
  /** Ends the attempt or the pause that is under way. */
  #interrupt: (why: string) => void = () => undefined;
  #running: Promise<void> | undefined;

  constructor(readonly options: Options, readonly platform: Platform, readonly owner: Owner) {}

  async open(): Promise<void> {
    const urls = urlsOf((await this.platform.complete(this.options)).routers);
    for (const {protocol, hostname, origin} of urls) {
      if (protocol === 'wss:' || /^(localhost|127\.[\d.]+|\[::1\])$/.test(hostname)) continue;
      this.owner.warn(`pass and messages travel in clear to ${origin}; use wss://`);
    }
    return new Promise((opened, failed) => {
      this.#running = this.#run(urls, opened).catch(failed);
    });
  }

  /** Takes at most so long to send what is left. */
  async close(limitMs: number): Promise<void> {
    this.#isClosing = true;
    const timer = setTimeout(() => this.#interrupt('the agent was closed'), this.isUp ? limitMs : 0);
    if (this.isUp) this.#socket?.close();
    this.isUp = false;
    await this.#running;
    clearTimeout(timer);
  }

  nextNumber(): number {
    if (this.#number === LAST_NUMBER + 1) setTimeout(this.#interrupt, 0, 'the connection has used up its numbers');
    return this.#number += 2;
  }

  backlog(): number {
    return this.#socket?.backlog() ?? 0;
  }

  send(kind: number, last: boolean, call: number, fields?: object, payload: Uint8Array = EMPTY): void {
    if (!this.isUp) return;
    this.#socket?.send(header(kind, last, call, fields), payload);
    this.#sentAt = Date.now();
  }

  async #run(urls: URL[], opened: () => void): Promise<void> {
    const openMs = this.options.openTimeoutMs ?? 5000;
    const first = performance.now();
    for (let pause = FIRST_PAUSE_MS; ; pause = Math.min(2 * pause, this.id ? LONGEST_PAUSE_MS / 2 : 400)) {
      for (const url of urls) {
        const began = performance.now();
        const why = await this.#attempt(url, openMs, opened);
        if (this.#isClosing) return;
        if (this.isUp && performance.now() - began > openMs) pause = FIRST_PAUSE_MS;
        if (isReplaced(why)) pause = LONGEST_PAUSE_MS / 2;
        this.isUp = false;
        if (this.id) this.owner.disconnected(why);
        else if (!why.retryable || (url === urls.at(-1) && performance.now() - first >= openMs)) throw why;
        await new Promise((resolve) => {
          const timer = setTimeout(resolve, pause * (1 + Math.random()));
          this.#interrupt = () => resolve(clearTimeout(timer));
        });
        if (this.#isClosing) return;
      }
    }
  }

  async #hello(): Promise<object> {
    const {pass: given, name, maxWaiting} = await this.platform.complete(this.options);
    const pass = (typeof given === 'function' ? await given() : given)?.trim();
    if (!pass?.startsWith('sluice-pass')) throw new SluiceError("the agent needs a pass from 'sluice pass create'");
    if (!this.id) this.name = name ?? ''; // later that of the first gateway: the agent keeps its id
    return {pass, instance: this.name.split('/').at(-1) || undefined, parallel: maxWaiting ?? 1000};
  }

  /** Connects, and talks until the connection ends. Returns why it has. */
  #attempt(url: URL, openMs: number, opened: () => void): Promise<SluiceError> {
    return new Promise((resolve) => {
      let socket: Socket | undefined;
      let hasEnded = false;
      let silentTicks = 0; // counted and not timed: while this program stands still, it cannot hear the gateway
      let timer = setTimeout(() => end('no answer in time'), openMs);
      const end = (why: unknown) => {
        if (hasEnded) return;
        hasEnded = true;
        clearTimeout(timer);
        socket?.abort();
        resolve(why instanceof SluiceError ? why :
          new SluiceError(`gateway ${url.origin}: ${textOf(why)}`, 'unreachable', 'no', true));
      };
      const keepAlive = () => {
        if (Math.abs(Date.now() - this.#sentAt) >= ALIVE_MS) this.send(Kind.alive, false, 0);
      };
      const tick = () => {
        timer = setTimeout(tick, TICK_MS);
        if (++silentTicks * TICK_MS > SILENCE_MS) end(`nothing has come for ${SILENCE_MS / 1000} s`);
        else keepAlive();
      };
      const take = (frame: Frame) => {
        silentTicks = 0;
        if (frame.kind === Kind.fail && (frame.call === 0 || this.#socket !== socket)) {
          const error = errorOf(frame); // of the reasons for closing, only two will be the same next time
          return end(frame.call !== 0 || error.reason === 'denied' || isReplaced(error) ? error : error.message);
        }
        if (this.#socket === socket) {
          keepAlive(); // browsers slow the timers of a hidden page down
          return this.owner.received(frame);
        }
        if (frame.kind !== Kind.ready || this.#isClosing) return;
        const {name = '', id = ''} = frame.fields;
        if (this.name.includes('/') && this.name !== name) {
          return end(new SluiceError(`the pass is not for '${this.name}', but for names such as '${name}'`));
        }
        [this.name, this.id, this.isUp, this.#socket, this.#number] = [name, id, true, socket, 1];
        this.#sentAt = Date.now();
        clearTimeout(timer);
        timer = setTimeout(tick, TICK_MS);
        this.owner.connected();
        opened();
      };
      this.#interrupt = end;
      this.#hello().then((hello) => {
        if (hasEnded) return;
        socket = this.platform.dial(url, {
          opened: () => socket?.send(header(Kind.hello, false, 1, hello), EMPTY),
          heard: () => silentTicks = 0,
          message: (bytes) => {
            try {
              if (!hasEnded) take(decode(bytes));
            } catch (error) {
              end(textOf(error));
            }
          },
          ended: end,
        }, this.options);
      }).catch(end);
    });
  }
}
