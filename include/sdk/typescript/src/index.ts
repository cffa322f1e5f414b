// The package's interface, with the WebSocket of browsers. Node.js gets node.ts instead.
import {Agent} from './agent.js';
import {BaseApp} from './app.js';
import type {Source} from './arguments.js';
import {PROTOCOL} from './connection.js';
import {SluiceError} from './error.js';
import type {Options} from './options.js';
import type {Platform} from './platform.js';

export {Agent} from './agent.js';
export type {AppOptions, FunctionOptions, TypedHandler} from './app.js';
export type {Source} from './arguments.js';
export type {CallOptions, PostOptions} from './asking.js';
export {Input} from './call.js';
export type {Caller} from './callers.js';
export {HandlerError, SluiceError, type Delivered, type Reason} from './error.js';
export type {JobAttempt} from './job-attempt.js';
export type {JobStatus} from './job-protocol.js';
export type {Job, JobFilter, JobOptions, ResultOptions} from './jobs.js';
export {Message} from './message.js';
export type {Metadata, User} from './metadata.js';
export type {Options} from './options.js';
export type {Payload} from './payload.js';
export type {Schema} from './schema.js';
export type {Recipients, RecordOptions, SelectorOptions, WantOptions} from './selectors.js';
export type {Handler, ServeOptions} from './service.js';
export {ToolResult} from './tool-content.js';
export {reportProgress} from './tool-progress.js';
export type {ToolOptions} from './tool.js';
export type {Telemetry} from './traces.js';

const web: Platform = {
  dial(url, listener) {
    const socket = new WebSocket(url, PROTOCOL);
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => listener.opened();
    socket.onmessage = ({data}) => data instanceof ArrayBuffer ?
      listener.message(new Uint8Array(data)) : listener.ended('the gateway sent a text frame');
    // Scripts are not told why. Some runtimes send no `close` after `error`.
    socket.onerror = () => listener.ended(
      "no connection; the gateway must be running, have a trusted certificate, and allow this page's origin");
    socket.onclose = () => listener.ended('the connection was closed');
    return {
      backlog: () => socket.bufferedAmount,
      send(head, payload) {
        const frame = new Uint8Array(head.length + payload.length);
        frame.set(head);
        frame.set(payload, head.length);
        socket.send(frame);
      },
      close: () => socket.close(1000),
      abort: () => socket.close(),
    };
  },
  nextTurn: () => new Promise((resolve) => {
    if (typeof MessageChannel === 'undefined') return void setTimeout(resolve);
    const {port1, port2} = new MessageChannel(); // unlike a timer, it is not delayed in a hidden page
    port1.onmessage = () => resolve(port1.close());
    port2.postMessage(undefined);
  }),
  async complete(options) {
    if (options.file !== undefined) {
      throw new SluiceError("only Node.js can read an agent's file; set the `routers` and `pass` options instead");
    }
    return options;
  },
};

/**
 * Connects to a gateway, and returns when the router has registered the agent. A string is the gateway's URL or, in
 * Node.js, the name of a credentials file.
 *
 *     const agent = await connect('wss://agents.example.com', {pass});
 *     console.log((await agent.request('@translate/en-fr', 'Good morning')).text);
 *     await agent.close();
 */
export function connect(source: Source = {}, options?: Options): Promise<Agent> {
  return Agent.open(source, options, web);
}

/**
 * A set of functions whose input is validated by a schema, and which can also be MCP tools.
 *
 *     const app = new App();
 *     app.serve('orders/price', {input: z.object({count: z.int()}), tool: true}, ({count}) => ({total: 3 * count}));
 *     await app.run();
 */
export class App extends BaseApp {
  /** @internal */
  protected override connect = connect;
}
