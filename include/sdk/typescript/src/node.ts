// The package in Node.js: it reads the agent's file and the environment, and brings a WebSocket along.
import {AsyncLocalStorage} from 'node:async_hooks';
import {readFile, stat} from 'node:fs/promises';
import {Agent} from './agent.js';
import type {Call} from './call.js';
import {SluiceError, textOf} from './error.js';
import type {Options} from './options.js';
import {dial} from './websocket.js';

export * from './index.js';

const KEYS = ['name', 'tenant', 'token', 'pass', 'routers', 'payload-keys', 'compress'];
const context = new AsyncLocalStorage<Call>();

async function read(file: string): Promise<Map<string, string>> {
  const content = await readFile(file).catch((error: unknown) => {
    throw new SluiceError(`${file} cannot be read: ${textOf(error)}`.replace(/\b[\da-f]{64}\b/gi, '***')); // a token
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

export function connect(options: string | Options = {}): Promise<Agent> {
  let values: Map<string, string> | undefined;
  return Agent.open(options, {
    dial,
    context,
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
