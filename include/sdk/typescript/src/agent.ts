// An agent at a gateway: what programs call.
import {ignoredOptions, optionsOf, type Operation, type Source} from './arguments.js';
import {Arrivals} from './arrivals.js';
import {Asking, LONGEST_TIMER_MS, closed, later, type CallOptions, type PostOptions} from './asking.js';
import type {Connection} from './connection.js';
import {State} from './departure.js';
import {SluiceError, withoutPasses} from './error.js';
import {Kind, errorOf, type Frame} from './frames.js';
import {Gateways} from './gateways.js';
import type {JobStatus} from './job-protocol.js';
import {Job, JobClient, type JobFilter, type JobOptions} from './jobs.js';
import {Message} from './message.js';
import type {Options} from './options.js';
import type {Payload} from './payload.js';
import type {Platform} from './platform.js';
import type {Reporter} from './reporter.js';
import {Selectors, type Recipients, type RecordOptions, type SelectorOptions, type WantOptions} from './selectors.js';
import {Service, type Handler, type ServeOptions} from './service.js';
import {Spans} from './traces.js';

const MOST_JOINED = 128 << 20;
const MAX_OPTION_WARNINGS = 100;
const COUNTERS = ['sent', 'received', 'received_unconfirmed', 'handler_failed', 'refused_closing', 'refused_full',
  'dropped_full', 'dropped_unsent', 'reconnects', ...['unreachable', 'refused', 'busy', 'timeout', 'lost_contact',
    'restarted', 'too_large', 'cancelled', 'denied'].map((reason) => `failed_${reason}`), 'dropped_records',
  'subscription_gaps'];

/**
 * Made by connect(). A destination is the name or id of an agent, "@" and a capability for any agent that offers it, or
 * "*" and a capability for all of them. Calls fail with a SluiceError.
 */
export class Agent {
  readonly #options: Options;
  readonly #gateways: Gateways;
  readonly #asking: Asking;
  readonly #jobs: JobClient;
  readonly #service: Service;
  readonly #arrivals: Arrivals;
  readonly #selectors: Selectors;
  readonly #counters = new Map(COUNTERS.map((name) => [name, 0]));
  /** What makes each run() fail. */
  readonly #runs = new Set<(why: SluiceError) => void>();
  readonly #ignoredOptions = new Set<string>();
  #warned = {text: '', at: 0};
  #deadline = Infinity;
  #deadlineTimer: ReturnType<typeof setTimeout> | undefined;
  #closing: Promise<void> | undefined;
  #wasConnected = false;
  #unwatchExit: (() => void) | undefined;

  private constructor(options: Options, platform: Platform) {
    const reporter: Reporter = {
      count: (name, times = 1) => this.#counters.set(name, (this.#counters.get(name) ?? 0) + times),
      warn: (text, cause) => this.#warn(text, cause),
      checkOptions: (operation, given) => this.#checkOptions(operation, given),
    };
    const spans = options.telemetry ? new Spans(options.telemetry) : undefined;
    this.#options = options;
    this.#gateways = new Gateways(options, platform, {
      connected: (connection) => this.#connected(connection),
      ended: (connection, why) => this.#ended(connection, why),
      away: (why) => this.#away(why),
      received: (connection, frame) => this.#received(connection, frame),
      warn: reporter.warn,
      backlog: () => this.#arrivals.backlogBeside(),
      steer: () => this.#steer(),
      isSubscribing: (connection) => this.#selectors.isSubscribing(connection),
      isSubscribed: (connection) => this.#selectors.isSubscribed(connection),
      // Posts can be lost while the agent's name moves, and so can the records of older publishers.
      mayReturn: () => options.failback ?? (this.#selectors.isEmpty && !this.#counters.get('received_unconfirmed')),
    });
    this.#asking = new Asking(this.#gateways, reporter, spans);
    this.#jobs = new JobClient(this.#asking);
    this.#service = new Service(this.#gateways, reporter, this.#jobs, spans);
    this.#arrivals = new Arrivals(this.#service);
    this.#selectors = new Selectors(this.#asking);
  }

  /** @internal */
  static async open(source: Source, more: Options | undefined, platform: Platform): Promise<Agent> {
    const agent = new Agent(optionsOf(source, more), platform);
    agent.#checkOptions('connect()', typeof source === 'string' || source instanceof URL ? {} : source);
    agent.#checkOptions('connect()', more ?? {});
    await agent.#gateways.open();
    agent.#unwatchExit = platform.watchExit?.(() => agent.#exiting());
    return agent;
  }

  get name(): string {
    return this.#gateways.name;
  }

  get id(): string {
    return this.#gateways.id;
  }

  /** Whether a router has the agent at present. */
  get registered(): boolean {
    return this.#gateways.current !== undefined;
  }

  /** Sends a request and returns the reply. */
  async request(to: string, payload?: Payload, options: CallOptions = {}): Promise<Message> {
    if (typeof to === 'string' && to.startsWith('*')) {
      throw new SluiceError('a request to all replicas gets several replies: use stream()');
    }
    const call = this.#asking.call({to, mode: 'request'}, payload, options);
    const data = await call.whole(MOST_JOINED);
    if (data) return new Message(data, call.fields, call.chunkEnds);
    const error = new SluiceError('the reply is too long; read it as a stream', 'too large', 'yes');
    call.fail(error, Kind.cancel);
    throw error;
  }

  /** Sends a request and yields the parts of the reply as they arrive; with "*", the replies of all members. */
  async *stream(to: string, payload?: Payload, options: CallOptions = {}): AsyncGenerator<Message, void> {
    const call = this.#asking.call({to, mode: 'request'}, payload, options);
    try {
      yield* call.parts();
    } finally {
      call.end(Kind.cancel);
    }
  }

  /** Sends a message, and returns when the other agent has received all of it. */
  async send(to: string, payload?: Payload, options: CallOptions = {}): Promise<void> {
    await this.#asking.call({to, mode: 'send'}, payload, options).whole(MOST_JOINED);
  }

  /** Sends one datagram, which is not acknowledged. */
  post(to: string, payload?: Payload, options: PostOptions = {}): void {
    this.#asking.post(to, payload, options);
  }

  /** Stores a request as a durable job, and returns when it is on disk. */
  submit(to: string, payload?: Payload, options: JobOptions = {}): Promise<Job> {
    return this.#jobs.submit(to, payload, options);
  }

  /** Refers to a job that any replica of this service has submitted. */
  job(id: string): Job {
    return new Job(this.#jobs, id);
  }

  /** Iterates over the stored jobs of this service, oldest first. */
  jobs(filter: JobFilter = {}): AsyncGenerator<JobStatus, void> {
    return this.#jobs.each(filter);
  }

  /**
   * Adds selectors such as "order.customer=4711", and returns when the router has stored them. The records come as
   * messages to the agent itself.
   */
  want(...selectors: string[] | [...string[], WantOptions]): Promise<void> {
    return this.#selectors.change('want', selectors);
  }

  unwant(...selectors: string[] | [...string[], WantOptions]): Promise<void> {
    return this.#selectors.change('unwant', selectors);
  }

  /** Finds the agents that want a value of the record, which is a JSON object. */
  affected(record: Payload, options: SelectorOptions = {}): Promise<Recipients> {
    return this.#selectors.find('affected', record, undefined, options);
  }

  /** Sends each of them the payload, or else the record, and returns when all have confirmed it or failed. */
  publish(record: Payload, payload?: Payload, options: SelectorOptions & RecordOptions = {}): Promise<Recipients> {
    return this.#selectors.find('publish', record, payload, options);
  }

  /** Publishes in the background, and never waits. Records are dropped while 64 MiB of them are queued. */
  enqueue(record: Payload, payload?: Payload, options: RecordOptions = {}): void {
    this.#selectors.enqueue(record, payload, options);
  }

  /** Waits for the queued records. Returns how many deliveries were dropped or not confirmed. */
  flush(options: SelectorOptions = {}): Promise<number> {
    this.#checkOptions('publish/subscribe', options);
    return this.#selectors.queue.flush(options.timeoutMs);
  }

  /** Offers the capability, and returns when the router has confirmed it. */
  serve(capability: string, handler: Handler, options?: ServeOptions): Promise<void>;
  /** Handles the messages to the agent itself. */
  serve(handler: Handler, options?: ServeOptions): Promise<void>;
  async serve(first: string | Handler, second?: Handler | ServeOptions, third?: ServeOptions): Promise<void> {
    if (this.#asking.isClosed) throw closed();
    return typeof first === 'string' ? this.#service.serve(first, second as Handler, third ?? {}) :
      this.#service.serve('', first, second as ServeOptions | undefined ?? {});
  }

  /**
   * Returns when the work is finished after drain() or close(). Fails if the router refuses the pass, and neither a
   * file nor a function can give another.
   */
  run(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#runs.add(reject);
      void this.#service.finished.then(resolve);
      this.#failRuns();
    });
  }

  /** Takes no more messages; run() returns when the accepted ones are handled. */
  drain(): void {
    if (this.#deadlineTimer !== undefined) return;
    this.#endWithin(this.#options.closeTimeoutMs ?? 20_000);
    this.#service.drain();
  }

  /**
   * Drains, lets handlers and calls of send() finish, and unregisters the agent. Open requests then fail. `timeoutMs`
   * gives unfinished work up sooner than `closeTimeoutMs`, also when the agent is already closing. A handler that
   * awaits this waits for itself; it can call drain().
   */
  close(timeoutMs = Infinity): Promise<void> {
    if (Number.isNaN(Number(timeoutMs))) {
      this.#warn('the argument of close() is ignored, because it is not a number of milliseconds');
      return this.close();
    }
    this.drain();
    if (!this.#asking.isClosed) this.#endWithin(timeoutMs);
    else if (timeoutMs < this.#deadline - performance.now()) void this.#disconnectWithin(timeoutMs);
    return this.#closing ??= this.#close();
  }

  /** What the agent has sent, received, refused and dropped, by name. */
  counters(): Record<string, number> {
    return {...Object.fromEntries(this.#counters), waiting: this.#service.accepted.size};
  }

  #endWithin(ms: number): void {
    const deadline = performance.now() + Math.min(ms, LONGEST_TIMER_MS);
    if (deadline >= this.#deadline) return;
    this.#deadline = deadline;
    clearTimeout(this.#deadlineTimer);
    this.#deadlineTimer = later(ms, () => {
      this.#deadline = 0;
      this.#service.giveUp();
      if (this.#closing) this.#asking.cancelAll();
    });
  }

  async #close(): Promise<void> {
    await this.#service.finished;
    const {queue} = this.#selectors;
    if (!queue.isFlushed && this.#deadline > 0 ? await this.flush().catch(() => 1) !== 0 : queue.mayHaveLosses) {
      this.#warn('some deliveries of published records were dropped or not confirmed');
    }
    for (const call of [...this.#asking.calls.keys()]) {
      const isAwaited = call.mode === 'send' || call.mode === 'publish';
      while (isAwaited && !call.hasEnded && this.#deadline > 0) await call.change();
    }
    this.#asking.isClosed = true;
    clearTimeout(this.#deadlineTimer);
    this.#asking.cancelAll();
    this.#selectors.end();
    this.#unwatchExit?.();
    await this.#disconnectWithin(this.#deadline - performance.now());
  }

  #disconnectWithin(ms: number): Promise<void> {
    this.#deadline = performance.now() + ms;
    return this.#gateways.close(Math.max(1000, ms));
  }

  /** Nothing can be sent any more, and no microtask runs. */
  #exiting(): void {
    const {onWarning = (text: string) => console.warn('sluice: %s', text)} = this.#options;
    if (this.#selectors.queue.mayHaveLosses) {
      onWarning('queued records may have been lost: await flush() or close() before the process exits');
    }
    const {waiting, running} = this.#arrivals.countConfirmed();
    if (waiting + running === 0) return;
    onWarning(`the program is exiting without closing the agent ${this.name}; ` +
      `confirmed messages dropped: ${waiting}; handlers interrupted: ${running}`);
  }

  /** @internal */
  warn(text: string): void {
    this.#warn(text);
  }

  #warn(whole: string, cause?: unknown): void {
    const text = withoutPasses(whole);
    if (cause === undefined && text === this.#warned.text && performance.now() < this.#warned.at + 5000) return;
    this.#warned = {text, at: performance.now()};
    const {onWarning} = this.#options;
    // What it throws is the program's to see, and must not end up in the middle of a change of state.
    if (onWarning) queueMicrotask(() => onWarning(text, cause));
    else console.warn('sluice: %s', text, ...cause === undefined || cause instanceof SluiceError ? [] : [cause]);
  }

  /** Warns once about each ignored option. An error would break programs that work in spite of it. */
  #checkOptions(operation: Operation, options: unknown): void {
    for (const problem of ignoredOptions(operation, options)) {
      if (this.#ignoredOptions.has(problem) || this.#ignoredOptions.size >= MAX_OPTION_WARNINGS) continue;
      this.#ignoredOptions.add(problem);
      this.#warn(problem);
    }
  }

  #failRuns(): void {
    const why = this.#asking.away;
    if (why?.reason !== 'denied' || why.retryable || !this.#gateways.credentials.isFixed) return;
    if (this.#deadlineTimer !== undefined) return; // it is ending anyway
    for (const fail of this.#runs) fail(why);
    this.#runs.clear();
  }

  #connected(connection: Connection): Promise<void> {
    const isNamed = connection === this.#gateways.named;
    if (isNamed && this.#wasConnected) this.#asking.reporter.count('reconnects');
    this.#wasConnected = true;
    const offered = this.#service.connected(connection);
    this.#asking.away = undefined;
    this.#arrivals.reportBacklog();
    queueMicrotask(() => { // behind the offer
      this.#gateways.review();
      this.#asking.connected();
    });
    return offered;
  }

  #steer(): void {
    const opened = [this.#selectors.lane.steer(), this.#selectors.queue.lane.steer()];
    if (opened.includes(true)) this.#asking.connected();
  }

  #away(why: SluiceError): void {
    if (this.#asking.away?.reason !== why.reason) this.#warn(`this agent cannot receive messages: ${why.message}`, why);
    this.#asking.away = why;
    this.#failRuns();
  }

  #ended(connection: Connection, why: SluiceError): void {
    this.#asking.lost(connection, why);
    for (const call of connection.calls.values()) this.#service.abandon(call, why.message);
    this.#arrivals.inheritBacklog(connection);
    this.#selectors.retrySoon();
    this.#noteGap(connection, why);
  }

  /** Tells the program what it may have missed by the end of this connection. */
  #noteGap(connection: Connection, why: SluiceError): void {
    const isOrderly = connection.isHandedOver || connection.state >= State.closing;
    const isSeamless = isOrderly && connection.isCovered && !connection.isRouterDown;
    if (!this.#selectors.isEmpty && connection.maySubscribe && !isSeamless && this.#deadlineTimer === undefined) {
      this.#selectors.reportGap(why);
    } else if (this.#service.hasHandlers && connection.handsOver && !isOrderly) {
      this.#warn('the connection to a gateway has broken, so messages in transit may have been lost', why);
    }
  }

  #received(connection: Connection, frame: Frame): void {
    const call = connection.calls.get(frame.call);
    const isOwn = frame.call % 2 === 1;
    if (frame.kind === Kind.alive) {
      const {ping, warning, dropped, release, subscription_gaps: gaps, settled, unconfirmed = 0} = frame.fields;
      const {queue} = this.#selectors;
      if (settled && connection === queue.lane.connection) queue.settle(settled, unconfirmed);
      if (release) this.#arrivals.inheritBacklog(connection);
      if (gaps) this.#asking.reporter.count('subscription_gaps', gaps);
      if (ping) this.#service.pinged(connection);
      if (warning) this.#warn(warning);
      if (dropped) this.#asking.reporter.count('dropped_full', dropped);
    } else if (!call) { // or it has ended
      if (frame.kind === Kind.call && !isOwn) this.#arrivals.take(connection, frame);
      if (frame.kind === Kind.fail && connection.posts.includes(frame.call)) {
        this.#warn(`a gateway dropped a message sent with post(): ${errorOf(frame).message}`);
      }
    } else if (frame.kind === Kind.part || frame.kind === Kind.credit) {
      call.take(frame);
      if (isOwn && call.isComplete) call.end();
    } else if (isOwn && frame.kind === Kind.fail) {
      this.#asking.fail(call, errorOf(frame));
    } else if (!isOwn && (frame.kind === Kind.cancel || frame.kind === Kind.fail)) {
      this.#service.cancel(connection, call);
    }
  }
}
