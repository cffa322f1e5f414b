// The TypeScript package against a gateway that each test plays itself: node typescript_test.mjs GOLDEN-FOLDER
import assert from 'node:assert/strict';
import {Buffer} from 'node:buffer';
import {on, once} from 'node:events';
import {mkdtempSync, readFileSync, writeFileSync} from 'node:fs';
import process from 'node:process';
import test from 'node:test';
import {connect} from 'sluice-agent';
import * as testing from 'sluice-agent/testing';
import {WebSocketServer} from 'ws';
import {Kind, decode, header} from './node_modules/sluice-agent/dist/frames.js';
import {reader} from './node_modules/sluice-agent/dist/websocket.js';

const PASS = 'sluice-pass1.a.b';
const FROM = '0f8fad5b-d9cb-469f-a165-70867728950e';
const QUARTER = Buffer.alloc(256 << 10, 'q');
const text = (frame) => Buffer.from(frame.payload).toString();
const rows = (name) => readFileSync(`${process.argv[2]}/${name}`, 'utf8').split('\n')
  .filter((line) => line && !line.startsWith('#')).map((line) => line.split('\t'));

/** One connection, as the gateway sees it. */
class Peer {
  #probe = 1_000_000;

  constructor(socket) {
    this.socket = socket;
    this.messages = on(socket, 'message');
    this.closed = once(socket, 'close');
  }

  send(kind, call, fields, payload = '', last = false) {
    this.socket.send(Buffer.concat([header(kind, last, call, fields), Buffer.from(payload)]));
  }

  async next() {
    const frame = decode((await this.messages.next()).value[0]);
    return frame.kind === Kind.alive ? this.next() : frame;
  }

  async expect(kind) {
    const frame = await this.next();
    assert.equal(frame.kind, kind, JSON.stringify(frame.fields));
    return frame;
  }

  async confirm(kind = Kind.offer) {
    const frame = await this.expect(kind);
    this.send(Kind.ready, frame.call, {name: 'a/b/c/chosen', id: FROM});
    return frame.fields;
  }

  /** Returns all that the client has to say at present: what it sends before the answers to two pings. */
  async rest() {
    for (let i = 0; i < 2; i++) {
      this.socket.ping();
      await once(this.socket, 'pong');
    }
    this.socket.emit('message', Buffer.from(header(Kind.ready, false, ++this.#probe)));
    const frames = [];
    for (let frame; (frame = await this.next()).call !== this.#probe;) frames.push(frame);
    return frames;
  }
}

async function gateway(t) {
  const server = new WebSocketServer({host: '127.0.0.1', port: 0, path: '/connect'});
  server.on('connection', (socket) => server.emit('peer', new Peer(socket)));
  const peers = on(server, 'peer');
  await once(server, 'listening');
  const stop = () => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  };
  t.after(stop);
  return {url: `ws://127.0.0.1:${server.address().port}`, stop, accept: async () => (await peers.next()).value[0]};
}

async function open(t, options = {}) {
  const first = await gateway(t);
  const warnings = [];
  const opening = connect({routers: [first.url, ...options.others ?? []], pass: options.file ? undefined : PASS,
    openTimeoutMs: 50_000, onWarning: (warning) => warnings.push(warning), ...options});
  const peer = await first.accept();
  const hello = await peer.confirm(Kind.hello);
  const agent = await opening;
  t.after(() => agent.close(0));
  const serve = async (...given) => (await Promise.all([peer.confirm(), agent.serve(...given)]))[0];
  const ask = (call, payload, fields = {}, last = true) =>
    peer.send(Kind.call, call, {from: FROM, mode: 'request', ...fields}, payload, last);
  return {first, peer, agent, hello, warnings, serve, ask};
}

const it = (name, body) => test(name, {timeout: 60_000}, body);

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
      assert.ok(isDamaged && error.message.startsWith('it has sent'), error);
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
    peer.send(Kind.cancel, call);
    assert.deepEqual([await peer.rest(), agent.counters().waiting], [[], 1]);
  }
  ask(10, '');
  ask(12, '');
  const {call, fields} = await peer.expect(Kind.fail);
  assert.deepEqual([call, fields.reason, fields.delivered], [12, 'busy', 'no']);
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

it('the next gateway gets name, new pass, offers, and the calls that have waited', async (t) => {
  const second = await gateway(t);
  const file = `${mkdtempSync('agent-')}/web.agent`;
  writeFileSync(file, `\ufeff---\r\n# a comment\r\n${PASS}\r\n`, 'utf16le');
  const {first, peer, agent, hello, serve, ask} = await open(t, {file, others: [second.url]});
  assert.deepEqual(hello, {pass: PASS, parallel: 1000});
  let signal;
  await serve('a', (message) => once(signal = message.signal, 'abort'));
  ask(2, '');
  const request = agent.request('@a');
  await peer.rest();
  writeFileSync(file, 'pass: "sluice-pass1.new" # renewed\n');
  first.stop();
  await assert.rejects(request, {reason: 'lost contact', delivered: 'unknown', retryable: true});
  assert.ok(signal.aborted);
  await assert.rejects(agent.request('@a', '', {timeoutMs: 1}), {reason: 'unreachable', delivered: 'no'});
  const waited = agent.request('@a', 'later');
  const next = await second.accept();
  assert.deepEqual(await next.confirm(Kind.hello), {pass: 'sluice-pass1.new', instance: 'chosen', parallel: 1000});
  assert.deepEqual((await next.confirm()).capabilities, ['a']);
  next.send(Kind.part, (await next.expect(Kind.call)).call, {}, 'here', true);
  assert.deepEqual([(await waited).text, agent.counters().reconnects], ['here', 1]);
});

it('a broken frame and a revoked pass end the connection, and closing does not wait for a new one', async (t) => {
  const {first, peer, agent, warnings} = await open(t);
  const broken = agent.request('@a');
  peer.send(Kind.fail, 3, {reason: 7});
  await assert.rejects(broken, {reason: 'lost contact', message: /wrong type/});
  const revoked = agent.request('@a');
  const next = await first.accept();
  await next.confirm(Kind.hello);
  await next.expect(Kind.call);
  next.send(Kind.fail, 0, {reason: 'denied', detail: 'revoked', retryable: false});
  await assert.rejects(revoked, {reason: 'denied', delivered: 'unknown'});
  await assert.rejects(agent.request('@a'), {reason: 'denied', delivered: 'no', retryable: false});
  assert.equal(warnings.at(-1), 'this agent gets no messages: revoked');
  await first.accept();
  await agent.close();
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
