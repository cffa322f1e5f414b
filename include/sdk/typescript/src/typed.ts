// A function with schemas: decodes and validates its input, and validates what it returns or yields.
import type {Input} from './call.js';
import {HandlerError, textOf} from './error.js';
import {memberNamesOf} from './json-schema.js';
import {partsOf, withoutCollections} from './payload.js';
import {describe, isRecord, validate, validateJson, type Schema, type Validated} from './schema.js';
import {mediaIn} from './tool-content.js';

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
async function decode(schema: Schema, text: string, parse: (value: unknown) => Promise<Validated>): Promise<Validated> {
  let value: unknown;
  try {
    value = text === '' ? {} : JSON.parse(text);
  } catch (error) {
    const result = await validateJson(schema, text);
    const looksLikeJson = /^\s*[[{]/.test(text);
    return result.issues && looksLikeJson ? {issues: [{message: `malformed JSON: ${textOf(error)}`}]} : result;
  }
  const result = await parse(value);
  if (!result.issues || typeof value === 'string') return result;
  for (const other of text === '' ? [undefined, text] : [text]) {
    const retried = await validate(schema, other);
    if (!retried.issues) return retried;
  }
  return result;
}

/** @internal */
export class TypedFunction {
  #memberNames: string[] | undefined;
  #hasWarnedOfInput = false;
  #hasWarnedOfResult = false;
  #hasWarnedOfBlob = false;

  constructor(readonly body: (input: unknown, message: Input) => unknown, readonly warn: (text: string) => void,
              readonly input?: Schema, readonly output?: Schema) {}

  get isGenerator(): boolean {
    return Object.prototype.toString.call(this.body).endsWith('GeneratorFunction]');
  }

  /** Calls the function with the message's payload. */
  handle(message: Input): Promise<unknown> {
    const {input} = this;
    return this.#run(input && decode(input, textIn(message), (value) => this.#parse(input, value)), message);
  }

  /** Calls the function with a value that has been parsed from JSON. */
  call(value: unknown, message: Input): Promise<unknown> {
    return this.#run(this.input && this.#parse(this.input, value), message, mediaIn);
  }

  /** A payload of the wrong shape is valid if all fields are optional. A program may rely on that, so it only warns. */
  async #parse(schema: Schema, value: unknown): Promise<Validated> {
    const result = await validateJson(schema, value);
    if (result.issues || this.#hasWarnedOfInput || !isRecord(value)) return result;
    const given = Object.keys(value);
    if (given.length === 0 || given.some((name) => Object.hasOwn(Object(result.value) as object, name))) return result;
    const known = this.#memberNames ??= memberNamesOf(schema);
    if (known.length === 0 || given.some((name) => known.includes(name))) return result;
    this.#hasWarnedOfInput = true;
    this.warn("runs with its defaults, because it knows none of the payload's members " +
      `${JSON.stringify(given).slice(0, 200)}; it expects ${JSON.stringify(known)}`);
    return result;
  }

  async #run(validation: Promise<Validated> | undefined, message: Input,
             isFinal?: (result: unknown) => unknown): Promise<unknown> {
    const input = await validation;
    if (input?.issues) throw invalid(describe(input.issues));
    if (message.cancelled) return undefined;
    const result = await this.body(input?.value, message);
    if (!this.output && (!message.wantsReply || result instanceof Blob || isFinal?.(result))) return result;
    const items = partsOf(result);
    return items ? this.#checkedItems(items) : this.#checked(result);
  }

  async *#checkedItems(items: AsyncIterable<unknown> | Iterable<unknown>): AsyncGenerator {
    for await (const item of items) yield this.#checked(item);
  }

  async #checked(value: unknown): Promise<unknown> {
    if (this.output) {
      const result = await validate(this.output, value);
      if (result.issues) throw new TypeError(`the result does not match the output schema: ${describe(result.issues)}`);
      return this.#simplified(result.value);
    }
    // Contents that no schema declares may be private, so they are not sent.
    if (!this.#hasWarnedOfResult && !Object.is(this.#simplified(value), value)) {
      this.#hasWarnedOfResult = true;
      this.warn('returned a Set or a Map, which is sent as {}; declare it in `output`, or convert it');
    }
    return value;
  }

  #simplified(result: unknown): unknown {
    return withoutCollections(result, (blob) => {
      if (blob === result || this.#hasWarnedOfBlob) return;
      this.#hasWarnedOfBlob = true;
      this.warn('returned a Blob inside another value, where it is sent as {}; return the Blob by itself');
    });
  }
}
