// The TypeScript package when gateways fail or stop, and when its pass is renewed.
import assert from 'node:assert/strict';
import {once} from 'node:events';
import {mkdtempSync, writeFileSync} from 'node:fs';
import {connect} from 'sluice-agent';
import {Kind} from './node_modules/sluice-agent/dist/frames.js';
import {FROM, PASS, gateway, it, open, text} from './typescript_peer.mjs';

it('a file may have the keys for compression, which a client ignores', async (t) => {
  const file = `${mkdtempSync('agent-')}/web.agent`;
  writeFileSync(file, `${PASS}\ncompress: 4096\ncompress-encrypted: true\n`);
  const {hello} = await open(t, {file});
  assert.equal(hello.pass, PASS);
});

it('only the environment reroutes eager requests', async (t) => {
  t.after(() => delete process.env.SLUICE_REROUTE_EAGER);
  for (const [value, more] of [['', {}], ['0', {}], ['1', {reroute: true}]]) {
    process.env.SLUICE_REROUTE_EAGER = value;
    const {peer, agent} = await open(t);
    const reply = agent.request('@a', '', {eager: true});
    const call = await peer.expect(Kind.call);
    assert.deepEqual(call.fields, {to: '@a', mode: 'request', eager: true, ...more});
    peer.send(Kind.part, call.call, {from: FROM}, '', true);
    await reply;
  }
  process.env.SLUICE_REROUTE_EAGER = 'no';
  await assert.rejects(connect(), {reason: 'invalid', message: /must be 0 or 1/});
});

it('the next gateway gets name, new pass, offers, and the calls that have waited', async (t) => {
  const second = await gateway(t);
  const file = `${mkdtempSync('agent-')}/web.agent`;
  writeFileSync(file, `\ufeff---\r\n# a comment\r\n${PASS}\r\n`, 'utf16le');
  const {first, peer, agent, hello, serve, ask} = await open(t, {file, others: [second.url]});
  assert.deepEqual(hello, {pass: PASS, parallel: 1000, revision: 2, confirms_cancel: true});
  let signal;
  await serve('a', (message) => once(signal = message.signal, 'abort'));
  ask(2, '');
  const request = agent.request('@a');
  const repeatable = assert.rejects(agent.request('@a', '', {repeatable: true}), {retryable: true});
  await peer.rest();
  writeFileSync(file, 'pass: "sluice-pass1.new" # renewed\n');
  first.stop();
  await assert.rejects(request, {reason: 'lost contact', delivered: 'unknown', retryable: false});
  await repeatable;
  assert.deepEqual([signal.aborted, agent.registered], [true, false]);
  await assert.rejects(agent.request('@a', '', {timeoutMs: 1}), {reason: 'unreachable', delivered: 'no'});
  const waited = agent.request('@a', 'later');
  const next = await second.accept();
  assert.deepEqual(await next.confirm(Kind.hello), {...hello, pass: 'sluice-pass1.new', instance: 'chosen'});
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
  const running = assert.rejects(agent.run(), {reason: 'denied', message: 'revoked'});
  const next = await first.accept();
  await next.confirm(Kind.hello);
  await next.expect(Kind.call);
  next.send(Kind.fail, 0, {reason: 'denied', detail: 'revoked', retryable: false});
  await assert.rejects(revoked, {reason: 'denied', delivered: 'unknown'});
  await assert.rejects(agent.request('@a'), {reason: 'denied', delivered: 'no', retryable: false});
  assert.equal(warnings.at(-1), 'this agent cannot receive messages: revoked');
  await running;
  await first.accept();
  await agent.close();
});

it('a stand-in serves while the agent finishes at a gateway that stops, and then the name follows', async (t) => {
  const second = await gateway(t);
  const {peer, agent, serve, ask, warnings} = await open(t, {revision: 2, others: [second.url]});
  await serve('a', async () => (await agent.request('@inner')).data);
  const wanted = agent.want('a=1', 'b=2');
  peer.send(Kind.part, (await peer.expect(Kind.call)).call, {}, '', true);
  await wanted;
  ask(2, '');
  const inner = await peer.expect(Kind.call);
  peer.send(Kind.alive, 0, {stopping: true});
  const standIn = await second.accept();
  assert.equal((await standIn.confirm(Kind.hello, {revision: 2, name: 'a/b/c/other'})).instance, undefined);
  assert.deepEqual(await peer.rest(), []);
  assert.deepEqual((await standIn.confirm()).capabilities, ['a']);
  assert.deepEqual((await peer.rest()).map(({fields}) => fields), [{moved: true}]);
  const request = agent.request('@b');
  const outer = await standIn.expect(Kind.call);
  peer.send(Kind.part, inner.call, {}, 'done', true);
  assert.equal(text(await peer.expect(Kind.part)), 'done');
  assert.equal((await peer.confirm()).draining, true);

  const last = await second.accept();
  assert.equal((await last.confirm(Kind.hello, {revision: 2})).instance, 'chosen');
  assert.deepEqual((await last.confirm()).capabilities, ['a']);
  const want = await last.expect(Kind.call);
  assert.equal(text(want), 'a=1\nb=2');
  last.send(Kind.part, want.call, {}, '', true);
  assert.equal((await standIn.expect(Kind.alive)).fields.moved, true);
  standIn.send(Kind.part, outer.call, {}, 'late', true);
  assert.equal((await standIn.confirm()).draining, true);
  await standIn.closed;
  assert.deepEqual([(await request).text, agent.name, warnings.length], ['late', 'a/b/c/chosen', 2]);
  assert.match(warnings[0], /subscriptions were interrupted/);
});

it('without another gateway, calls go on at the one that stops', async (t) => {
  const {first, peer, agent} = await open(t, {revision: 2});
  const request = agent.request('@a');
  const {call} = await peer.expect(Kind.call);
  peer.send(Kind.alive, 0, {stopping: true});
  (await first.accept()).socket.terminate();
  assert.equal((await peer.expect(Kind.alive)).fields.moved, true);
  agent.post('@a');
  await peer.expect(Kind.call);
  peer.send(Kind.part, call, {}, '', true);
  await Promise.all([request, peer.confirm(), peer.closed]);
});

it('a function renews the pass, and one that is refused does not displace the old', async (t) => {
  let pass = PASS;
  const {first, peer, warnings} = await open(t, {revision: 2, pass: () => pass});
  pass = 'sluice-pass1.good';
  peer.send(Kind.alive, 0, {renew: true});
  assert.deepEqual(await peer.confirm(Kind.hello), {pass});
  await peer.rest();
  pass = 'sluice-pass1.bad';
  peer.send(Kind.alive, 0, {renew: true, warning: 'it ends'});
  peer.send(Kind.fail, (await peer.expect(Kind.hello)).call, {reason: 'denied', detail: `no ${pass}`});
  await peer.rest();
  assert.deepEqual(warnings.sort(),
    ['it ends', 'the agent keeps its earlier pass, because the new one is rejected: no sluice-pass1.***']);
  pass = 'sluice-pass1.worse';
  peer.socket.terminate();
  const refusing = await first.accept();
  assert.equal((await refusing.expect(Kind.hello)).fields.pass, pass);
  refusing.send(Kind.fail, 1, {reason: 'denied'});
  assert.equal((await (await first.accept()).confirm(Kind.hello)).pass, 'sluice-pass1.good');
});

it("the file's pass and URLs are followed on an open connection", async (t) => {
  const [old, second] = [await gateway(t), await gateway(t)];
  const file = `${mkdtempSync('agent-')}/web.agent`;
  writeFileSync(file, `pass: ${PASS}\nrouters: ${old.url}\n`);
  const opening = connect({file, openTimeoutMs: 50_000});
  const peer = await old.accept();
  await peer.confirm(Kind.hello, {revision: 2});
  t.after(async () => (await opening).close(0));
  writeFileSync(file, `pass: sluice-pass1.new\nrouters: ${second.url}\n`);
  assert.equal((await peer.confirm(Kind.hello)).pass, 'sluice-pass1.new');
  await (await second.accept()).confirm(Kind.hello, {revision: 2});
  assert.equal((await peer.expect(Kind.alive)).fields.moved, true);
  for (const secret of [PASS, 'f'.repeat(64)]) {
    await assert.rejects(connect(secret), ({stack}) => stack.includes('***') && !stack.includes(secret));
  }
});

it('a timeout shortens a close that waits for the gateway', async (t) => {
  const {peer, agent} = await open(t, {revision: 2, closeTimeoutMs: 600_000});
  const disconnecting = new Promise((resolve) => peer.socket.close = resolve); // It never answers the close frame.
  const patient = agent.close();
  await peer.confirm();
  await disconnecting;
  await Promise.all([agent.close(0), patient]);
});

it('close() ignores a timeout that is not a number, instead of giving up at once', async (t) => {
  const {peer, agent, warnings, serve, ask} = await open(t, {closeTimeoutMs: 600_000});
  let finish;
  await new Promise((begun) => {
    void serve('work', () => new Promise((resolve) => begun(finish = resolve)))
      .then(() => ask(2, '', {capability: 'work'}));
  });
  const closing = agent.close({timeoutMs: 600_000});
  await peer.confirm();
  await new Promise((resolve) => setTimeout(resolve, 1)); // Timers that close() has set to zero fire before this one.
  finish('done');
  await Promise.all([peer.expect(Kind.part), closing]);
  assert.deepEqual(warnings, ['the argument of close() is ignored, because it is not a number of milliseconds']);
});

it('a capability that the next gateway refuses concerns no other', async (t) => {
  const {first, peer, serve, warnings} = await open(t);
  for (const name of ['a', 'b']) await serve(name, () => '');
  peer.socket.terminate();
  const next = await first.accept();
  await next.confirm(Kind.hello);
  for (let i = 0; i < 2; i++) next.send(Kind.fail, (await next.expect(Kind.offer)).call, {reason: 'denied'});
  assert.deepEqual((await next.confirm()).capabilities, ['b']);
  assert.equal(warnings.at(-1), "this agent cannot receive messages for 'a': denied");
});
