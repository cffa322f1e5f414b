// Interprets the arguments of connect(), and finds options that would have no effect.
import type {Options} from './options.js';

/** A gateway's URL, the name of a credentials file (only in Node.js), or the options. */
export type Source = string | URL | Options;

const MESSAGE = ['conversation', 'type', 'priority', 'parent', 'detached', 'traceparent', 'tracestate', 'trace'];
const KNOWN = {
  'connect()': ['routers', 'pass', 'file', 'name', 'maxWaiting', 'openTimeoutMs', 'acceptTimeoutMs', 'closeTimeoutMs',
    'onWarning', 'telemetry', 'https', 'failback'],
  'a call': ['timeoutMs', 'repeatable', 'eager', 'waitMs', 'silenceMs', 'signal', 'metadata', 'forUser', ...MESSAGE],
  'post()': ['lifetimeMs', ...MESSAGE],
  'submit()': ['key', 'delayMs', 'attempts', 'attemptTimeoutMs', 'lifetimeMs', 'timeoutMs', 'waitMs', 'signal',
    'conversation', 'type', 'priority', 'parent', 'traceparent', 'tracestate', 'metadata', 'forUser'],
  'result()': ['timeoutMs', 'signal'],
  'jobs()': ['state', 'to'],
  'serve()': ['parallel', 'parts', 'callers'],
  'publish/subscribe': ['timeoutMs'],
  'want()': ['timeoutMs', 'group'],
  'enqueue()': ['traceparent', 'tracestate'],
  'new App()': ['lifespan', 'maskErrors', 'instructions'],
  'App.serve()': ['input', 'output', 'description', 'tool', 'parallel', 'callers'],
  'a tool': ['title', 'annotations', 'inputSchema', 'verbatim'],
};

/** @internal */
export type Operation = keyof typeof KNOWN;

/** @internal */
export const DEV_ADVICE = `For a local router, start 'sluice dev' and run: eval "$(sluice dev --env)"`;

/** @internal */
export function optionsOf(source: Source, more?: Options): Options {
  if (typeof source !== 'string' && !(source instanceof URL)) return {...source, ...more};
  const text = String(source);
  if (text.startsWith('file://')) return {...more, file: decodeURIComponent(new URL(text).pathname)};
  return /^\s*[a-z]{2,}:\/\//i.test(text) ? {...more, routers: text} : {...more, file: text};
}

/** @internal Describes each of the options that the operation does not use. */
export function ignoredOptions(operation: Operation, options: unknown): string[] {
  if (typeof options !== 'object' || Array.isArray(options)) {
    return [`the options of ${operation} are ignored, because they are not an object`];
  }
  const known = KNOWN[operation];
  const problems = [];
  for (const key in options) {
    if (known.includes(key) || (options as Record<string, unknown>)[key] === undefined) continue;
    const advice = known.includes(`${key}Ms`) ? `use '${key}Ms', in milliseconds` :
      `${operation} accepts ${known.join(', ')}`;
    problems.push(`the option '${key}' is ignored; ${advice}`);
  }
  return problems;
}
