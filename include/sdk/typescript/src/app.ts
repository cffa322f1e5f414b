// Typed services: a set of functions with schemas, which an agent serves as capabilities and as MCP tools.
import type {Agent} from './agent.js';
import {ignoredOptions, type Source} from './arguments.js';
import type {Input} from './call.js';
import {SluiceError} from './error.js';
import {wrapping} from './handlers.js';
import type {Options} from './options.js';
import {isSchema, type Schema} from './schema.js';
import {MASKS_ERRORS, ROUTER, type Handler, type ServeOptions} from './service.js';
import {ToolServer} from './tool-server.js';
import {Tool, type ToolOptions} from './tool.js';
import {TypedFunction} from './typed.js';

export interface AppOptions {
  /**
   * An async generator function that yields once. run() executes the code before `yield` before it connects, and the
   * rest after the last call has ended.
   */
  lifespan?: () => AsyncIterator<unknown>;
  /** Callers receive 'internal error' for every exception other than a HandlerError, and only the log has its text. */
  maskErrors?: boolean;
  /** Tells a model how to use the tools. Each MCP server of the app has these instructions. */
  instructions?: string;
}

export interface FunctionOptions<In extends Schema = Schema, Out extends Schema = Schema>
  extends Pick<ServeOptions, 'parallel' | 'callers'> {
  /** Validates the payload. Invalid input fails with code 400 and the names of the fields. */
  input?: In;
  /** Validates the result, or each item that a generator yields. The caller receives the parsed value. */
  output?: Out;
  /** Tells a model what the tool does. */
  description?: string;
  /** Also serves the function through MCP: 'orders/price' becomes the tool 'price' of the server 'orders'. */
  tool?: boolean | ToolOptions;
}

type Types<S extends Schema> = NonNullable<S['~standard']['types']>;
type OneOrMany<Value> = Value | AsyncIterable<Value> | IterableIterator<Value>;
type Result<Out extends Schema> = OneOrMany<Types<Out>['input']> | Promise<OneOrMany<Types<Out>['input']>>;

/** Receives the parsed input, and the message for its `caller`, `user`, `metadata`, `signal` and other fields. */
export type TypedHandler<In extends Schema, Out extends Schema> =
  (input: Types<In>['output'], message: Input) => Result<Out>;

// Delays checking a handler until the schemas are known. Otherwise, a returned 'kg' would widen to string and not fit
// an enum. NoInfer has the same effect, but needs TypeScript 5.4.
type Deferred<Body, Out> = [Out] extends [never] ? never : Body;

function check(capability: string, options: FunctionOptions, body: unknown): void {
  if (typeof capability !== 'string' || typeof body !== 'function' || !options || isSchema(options)) {
    throw new SluiceError("expected a call such as app.serve('orders/price', {input: Order}, (order) => ...)");
  }
  const {tool = false} = options;
  const [problem] = [...ignoredOptions('App.serve()', options),
    ...typeof tool === 'boolean' ? [] : ignoredOptions('a tool', tool)];
  if (problem) throw new SluiceError(`'${capability}' cannot be served: ${problem}`);
  for (const side of ['input', 'output'] as const) {
    if (options[side] === undefined || isSchema(options[side])) continue;
    throw new SluiceError(`the ${side} of '${capability}' must be a Standard Schema, such as z.object({...})`);
  }
}

/** The part of App that is the same in Node.js and browsers. */
export abstract class BaseApp {
  readonly #handlers = new Map<string, [Handler, ServeOptions]>();
  readonly #servers = new Map<string, ToolServer>();
  readonly #options: AppOptions;
  #agent: Agent | undefined;
  #isInLifespan = false;

  constructor(options: AppOptions = {}) {
    for (const problem of ignoredOptions('new App()', options)) this.#warn(problem);
    this.#options = {...options};
  }

  /** The agent that serves the functions. They can call other services through it. */
  get agent(): Agent {
    if (!this.#agent) throw new SluiceError('the app has no agent until run() or attach() is called');
    return this.#agent;
  }

  /** Declares a function. Returns its handler, which can be tested with 'sluice-agent/testing'. */
  serve<In extends Schema = Schema<undefined>, Out extends Schema = Schema>(
    capability: string, options: FunctionOptions<In, Out>, body: Deferred<TypedHandler<In, Out>, Out>): Handler {
    check(capability, options, body);
    if (this.#agent) throw new SluiceError('declare all functions before calling run() or attach()');
    this.#checkUnused(capability);
    const {input, output, description, tool, parallel, callers} = options;
    const typed = new TypedFunction(body, (text) => this.#warn(`'${capability}' ${text}`), input, output);
    if (tool) this.#addTool(new Tool(capability, typed, description, tool === true ? {} : tool));
    const handler = wrapping<Handler>(body, (message) => typed.handle(message));
    this.#handlers.set(capability, [handler, {parallel, callers, [MASKS_ERRORS]: this.#options.maskErrors}]);
    return handler;
  }

  /** Serves the functions on an agent that the program opens and closes itself. Returns when they are registered. */
  async attach(agent: Agent): Promise<void> {
    if (this.#options.lifespan && !this.#isInLifespan) throw new SluiceError('an app with a lifespan needs run()');
    if (this.#handlers.size === 0) throw new SluiceError('the app has no functions; declare them with app.serve()');
    this.#agent = agent;
    await Promise.all(Array.from(this.#handlers, ([capability, terms]) => agent.serve(capability, ...terms)));
    for (const [capability, server] of this.#servers) {
      await agent.serve(capability, (message) => server.answer(message),
        {parallel: Infinity, [ROUTER]: (message) => server.route(message)});
    }
  }

  /**
   * Connects as connect() does, and serves the functions until the agent has drained. In Node.js, SIGTERM or SIGINT
   * starts draining, and a second signal abandons the remaining work.
   */
  async run(source: Source = {}, options?: Options): Promise<void> {
    const lifespan = this.#options.lifespan?.();
    if (this.#options.lifespan && (typeof lifespan?.next !== 'function' || (await lifespan.next()).done)) {
      throw new SluiceError('`lifespan` must be an async generator function that yields once');
    }
    this.#isInLifespan = true;
    let agent: Agent | undefined;
    let stopWatching: (() => void) | undefined;
    try {
      agent = await this.connect(source, options);
      stopWatching = this.watchSignals?.(agent);
      await this.attach(agent);
      await agent.run();
    } finally {
      try {
        await agent?.close();
      } finally {
        this.#isInLifespan = false;
        await Promise.resolve(lifespan?.next()).finally(stopWatching);
      }
    }
  }

  /** @internal */
  protected abstract connect(source: Source, options?: Options): Promise<Agent>;
  /** @internal Returns a function that stops watching. */
  protected watchSignals?(agent: Agent): () => void;

  #warn(text: string): void {
    if (this.#agent) this.#agent.warn(text);
    else console.warn('sluice: %s', text);
  }

  #checkUnused(capability: string): void {
    if (this.#handlers.has(capability) || this.#servers.has(capability)) {
      throw new SluiceError(`the app already serves '${capability}'`);
    }
  }

  #addTool(tool: Tool): void {
    const capability = `mcp/${tool.server}`;
    if (!this.#servers.has(capability)) {
      this.#checkUnused(capability);
      this.#servers.set(capability, new ToolServer(tool.server, this.#options.instructions));
    }
    this.#servers.get(capability)?.add(tool);
  }
}
