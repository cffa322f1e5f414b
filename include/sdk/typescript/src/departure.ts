// The states in which a client leaves a connection. The manual's gateway protocol page specifies them.

/** @internal */
export const State = {
  serving: 0,
  /** The capabilities are withdrawn. */
  retiring: 1,
  /** The gateway winds the connection up. */
  handingOver: 2,
  /** The client does that, because no handover is possible. */
  draining: 3,
  /** Senders wait until the name is connected again. */
  released: 4,
  /** The last records are flushed. */
  closing: 5,
  closed: 6,
} as const;
/** @internal */
export type State = typeof State[keyof typeof State];

/** @internal The successor is the connection that serves in place of this one. */
export interface Situation {
  isSuccessorSubscribing: boolean;
  /** There is a successor, and both gateways support handovers. */
  canHandOver: boolean;
  /** The gateway has completed the handover or the drain. */
  isConfirmed: boolean;
  isIdle: boolean;
  /** This connection has the agent's name, and its successor is a stand-in. */
  awaitsName: boolean;
}

/** @internal Call this only once the client has decided to leave the connection. */
export function nextState(state: State, now: Situation): State {
  if (state === State.serving) return State.retiring;
  if (state === State.retiring && !now.isSuccessorSubscribing) {
    return now.canHandOver ? State.handingOver : now.isIdle ? State.draining : state;
  }
  if (state === State.handingOver && now.isConfirmed && now.isIdle) return State.released;
  if (state === State.draining && now.isConfirmed && now.isIdle) return State.closing;
  if (state === State.released && !now.awaitsName) return State.closing;
  return state === State.closing && now.isIdle ? State.closed : state;
}
