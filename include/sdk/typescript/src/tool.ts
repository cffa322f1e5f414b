// Presents one typed function as an MCP tool: its definition, its arguments and its result.
import {Input} from './call.js';
import {SluiceError, textOf} from './error.js';
import {MOST_PAYLOAD} from './frames.js';
import {asObjectSchema, objectSchemaOf, type ObjectSchema} from './json-schema.js';
import {Message} from './message.js';
import {bytesOf, isBinary, jsonOf, partsOf} from './payload.js';
import type {JsonSchema} from './schema.js';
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
    this.definition = {name: this.name, title, description: description ?? this.#input.json.description, annotations,
      inputSchema: this.#input.json, outputSchema: this.#output?.json, _meta: {'sluice/function': capability}};
  }

  /** Returns the MCP result. */
  async call(given: Record<string, unknown>, message: Input, progress: Progress): Promise<object> {
    const result = await this.typed.call(this.#input.isWrapped ? given.input : given, message);
    const media = mediaIn(result);
    if (media && !(this.#output && Array.isArray(result))) {
      return {content: await Promise.all(media.map(async (item) => typeof item === 'string' ? textBlock(item) :
        binaryBlock(new Uint8Array(await item.arrayBuffer()), this.capability, item.type)))};
    }
    if (result instanceof ToolResult && !this.#output) return result;
    const stream = partsOf(result);
    if (!stream) return this.#resultOf(result);
    if (this.#output) throw new TypeError('a streaming tool with an output schema must be a generator function');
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

  #resultOf(value: unknown): object {
    const wrapped = this.#output?.isWrapped ? {} : undefined;
    if (value === undefined) return {content: [], structuredContent: wrapped};
    if (isBinary(value)) return {content: [binaryBlock(bytesOf(value), this.capability)], structuredContent: wrapped};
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

/** A tool has a single result, so streamed text or bytes are concatenated, and other items become a list. */
async function joined(items: unknown[]): Promise<unknown> {
  if (items.every((item) => typeof item === 'string')) return items.join('');
  return items.every(isBinary) ? new Blob(items as BlobPart[]).arrayBuffer() : items;
}
