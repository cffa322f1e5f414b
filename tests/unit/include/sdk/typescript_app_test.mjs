// Typed services with Zod. tests/e2e/sdk/typed_tools.mjs tests their tools with the official MCP clients.
import assert from 'node:assert/strict';
import {App, HandlerError, ToolResult} from 'sluice-agent';
import {handle, message} from 'sluice-agent/testing';
import {z} from 'zod';
import {z as z3} from 'zod/v3';
import {Kind} from './node_modules/sluice-agent/dist/frames.js';
import {it, open, text} from './typescript_peer.mjs';

const run = (options, payload, body = (input) => [input]) =>
  handle(new App().serve('a', options, body), message(payload));
const Order = z.object({items: z.array(z.object({count: z.int()}))});
const Dated = z.object({at: z.date()});

it('a function receives its parsed input', async () => {
  for (const [input, payload, expected] of [
    [z.object({n: z.int().default(2)}), undefined, {n: 2}],
    [Order.optional(), undefined, undefined],
    [z.string().transform(async (word) => word.length), 'four', 4],
    [z.string(), '123', '123'],
    [z.string(), '', ''],
    [z.number(), '\ufeff0', 0],
    [z.null(), null, null],
    [Dated, {at: new Date(5)}, {at: new Date(5)}],
    [z.array(z.bigint()), [2n ** 70n, 1], [2n ** 70n, 1n]],
    [z3.object({n: z3.number()}), {n: 1, other: 2}, {n: 1}],
    [{'~standard': {validate: (value) => ({value: value + 1})}}, 1, 2],
  ]) {
    const received = [];
    await run({input}, payload, (value) => received.push(value));
    assert.deepEqual(received, [expected]);
  }
});

it('invalid input fails with code 400 and names the field', async () => {
  for (const [input, payload, expected] of [
    [Order, {items: [{count: 'x'}]}, /^invalid input: items\.0\.count: /],
    [Order, undefined, /items: /],
    [Order, '{"items":', /malformed JSON/],
    [Order, Uint8Array.of(255), /not UTF-8/],
    [Order, {items: Array(25).fill(0)}, /and 5 more$/],
    [z.union([Order, Dated]), {}, /\(items: .*\) or \(at: /],
    [Dated, {at: '2026-02-31'}, /at: /],
    [{'~standard': {validate: () => ({issues: [{message: 'no', path: [{key: 'a'}, 0]}]})}}, {}, /a\.0: no/],
  ]) {
    const {code, error} = await run({input}, payload);
    assert.match(error, expected);
    assert.equal(code, 400);
  }
});

it('an asynchronous refinement runs once, and may throw', async () => {
  let runs = 0;
  const input = z.int().refine(async () => {
    runs++;
    throw new HandlerError(404);
  });
  assert.deepEqual([(await run({input}, 1)).code, runs], [404, 1]);
});

it("each streamed item is validated, and an invalid one is not the caller's fault", async (t) => {
  t.mock.method(console, 'warn', () => undefined);
  const reply = await run({output: z.object({n: z.int()})}, '', function* () {
    yield {n: 1, secret: 2};
    yield {n: 'x'};
  });
  assert.deepEqual([reply.text, reply.code], ['{"n":1}', 0]);
  assert.match(reply.error, /output schema: n: /);
});

it('a collection with a back reference is sent as {}', async (t) => {
  const warn = t.mock.method(console, 'warn', () => undefined);
  const holding = (make) => {
    const order = {id: 7};
    return Object.assign(order, {lines: make(order)});
  };
  const itself = new Set();
  const clique = Array.from({length: 100}, () => ({}));
  for (const node of clique) node.others = new Set(clique.filter((other) => other !== node).reverse());
  const shared = new Set([1]);
  for (const [result, declared, undeclared = declared] of [
    [holding((order) => new Map([['tea', {order}]])), '{"id":7,"lines":{}}'],
    [holding((order) => new Map([[order, 1]])), '{"id":7,"lines":{}}'],
    [holding((order) => [new Set([[order]])]), '{"id":7,"lines":[{}]}'],
    [holding((order) => new Set([1, new Set([order])])), '{"id":7,"lines":[1,{}]}', '{"id":7,"lines":{}}'],
    [new Set([holding((order) => order)]), '{}'],
    [itself.add(itself), '{}'],
    [clique[0], JSON.stringify({others: Array(99).fill({others: {}})}), '{"others":{}}'],
    [[shared, shared], '[[1],[1]]', '[{},{}]'],
  ]) {
    assert.equal((await run({output: z.any()}, '', () => result)).text, declared);
    assert.equal((await run({}, '', () => result)).text, undeclared);
  }
  assert.match(warn.mock.calls[0].arguments.join(), /circular reference/);
  assert.match((await run({}, '', () => holding((order) => [order]))).error, /circular structure/);
});

it('a getter in a result runs once', async () => {
  for (const output of [undefined, z.any(), z.array(z.object({inner: z.object({runs: z.int()})}))]) {
    let runs = 0;
    const inner = {get runs() {
      return ++runs;
    }};
    assert.deepEqual([(await run({output}, '', () => [{inner}])).text, runs], ['[{"inner":{"runs":1}}]', 1]);
  }
});

it('a ToolResult with a getter remains one', async () => {
  const block = {type: 'text', get text() {
    return 'a';
  }};
  const handler = new App().serve('a', {}, () => new ToolResult({content: [block]}));
  assert.ok(await handler({wantsReply: true}) instanceof ToolResult);
});

it('an output schema describes a Blob or its chunks', async (t) => {
  t.mock.method(console, 'warn', () => undefined);
  const blob = () => new Blob(['ab']);
  for (const output of [z.instanceof(Blob), z.instanceof(Uint8Array), z.any()]) {
    assert.equal((await run({output}, '', blob)).text, 'ab');
  }
  const upper = z.any().transform((chunk) => new TextDecoder().decode(chunk).toUpperCase());
  assert.equal((await run({output: upper}, '', blob)).text, 'AB');
  assert.match((await run({output: z.instanceof(Blob).refine(({size}) => size < 2)}, '', blob)).error, /output schema/);
});

it('mistakes in a declaration are reported immediately', () => {
  const app = new App();
  app.serve('a/b_c', {tool: true}, String);
  for (const [capability, options, expected] of [
    ['a/b_c', {}, /already serves/],
    ['mcp/a', {}, /already serves/],
    ['a/b/c', {tool: true}, /same tool name/],
    ['My_Shop/b', {tool: true}, /lowercase letters/],
    ['b', Order, /expected a call such as/],
    ['b', {input: {n: z.int()}}, /Standard Schema/],
    ['b', {inputSchema: Order}, /'inputSchema'/],
    ['b', {input: z3.object({}), tool: true}, /tool: \{inputSchema\}/],
    ['b', {tool: {verbatim: true}}, /needs an inputSchema/],
    ['b', {tool: {verbatim: true, inputSchema: {type: 'string'}}}, /needs an inputSchema/],
  ]) assert.throws(() => app.serve(capability, options, String), expected);
});

it("a tool call obeys the function's callers and shares its slots", async (t) => {
  const {peer, agent, ask} = await open(t, {revision: 2, tenant: 1});
  const app = new App();
  const running = [];
  app.serve('shop/pay', {tool: true, parallel: 1, callers: ['a/b/c']}, () => new Promise((end) => running.push(end)));
  await Promise.all([app.attach(agent), peer.confirm(), peer.confirm()]);
  const from = (service) => ({name: `${service}/1`, service, tenant: 1, pass_id: '0'});
  const rpc = (call, method, service = 'a/b/c') => ask(call, JSON.stringify({id: call, method, params: {name: 'pay'}}),
    {capability: 'mcp/shop', caller: from(service)});
  rpc(2, 'tools/call', 'a/b/other');
  assert.equal((await peer.expect(Kind.fail)).fields.code, 403);
  ask(4, '', {capability: 'shop/pay', caller: from('a/b/c')});
  rpc(6, 'tools/call');
  rpc(8, 'tools/call');
  rpc(10, 'tools/list');
  assert.deepEqual([(await peer.rest()).map(({call}) => call), running.length], [[10], 1]);
  peer.send(Kind.cancel, 6);
  assert.equal((await peer.expect(Kind.fail)).call, 6);
  running[0]('direct');
  assert.deepEqual([(await peer.rest()).map(text), running.length], [['direct'], 2]);
  running[1]('tool');
  assert.deepEqual(JSON.parse(text(await peer.next())),
    {jsonrpc: '2.0', id: 8, result: {resultType: 'complete', content: [{type: 'text', text: 'tool'}]}});
});

it('only a verbatim schema keeps $schema', async (t) => {
  const {peer, agent, ask} = await open(t, {revision: 2, tenant: 1});
  const inputSchema = {$schema: 'https://json-schema.org/draft/2020-12/schema', type: 'object'};
  for (const [call, verbatim, listed] of [[2, true, inputSchema], [4, undefined, {type: 'object', properties: {}}]]) {
    const app = new App();
    app.serve(`shop${call}/pay`, {tool: {inputSchema, verbatim}}, String);
    await Promise.all([app.attach(agent), peer.confirm(), peer.confirm()]);
    ask(call, JSON.stringify({id: call, method: 'tools/list'}), {capability: `mcp/shop${call}`});
    assert.deepEqual(JSON.parse(text(await peer.next())).result.tools[0].inputSchema, listed);
  }
});

it('the lifespan and the signal handlers end even if closing the agent fails', async () => {
  const events = [];
  const app = new App({async *lifespan() {
    yield;
    events.push('lifespan');
  }});
  app.serve('a', {}, () => '');
  app.connect = () => ({serve() {}, run() {}, close: () => Promise.reject(new Error('cannot close'))});
  app.watchSignals = () => () => events.push('signals');
  await assert.rejects(app.run(), /cannot close/);
  assert.deepEqual(events, ['lifespan', 'signals']);
});
