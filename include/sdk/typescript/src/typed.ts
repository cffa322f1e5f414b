// A function with schemas: decodes and validates its input, and validates what it returns or yields.
import type {Input} from './call.js';
import {encodable, type Loss} from './collections.js';
import {HandlerError, textOf} from './error.js';
import {memberNamesOf} from './json-schema.js';
import {partsOf} from './payload.js';
import {describe, isRecord, validate, validateJson, type Issue, type Schema, type Validated} from './schema.js';
import {mediaIn} from './tool-content.js';

const BAD_REQUEST = 400;
const decoder = new TextDecoder('utf-8', {fatal: true});
const invalid = (why: string) => new HandlerError(BAD_REQUEST, `invalid input: ${why}`);
const WARNINGS: Record<Loss, string> = {
  'undeclared collection': 'returned a Set or a Map, which is sent as {}; declare it in `output`, or convert it',
  'cyclic collection': 'returned a Set or a Map with a circular reference, so that collection is sent as {}',
  'nested Blob': 'returned a Blob inside another value, where it is sent as {}; return the Blob by itself',
};

/** Returns another value to try in the place of an invalid one, or nothing. */
type Repair = (issues: readonly Issue[]) => {value: unknown} | undefined;
/** Recognizes a result that is not sent as JSON. */
type IsFinal = (result: unknown) => unknown;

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

/** Returns nothing unless the schema describes the whole Blob. It may instead describe the chunks, and even throw. */
async function parsedBlob(schema: Schema, blob: Blob): Promise<Blob | undefined> {
  try {
    const result = await validate(schema, blob);
    return !result.issues && result.value instanceof Blob ? result.value : undefined;
  } catch {
    return undefined;
  }
}

/** @internal */
export class TypedFunction {
  readonly #losses = new Set<Loss>();
  #memberNames: string[] | undefined;
  #hasWarnedOfInput = false;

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
  call(value: unknown, message: Input, repair: Repair): Promise<unknown> {
    const {input} = this;
    return this.#run(input && this.#parse(input, value).then((result) => {
      const repaired = result.issues && repair(result.issues);
      return repaired ? this.#parse(input, repaired.value) : result;
    }), message, mediaIn);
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

  async #run(validation: Promise<Validated> | undefined, message: Input, isFinal?: IsFinal): Promise<unknown> {
    const input = await validation;
    if (input?.issues) throw invalid(describe(input.issues));
    if (message.cancelled) return undefined;
    const result = await this.body(input?.value, message);
    if (!this.output && (!message.wantsReply || result instanceof Blob)) return result;
    const blob = this.output && result instanceof Blob && await parsedBlob(this.output, result);
    if (blob) return blob;
    const items = partsOf(result);
    return items ? this.#checkedItems(items) : this.#checked(result, isFinal);
  }

  async *#checkedItems(items: AsyncIterable<unknown> | Iterable<unknown>): AsyncGenerator {
    for await (const item of items) yield this.#checked(item);
  }

  async #checked(given: unknown, isFinal?: IsFinal): Promise<unknown> {
    const result: Validated = this.output ? await validate(this.output, given) : {value: given};
    if (result.issues) throw new TypeError(`the result does not match the output schema: ${describe(result.issues)}`);
    if (isFinal?.(result.value)) return result.value;
    // Contents that no schema declares may be private, so they are not sent.
    return encodable(result.value, this.output !== undefined, (loss) => {
      if (!this.#losses.has(loss)) this.warn(WARNINGS[loss]);
      this.#losses.add(loss);
    });
  }
}
