// Keeps an agent connected: the next gateway when one fails, a stand-in while one stops, and a renewed pass on all.
import {DEV_ADVICE} from './arguments.js';
import {Connection, isReplaced, type Receiver, type Subscriptions} from './connection.js';
import {Credentials, isLoopback} from './credentials.js';
import {State} from './departure.js';
import {SluiceError, textOf} from './error.js';
import {Kind, type Frame} from './frames.js';
import {MoveSchedule} from './move-schedule.js';
import type {Options} from './options.js';
import type {Platform} from './platform.js';

const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 10_000;
const BUSY_MS = 4000; // A stopping gateway waits a second longer for the signal `moved`.
const LOOK_MS = 2000;

const serviceOf = (name: string) => name.slice(0, name.lastIndexOf('/'));

/** @internal */
export interface Owner extends Receiver, Subscriptions {
  /** Resolves when the capabilities are offered on the new connection. */
  connected(connection: Connection): Promise<void>;
  /** There is no connection, for this reason. */
  away(why: SluiceError): void;
  warn(text: string): void;
  mayReturn(): boolean;
  /** The number of unhandled one-way messages. */
  backlog(): number;
  /** `current` or `subscribers` may have changed. */
  steer(): void;
}

/** @internal */
export class Gateways {
  readonly credentials: Credentials;
  /** Those that have been up, and have not ended; the newest is the last. */
  connections: Connection[] = [];
  name = '';
  id = '';
  tenant = 0;
  /** Has the agent's name. All others are stand-ins. */
  #named: Connection | undefined;
  readonly #opening = new Set<Connection>();
  /** Of the last attempt, and whether the next one goes to the gateway behind it. */
  #url: URL | undefined;
  #movesOn = false;
  #pauseMs = FIRST_PAUSE_MS;
  #rests = false;
  /** All clients of a gateway move together, so the next gateway may be busy until then. */
  #patientUntil = 0;
  #isClosing = false;
  #wake: () => void = () => undefined;
  #lookTimer: ReturnType<typeof setInterval> | undefined;
  readonly #moves = new MoveSchedule();
  #compareTimer: ReturnType<typeof setTimeout> | undefined;
  #renewing = Promise.resolve();

  constructor(readonly options: Options, readonly platform: Platform, readonly owner: Owner) {
    this.credentials = new Credentials(options, platform, (text) => owner.warn(text));
  }

  /** Where calls begin and capabilities are offered. */
  get current(): Connection | undefined {
    let newest: Connection | undefined;
    for (const connection of this.connections) if (connection.isUsable) newest = connection;
    return newest;
  }

  get named(): Connection | undefined {
    return this.#named?.isUp ? this.#named : undefined;
  }

  /** The connections that may subscribe, the best one first. */
  get subscribers(): Connection[] {
    return this.connections.filter((one) => one.isUsable && one.maySubscribe).reverse();
  }

  /** Takes the next steps in leaving these connections, and those that are already retiring. */
  review(unwanted: Connection[] = []): void {
    this.owner.steer();
    for (const connection of this.connections) {
      if (!connection.isRetiring && !unwanted.includes(connection)) continue;
      while (connection.isUp && connection.depart(this.#successorOf(connection), this.owner)) {
        this.owner.steer();
        if (connection.state !== State.released || connection !== this.#named) continue;
        this.#named = undefined;
        this.#wake();
      }
    }
  }

  #successorOf(connection: Connection): Connection | undefined {
    const {current} = this;
    return current === connection || current?.isRetiring ? undefined : current;
  }

  async open(): Promise<void> {
    await this.credentials.look(false);
    const until = performance.now() + (this.options.openTimeoutMs ?? 5000);
    for (let why, tries = 1; (why = await this.#attempt()); tries++) {
      if (!why.retryable || (tries >= this.credentials.urls.length && performance.now() >= until)) {
        if (why.reason !== 'unreachable' || !isLoopback(this.#url?.hostname ?? '')) throw why;
        throw new SluiceError(`${why.message}. ${DEV_ADVICE}`, why.reason, why.delivered, why.retryable);
      }
      await this.#wait(Math.min(FIRST_PAUSE_MS * tries, 400));
    }
    if (this.options.file !== undefined || !this.credentials.isFixed) {
      this.#lookTimer = setInterval(() => void this.#renew(false), LOOK_MS);
    }
    void this.#run();
  }

  /** Takes at most so long to send what is left. */
  async close(limitMs: number): Promise<void> {
    this.#isClosing = true;
    clearInterval(this.#lookTimer);
    clearTimeout(this.#compareTimer);
    this.#wake();
    await Promise.all([...this.#opening, ...this.connections].map((connection) => connection.close(limitMs)));
  }

  /** Until something changes, or between once and twice so long. */
  #wait(ms?: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = ms === undefined ? undefined : setTimeout(resolve, ms * (1 + Math.random()));
      this.#wake = () => resolve(clearTimeout(timer));
    });
  }

  #needsConnection(): boolean {
    const {current} = this;
    if (!this.#named || !current || current.isStopping || current.isRetiring) return true;
    return current.isRevised && !this.credentials.urls.some(({href}) => href === current.url.href);
  }

  async #run(): Promise<void> {
    for (let failures = 0, lastBusy = -Infinity; !this.#isClosing;) {
      if (this.#rests) {
        this.#rests = false;
        await this.#wait(this.#pauseMs);
        continue;
      }
      if (!this.#needsConnection()) {
        await this.#wait();
        continue;
      }
      const why = await this.#attempt();
      failures = why ? failures + 1 : 0;
      if (!why || why.reason === 'busy') lastBusy = why ? failures : -Infinity;
      if (!why || this.#isClosing) continue;
      const hasTriedAll = failures % this.credentials.urls.length === 0;
      if (!this.current) this.owner.away(why);
      this.#rests = hasTriedAll || !this.current;
      const isOneBusy = failures - lastBusy < this.credentials.urls.length && performance.now() < this.#patientUntil;
      if (!hasTriedAll || isOneBusy) continue;
      this.#pauseMs = Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS / 2);
      this.review(this.connections.filter(({isStopping}) => isStopping));
    }
  }

  /** Connects to the next gateway. Returns why that has failed. */
  async #attempt(): Promise<SluiceError | undefined> {
    let why = await this.#askForPass();
    const {urls} = this.credentials;
    const last = urls.findIndex(({href}) => href === this.#url?.href);
    const url = urls[last < 0 ? 0 : (last + (this.#movesOn ? 1 : 0)) % urls.length];
    [this.#url, this.#movesOn] = [url, true];
    if (!this.id) this.name = this.credentials.name; // later that of the first gateway: the agent keeps its id
    for (const pass of why ? [] : this.credentials.passes()) {
      if (this.#isClosing || !url) break;
      const isNamed = !this.#named;
      const result = await this.#connectInService(url, pass, isNamed);
      if (this.#isClosing) break;
      if (result instanceof Connection) return this.#adopt(result, isNamed).then(() => undefined);
      why = result;
      this.credentials.refused(pass, why);
      if (why.retryable) break;
    }
    return why;
  }

  async #connect(url: URL, pass: string, isNamed: boolean, minServiceS?: number): Promise<Connection | SluiceError> {
    if (this.#isClosing) return new SluiceError('the agent was closed', 'closed');
    const role = isNamed ? {instance: this.name.split('/').at(-1) || undefined} : {stands_in_for: this.name};
    const backlog = this.owner.backlog() || undefined;
    const connection = new Connection(url, pass,
      {...role, backlog, min_service_s: minServiceS, takes_over: this.current && true}, this.options, this.platform);
    this.#opening.add(connection);
    const why = await connection.opened ?? this.#checkName(connection);
    this.#opening.delete(connection);
    return why ?? connection;
  }

  async #connectFirst(urls: URL[], pass: string, isNamed: boolean, seconds: number): Promise<Connection | undefined> {
    for (const url of urls) {
      const result = await this.#connect(url, pass, isNamed, seconds);
      if (result instanceof Connection) return result;
    }
    return undefined;
  }

  /**
   * Avoids a gateway that is out of service. An open agent's name must leave it by a move, because the gateway may
   * already have confirmed messages.
   */
  async #connectInService(url: URL, pass: string, isNamed: boolean): Promise<Connection | SluiceError> {
    const isChoosy = isNamed && this.current?.isOutOfService === false && !this.current.isStopping;
    const result = await this.#connect(url, pass, isNamed, isChoosy ? 0 : undefined);
    const others = isNamed && this.id ? [] : this.#urlsExcept(url);
    if (!(result instanceof Connection) || !result.isOutOfService || others.length === 0) return result;
    result.end('it is out of service');
    return await this.#connectFirst(others, pass, isNamed, 0) ?? this.#connect(url, pass, isNamed);
  }

  #urlsExcept(url: URL): URL[] {
    return this.credentials.urls.filter(({href}) => href !== url.href);
  }

  #betterUrls(connection: Connection): URL[] {
    if (connection !== this.current || this.#needsConnection() || this.#isClosing) return [];
    // Its own URL may be that of a load balancer.
    if (connection.isOutOfService) return [...this.#urlsExcept(connection.url), connection.url];
    if (connection !== this.#named || !this.owner.mayReturn()) return [];
    return this.credentials.urls.slice(0, 1).filter(({href}) => href !== connection.url.href);
  }

  #compareLater(): void {
    const ms = this.#moves.takePauseMs(Boolean(this.current?.isOutOfService));
    clearTimeout(this.#compareTimer);
    if (!this.#isClosing) this.#compareTimer = setTimeout(() => void this.#compare(), ms);
  }

  /** Moves the agent as if its gateway were stopping, but only once a better gateway has accepted it. */
  async #compare(): Promise<void> {
    clearTimeout(this.#compareTimer);
    const old = this.current;
    if (!old) return;
    const minServiceS = old.isOutOfService ? 0 : this.#moves.failbackS();
    const better = await this.#connectFirst(this.#betterUrls(old), old.pass, false, minServiceS);
    const isStillBetter = this.#betterUrls(old).some(({href}) => href === better?.url.href);
    if (better && isStillBetter && (old.isOutOfService || better.allowsFailback)) {
      if (!old.isOutOfService) this.#moves.noteReturn();
      return this.#adopt(better, false);
    }
    better?.end('it is not needed');
    this.#compareLater();
  }

  /** The program's function may hang or fail; a pass that was accepted then goes on serving. */
  #askForPass(): Promise<SluiceError | undefined> {
    const failed = (error: unknown) => error instanceof SluiceError ? error :
      new SluiceError(`the function that supplies the pass has failed: ${textOf(error)}`, 'unreachable', 'no', true);
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(this.id ? undefined : failed('no answer in time')),
        this.options.openTimeoutMs ?? 5000);
      this.credentials.look(true).then(() => undefined, failed).then(resolve).finally(() => clearTimeout(timer));
    });
  }

  #checkName(connection: Connection): SluiceError | undefined {
    if (!this.name.includes('/') || serviceOf(this.name) === serviceOf(connection.name)) return undefined;
    const why = new SluiceError(`the pass is not for '${this.name}', but for names such as '${connection.name}'`);
    connection.end(why);
    return why;
  }

  async #adopt(connection: Connection, isNamed: boolean): Promise<void> {
    const older = this.connections;
    const began = performance.now();
    this.credentials.accepted(connection.pass);
    this.connections = [...older, connection];
    [this.#url, this.#movesOn] = [connection.url, false];
    if (connection.isOutOfService) this.#moves.restart();
    this.#compareLater();
    if (isNamed) [this.#named, this.name, this.id] = [connection, connection.name, connection.id];
    this.tenant = connection.tenant;
    const offered = this.owner.connected(connection);
    connection.adopt({
      received: (_, frame) =>
        frame.kind === Kind.alive ? this.#signalled(connection, frame) : this.owner.received(connection, frame),
      ended: (_, why) => this.#ended(connection, why, performance.now() - began),
    }, () => this.review());
    if (older.length === 0) return;
    await offered;
    if (connection.isUp) this.review(older);
  }

  #ended(connection: Connection, why: SluiceError, lastedMs: number): void {
    if (!this.connections.includes(connection)) return;
    this.connections = this.connections.filter((one) => one !== connection);
    if (connection === this.#named) this.#named = undefined;
    if (this.#isClosing) return;
    if (lastedMs > (this.options.openTimeoutMs ?? 5000) || connection.isRetiring) this.#pauseMs = FIRST_PAUSE_MS;
    else this.#pauseMs = Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS / 2);
    const hasRival = isReplaced(why) && !connection.isHandedOver;
    if (hasRival) this.#pauseMs = LONGEST_PAUSE_MS / 2;
    this.#rests = !connection.isRetiring || hasRival;
    this.#movesOn ||= connection.url === this.#url;
    if (!this.current) this.owner.away(why);
    this.owner.ended(connection, why);
    this.review();
    this.#wake();
  }

  #signalled(connection: Connection, frame: Frame): void {
    const {stopping, renew, warning, out_of_service, handed_over} = frame.fields;
    if (out_of_service !== undefined) {
      connection.isOutOfService = out_of_service;
      connection.isRouterDown = out_of_service && (connection.isRouterDown || !stopping);
      this.#moves.restart();
      void this.#compare();
    } else if (handed_over) {
      connection.isHandedOver = true;
      this.review();
    } else if (stopping) {
      connection.isStopping = true;
      this.#patientUntil = performance.now() + BUSY_MS;
      this.#movesOn ||= connection.url === this.#url;
      this.#pauseMs = FIRST_PAUSE_MS;
      this.#wake();
    }
    if (!renew) return this.owner.received(connection, frame);
    const before = connection.pass;
    // A function that hangs must not hide the warning.
    const late = new Promise((resolve) => setTimeout(resolve, warning ? LOOK_MS / 2 : 0));
    void Promise.race([this.#renew(true), late]).then(() => {
      if (warning && connection.pass === before) this.owner.warn(warning);
    });
  }

  /** Looks for a new pass, and gives it to all connections, one at a time. */
  async #renew(asks: boolean): Promise<void> {
    const urls = this.credentials.urls.join();
    await this.credentials.look(asks);
    if (this.credentials.urls.join() !== urls) this.#wake();
    return this.#renewing = this.#renewing.then(() => this.#givePass());
  }

  async #givePass(): Promise<void> {
    for (const connection of this.connections) {
      const [pass = connection.pass] = this.credentials.passes();
      if (!connection.isRevised || pass === connection.pass) continue;
      const why = await connection.ask(Kind.hello, {pass});
      if (!why) this.credentials.accepted(connection.pass = pass);
      else if (connection.isUp) this.credentials.refused(pass, why);
    }
  }
}
