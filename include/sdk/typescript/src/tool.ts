// Presents one typed function as an MCP tool: its definition, its arguments and its result.
import {Input} from './call.js';
import {SluiceError, textOf} from './error.js';
import {MOST_PAYLOAD} from './frames.js';
import {asObjectSchema, declaresMedia, objectSchemaOf, rejectsText, type ObjectSchema} from './json-schema.js';
import {Message} from './message.js';
import {bytesOf, isBinary, jsonOf, partsOf} from './payload.js';
import {keysOf, type Issue, type JsonSchema} from './schema.js';
import {ToolResult, binaryBlock, isResult, mediaIn, textBlock} from './tool-content.js';
import type {Progress} from './tool-progress.js';
import type {TypedFunction} from './typed.js';

export interface ToolOptions {
  /** The name that clients show to people. */
  title?: string;
  annotations?: {readOnlyHint?: boolean; destructiveHint?: boolean; idempotentHint?: boolean; openWorldHint?: boolean};
  /** The JSON Schema to list, if the schema library cannot produce one. Calls are still validated by `input`. */
  inputSchema?: object;
  /** Lists `inputSchema` unchanged. By default, `$schema` is removed, because some clients reject it. */
  verbatim?: boolean;
}

function inputSchemaOf(capability: string, {input}: TypedFunction, given?: object): ObjectSchema {
  if (given || !input) return asObjectSchema((given ?? {type: 'object'}) as JsonSchema, 'input');
  let why = 'its library does not implement Standard JSON Schema, as Zod 4.2 and later do';
  try {
    const schema = objectSchemaOf(input, 'input');
    if (schema) return schema;
  } catch (error) {
    why = textOf(error);
  }
  throw new SluiceError(`the input of '${capability}' has no JSON Schema (${why}); supply it as tool: {inputSchema}`);
}

function verbatimSchemaOf(capability: string, given?: object): ObjectSchema {
  const json = JSON.parse(JSON.stringify(given ?? {})) as JsonSchema;
  if (json.type === 'object') return {json, isWrapped: false};
  throw new SluiceError(`the option 'verbatim' of '${capability}' needs an inputSchema whose type is 'object'`);
}

function outputSchemaOf({output, isGenerator}: TypedFunction): ObjectSchema | undefined {
  try {
    return output && !isGenerator ? objectSchemaOf(output, 'output') : undefined;
  } catch {
    return undefined; // MCP does not require one, and the result is validated regardless
  }
}

/** @internal */
export class Tool {
  readonly server: string;
  readonly name: string;
  readonly definition: object;
  readonly #input: ObjectSchema;
  readonly #output: ObjectSchema | undefined;
  readonly #listsOutput: boolean;
  #hasWarned = false;

  constructor(readonly capability: string, readonly typed: TypedFunction, description: string | undefined,
              {title, annotations, inputSchema, verbatim}: ToolOptions) {
    const [server = '', ...rest] = capability.split('/');
    if (!/^[a-z\d-]{1,24}$/.test(server)) {
      throw new SluiceError(`'${capability}' cannot be a tool: its first segment names the MCP server, and must ` +
        'consist of 1 to 24 lowercase letters, digits and hyphens');
    }
    this.server = server;
    this.name = rest.join('_') || server;
    this.#input = verbatim ? verbatimSchemaOf(capability, inputSchema) : inputSchemaOf(capability, typed, inputSchema);
    this.#output = outputSchemaOf(typed);
    this.#listsOutput = !!this.#output && !declaresMedia(typed.output ?? {});
    this.definition = {name: this.name, title, description: description ?? this.#input.json.description, annotations,
      inputSchema: this.#input.json, outputSchema: this.#listsOutput ? this.#output?.json : undefined,
      _meta: {'sluice/function': capability}};
  }

  /** Returns the MCP result. */
  async call(given: Record<string, unknown>, message: Input, progress: Progress): Promise<object> {
    const repair = (issues: readonly Issue[]) => this.#withoutJsonText(given, issues);
    const result = await this.typed.call(this.#inputIn(given), message, repair);
    const media = mediaIn(result);
    if (media) {
      const content = await Promise.all(media.map(async (item) => typeof item === 'string' ? textBlock(item) :
        binaryBlock(new Uint8Array(await item.arrayBuffer()), this.capability, item.type)));
      return this.#mediaResult(content, result);
    }
    if (result instanceof ToolResult && !this.#output) return result;
    const stream = partsOf(result);
    if (!stream) return this.#resultOf(result);
    if (this.#output && !(result instanceof Blob)) {
      throw new TypeError('a streaming tool with an output schema must be a generator function, and a Blob must ' +
        'match the schema as a whole');
    }
    const items: unknown[] = [];
    let size = 0;
    for await (const item of stream) {
      if (item === undefined) continue;
      // Each item is copied, because a generator may reuse its object or buffer.
      const chunk = new Message(new Uint8Array(bytesOf(item)), {});
      if ((size += chunk.data.length + 1) > MOST_PAYLOAD) throw new RangeError("the tool's result exceeds 16 MiB");
      items.push(isBinary(item) ? chunk.data : typeof item === 'string' ? item : chunk.json());
      await (progress.countItem(items.length, isBinary(item) ? undefined : chunk.text) ?? Input.callOf(message).pace());
      if (message.cancelled) break;
    }
    return this.#resultOf(await joined(items));
  }

  #inputIn(given: Record<string, unknown>): unknown {
    return this.#input.isWrapped ? given.input : given;
  }

  /** Some MCP hosts send a list or an object as a string that contains its JSON. */
  #withoutJsonText(given: Record<string, unknown>, issues: readonly Issue[]): {value: unknown} | undefined {
    const blamed = new Set(Array.from(issues, (issue) => this.#input.isWrapped ? 'input' : keysOf(issue)[0]));
    const parsed = Object.entries(given).flatMap(([name, text]) => {
      // An issue without a path, such as that of a union, may concern any member.
      const isInvalid = blamed.has(name) || blamed.has(undefined);
      const value = typeof text === 'string' && isInvalid && rejectsText(this.#input.json, name) && jsonIn(text);
      return typeof value === 'object' ? [[name, value] as const] : [];
    });
    return parsed.length > 0 ? {value: this.#inputIn({...given, ...Object.fromEntries(parsed)})} : undefined;
  }

  /** A listed schema requires structured content. If it accepts media, as z.any() does, it also accepts {}. */
  #mediaResult(content: object[], value: unknown): object {
    const result = Array.isArray(value) ? value : {};
    return {content, structuredContent: this.#listsOutput ? {result} : undefined};
  }

  #resultOf(value: unknown): object {
    const wrapped = this.#output?.isWrapped ? {} : undefined;
    if (value === undefined) return {content: [], structuredContent: wrapped};
    if (isBinary(value)) return this.#mediaResult([binaryBlock(bytesOf(value), this.capability)], value);
    const result = value instanceof Message ? value.text : value;
    if (typeof result === 'string') return {content: [textBlock(result)], structuredContent: wrapped && {result}};
    if (!this.#hasWarned && !this.typed.output && isResult(result) && result.content.length > 0) {
      this.#hasWarned = true;
      this.typed.warn('returned data that resembles an MCP result; to send it as one, wrap it in new ToolResult()');
    }
    const text = jsonOf(result);
    return {content: [textBlock(text)], structuredContent: wrapped || !text.startsWith('{') ? {result} : result};
  }
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** A tool has a single result, so streamed text or bytes are concatenated, and other items become a list. */
async function joined(items: unknown[]): Promise<unknown> {
  if (items.every((item) => typeof item === 'string')) return items.join('');
  return items.every(isBinary) ? new Blob(items as BlobPart[]).arrayBuffer() : items;
}
