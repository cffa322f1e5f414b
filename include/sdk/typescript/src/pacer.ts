// Decides when a generator must let the event loop run, which sends its chunks and receives a cancellation.

/** @internal The longest time for which output is held back in order to send it in one piece. */
export const BATCH_MS = 4;
const UNBATCHED_CHUNKS = 8;

/**
 * @internal A long computation may follow any chunk, so each one is normally sent before the generator resumes. Only
 * a rapid burst is batched, because one system call per chunk would limit its rate.
 */
export class Pacer {
  #periodStart = -Infinity;
  #chunks = 0;

  /** Call this once after each chunk. */
  shouldYield(now: number): boolean {
    if (now - this.#periodStart >= BATCH_MS) {
      this.#periodStart = now;
      this.#chunks = 0;
    }
    return ++this.#chunks <= UNBATCHED_CHUNKS;
  }
}
