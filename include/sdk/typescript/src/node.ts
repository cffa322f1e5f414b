// The package in Node.js: it reads the agent's file and the environment, and brings a WebSocket along.
import {AsyncLocalStorage} from 'node:async_hooks';
import {readFile, stat} from 'node:fs/promises';
import timers from 'node:timers';
import {Agent} from './agent.js';
import {BaseApp} from './app.js';
import {DEV_ADVICE, type Source} from './arguments.js';
import type {Call} from './call.js';
import {SluiceError, textOf} from './error.js';
import type {Options} from './options.js';
import {dial} from './websocket.js';

export * from './index.js';

const KEYS = ['name', 'tenant', 'token', 'pass', 'routers', 'payload-keys', 'compress', 'compress-encrypted'];
const context = new AsyncLocalStorage<Call | undefined>();
const exitActions = new Set<() => void>();
const runExitActions = () => exitActions.forEach((action) => action());
const SIGNALS = ['SIGTERM', 'SIGINT'];
const DUPLICATE_SIGNAL_MS = 200; // under `npm start`, one Ctrl-C arrives from both the terminal and npm
const {setImmediate} = timers; // saved, so that streams keep flowing when a test installs fake timers

async function read(file: string): Promise<Map<string, string>> {
  const content = await readFile(file).catch((error: unknown) => {
    const problem = `${file} cannot be read: ${textOf(error)}`.replace(/\b[\da-f]{64}\b/gi, '***'); // a token
    throw new SluiceError(
      `${problem}. Specify a credentials file, or a URL such as http://127.0.0.1:7680. ${DEV_ADVICE}`);
  });
  const values = new Map<string, string>();
  const isWide = content[0] === 0xff && content[1] === 0xfe; // as Windows' shell writes it
  for (const [index, raw] of content.toString(isWide ? 'utf16le' : 'utf8').split(/\r\n?|\n/).entries()) {
    const line = raw.replace(/(^|\s)#.*/, '').trim();
    if (line === '' || line === '---') continue; // editors that take the file for YAML add the dashes
    const [, key = '', value = ''] = /^(.*?)\s*:\s*(.*)$/.exec(line.replace(/^(sluice-pass|eyJ)/, 'pass:$&')) ?? [];
    if (!KEYS.includes(key)) { // it may be a part of a secret, so it is not repeated
      throw new SluiceError(`${file}:${index + 1}: expected 'key: value' with one of the keys ${KEYS.join(', ')}`);
    }
    values.set(key === 'token' ? 'pass' : key, value.replace(/^(["'])(.*)\1$/, '$2'));
  }
  if (!values.has('payload-keys')) return values;
  throw new SluiceError("an agent with 'payload-keys' cannot use a gateway, because a gateway sees all payloads");
}

function gatewaysOfEnvironment(): string | undefined {
  const {SLUICE_ROUTERS: routers, SLUICE_URL: url} = process.env;
  return routers?.includes('://') ? routers : url || routers;
}

/** All agents share one listener, because Node.js warns of more than ten. */
function watchExit(action: () => void): () => void {
  if (exitActions.add(action).size === 1) process.on('exit', runExitActions);
  return () => {
    if (exitActions.delete(action) && exitActions.size === 0) process.off('exit', runExitActions);
  };
}

export function connect(source: Source = {}, options?: Options): Promise<Agent> {
  let values: Map<string, string> | undefined;
  const reroute = process.env.SLUICE_REROUTE_EAGER ?? '';
  if (!['', '0', '1'].includes(reroute)) return Promise.reject(new SluiceError('SLUICE_REROUTE_EAGER must be 0 or 1'));
  return Agent.open(source, options, {
    reroutesEager: reroute === '1',
    dial,
    context,
    watchExit,
    nextTurn: () => new Promise((resolve) => setImmediate(resolve)),
    async complete(given) {
      // A pipe cannot be read again, and some programs remove the file once the agent is open.
      const isThere = (file: string) => stat(file).then((found) => found.isFile(), () => false);
      if (given.file !== undefined && (!values || await isThere(given.file))) values = await read(given.file);
      return {
        ...given,
        name: given.name ?? values?.get('name'),
        pass: given.pass ?? values?.get('pass') ?? process.env.SLUICE_PASS,
        routers: given.routers ?? values?.get('routers') ?? gatewaysOfEnvironment(),
      };
    },
  });
}

export class App extends BaseApp {
  /** @internal */
  protected override connect = connect;

  /** @internal */
  protected override watchSignals(agent: Agent): () => void {
    let firstAt: number | undefined;
    const stop = () => {
      if (firstAt === undefined) {
        firstAt = performance.now();
        const {waiting} = agent.counters();
        if (waiting) console.warn(`sluice: draining (unfinished messages: ${waiting}); signal again to abandon them`);
        agent.drain();
      } else if (performance.now() - firstAt > DUPLICATE_SIGNAL_MS) {
        void agent.close(0).then(() => process.exit(1));
      }
    };
    for (const signal of SIGNALS) process.on(signal, stop);
    return () => SIGNALS.forEach((signal) => process.off(signal, stop));
  }
}
