// A function with schemas: decodes and validates its input, and validates what it returns or yields.
import type {Input} from './call.js';
import {HandlerError, textOf} from './error.js';
import {partsOf} from './payload.js';
import {describe, validate, validateJson, type Schema, type Validated} from './schema.js';

const BAD_REQUEST = 400;
const decoder = new TextDecoder('utf-8', {fatal: true});
const invalid = (why: string) => new HandlerError(BAD_REQUEST, `invalid input: ${why}`);

function textIn({data}: Input): string {
  try {
    return decoder.decode(data);
  } catch {
    throw invalid('the payload is not UTF-8');
  }
}

/** Callers send strings without quotes, so a payload that does not fit as JSON may still fit as text. */
async function decode(schema: Schema, text: string): Promise<Validated> {
  let value: unknown;
  try {
    value = text === '' ? {} : JSON.parse(text);
  } catch (error) {
    const result = await validateJson(schema, text);
    const looksLikeJson = /^\s*[[{]/.test(text);
    return result.issues && looksLikeJson ? {issues: [{message: `malformed JSON: ${textOf(error)}`}]} : result;
  }
  const result = await validateJson(schema, value);
  if (!result.issues || typeof value === 'string') return result;
  for (const other of text === '' ? [undefined, text] : [text]) {
    const retried = await validate(schema, other);
    if (!retried.issues) return retried;
  }
  return result;
}

/** @internal */
export class TypedFunction {
  constructor(readonly body: (input: unknown, message: Input) => unknown, readonly input?: Schema,
              readonly output?: Schema) {}

  get isGenerator(): boolean {
    return Object.prototype.toString.call(this.body).endsWith('GeneratorFunction]');
  }

  /** Calls the function with the message's payload. */
  handle(message: Input): Promise<unknown> {
    return this.#run(this.input && decode(this.input, textIn(message)), message);
  }

  /** Calls the function with a value that has been parsed from JSON. */
  call(value: unknown, message: Input): Promise<unknown> {
    return this.#run(this.input && validateJson(this.input, value), message);
  }

  async #run(validation: Promise<Validated> | undefined, message: Input): Promise<unknown> {
    const input = await validation;
    if (input?.issues) throw invalid(describe(input.issues));
    if (message.cancelled) return undefined;
    const result = await this.body(input?.value, message);
    if (!this.output) return result;
    const items = partsOf(result);
    return items ? checkedItems(this.output, items) : checked(await validate(this.output, result));
  }
}

function checked(result: Validated): unknown {
  if (result.issues) throw new TypeError(`the result does not match the output schema: ${describe(result.issues)}`);
  return result.value;
}

async function* checkedItems(schema: Schema, items: AsyncIterable<unknown> | Iterable<unknown>): AsyncGenerator {
  for await (const item of items) yield checked(await validate(schema, item));
}
