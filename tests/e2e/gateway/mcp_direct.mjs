// mcp_direct.mjs URL NAME COMMAND...: each official client asks the server that the command starts, and then the same
// server as mcp/NAME at a gateway, with the variable PASS. Ends with 1 if answers differ otherwise than the manual says
// (reference/mcp.md, "Differences from a direct connection"). Each allowance is marked with "Manual" here. Progress
// and cancelling depend on timing, and are in mcp_clients.mjs.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { Client as OldClient } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport as OldStdio } from '@modelcontextprotocol/sdk/client/stdio.js';
import { StreamableHTTPClientTransport as OldHttp } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import { servers } from './mcp_direct_calls.mjs';

const [url, server, command, ...args] = process.argv.slice(2);
const { calls, prompts = [], completions = [], varies } = servers[server];
const about = { name: 'test', version: '1' };
const setups = {
  'release 1': { make: () => new OldClient(about), Stdio: OldStdio, Http: OldHttp },
  'release 2': { make: () => new Client(about), Stdio: StdioClientTransport, Http: StreamableHTTPClientTransport },
  'release 2, new form': {
    make: () => new Client(about, { versionNegotiation: { mode: 'auto' } }),
    Stdio: StdioClientTransport,
    Http: StreamableHTTPClientTransport,
    isNew: true,
  },
};
const lists = {
  tools: ['listTools', 'tools', 'name'],
  prompts: ['listPrompts', 'prompts', 'name'],
  resources: ['listResources', 'resources', 'uri'],
  resourceTemplates: ['listResourceTemplates', 'resources', 'uriTemplate'],
};

// Manual: names at /mcp.
const joinedPrompt = (name) => `${server}__${name}`;
function joinedTool(tool) {
  const name = `${server}__${tool}`;
  if (/^[\w-]{1,48}$/.test(name)) return name;
  return `${name.slice(0, 39).replace(/[^\w-]/g, '_')}_${createHash('sha256').update(name).digest('hex').slice(0, 8)}`;
}

const outcome = (promise) => promise.catch((error) => ({ code: error.code, error: error.message, data: error.data }));

// Returns all answers, by what was asked. `direct`: those of the server itself, once they are known.
async function answersOf(client, isJoined, direct) {
  const [toolName, promptName] = isJoined ? [joinedTool, joinedPrompt] : [String, String];
  const offered = direct?.offered ?? Object.keys(client.getServerCapabilities());
  const answers = { offered, about: client.getServerVersion(), instructions: client.getInstructions() };
  for (const [list, [method, capability, key]] of Object.entries(lists)) {
    if (!offered.includes(capability)) continue;
    assert.ok(capability in client.getServerCapabilities(), capability);
    // Manual: on a busy machine, a server may miss the 2 s of a list.
    const end = Date.now() + 60000;
    do {
      answers[list] = (await client[method](undefined, { cacheMode: 'refresh' }))[list];
    } while (isJoined && answers[list].length === 0 && Object.keys(direct[list]).length !== 0 && Date.now() < end);
    if (list === 'tools' && direct) answers.tools = answers.tools.filter((tool) => !isExtra(tool, direct, toolName));
    answers[list] = Object.fromEntries(answers[list].map((entry) => [entry[key], entry]));
  }

  const links = Object.keys(answers.resources ?? {}).sort().slice(0, 2);
  links.push(...Object.values(answers.tools).flatMap((tool) => tool._meta?.ui?.resourceUri ?? []));
  for (const [index, [name, given]] of [...calls, ['absent', {}]].entries()) {
    const result = await outcome(client.callTool({ name: toolName(name), arguments: given }));
    answers[`call ${index}, ${name}`] = result;
    links.push(...(result.content ?? []).flatMap((part) => part.uri ?? []).slice(0, 2));
  }
  for (const [index, uri] of links.entries()) answers[`read ${index}`] = await outcome(client.readResource({ uri }));
  if (offered.includes('resources')) answers['read absent'] = await outcome(client.readResource({ uri: 'absent://a' }));
  for (const [index, [name, given]] of prompts.entries()) {
    answers[`prompt ${index}`] = await outcome(client.getPrompt({ name: promptName(name), arguments: given }));
  }
  for (const [name, argument] of completions) {
    const ref = { type: 'ref/prompt', name: promptName(name) };
    answers[`complete ${name}`] = await client.complete({ ref, argument });
  }
  return answers;
}

// Manual: the bridge says that it can ask the user or a model, so a server may list tools that do.
function isExtra({ name }, direct, toolName) {
  return /elicitation|sampling/.test(name) && !Object.keys(direct.tools).some((own) => toolName(own) === name);
}

// Takes out what may differ.
function plain(value, ownNames) {
  if (typeof value === 'string') {
    const own = ownNames.get(value) ?? value.replace(new RegExp(`^(ui://)?sluice-mcp\\.${server}\\.`), '$1'); // Manual
    return varies ? own.replace(varies, '*') : own;
  }
  if (Array.isArray(value)) return value.map((one) => plain(one, ownNames));
  if (value === null || typeof value !== 'object') return value;
  const members = Object.entries(value)
    .filter(([name]) => !['resultType', 'ttlMs', 'cacheScope'].includes(name)) // Manual: the fields of 2026-07-28
    .map(([name, one]) => [plain(name, ownNames), one])
    .map(([name, one]) => [name, name === 'blob' && typeof one === 'string' ? atob(one) : one])
    .map(([name, one]) => [name, name === '*' ? '*' : plain(one, ownNames)]);
  return Object.fromEntries(members);
}

function report(place, direct, through) {
  if (direct instanceof Object && through instanceof Object && direct.constructor === through.constructor) {
    for (const name of Object.keys({ ...direct, ...through })) report(`${place}.${name}`, direct[name], through[name]);
  } else if (direct !== through) {
    const short = (value) => JSON.stringify(value)?.slice(0, 150);
    console.log(`${place}: directly ${short(direct)}, through the fleet ${short(through)}`);
    process.exitCode = 1;
  }
}

let compared = 0;
function compare(where, direct, through, isJoined, isNew) {
  const ownNames = new Map(!isJoined ? [] : [
    ...Object.keys(direct.tools).map((name) => [joinedTool(name), name]),
    ...Object.keys(direct.prompts ?? {}).map((name) => [joinedPrompt(name), name])]);
  if (isJoined) { // Manual: /mcp has a name of its own, and a heading before each server's instructions.
    through.about = through.about.name === 'sluice' && direct.about;
    through.instructions = through.instructions?.replace(/^# The server .*\n\n/, '');
  }
  if (isNew) { // Manual: such a client drops the field for tasks, which its version does not have.
    for (const tool of [direct, through].flatMap(({ tools }) => Object.values(tools))) delete tool.execution;
  }
  for (const asked of new Set([...Object.keys(direct), ...Object.keys(through)])) {
    compared += 1;
    report(`${where}, ${asked}`, plain(direct[asked], new Map()), plain(through[asked], ownNames));
  }
}

async function ask(setup, transport, ...more) {
  const client = setup.make();
  await client.connect(transport);
  return answersOf(client, ...more).finally(() => client.close());
}

for (const [name, setup] of Object.entries(setups)) {
  const direct = await ask(setup, new setup.Stdio({ command, args, env: process.env, stderr: 'ignore' }), false);
  assert.ok(Object.keys(direct.tools).length > 0 && calls.every(([tool]) => tool in direct.tools));
  for (const [path, isJoined] of [[`/mcp/${server}`, false], [`/mcp?servers=${server}`, true]]) {
    const requestInit = { headers: { Authorization: `Bearer ${process.env.PASS}` } };
    const end = Date.now() + 60000;
    let through;
    do { // Manual: a server may also miss the 2 s of the greeting.
      through = await ask(setup, new setup.Http(new URL(url + path), { requestInit }), isJoined, direct);
    } while (isJoined && direct.instructions && !through.instructions && Date.now() < end);
    compare(`${name} at ${path}`, direct, through, isJoined, setup.isNew);
  }
}
console.log(`${compared} answers compared`);
