// A durable job as its handler sees it. An agent and the testing module each have an implementation.
import type {Message} from './message.js';
import type {Payload} from './payload.js';

/** The job that a handler works on. Trust it only as far as the message's caller. */
export interface JobAttempt {
  readonly id: string;
  /** Counts from 1. */
  readonly attempt: number;
  /** Returns the job's last checkpoint, if there is one. */
  load(): Promise<Message | undefined>;
  /** Replaces the checkpoint, which is encoded like a payload, and returns when it is on disk. */
  save(checkpoint: Payload): Promise<void>;
  /**
   * If this attempt fails, the next one starts after this delay instead of the usual backoff. The SDK always provides
   * this method. It is optional so that a mock can omit it.
   */
  setRetryDelayMs?(delayMs: number): Promise<void>;
}
