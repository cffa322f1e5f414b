// Durable jobs as submitters and handlers see them.
import {check, type Asking, type CallOptions} from './asking.js';
import {Input} from './call.js';
import {SluiceError, encodeOutput} from './error.js';
import {Kind, MOST_PAYLOAD, type Fields} from './frames.js';
import type {JobAttempt} from './job-attempt.js';
import {
  Answer, JobOperation, conversationKey, retryDelayText, seconds, wholeBytes, type JobStatus,
} from './job-protocol.js';
import {Message} from './message.js';
import type {MetadataFields, MetadataOptions} from './metadata.js';
import type {Payload} from './payload.js';

export interface ResultOptions {
  /** Limits the wait, and does not cancel the job. */
  timeoutMs?: number;
  /** Ends the wait, and does not cancel the job. */
  signal?: AbortSignal;
}

export interface JobOptions extends ResultOptions, MetadataOptions,
  Pick<CallOptions, 'conversation' | 'type' | 'priority' | 'parent' | 'traceparent' | 'tracestate'> {
  /** Within a service, one key is one job. Default: a random key. */
  key?: string;
  /** Before the first attempt. */
  delayMs?: number;
  /** Default: 15. */
  attempts?: number;
  /** Counts from a worker's acceptance. Default: no limit. */
  attemptTimeoutMs?: number;
  /** Counts from the end of the delay. Default: 7 days. */
  lifetimeMs?: number;
  /** How long the submission waits for sluice-jobs. Default: 20,000. */
  waitMs?: number;
}

export interface JobFilter {
  state?: JobStatus['state'];
  /** A destination, such as '@report/build'. */
  to?: string;
}

/** Refers to a stored job, which continues without this object. */
export class Job {
  readonly id: string;
  readonly #client: JobClient;

  /** @internal */
  constructor(client: JobClient, id: string) {
    this.#client = client;
    this.id = id;
  }

  /** Waits for the handler's reply, or throws the job's last error. */
  async result(options: ResultOptions = {}): Promise<Message> {
    this.#client.asking.reporter.checkOptions('result()', options);
    check('', options);
    return (await this.#client.perform(new JobOperation('result', {id: this.id}, options), options)).result();
  }

  status(): Promise<JobStatus> {
    return this.#ask('status');
  }

  /** Returns what was submitted. A job that is done no longer has its payload. */
  async payload(): Promise<Message> {
    const answer = await this.#client.perform(new JobOperation('payload', {id: this.id}), {});
    return new Message(answer.data, {type: Number(answer.text('type'))});
  }

  /** Cancels the job and its running attempt. A job that has ended stays as it is. */
  cancel(): Promise<JobStatus> {
    return this.#ask('cancel');
  }

  /** Starts a failed or cancelled job again, or renews the pass of an open job. */
  retry(): Promise<JobStatus> {
    return this.#ask('retry');
  }

  async #ask(op: string): Promise<JobStatus> {
    return (await this.#client.perform(new JobOperation(op, {id: this.id}), {})).status();
  }
}

/** @internal Performs the operations of one agent. */
export class JobClient {
  #serial = 0;
  #warnedEnd = 0;

  constructor(readonly asking: Asking) {}

  async submit(to: string, payload: Payload, options: JobOptions): Promise<Job> {
    this.asking.reporter.checkOptions('submit()', options);
    check(to, options);
    const {attempts, type, conversation} = options;
    // The key must be unique, but need not be secret. Node.js 18 has no global `crypto`.
    const key = options.key ?? `${this.asking.gateways.id}-${Date.now()}-${++this.#serial}-${Math.random()}`;
    if (typeof key === 'object') throw new SluiceError('the key of a job must be a string');
    const operation = new JobOperation('submit', {to, key, attempts, type, priority: this.asking.priorityFor(options),
      conversation: typeof conversation === 'string' ? conversationKey(conversation) : conversation || undefined,
      delay: seconds(options.delayMs), attempt_timeout: seconds(options.attemptTimeoutMs),
      lifetime: seconds(options.lifetimeMs)}, options, wholeBytes(payload, 'the payload of a job', 15));
    operation.hasRandomKey = key !== options.key;
    return new Job(this, (await this.perform(operation, options, to, this.asking.carriedBy(options))).text('id'));
  }

  async* each(filter: JobFilter): AsyncGenerator<JobStatus, void> {
    this.asking.reporter.checkOptions('jobs()', filter);
    for (let after = '0'; after;) {
      const page = await this.perform(new JobOperation('list', {state: filter.state, to: filter.to, after}), {});
      yield* page.listed();
      after = page.text('next');
    }
  }

  attemptOf(parent: Input, {id, attempt, token}: NonNullable<Fields['job']>): JobAttempt {
    const ask = (operation: JobOperation) => {
      if (Input.callOf(parent).hasEnded) throw new SluiceError('this attempt has ended', 'cancelled');
      operation.allowsPlaintext = !parent.caller;
      return this.perform(operation, {parent, signal: parent.signal});
    };
    return {
      id,
      attempt,
      load: async () => {
        const answer = await ask(new JobOperation('load', {id, token}));
        return answer.text('found') === '1' ? new Message(answer.data, {}) : undefined;
      },
      save: async (checkpoint) => {
        const data = encodeOutput(() => wholeBytes(checkpoint, 'a checkpoint', 1));
        await ask(new JobOperation('save', {id, token, number: ++this.#serial}, {}, data));
      },
      setRetryDelayMs: async (delayMs) => {
        await ask(new JobOperation('retry_delay', {id, token, delay: retryDelayText(delayMs)}));
      },
    };
  }

  /** Every repetition of a submission has the same metadata and user, even if its handler has ended meanwhile. */
  async perform(operation: JobOperation, options: JobOptions, tracedAs = '',
                carried: MetadataFields = {}): Promise<Answer> {
    const {signal, parent, traceparent, tracestate} = options;
    for (;;) {
      const {payload, timeoutMs, waitMs} = operation.nextCall();
      try {
        const call = this.asking.call({to: '@sluice/jobs', mode: 'request', tracedAs, carried}, payload,
          {timeoutMs, waitMs, signal, parent, traceparent, tracestate});
        const reply = await call.whole(MOST_PAYLOAD);
        if (!reply) call.end(Kind.cancel);
        const answer = new Answer(reply, call.fields.caller?.service, operation.allowsPlaintext);
        if (operation.endsWith(answer)) return this.#noted(answer);
      } catch (error) {
        if (!(error instanceof SluiceError) || this.asking.isClosed) throw error;
        const pauseMs = operation.pauseAfter(error);
        await new Promise((resolve) => setTimeout(resolve, pauseMs));
      }
    }
  }

  /** Warns of each job that will not run, and once for each pass, which is known by its expiry time. */
  #noted(answer: Answer): Answer {
    if (!answer.text('warning')) return answer;
    const end = Math.round(Number(answer.text('ends')));
    if (end === 0 || end !== this.#warnedEnd) this.asking.reporter.warn(answer.text('warning'));
    this.#warnedEnd = end || this.#warnedEnd;
    return answer;
  }
}
