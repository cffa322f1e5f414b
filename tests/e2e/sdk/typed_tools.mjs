// Serves tools with the kinds of Zod schema that MCP servers often get wrong, calls them with the official clients at
// both MCP URLs, and drains. Needs the environment of `sluice dev`.
import assert from 'node:assert/strict';
import {Buffer, File} from 'node:buffer';
import {once} from 'node:events';
import process from 'node:process';
import {setTimeout as sleep} from 'node:timers/promises';
import {Client, StreamableHTTPClientTransport} from '@modelcontextprotocol/client';
import {Client as OldClient} from '@modelcontextprotocol/sdk/client/index.js';
import {StreamableHTTPClientTransport as OldTransport} from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import {App, HandlerError, connect} from 'sluice-agent';
import {z} from 'zod';

const Count = z.object({n: z.int().describe('How many')});
const Tree = z.object({get children() {
  return z.array(Tree);
}});
const Nested = z.array(z.lazy(() => Nested));
const at = '2026-01-02T03:04:05.000Z';
// Each tool returns its input, and has one schema for both: [schema, arguments, structured result if it differs].
const ECHOES = {
  refined: [Count.refine(async ({n}) => n > 0), {n: 1, extra: 2}, {n: 1}],
  union: [z.discriminatedUnion('is', [z.object({is: z.literal('a')}), Count.extend({is: z.literal('b')})]), {is: 'a'}],
  both: [Count.and(z.object({m: z.int()})), {n: 1, m: 2}],
  defaults: [z.object({n: z.int().default(3)}), undefined, {n: 3}],
  dates: [z.object({at: z.date(), coerced: z.coerce.date(), big: z.bigint()}), {at, coerced: at, big: '12'}],
  transformed: [z.object({word: z.string().transform((word) => word.trim())}), {word: ' a '}, {word: 'a'}],
  formats: [z.object({format: z.url(), time: z.iso.time()}), {format: 'https://example.com/ü', time: '10:15'}],
  named: [Count.meta({id: 'Count'}), {n: 1}],
  tuple: [z.object({pair: z.tuple([z.int(), z.string()])}), {pair: [1, 'a']}],
  tree: [Tree, {children: [{children: []}]}],
  nested: [Nested, {input: [[[]]]}, {result: [[[]]]}],
  nullable: [Count.nullable(), {input: null}, {result: null}],
  optional: [z.string().optional(), {}, {}],
};

const image = new File([Uint8Array.of(255)], 'a.png', {type: 'image/png'});
// [output, result, types of the content, whether the tool lists an output schema]
const MEDIA = {
  blob: [z.instanceof(Blob).refine(({size}) => size > 0).describe('An image'), image, ['image'], false],
  file: [z.file().optional(), image, ['image'], false],
  untyped: [z.instanceof(Blob), new Blob(['a']), ['resource'], false],
  buffer: [z.instanceof(Buffer), Buffer.of(1), ['resource'], false],
  figure: [z.array(z.string().or(z.instanceof(Blob))), ['title', image], ['text', 'image'], false],
  any: [z.any(), image, ['image'], true],
  custom: [z.custom(ArrayBuffer.isView), Uint8Array.of(1), ['resource'], true],
  list: [z.array(z.unknown()), ['title', image], ['text', 'image'], true],
};

const app = new App();
for (const [name, [output, result]] of Object.entries(MEDIA)) {
  app.serve(`zod/${name}`, {output, tool: true}, () => result);
}
for (const [name, [schema]] of Object.entries(ECHOES)) {
  app.serve(`zod/${name}`, {input: schema, output: schema, tool: true, description: 'Echo.'}, (input) => input);
}
app.serve('zod/count/up', {input: Count, output: Count, tool: true}, function* ({n}) {
  for (let i = 1; i <= n; i++) yield {n: i};
});
app.serve('zod/bytes', {tool: true}, () => Uint8Array.of(255));
app.serve('zod/private', {tool: true, callers: ['some/other/service']}, () => 'secret');
app.serve('zod/fail', {input: Count, tool: true}, ({n}) => {
  throw n ? new HandlerError(n, 'sold out') : new Error('a bug');
});
app.serve('stop', {}, async () => {
  await Promise.all([once(process, 'SIGTERM'), process.kill(process.pid)]);
  return (await app.agent.request('@dev/echo', 'finished')).text;
});
const running = app.run({onWarning: () => undefined, openTimeoutMs: 60_000});
const caller = await connect({openTimeoutMs: 60_000});
assert.equal((await caller.request('@mcp/zod', 'not JSON', {waitMs: 60_000})).json().error.code, -32600);

async function check(client, Transport, path, prefix) {
  await client.connect(new Transport(new URL(process.env.SLUICE_URL + path),
    {requestInit: {headers: {Authorization: `Bearer ${process.env.SLUICE_PASS}`}}}));
  const call = (name, given, options) => client.callTool({name: prefix + name, arguments: given},
    ...client instanceof OldClient ? [undefined, options] : [options]);
  let tools = [];
  const listed = (name) => tools.find((tool) => tool.name === prefix + name);
  for (; !listed('union'); await sleep(50)) ({tools} = await client.listTools()); // a slow server is listed later
  for (const [name, members, needed] of [['union', ['is', 'n'], ['is']], ['both', ['n', 'm'], ['n', 'm']]]) {
    const {properties, required, oneOf, allOf} = listed(name).inputSchema;
    assert.deepEqual([Object.keys(properties), required, oneOf ?? allOf], [members, needed, undefined]);
  }
  assert.deepEqual(listed('union').inputSchema.properties.is.anyOf.map((one) => one.const), ['a', 'b']);
  assert.equal(listed('named').inputSchema.properties.n.description, 'How many');
  assert.equal(listed('dates').inputSchema.properties.at.format, 'date-time');
  for (const [name, [, given, expected = given]] of Object.entries(ECHOES)) {
    assert.deepEqual([listed(name).description, listed(name).outputSchema.type], ['Echo.', 'object']);
    assert.deepEqual([name, (await call(name, given)).structuredContent], [name, expected]);
  }
  for (const [name, [, , types, hasSchema]] of Object.entries(MEDIA)) {
    const {content} = await call(name);
    assert.deepEqual([name, content.map(({type}) => type), 'outputSchema' in listed(name)], [name, types, hasSchema]);
  }
  const progress = [];
  const {content} = await call('count_up', {n: 2}, {onprogress: ({message}) => progress.push(message)});
  assert.deepEqual([content[0].text, progress[0]], ['[{"n":1},{"n":2}]', '{"n":1}']);
  assert.equal((await call('bytes')).content[0].resource.blob, '/w==');
  for (const [name, n, expected] of [['refined', 'x', /invalid input: n: /], ['fail', 409, /sold out/],
    ['fail', 0, /a bug/], ['private', 0, /does not accept/]]) {
    const result = await call(name, {n});
    assert.match(result.isError && result.content[0].text, expected);
  }
  await assert.rejects(call('missing'), {code: -32602});
  await client.close();
}

const about = {name: 'test', version: '1'};
for (const place of [['/mcp', 'zod__'], ['/mcp/zod', '']]) {
  await check(new OldClient(about), OldTransport, ...place);
  await check(new Client(about), StreamableHTTPClientTransport, ...place);
  await check(new Client(about, {versionNegotiation: {mode: 'auto'}}), StreamableHTTPClientTransport, ...place);
}
assert.deepEqual((await caller.request('@zod/count/up', {n: 2})).json(), [{n: 1}, {n: 2}]);
assert.equal((await caller.request('@stop')).text, 'finished');
await Promise.all([running, caller.close()]);
