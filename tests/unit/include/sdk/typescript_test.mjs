// The TypeScript package against a gateway that each test plays itself: node typescript_test.mjs GOLDEN-FOLDER
import assert from 'node:assert/strict';
import {Buffer} from 'node:buffer';
import {once} from 'node:events';
import {mkdtempSync, readFileSync, writeFileSync} from 'node:fs';
import process from 'node:process';
import {HandlerError, connect} from 'sluice-agent';
import * as testing from 'sluice-agent/testing';
import {Kind, decode, header} from './node_modules/sluice-agent/dist/frames.js';
import {reader} from './node_modules/sluice-agent/dist/websocket.js';
import './typescript_app_test.mjs';
import './typescript_callers_test.mjs';
import './typescript_jobs_test.mjs';
import './typescript_life_test.mjs';
import './typescript_metadata_test.mjs';
import './typescript_rules_test.mjs';
import './typescript_signatures_test.mjs';
import './typescript_streams_test.mjs';
import './typescript_traces_test.mjs';
import {FROM, PASS, gateway, it, open, text} from './typescript_peer.mjs';

const QUARTER = Buffer.alloc(256 << 10, 'q');
const rows = (name) => readFileSync(`${process.argv[2]}/${name}`, 'utf8').split('\n')
  .filter((line) => line && !line.startsWith('#')).map((line) => line.split('\t'));

it('golden frames', () => {
  assert.ok(rows('frames.tsv').length > 10);
  for (const [name, kind, flags, call, json, payload, whole] of rows('frames.tsv')) {
    const fields = json === '-' ? undefined : JSON.parse(json);
    const bytes = Buffer.from(payload, 'hex');
    assert.equal(Buffer.concat([header(+kind, flags === '1', +call, fields), bytes]).toString('hex'), whole, name);
    assert.deepEqual(decode(Buffer.from(whole, 'hex')),
      {kind: +kind, last: flags === '1', call: +call, fields: fields ?? {}, payload: bytes}, name);
  }
  for (const [name, bytes] of rows('bad.tsv')) assert.throws(() => decode(Buffer.from(bytes, 'hex')), name);
  assert.equal(decode(header(Kind.fail, false, 2, {detail: 'a\ud83d'})).fields.detail, 'a\ufffd');
});

it('both parsers, with messages that are cut and damaged at random', () => {
  let seed = 33;
  const random = (below) => (seed = seed * 48271 % 0x7fffffff) % below;
  const framed = (first, data) => {
    const head = Buffer.from([first, data.length < 126 ? data.length : data.length < 65536 ? 126 : 127]);
    const length = Buffer.alloc(8);
    length.writeUInt32BE(data.length, 4);
    return Buffer.concat([head, length.subarray(head[1] < 126 ? 8 : head[1] === 126 ? 6 : 0), data]);
  };
  const golden = rows('frames.tsv').map((row) => Buffer.from(row[6], 'hex'));
  for (let round = 0; round < 400; round++) {
    const wanted = [];
    const stream = Buffer.concat(Array.from({length: 4}, () => {
      const data = Buffer.alloc([0, 1, 125, 126, 65535, 65536, random(3000)][random(7)], `${random(1e9)}`);
      const cut = random(data.length + 1);
      const isWhole = random(2);
      wanted.push(...isWhole ? [] : [[9, Buffer.from('p')]], [2, data]);
      return isWhole ? framed(0x82, data) : Buffer.concat(
        [framed(2, data.subarray(0, cut)), framed(0x89, Buffer.from('p')), framed(0x80, data.subarray(cut))]);
    }));
    const isDamaged = round % 2;
    if (isDamaged) stream[random(Math.min(stream.length, 12))] ^= 1 << random(8);
    const got = [];
    const feed = reader((opcode, payload) => got.push([opcode, Buffer.from(payload)]));
    try {
      for (let at = 0; at < stream.length;) feed(stream.subarray(at, at += 1 + random([3, 20_000][random(2)])));
    } catch (error) {
      assert.ok(isDamaged && error.message.startsWith('the gateway sent'), error);
    }
    if (!isDamaged) assert.deepEqual(got, wanted);

    const frame = Buffer.from(golden[random(golden.length)]);
    frame[random(frame.length)] = random(256);
    let decoded;
    try {
      decoded = decode(frame);
    } catch (error) {
      assert.ok(!(error instanceof RangeError), error);
    }
    if (decoded) assert.equal(8 + frame.readUInt16BE(2) + decoded.payload.length, frame.length);
  }
  assert.throws(() => reader(assert.fail)(Buffer.from('827f0000000002000000', 'hex')), /too long/);
});

it('the variables name a gateway, unless options or file name routers', async (t) => {
  const before = process.env;
  t.after(() => process.env = before);
  const {url: socketUrl, accept} = await gateway(t);
  const url = socketUrl.replace('ws:', 'http:');
  for (const variables of [{SLUICE_URL: url}, {SLUICE_ROUTERS: '/run/local', SLUICE_URL: url},
    {SLUICE_ROUTERS: url, SLUICE_URL: `${url}/other`}, {SLUICE_ROUTERS: url, SLUICE_URL: ''}]) {
    process.env = {SLUICE_PASS: PASS, ...variables};
    const opening = connect({openTimeoutMs: 50_000});
    assert.equal((await (await accept()).confirm(Kind.hello)).pass, PASS);
    await (await opening).close(0);
  }
  process.env = {SLUICE_PASS: PASS, SLUICE_URL: url};
  const file = `${mkdtempSync('agent-')}/direct.agent`;
  writeFileSync(file, 'routers: 10.0.0.1\n');
  for (const given of [file, {routers: '10.0.0.1'}]) {
    await assert.rejects(connect(given), {reason: 'invalid', message: /URL of a gateway/});
  }
});

it('opening fails with the reason', async (t) => {
  await assert.rejects(connect({routers: '10.0.0.1', pass: PASS}), {reason: 'invalid', message: /URL of a gateway/});
  const {url, accept, stop} = await gateway(t);
  await assert.rejects(connect({routers: url, pass: 'f'.repeat(64)}), {reason: 'invalid', message: /needs a pass/});
  await assert.rejects(connect({routers: `${url}/other`, pass: PASS, openTimeoutMs: 500}), {reason: 'unreachable'});
  const refused = assert.rejects(connect({routers: url, pass: PASS, openTimeoutMs: 50_000}),
    {reason: 'denied', message: 'it has ended'});
  (await accept()).send(Kind.fail, 1, {reason: 'denied', detail: 'it has ended', delivered: 'no', retryable: false});
  await refused;
  stop();
  await assert.rejects(connect({routers: url, pass: PASS, openTimeoutMs: 1}), {reason: 'unreachable', retryable: true});
});

it('a request has its options, and its reply is joined', async (t) => {
  const {peer, agent} = await open(t);
  const reply = agent.request('@a', {b: 1}, {conversation: 'c', type: 5, repeatable: true, timeoutMs: 50_000});
  const call = await peer.expect(Kind.call);
  const {timeout_ms: timeoutMs, ...fields} = call.fields;
  assert.deepEqual(fields, {to: '@a', mode: 'request', conversation: 'c', type: 5, repeatable: true});
  assert.ok(timeoutMs > 0 && timeoutMs <= 50_000);
  assert.deepEqual([text(call), call.last], ['{"b":1}', true]);
  peer.send(Kind.part, call.call, {from: FROM}, '[1,');
  peer.send(Kind.part, call.call, undefined, '2]', true);
  assert.deepEqual([(await reply).json(), (await reply).sender], [[1, 2], FROM]);
  await assert.rejects(agent.request('*a'), {reason: 'invalid'});
  await assert.rejects(agent.send('@a', '', {type: 65535}), {reason: 'invalid'});
  await assert.rejects(agent.send('@a', new Uint8Array((16 << 20) + 1)), {reason: 'too large', delivered: 'no'});
});

it('a time without its unit gets a warning', async (t) => {
  const {peer, agent, warnings} = await open(t);
  agent.post('@a', '', {lifetime: 5});
  await peer.expect(Kind.call);
  assert.match(warnings.join(), /'lifetime' is ignored; use 'lifetimeMs'/);
});

it('a stream gives credit only for what is read, and leaving it cancels', async (t) => {
  const {peer, agent} = await open(t);
  const stream = agent.stream('@a');
  const first = stream.next();
  const {call} = await peer.expect(Kind.call);
  for (let i = 0; i < 4; i++) peer.send(Kind.part, call, {from: FROM}, QUARTER);
  await first;
  assert.deepEqual((await peer.rest()).map((frame) => frame.fields), [{bytes: QUARTER.length}]);
  await stream.return();
  assert.equal((await peer.expect(Kind.cancel)).call, call);
});

it('parts wait for credit, in both directions', async (t) => {
  const {peer, agent, serve, ask} = await open(t);
  let ended = 0;
  function* endless() {
    try {
      for (;;) yield QUARTER;
    } finally {
      ended++;
    }
  }
  await serve('a', endless);
  const sent = assert.rejects(agent.send('@b', endless()), {reason: 'lost contact', delivered: 'unknown'});
  const own = await peer.rest();
  ask(2, '');
  assert.deepEqual([own.length, (await peer.rest()).length], [4, 4]);
  for (const call of [own[0].call, 2]) {
    peer.send(Kind.credit, call, {bytes: 1});
    assert.deepEqual((await peer.rest()).map((frame) => frame.call), [call]);
  }
  peer.send(Kind.fail, own[0].call, {reason: 'lost_contact', delivered: 'unknown'});
  peer.send(Kind.cancel, 2);
  await sent;
  assert.deepEqual([await peer.rest(), ended], [[], 2]);
});

it('a signal, a failing iterator and a silent gateway end a call', async (t) => {
  const {peer, agent} = await open(t);
  const aborter = new AbortController();
  const aborted = agent.request('@a', '', {signal: aborter.signal});
  aborter.abort();
  await assert.rejects(aborted, {reason: 'cancelled'});
  await assert.rejects(agent.request('@a', '', {signal: aborter.signal}), {reason: 'cancelled', delivered: 'no'});
  await assert.rejects(agent.send('@a', (function* () {
    yield 'a';
    throw new RangeError('mine');
  })()), RangeError);
  await assert.rejects(agent.request('@a', '', {timeoutMs: 1}), {reason: 'timeout', delivered: 'unknown'});
  assert.deepEqual((await peer.rest()).map((frame) => frame.kind), Array(3).fill([Kind.call, Kind.cancel]).flat());
  assert.deepEqual([agent.counters().failed_cancelled, agent.counters().failed_timeout], [2, 1]);
});

it('handlers keep to their places, fail with their text, and learn of cancelling', async (t) => {
  const {peer, serve, ask, warnings} = await open(t);
  const begun = [];
  const offer = await serve('a', async (message) => {
    begun.push(message.text);
    if (message.text === 'wait') await once(message.signal, 'abort');
    if (message.text === 'fail') throw new Error('no way');
    return message.data;
  }, {parallel: 1});
  assert.deepEqual(offer, {capabilities: ['a'], limits: {'': 1, a: 1}});
  ask(2, 'wait');
  ask(4, 'never');
  ask(6, 'fail');
  ask(8, 'a', {}, false);
  peer.send(Kind.part, 8, undefined, 'b', true);
  ask(10, 'sent', {mode: 'send'});
  ask(12, 'posted', {mode: 'post'});
  assert.deepEqual([await peer.rest(), begun], [[], ['wait']]);
  peer.send(Kind.cancel, 4);
  peer.send(Kind.cancel, 2);
  const frames = (await peer.rest()).sort((a, b) => a.call - b.call);
  assert.deepEqual(frames.map((frame) => [frame.call, frame.kind, frame.fields.detail ?? text(frame)]),
    [[6, Kind.fail, 'no way'], [8, Kind.part, 'ab'], [10, Kind.part, '']]);
  assert.deepEqual(begun.sort(), ['ab', 'fail', 'posted', 'sent', 'wait']);
  assert.deepEqual(warnings, ['the handler of messages to the agent itself has failed']);
  ask(14, Buffer.alloc(16 << 20), {}, false);
  await peer.expect(Kind.credit);
  peer.send(Kind.part, 14, undefined, 'x', true);
  assert.equal((await peer.expect(Kind.fail)).fields.reason, 'too large');
});

it('cancelled calls leave the queue of a handler that hangs, and too many are turned away', async (t) => {
  const {peer, agent, serve, ask} = await open(t, {maxWaiting: 2});
  await serve('a', () => new Promise(() => undefined), {parallel: 1});
  for (let call = 2; call < 10; call += 2) {
    ask(call, '');
    await peer.rest();
    peer.send(Kind.cancel, call);
    assert.deepEqual([await peer.rest(), agent.counters().waiting], [[], 1]);
  }
  ask(10, '');
  ask(12, '');
  const {call, fields} = await peer.expect(Kind.fail);
  assert.deepEqual([call, fields.reason, fields.delivered], [12, 'busy', 'no']);
  peer.send(Kind.cancel, 10);
  ask(14, '', {movable: true});
  assert.equal((await peer.expect(Kind.fail)).fields.detail, 'the handler is at its concurrency limit');
});

it('each member has its own sender and type', async (t) => {
  const {peer, agent} = await open(t);
  const stream = agent.stream('*a');
  const replies = Promise.all([stream.next(), stream.next()]);
  const {call} = await peer.expect(Kind.call);
  peer.send(Kind.part, call, {from: 'one', type: 5}, 'a');
  peer.send(Kind.part, call, {from: 'two'}, 'b');
  assert.deepEqual((await replies).map(({value}) => [value.sender, value.type]), [['one', 5], ['two', 0]]);
});

it('a refused capability does not take the others with it', async (t) => {
  const {peer, agent} = await open(t);
  const refused = assert.rejects(agent.serve('bad', () => ''), {reason: 'denied'});
  const good = agent.serve('good', () => '');
  peer.send(Kind.fail, (await peer.expect(Kind.offer)).call, {reason: 'denied'});
  await refused;
  assert.deepEqual([(await peer.confirm()).capabilities, (await peer.confirm()).capabilities], [[], ['good']]);
  await good;
});

it('many capabilities share frames, and a refusal concerns only one of them', async (t) => {
  const {peer, agent} = await open(t);
  const names = Array.from({length: 500}, (_, number) => `crm/${number}`);
  const outcomes = Promise.allSettled(names.map((name) => agent.serve(name, () => '')));
  for (let frames = 0, held = 0; held < 499; frames++) {
    assert.ok(frames < 20);
    const {call, fields: {capabilities}} = await peer.expect(Kind.offer);
    const isRefused = capabilities.includes('crm/77');
    if (!isRefused) held = capabilities.length;
    peer.send(isRefused ? Kind.fail : Kind.ready, call, isRefused ? {reason: 'denied'} : {});
  }
  assert.deepEqual((await outcomes).flatMap(({status}, number) => status === 'rejected' ? [number] : []), [77]);
});

it('closing finishes handlers and sends, and cancels requests', async (t) => {
  const {peer, agent, serve, ask} = await open(t);
  await serve('a', async () => (await agent.request('@inner')).text);
  const request = assert.rejects(agent.request('@a'), {reason: 'closed'});
  const send = agent.send('@a');
  const [, sent] = [await peer.expect(Kind.call), await peer.expect(Kind.call)];
  const closing = agent.close();
  ask(2, 'on its way');
  assert.deepEqual(await peer.confirm(), {capabilities: [], draining: true});
  const inner = await peer.expect(Kind.call);
  ask(4, 'late');
  assert.equal((await peer.expect(Kind.fail)).fields.reason, 'busy');
  peer.send(Kind.part, inner.call, {}, 'done', true);
  assert.deepEqual((await peer.rest()).map(text), ['done']);
  await agent.run();
  peer.send(Kind.part, sent.call, {}, '', true);
  await Promise.all([send, request, closing, peer.expect(Kind.cancel)]);
  assert.equal((await peer.closed)[0], 1000);
  await assert.rejects(agent.request('@a'), {reason: 'closed'});
});

it('closing gives up when its time is over', async (t) => {
  const {peer, agent, serve, ask} = await open(t);
  await serve('a', () => new Promise(() => undefined), {parallel: 1});
  ask(2, '');
  ask(4, '');
  await peer.rest();
  const send = assert.rejects(agent.send('@a'), {reason: 'closed'});
  void agent.close();
  await Promise.all([agent.close(0), send, peer.expect(Kind.call), peer.expect(Kind.offer)]);
  const [running, waiting] = [await peer.expect(Kind.fail), await peer.expect(Kind.fail)];
  assert.deepEqual([running.fields.reason, waiting.fields.reason, waiting.fields.delivered], ['refused', 'busy', 'no']);
});

it('a handler fails with its code and a cut text, and answers a post', async (t) => {
  const {peer, agent, serve, ask, warnings} = await open(t, {revision: 2});
  await serve('a', (message) => {
    if (message.wantsReply) throw new HandlerError(404, 'ü'.repeat(5000));
  });
  ask(2, '');
  const {fields} = await peer.expect(Kind.fail);
  assert.deepEqual([fields.code, fields.detail, warnings], [404, `${'ü'.repeat(4094)}...`, []]);
  ask(4, '', {mode: 'post'});
  assert.equal((await peer.expect(Kind.part)).call, 4);
  const failed = assert.rejects(agent.request('@a'), {reason: 'refused', code: 409});
  peer.send(Kind.fail, (await peer.expect(Kind.call)).call, {reason: 'refused', code: 409});
  await failed;
  assert.throws(() => new HandlerError(32768, ''), {reason: 'invalid'});
});

it('whatever a handler throws ends only its request', async (t) => {
  const {peer, serve, ask} = await open(t, {revision: 2});
  const thrown = [{message: 'quota'}, Object.create(null), Object.assign(new Error(), {message: 7})];
  await serve('a', () => {
    throw thrown.shift();
  });
  for (const [index, detail] of ['quota', 'an exception that has no text', '7'].entries()) {
    ask(2 * index + 2, '');
    assert.equal((await peer.expect(Kind.fail)).fields.detail, detail);
  }
});

it('a program that wakes up begins no call that has ended, and then answers the ping', async (t) => {
  const {peer, serve, ask} = await open(t, {revision: 2});
  await serve('a', (message) => message.data);
  peer.socket._socket.cork();
  ask(2, 'ended');
  ask(4, 'open');
  peer.send(Kind.alive, 0, {ping: true});
  peer.send(Kind.cancel, 2);
  peer.socket._socket.uncork();
  assert.deepEqual((await peer.rest()).map((frame) => frame.fields.pong ?? frame.fields.reason ?? text(frame)),
    ['cancelled', 'open', true]);
});

it('the calls of a handler follow its request, until it has answered', async (t) => {
  const {peer, agent, serve, ask} = await open(t, {revision: 2});
  const reasons = [];
  const call = (options) => agent.request('@b', '', options).catch((error) => reasons.push(error.reason));
  await serve('a', async (message) => {
    await null;
    if (message.text === 'quick') return void setImmediate(call);
    void call({detached: true, waitMs: 5, silenceMs: 6});
    await call();
    await call();
    return reasons.push(message.cancelled);
  });
  const options = (frames) => frames.filter(({kind}) => kind === Kind.call)
    .map(({fields}) => [fields.parent, fields.priority, fields.wait_ms, fields.silence_ms].join());
  ask(2, '', {priority: 6});
  assert.deepEqual(options(await peer.rest()), [',,5,6', '2,6,,']);
  peer.send(Kind.cancel, 2);
  assert.deepEqual((await peer.rest()).map(({kind}) => kind), [Kind.cancel, Kind.fail]);
  assert.deepEqual(reasons, ['cancelled', 'cancelled', true]);
  ask(4, 'quick', {priority: 6});
  await peer.expect(Kind.part);
  assert.deepEqual(options([await peer.next()]), [',,,']);
});

it('a record finds its recipients, but not at a gateway of release 0.3.0', async (t) => {
  const {peer, agent} = await open(t, {revision: 2});
  const published = agent.publish({a: 1}, 'hi');
  const call = await peer.expect(Kind.call);
  assert.deepEqual([call.fields, text(call)], [{mode: 'publish', record_bytes: 7}, '{"a":1}hi']);
  peer.send(Kind.part, call.call, {}, '{"agents":["x"],"failed":{"y":{"reason":"busy"}},"silent_routers":["r"]}', true);
  const {agents, failed, silentRouters} = await published;
  assert.deepEqual([agents, failed.y.reason, silentRouters], [['x'], 'busy', ['r']]);
  await assert.rejects(agent.want('a=1\nb=2'), {reason: 'invalid'});
  const {agent: old} = await open(t);
  await assert.rejects(old.want('a=1'), {reason: 'invalid', message: /0\.4\.0/});
  assert.throws(() => old.post('@a', '', {lifetimeMs: 5}), {reason: 'invalid', message: /0\.4\.0/});
});

it('a handler alone has a priority, fails with a code, and is cancelled', async () => {
  const failed = await testing.handle((input) => {
    throw new HandlerError(400 + input.priority, 'no');
  }, testing.message('', {priority: 4}));
  assert.deepEqual([failed.error, failed.code], ['no', 404]);
  const aborter = new AbortController();
  const cancelled = await testing.handle(function* (input) {
    yield input.cancelled;
    aborter.abort();
    yield 'unseen';
  }, testing.message('', {signal: aborter.signal}));
  assert.deepEqual([cancelled.text, cancelled.error], ['false', 'the call was cancelled']);
});

it('a handler alone gets a message that is made by hand', async () => {
  const options = {capability: 'a/b', sender: FROM, type: 7, timeoutMs: 600_000};
  const made = testing.message({n: 1}, options);
  const reply = await testing.handle(async (input) => [input.json(), input.capability, input.sender, input.type,
    input.wantsReply, input.timeLeftMs > 0, input.signal.aborted], made);
  assert.deepEqual([reply.json(), reply.parts.length, reply.error],
    [[{n: 1}, 'a/b', FROM, 7, true, true, false], 1, undefined]);
  await assert.rejects(testing.handle(String, made), /a new message/);
  assert.deepEqual((await testing.handle(() => undefined, testing.message())).parts, []);
});

it('a handler alone reads parts, streams more than its first credit, and fails with its text', async (t) => {
  const {warn} = console;
  t.after(() => console.warn = warn);
  const warnings = [];
  console.warn = (_, cause) => warnings.push(cause.message);
  const reply = await testing.handle(async function* (input) {
    const reused = new Uint8Array(1);
    for await (const part of input) yield reused.fill(part.data.length + 48);
    throw new Error('no more');
  }, testing.message(['a', '', 'abc'].values()));
  assert.deepEqual([reply.parts.map((part) => part.text), reply.text, reply.error, warnings],
    [['1', '0', '3'], '103', 'no more', ['no more']]);
  const flood = await testing.handle(() => Array(9).fill(QUARTER).values(), testing.message());
  assert.equal(flood.data.length, 9 * QUARTER.length);
});

it('subscriptions change in the order of the calls', async (t) => {
  const {peer, agent} = await open(t, {revision: 2});
  const modes = ['unwant', 'want', 'want', 'unwant'];
  const changes = Promise.all(modes.map((mode) => agent[mode]('a=1')));
  for (const mode of modes) {
    const {call, fields} = await peer.expect(Kind.call);
    assert.equal(fields.mode, mode);
    peer.send(Kind.part, call, {}, '', true);
  }
  await changes;
});
