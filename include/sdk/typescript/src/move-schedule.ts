// Decides when an agent looks for a better gateway. All SDKs are tested against tests/golden/gateway/failback.tsv.
const FIRST_PAUSE_MS = 1000;
const LONGEST_PAUSE_MS = 16_000;
const FAILBACK_S = 10;
const STABLE_MS = 600_000;

/** @internal */
export class MoveSchedule {
  #pauseMs = FIRST_PAUSE_MS;
  #returns = 0;
  #returnedAt = 0;

  /** Call this when the gateway's state has changed. */
  restart(): void {
    this.#pauseMs = FIRST_PAUSE_MS;
  }

  /** Returns the time until the next attempt. */
  takePauseMs(isUrgent: boolean): number {
    const ms = isUrgent ? this.#pauseMs : Math.max(this.#pauseMs, FAILBACK_S * 1000);
    this.#pauseMs = Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS);
    return ms * (1 + Math.random());
  }

  /** Returns how long the first gateway must have been in service. The time doubles with each recent return. */
  failbackS(): number {
    if (performance.now() >= this.#returnedAt + STABLE_MS) this.#returns = 0;
    return FAILBACK_S << Math.min(this.#returns, 4);
  }

  noteReturn(): void {
    this.#returns++;
    this.#returnedAt = performance.now();
  }
}
