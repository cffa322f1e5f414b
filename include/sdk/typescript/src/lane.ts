// Keeps a sequence of calls in order while a client changes its connection.
import type {Connection} from './connection.js';

/**
 * @internal Uses one connection at a time. While it wants another one, new calls wait until the open ones have ended.
 * Both functions may start calls on `connection`. `leaving` is called during the wait, and `switched` after it.
 */
export class Lane {
  connection: Connection | undefined;
  openCalls = 0;
  isOpen = false;

  constructor(readonly target: () => Connection | undefined, readonly switched: () => void,
              readonly leaving?: () => void) {}

  /** Call this when the target may have changed, or a call has ended. Returns whether waiting calls can start. */
  steer(): boolean {
    const target = this.target();
    if (target !== this.connection) {
      this.isOpen = false;
      this.leaving?.();
      if (this.openCalls > 0) return false;
      this.connection = target;
      this.switched();
    }
    const wasOpen = this.isOpen;
    this.isOpen = target !== undefined;
    return this.isOpen && !wasOpen;
  }
}

/** @internal How a call uses a lane. */
export interface Passage {
  lane: Lane;
  /** The call starts on the lane's present connection, ahead of the waiting calls. */
  isUrgent?: boolean;
  started?: () => void;
  /** One of these two is called before the lane can switch. */
  answered?: (data: Uint8Array) => void;
  failed?: (error: unknown) => void;
}
