// Sends the progress notifications of one MCP tool call.
import {Input} from './call.js';
import {SluiceError} from './error.js';
import {bytesOf} from './payload.js';

const reporters = new WeakMap<Input, Progress>();

/**
 * Tells the MCP client how far the tool that handles `message` has come. A report is dropped if the client has not
 * asked for progress, or if `progress` has not grown.
 */
export async function reportProgress(message: Input, progress: number, total?: number, text?: string): Promise<void> {
  if (typeof message !== 'object') throw new SluiceError("reportProgress() needs the function's message first");
  if (!Number.isFinite(progress) || !Number.isFinite(total ?? 0)) {
    throw new SluiceError('`progress` and `total` must be finite numbers');
  }
  await reporters.get(message)?.report(progress, total, text);
}

/** @internal */
export class Progress {
  #latest = -Infinity;
  #countsItems = true;

  constructor(readonly input: Input, readonly token: unknown) {
    reporters.set(input, this);
  }

  report(progress: number, total?: number, text?: string): Promise<unknown> | undefined {
    this.#countsItems = false;
    return this.#send(progress, total, text);
  }

  /** Reports an item of a generator, unless the function reports its own progress. */
  countItem(count: number, text?: string): Promise<unknown> | undefined {
    return this.#countsItems ? this.#send(count, undefined, text) : undefined;
  }

  #send(progress: number, total?: number, message?: string): Promise<unknown> | undefined {
    if (this.token === undefined || !this.input.wantsReply || progress <= this.#latest) return undefined;
    this.#latest = progress;
    const params = {progressToken: this.token, progress, total, message};
    return Input.callOf(this.input).write(bytesOf({jsonrpc: '2.0', method: 'notifications/progress', params}));
  }
}
