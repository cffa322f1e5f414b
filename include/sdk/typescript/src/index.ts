// The package's interface, with the WebSocket of browsers. Node.js gets node.ts instead.
import {Agent} from './agent.js';
import {PROTOCOL} from './connection.js';
import {SluiceError} from './error.js';
import type {Options, Platform} from './options.js';

export {Agent} from './agent.js';
export type {CallOptions, PostOptions} from './asking.js';
export {Input, Message} from './call.js';
export type {Caller} from './callers.js';
export {HandlerError, SluiceError, type Delivered, type Reason} from './error.js';
export type {Options} from './options.js';
export type {Payload} from './payload.js';
export type {Recipients, SelectorOptions} from './selectors.js';
export type {Handler, ServeOptions} from './service.js';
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
  async complete(options) {
    if (options.file !== undefined) {
      throw new SluiceError("only Node.js can read an agent's file; set the `routers` and `pass` options instead");
    }
    return options;
  },
};

/**
 * Connects to a gateway, and returns when the router has registered the agent. In Node.js, a text names the agent's
 * file.
 *
 *     const agent = await connect({routers: 'wss://agents.example.com', pass});
 *     console.log((await agent.request('@translate/en-fr', 'Good morning')).text);
 *     await agent.close();
 */
export function connect(options: string | Options = {}): Promise<Agent> {
  return Agent.open(options, web);
}
