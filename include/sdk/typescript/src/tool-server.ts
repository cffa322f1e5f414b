// Serves the capability mcp/NAME with MCP 2026-07-28. The gateway translates for clients of earlier revisions.
import {Input, type Message} from './call.js';
import {SluiceError} from './error.js';
import {bytesOf} from './payload.js';
import {isRecord} from './schema.js';
import type {Route} from './service.js';
import type {Tool} from './tool.js';

const REVISION = '2026-07-28';
const INVALID_REQUEST = -32600;
const METHOD_NOT_FOUND = -32601;
const INVALID_PARAMS = -32602;
const UNCACHED = {ttlMs: 0, cacheScope: 'private'};

const recordOf = (value: unknown) => isRecord(value) ? value : {};
const success = (id: unknown, result: object) => ({jsonrpc: '2.0', id, result: {resultType: 'complete', ...result}});
const failure = (id: unknown, code: number, message: string) => ({jsonrpc: '2.0', id, error: {code, message}});

function requestIn(message: Message): Record<string, unknown> {
  try {
    return recordOf(message.json());
  } catch {
    return {};
  }
}

/** @internal */
export class ToolServer {
  readonly #tools = new Map<unknown, Tool>();

  constructor(readonly name: string) {}

  add(tool: Tool): void {
    const other = this.#tools.get(tool.name);
    if (other) throw new SluiceError(`'${other.capability}' and '${tool.capability}' would have the same tool name`);
    this.#tools.set(tool.name, tool);
  }

  /** Recognizes a tool call, which runs under the concurrency limit and the access list of the tool's capability. */
  route(message: Message): Route | undefined {
    const {id = null, method, params} = requestIn(message);
    const {name, arguments: given, _meta: meta} = recordOf(params);
    const tool = this.#tools.get(name);
    if (method !== 'tools/call' || !tool || !isRecord(given ?? {})) return undefined;
    const {progressToken} = recordOf(meta);
    const handler = async (input: Input) => success(id, await tool.call(recordOf(given), input, (progress, text) => {
      if (progressToken === undefined || !input.wantsReply) return undefined;
      return Input.callOf(input).write(bytesOf(
        {jsonrpc: '2.0', method: 'notifications/progress', params: {progressToken, progress, message: text}}));
    }));
    return {capability: tool.capability, handler};
  }

  /** Answers all other requests. */
  answer(message: Message): object {
    const {id = null, method, params} = requestIn(message);
    switch (method) {
      case 'server/discover':
        return success(id, {supportedVersions: [REVISION], capabilities: {tools: {}}, ...UNCACHED,
          _meta: {'io.modelcontextprotocol/serverInfo': {name: this.name, version: '0'}}});
      case 'tools/list':
        return success(id, {tools: Array.from(this.#tools.values(), (tool) => tool.definition), ...UNCACHED});
      case 'tools/call':
        return failure(id, INVALID_PARAMS, this.#tools.has(recordOf(params).name) ? 'the arguments must be an object' :
          'there is no tool of this name; see tools/list');
      case undefined:
        return failure(id, INVALID_REQUEST, 'the payload is not a JSON-RPC request');
      default:
        return failure(id, METHOD_NOT_FOUND, 'this method is not supported');
    }
  }
}
