// One WebSocket to a gateway: its hello, its signs of life, the numbers of its calls, and its orderly end.
import type {Call, Channel} from './call.js';
import {State, nextState} from './departure.js';
import {SluiceError, textOf} from './error.js';
import {EMPTY, Kind, REVISION, decode, errorOf, header, longOffer, type Frame} from './frames.js';
import type {Options} from './options.js';
import type {Platform, Socket} from './platform.js';

export const PROTOCOL = 'sluice.1';
const TICK_MS = 2000;
const ALIVE_MS = 8000; // with a tick, at most 10 s
const SILENCE_MS = 30_000;
const LAST_NUMBER = 0xffff0000;
const RETIRING_MS = 5000; // for the gateway to confirm the end

/** @internal Another program has connected with this agent's name. */
export const isReplaced = (why: SluiceError) => why.reason === 'closed' && !why.retryable;

/** @internal Is told nothing before adopt(). */
export interface Receiver {
  received(connection: Connection, frame: Frame): void;
  ended(connection: Connection, why: SluiceError): void;
}

/** @internal */
export interface Subscriptions {
  isSubscribing(connection: Connection): boolean;
  isSubscribed(connection: Connection): boolean;
}

/** @internal The fields of a hello frame that differ between an agent's connections. */
export interface Role {
  instance?: string | undefined;
  stands_in_for?: string;
  takes_over?: true | undefined;
  min_service_s?: number | undefined;
  backlog?: number | undefined;
}

/** @internal */
export class Connection implements Channel {
  /** The open calls, by their numbers. */
  readonly calls = new Map<number, Call>();
  /** The numbers of the latest posts. */
  readonly posts: number[] = [];
  /** Both give the reason for the end; the first gives nothing if the gateway has answered the hello before. */
  readonly opened: Promise<SluiceError | undefined>;
  readonly ended: Promise<SluiceError>;
  readonly nextTurn: Platform['nextTurn'];
  name = '';
  id = '';
  tenant = 0;
  /** False for a gateway of release 0.3.0. */
  isRevised = false;
  /** Its gateway carries metadata and users. */
  hasMetadata = false;
  isUp = false;
  /** Its gateway has said so. */
  isStopping = false;
  isOutOfService = false;
  isRouterDown = false;
  allowsFailback = false;
  maySubscribe = false;
  state: State = State.serving;
  /** Its gateway supports handovers, and copies its backlog to the client. */
  handsOver = false;
  /** The gateway has sent these two signals. */
  hasReleased = false;
  isHandedOver = false;
  /** Another connection had the subscriptions before this one gave them up. */
  isCovered = false;
  /** The copies of the messages that wait at the gateway. */
  readonly copies = new Map<number, Frame>();
  isDrained = false;
  toldBacklog: number | undefined;
  readonly #isStandIn: boolean;
  #progressed: (() => void) | undefined;
  #receiver: Receiver | undefined;
  #early: Frame[] = [];
  #socket: Socket | undefined;
  #why: SluiceError | undefined;
  #number = 1;
  #sentAt = 0;
  #silentTicks = 0; // counted and not timed: while this program stands still, it cannot hear the gateway
  #timer: ReturnType<typeof setTimeout>;
  #setOpened!: (why?: SluiceError) => void;
  #setEnded!: (why: SluiceError) => void;
  /** Offers and later hellos that have no answer yet. */
  readonly #questions = new Map<number, (error?: SluiceError) => void>();
  #draining: Promise<unknown> | undefined;

  /** `pass`: the last one that the gateway has accepted. */
  constructor(readonly url: URL, public pass: string, role: Role, options: Options, platform: Platform) {
    this.nextTurn = platform.nextTurn;
    this.#isStandIn = role.stands_in_for !== undefined;
    this.opened = new Promise((resolve) => this.#setOpened = resolve);
    this.ended = new Promise((resolve) => this.#setEnded = resolve);
    this.#timer = setTimeout(() => this.end('no answer in time'), options.openTimeoutMs ?? 5000);
    const hello = {pass, ...role, parallel: options.maxWaiting ?? 1000, revision: REVISION, confirms_cancel: true};
    this.#guarded(() => this.#socket = platform.dial(url, {
      opened: () => this.#guarded(() => this.#socket?.send(header(Kind.hello, false, 1, hello), EMPTY)),
      heard: () => this.#silentTicks = 0,
      message: (bytes) => this.#guarded(() => this.#take(decode(bytes))),
      ended: (why) => this.end(why),
    }, options));
  }

  /**
   * Gives the receiver all that has happened since the answer to the hello, and all that follows. `progressed` is
   * called when depart() may be able to continue.
   */
  adopt(receiver: Receiver, progressed: () => void): void {
    this.#progressed = progressed;
    this.#receiver = receiver;
    for (const frame of this.#early.splice(0)) this.#guarded(() => receiver.received(this, frame));
    if (this.#why) receiver.ended(this, this.#why);
  }

  end(why: unknown): void {
    if (this.#why) return;
    this.#why = why instanceof SluiceError ? why :
      new SluiceError(`gateway ${this.url.origin}: ${textOf(why)}`, 'unreachable', 'no', true);
    this.isUp = false;
    clearTimeout(this.#timer);
    this.#socket?.abort();
    for (const answer of this.#questions.values()) answer(this.#why);
    this.#setOpened(this.#why);
    this.#setEnded(this.#why);
    this.#receiver?.ended(this, this.#why);
  }

  /** Takes at most so long to send what is left. */
  close(limitMs: number): Promise<unknown> {
    if (this.#why) return this.ended;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.end('the agent was closed'), this.id ? limitMs : 0);
    if (this.isUp) this.#socket?.close();
    this.isUp = false;
    return this.ended;
  }

  /** The gateway takes no more messages for the agent. Resolves when the last one has come. */
  drain(): Promise<unknown> {
    return this.#draining ??= this.ask(Kind.offer, {capabilities: [], draining: true}).then(() => {
      this.isDrained = true;
      this.#progressed?.();
    });
  }

  get isDraining(): boolean {
    return this.#draining !== undefined;
  }

  get isRetiring(): boolean {
    return this.state !== State.serving;
  }

  /** Whether new calls may start here. */
  get isUsable(): boolean {
    return this.isUp && this.state < State.released;
  }

  /** Takes the next step in leaving this connection, and returns whether there was one. */
  depart(successor: Connection | undefined, subscriptions: Subscriptions): boolean {
    const before = this.state;
    this.state = nextState(before, {
      isSuccessorSubscribing: successor !== undefined && subscriptions.isSubscribing(successor),
      canHandOver: this.handsOver && successor?.handsOver === true,
      isConfirmed: before === State.draining ? this.isDrained : this.isHandedOver,
      // After a handover, the gateway no longer waits for handlers.
      isIdle: this.calls.size === 0 || (this.isHandedOver && [...this.calls.keys()].every((call) => call % 2 === 0)),
      awaitsName: !this.#isStandIn && successor !== undefined && successor.#isStandIn,
    });
    if (this.state === before) return false;
    if (before === State.retiring) this.isCovered = successor !== undefined && subscriptions.isSubscribed(successor);
    if (this.state === State.retiring) this.send(Kind.alive, false, 0, {moved: true});
    if (this.state === State.handingOver) this.send(Kind.alive, false, 0, {hand_over: true});
    if (this.state === State.draining) void this.drain();
    if (this.state === State.closed) void this.close(RETIRING_MS);
    return true;
  }

  nextNumber(): number {
    if (this.#number === LAST_NUMBER + 1) setTimeout(() => this.end('the connection has run out of call ids'));
    return this.#number += 2;
  }

  add(number: number, call: Call): void {
    call.connection = this;
    this.calls.set(call.number = number, call);
  }

  forget(number: number): void {
    this.calls.delete(number);
    if (this.isRetiring) this.#progressed?.();
  }

  backlog(): number {
    return this.#socket?.backlog() ?? 0;
  }

  send(kind: number, last: boolean, call: number, fields?: object, payload: Uint8Array = EMPTY): void {
    if (!this.isUp) return;
    this.#socket?.send(header(kind, last, call, fields), payload);
    this.#sentAt = Date.now();
  }

  /** Sends an offer or a later hello. Gives the refusal, or the reason why the connection has ended. */
  async ask(kind: number, fields: object): Promise<SluiceError | undefined> {
    if (!this.isUp) return this.ended;
    const number = this.nextNumber();
    try {
      const payload = kind === Kind.offer ? longOffer(fields) : undefined;
      this.send(kind, false, number, payload ? undefined : fields, payload);
    } catch (tooLong) {
      return tooLong as SluiceError;
    }
    return new Promise((resolve) => this.#questions.set(number, resolve));
  }

  #guarded(action: () => void): void {
    try {
      if (!this.#why) action();
    } catch (error) {
      this.end(textOf(error));
    }
  }

  #keepAlive(): void {
    if (Math.abs(Date.now() - this.#sentAt) >= ALIVE_MS) this.send(Kind.alive, false, 0);
  }

  #tick(): void {
    this.#timer = setTimeout(() => this.#tick(), TICK_MS);
    if (++this.#silentTicks * TICK_MS > SILENCE_MS) this.end(`nothing was received for ${SILENCE_MS / 1000} s`);
    else this.#keepAlive();
  }

  #take(frame: Frame): void {
    this.#silentTicks = 0;
    if (frame.kind === Kind.fail && (frame.call === 0 || !this.id)) {
      const error = errorOf(frame); // of the reasons for closing, only two will be the same next time
      return this.end(frame.call !== 0 || error.reason === 'denied' || isReplaced(error) ? error : error.message);
    }
    if (!this.id) return frame.kind === Kind.ready ? this.#begin(frame) : undefined;
    this.#keepAlive(); // browsers slow the timers of a hidden page down
    const answer = frame.kind === Kind.ready || frame.kind === Kind.fail ? this.#questions.get(frame.call) : undefined;
    if (answer) {
      this.#questions.delete(frame.call);
      answer(frame.kind === Kind.fail ? errorOf(frame) : undefined);
    } else if (this.#receiver) {
      this.#receiver.received(this, frame);
    } else {
      this.#early.push(frame);
    }
  }

  #begin({fields}: Frame): void {
    const {name = '', id = '', tenant = 0, revision = 0, out_of_service, failback} = fields;
    this.handsOver = Boolean(fields.hands_over);
    this.hasMetadata = fields.metadata === true;
    this.maySubscribe = !this.#isStandIn || Boolean(fields.holds_subscriptions);
    this.isOutOfService = Boolean(out_of_service);
    this.allowsFailback = Boolean(failback);
    this.tenant = tenant;
    [this.name, this.id, this.isRevised, this.isUp] = [name, id, revision >= REVISION, true];
    this.#sentAt = Date.now();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#tick(), TICK_MS);
    this.#setOpened();
  }
}
