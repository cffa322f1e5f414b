// What the package needs from Node.js or a browser.
import type {CallStorage} from './call.js';
import type {Options} from './options.js';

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
  /** Resolves after the event loop has run. */
  nextTurn: () => Promise<void>;
  /** Calls the function when the process exits. Returns a function that cancels this. */
  watchExit?: (action: () => void) => () => void;
  context?: CallStorage;
  /** The program accepts that a false report of a closed port makes an eager request run twice. */
  reroutesEager?: boolean;
}
