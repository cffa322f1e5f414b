// Serves the capability mcp/NAME with MCP 2026-07-28. The gateway translates for clients of earlier revisions.
import {HandlerError, SluiceError} from './error.js';
import type {Message} from './message.js';
import {bytesOf} from './payload.js';
import {isRecord} from './schema.js';
import type {Route} from './service.js';
import {errorResult} from './tool-content.js';
import {Progress} from './tool-progress.js';
import type {Tool} from './tool.js';

const REVISION = '2026-07-28';
const INVALID_REQUEST = -32600;
const METHOD_NOT_FOUND = -32601;
const INVALID_PARAMS = -32602;
const UNCACHED = {ttlMs: 0, cacheScope: 'private'};
// The library's tool_call.hpp defines this suffix and the redirection.
const ROUTABLE_SUFFIX = '\t \t\t \t';
const isRoutable = ({data}: Message) =>
  String.fromCharCode(...data.subarray(-ROUTABLE_SUFFIX.length)) === ROUTABLE_SUFFIX;
const redirection = () => new HandlerError(421, "route this call to the tool's function");

const recordOf = (value: unknown) => isRecord(value) ? value : {};
const success = (id: unknown, result: object) => ({jsonrpc: '2.0', id, result: {resultType: 'complete', ...result}});
const failure = (id: unknown, code: number, message: string, data?: object) =>
  ({jsonrpc: '2.0', id, error: {code, message, data}});

function requestIn(message: Message): Record<string, unknown> {
  try {
    return recordOf(message.json());
  } catch {
    return {};
  }
}

/** Returns the 64-bit FNV-1a hash of the JSON. Browsers have no synchronous hash function. */
function digestOf(value: object): string {
  const step = (hash: bigint, byte: number) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return bytesOf(value).reduce(step, 0xcbf29ce484222325n).toString(16);
}

/** @internal */
export class ToolServer {
  readonly #tools = new Map<unknown, Tool>();
  #digest: string | undefined;

  constructor(readonly name: string, readonly instructions: string | undefined) {}

  add(tool: Tool): void {
    const other = this.#tools.get(tool.name);
    if (other) throw new SluiceError(`'${other.capability}' and '${tool.capability}' would have the same tool name`);
    this.#tools.set(tool.name, tool);
  }

  /** Recognizes a tool call, which runs under the concurrency limit and the access list of the tool's capability. */
  route(message: Message): Route | undefined {
    if (isRoutable(message)) return undefined;
    const {id = null, method, params} = requestIn(message);
    const {name, arguments: given, _meta: meta} = recordOf(params);
    const tool = this.#tools.get(name);
    if (method !== 'tools/call' || !tool || !isRecord(given ?? {})) return undefined;
    const route: Route = {capability: tool.capability, async handler(input) {
      try {
        return success(id, await tool.call(recordOf(given), input, new Progress(input, recordOf(meta).progressToken)));
      } catch (error) {
        if (!(error instanceof HandlerError)) throw error; // The agent logs it, and the gateway reports it.
        route.failure = {error};
        return success(id, errorResult(error.message || `error ${error.code}`, error.code));
      }
    }};
    return route;
  }

  /** Answers all other requests. */
  answer(message: Message): object {
    const {id = null, method, params} = requestIn(message);
    switch (method) {
      case 'server/discover':
        return success(id, {supportedVersions: [REVISION], capabilities: {tools: {}}, ...UNCACHED,
          instructions: this.instructions,
          _meta: {'io.modelcontextprotocol/serverInfo': {name: this.name, version: '0'}}});
      case 'tools/list':
        return success(id, this.#list(recordOf(recordOf(params)._meta)['sluice/digest']));
      case 'tools/call':
        if (isRoutable(message)) throw redirection();
        if (this.#tools.has(recordOf(params).name)) {
          return failure(id, INVALID_PARAMS, 'the arguments must be an object');
        }
        // Gateways recognize the data, and try other replicas.
        return failure(id, INVALID_PARAMS, 'there is no tool of this name; see tools/list',
          {'sluice/unknownTool': true});
      case undefined:
        return failure(id, INVALID_REQUEST, 'the payload is not a JSON-RPC request');
      default:
        return failure(id, METHOD_NOT_FOUND, 'this method is not supported');
    }
  }

  /** A gateway asks all replicas, and names the list that it already has. */
  #list(knownDigest: unknown): object {
    const tools = Array.from(this.#tools.values(), (tool) => tool.definition);
    this.#digest ??= digestOf(tools);
    return {tools: knownDigest === this.#digest ? [] : tools, _meta: {'sluice/digest': this.#digest}, ...UNCACHED};
  }
}
