// Runs tests/golden/gateway/signatures.tsv with Zod.
import assert from 'node:assert/strict';
import {readFileSync} from 'node:fs';
import process from 'node:process';
import {compileFunction} from 'node:vm';
import {App} from 'sluice-agent';
import {z} from 'zod';
import {Kind} from './node_modules/sluice-agent/dist/frames.js';
import {it, open, text} from './typescript_peer.mjs';

const User = z.object({name: z.string()});
const Ids = z.array(z.int());
const NAMES = {z, User, Team: z.object({users: z.array(User)}), Selection: z.object({owner: z.string().default('all')}),
  Level: z.object({units: z.int().min(0).default(0)}), Sets: z.map(z.string(), z.set(z.int())),
  Split: z.object({ids: Ids, words: z.preprocess((words) => words.split?.(' ') ?? words, z.array(z.string()))}),
  Ids, stored: {name: 'a', hash: 'h'}};

function* rows() {
  let declaration;
  for (const line of readFileSync(`${process.argv[2]}/signatures.tsv`, 'utf8').match(/^[(\t].*/gm)) {
    const [python, second, payload, usual] = line.split('\t');
    const expected = /\ttypescript=([^\t]*)/.exec(line)?.[1] ?? usual;
    if (python) declaration = second;
    else if (declaration !== '-') yield [declaration, second, payload, expected];
  }
}

async function outcomeAt(peer, isTool) {
  let reply = '';
  for (let frame; !frame?.last; reply += text(frame)) {
    frame = await peer.next();
    if (frame.kind === Kind.fail) return frame.fields.code === 400 ? 'invalid' : 'fails';
  }
  if (!isTool) return reply;
  const {isError, content: [block]} = JSON.parse(reply).result;
  return isError ? block.text.startsWith('invalid input') ? 'invalid' : 'fails' : block.text;
}

for (const [declaration, kind, payload, expected] of rows()) {
  it(`${declaration}: ${kind} ${payload}`, async (t) => {
    const {peer, agent, ask, warnings} = await open(t, {revision: 2, tenant: 1});
    const [options, body] = compileFunction(`return [${declaration}]`, [], {contextExtensions: [NAMES]})();
    const [app, tool] = [new App(), kind === 'tool'];
    const capability = tool ? 'mcp/f' : 'f';
    app.serve('f', {...options, tool}, body);
    const attached = app.attach(agent);
    while (!(await peer.confirm()).capabilities.includes(capability));
    await attached;
    const toolCall = `{"id":1,"method":"tools/call","params":{"name":"f","arguments":${payload}}}`;
    ask(2, tool ? toolCall : payload, {capability});
    const [outcome, word = outcome === 'fails' && 'has failed'] = expected.split(' warns ');
    assert.equal(await outcomeAt(peer, tool), outcome);
    assert.deepEqual(warnings.map((line) => line.includes(word)), word ? [true] : [], String(warnings));
  });
}
