export type Reason = 'invalid' | 'unreachable' | 'refused' | 'busy' | 'timeout' | 'lost contact' | 'restarted' |
  'too large' | 'cancelled' | 'denied' | 'closed' | 'system' | 'unknown';
export type Delivered = 'yes' | 'no' | 'unknown';

const MOST_CODE = 32767;
const MOST_TEXT_BYTES = 8192;

/** @internal Programs give a pass or a user's token by mistake as a name or a path. */
export const withoutPasses = (text: string) =>
  text.replace(/(sluice-pass\d+\.|\beyJ(?=[\w-]{1,2048}\.eyJ))[\w.-]+/g, '$1***');

/** Why a call has failed. */
export class SluiceError extends Error {
  override readonly name = 'SluiceError';

  constructor(
    message: string,
    readonly reason: Reason = 'invalid',
    /** Whether the other agent has received the whole message. */
    readonly delivered: Delivered = 'no',
    /** Whether a retry is safe and can succeed. */
    readonly retryable: boolean = false,
    /** That of the handler's HandlerError; otherwise 0. */
    readonly code: number = 0,
    /** For a request to all replicas: the error message of each replica that failed, by its id. */
    readonly members: Readonly<Record<string, string>> = {},
  ) {
    super(withoutPasses(String(message)));
  }

  /** @internal JSON.stringify() would omit the message, for example from the status of a job. */
  toJSON(): object {
    return {...this, message: this.message};
  }
}

/** A handler throws this to give its caller a code. A gateway makes one from 400 to 599 the HTTP status. */
export class HandlerError extends Error {
  override readonly name = 'HandlerError';

  constructor(readonly code: number, text = '') {
    super(text);
    if (Number.isInteger(code) && code >= 0 && code <= MOST_CODE) return;
    throw new SluiceError(`the code of a HandlerError must be a number from 0 to ${MOST_CODE}`);
  }
}

const oversizedOutputs = new WeakSet<SluiceError>();

/** @internal Encodes a handler's own reply or checkpoint, and remembers the error if that is too large. */
export function encodeOutput(encode: () => Uint8Array): Uint8Array {
  try {
    return encode();
  } catch (error) {
    if (error instanceof SluiceError && error.reason === 'too large') oversizedOutputs.add(error);
    throw error;
  }
}

/** @internal What the caller gets when a handler has thrown this. */
export function refusalOf(thrown: unknown, isJob: boolean, isMasked = false): SluiceError {
  let text = isMasked ? 'internal error' : textOf(thrown);
  const {read} = new TextEncoder().encodeInto(text, new Uint8Array(MOST_TEXT_BYTES));
  if (read < text.length) {
    text = `${text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(MOST_TEXT_BYTES - 3)).read)}...`;
  }
  // Code 413 ends a job whose result or checkpoint is too large, which no further attempt fixes.
  const code = isJob && thrown instanceof SluiceError && oversizedOutputs.has(thrown) ? 413 : 0;
  return new SluiceError(text, 'refused', 'yes', false, thrown instanceof HandlerError ? thrown.code : code);
}

export function textOf(thrown: unknown): string {
  try {
    const {message, errors} = Object(thrown) as {message?: unknown; errors?: unknown};
    // Node.js tries all addresses of a host, and reports them together without a text.
    if (message === '' && Array.isArray(errors)) return textOf(errors[0]);
    if (!(thrown instanceof Error)) return typeof message === 'string' ? message : String(thrown);
    return String(message || thrown.name);
  } catch {
    return 'an exception that has no text';
  }
}
