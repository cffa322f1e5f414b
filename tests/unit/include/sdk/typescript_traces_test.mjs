// Trace context and spans in the TypeScript package, with OpenTelemetry's own SDK.
import assert from 'node:assert/strict';
import {once} from 'node:events';
import {readFileSync} from 'node:fs';
import {setTimeout as sleep} from 'node:timers/promises';
import * as telemetry from '@opentelemetry/api';
import {InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor} from '@opentelemetry/sdk-trace-node';
import {App, HandlerError, SluiceError, connect} from 'sluice-agent';
import {message} from 'sluice-agent/testing';
import {Kind} from './node_modules/sluice-agent/dist/frames.js';
import {isCallerFault} from './node_modules/sluice-agent/dist/traces.js';
import {FROM, it, open, text} from './typescript_peer.mjs';

const GIVEN = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
const TRACED = {revision: 2, telemetry};
const {SpanKind, SpanStatusCode} = telemetry;
const exporter = new InMemorySpanExporter();
new NodeTracerProvider({spanProcessors: [new SimpleSpanProcessor(exporter)]}).register();
const within = (name, action) => telemetry.trace.getTracer('test').startActiveSpan(name, action);
const textOf = (ids) => ids && `00-${ids.traceId}-${ids.spanId}-0${ids.traceFlags}`;
const rows = (name) => readFileSync(`${process.argv[2]}/${name}`, 'utf8').split('\n')
  .filter((line) => line && !line.startsWith('#')).map((line) => line.split('\t'));

/** Takes the span out of the exporter. */
async function span(name) {
  for (;; await sleep(2)) {
    const at = exporter.getFinishedSpans().findIndex((one) => one.name === name);
    if (at < 0) continue;
    const [found] = exporter.getFinishedSpans().splice(at, 1);
    return Object.assign(found, {own: textOf(found.spanContext()), above: textOf(found.parentSpanContext)});
  }
}

async function failure(name, code = SpanStatusCode.ERROR) {
  const {status, attributes} = await span(name);
  assert.deepEqual(status, {code});
  return ['error.type', 'sluice.delivered', 'sluice.code'].map((key) => attributes[key]).join(' ').trim();
}

it('a tool call has the span of its function', async (t) => {
  const {peer, agent, ask} = await open(t, TRACED);
  const app = new App();
  const codes = [503, 404];
  app.serve('shop/find', {tool: true}, () => Promise.reject(new HandlerError(codes.pop())));
  await Promise.all([app.attach(agent), peer.confirm(), peer.confirm()]);
  const request = JSON.stringify({id: 1, method: 'tools/call', params: {name: 'find'}});
  ask(2, request, {capability: 'mcp/shop'});
  assert.equal(await failure('process shop/find', SpanStatusCode.UNSET), 'refused  404');
  ask(4, request, {capability: 'mcp/shop'});
  assert.equal(await failure('process shop/find'), 'refused  503');
});

it('a call has a span whose context goes along', async (t) => {
  const {peer, agent} = await open(t, TRACED);
  const [outer, asking] = within('outer', (one) => [one, agent.request('@a/b', '', {trace: true})]);
  const {call, fields} = await peer.expect(Kind.call);
  peer.send(Kind.part, call, {from: FROM, traceparent: GIVEN}, 'x', true);
  assert.equal((await asking).traceparent, undefined);
  const sent = await span('send a/b');
  assert.deepEqual([sent.above, sent.kind, fields.traceparent, fields.trace],
    [textOf(outer.spanContext()), SpanKind.CLIENT, sent.own, true]);
  assert.deepEqual(sent.attributes, {'messaging.system': 'sluice', 'messaging.operation.name': 'send',
    'messaging.operation.type': 'send', 'messaging.destination.name': 'a/b', 'sluice.member': FROM});
  within('outer', () => agent.post('x/y/z/1', '', {traceparent: GIVEN}));
  const posted = await span('send');
  assert.deepEqual([posted.above, posted.kind, (await peer.expect(Kind.call)).fields.traceparent],
    [GIVEN, SpanKind.PRODUCER, posted.own]);
});

it('the span of a call says why it has failed, and a stream may be left', async (t) => {
  const {peer, agent} = await open(t, TRACED);
  const failing = assert.rejects(agent.request('@fails'));
  peer.send(Kind.fail, (await peer.expect(Kind.call)).call, {reason: 'refused', delivered: 'yes', code: 404});
  await failing;
  assert.equal(await failure('send fails'), 'refused yes 404');
  await assert.rejects(agent.send('@cancelled', '', {signal: AbortSignal.abort()}));
  assert.equal(await failure('send cancelled'), 'cancelled no');
  const stream = agent.stream('*all');
  const first = stream.next();
  peer.send(Kind.part, (await peer.expect(Kind.call)).call, {from: FROM}, 'x');
  await first;
  await stream.return();
  const {status, attributes} = await span('send all');
  assert.deepEqual([status.code, attributes['sluice.member']], [SpanStatusCode.UNSET, undefined]);
});

it('a handler has a span for its parts, and for the calls that outlive it', async (t) => {
  const {peer, agent, serve, ask} = await within('opener', () => open(t, TRACED));
  await serve('work', async function* ({traceparent}) {
    yield traceparent ?? 'none';
    if (!traceparent) return;
    within('own', (own) => own.end());
    agent.post('@inner');
    setTimeout(() => agent.post('@later'), 20);
  });
  ask(2, '', {capability: 'work', traceparent: GIVEN});
  assert.equal(text(await peer.expect(Kind.part)), GIVEN);
  const {own, above, kind, attributes} = await span('process work');
  assert.deepEqual([above, kind, attributes['sluice.sender']], [GIVEN, SpanKind.SERVER, FROM]);
  for (const name of ['own', 'send inner', 'send later']) assert.equal((await span(name)).above, own);
  ask(4, '', {capability: 'work', traceparent: 7});
  assert.equal((await span('process work')).above, undefined);
});

it('the span of a handler says why it has failed', async (t) => {
  const {peer, serve, ask} = await open(t, TRACED);
  await serve(async function* ({text: what, signal}) {
    if (what !== 'wait') throw what ? new HandlerError(404, 'secret') : new RangeError('secret');
    const aborted = once(signal, 'abort');
    yield 'begun';
    await aborted;
  });
  ask(2, 'wait');
  await peer.expect(Kind.part);
  peer.send(Kind.cancel, 2);
  assert.equal(await failure('process', SpanStatusCode.UNSET), 'cancelled');
  ask(4, 'code');
  assert.equal(await failure('process', SpanStatusCode.UNSET), 'refused  404');
  ask(6, '');
  assert.equal(await failure('process'), 'RangeError');
});

it('a timeout or an escaped error is the fault of the handler', async (t) => {
  const {peer, serve, ask} = await open(t, TRACED);
  await serve(async (input) => {
    if (input.timeLeftMs === undefined) throw new SluiceError('a nested call has failed', 'refused', 'yes', false, 404);
    const aborted = once(input.signal, 'abort');
    while (input.timeLeftMs > 0) await sleep(10);
    peer.send(Kind.cancel, 4);
    await aborted;
  });
  ask(2, '');
  assert.equal(await failure('process'), 'refused  404');
  ask(4, '', {timeout_ms: 2000});
  assert.equal(await failure('process'), 'cancelled');
});

it('faults and tracestate follow the tables that all languages share', () => {
  for (const [reason, code, fault] of rows('faults.tsv')) {
    assert.equal(isCallerFault(reason, +code), fault === 'caller', `${reason} ${code}`);
  }
  for (const [tracestate, kept] of rows('tracestate.tsv')) {
    assert.equal(message('', {traceparent: GIVEN, tracestate}).tracestate ?? '-', kept);
  }
});

it('tracestate passes through spans', async (t) => {
  const {peer, agent, serve, ask} = await open(t, TRACED);
  await serve(() => agent.post('@state'));
  ask(2, '', {traceparent: GIVEN, tracestate: 'a=1,b=2'});
  assert.equal((await peer.expect(Kind.call)).fields.tracestate, 'a=1,b=2');
  assert.equal((await span('process')).spanContext().traceState.serialize(), 'a=1,b=2');
});

it('as in a browser, the option parent alone finds the span of the handler', async (t) => {
  const {agent, serve, ask} = await open(t, TRACED);
  let got;
  await serve((given) => void (got = given));
  ask(2, '', {traceparent: GIVEN});
  const {own} = await span('process');
  agent.post('@outside', '', {parent: got});
  assert.equal((await span('send outside')).above, own);
});

it('without the option there are no spans, and a wrong one is refused', async (t) => {
  const {peer, agent} = await open(t, {revision: 2});
  exporter.reset();
  within('outer', () => agent.post('@a'));
  assert.equal((await peer.expect(Kind.call)).fields.traceparent, undefined);
  assert.deepEqual(exporter.getFinishedSpans(), []);
  await assert.rejects(connect({telemetry: true}), {reason: 'invalid', message: /@opentelemetry\/api/});
  const made = [GIVEN, 'nonsense'].map((traceparent) => message('', {traceparent}).traceparent);
  assert.deepEqual(made, [GIVEN, undefined]);
});
