// Call metadata and users in TypeScript, with a gateway that the test plays: part of typescript_test.mjs.
import assert from 'node:assert/strict';
import {Buffer} from 'node:buffer';
import {App} from 'sluice-agent';
import * as testing from 'sluice-agent/testing';
import {Kind, decode, header} from './node_modules/sluice-agent/dist/frames.js';
import {encodeMetadata, metadataOf} from './node_modules/sluice-agent/dist/metadata.js';
import {FROM, it, open, text} from './typescript_peer.mjs';

const READY = {revision: 2, tenant: 1, metadata: true};
const ANN = {name: 'ann', service: 'a/b/people', delegated: true};
const RECEIVED = {metadata: 'request=7,city=K%C3%B6ln', user: ANN};
const INHERITED = {inherited_metadata: RECEIVED.metadata, inherited_user: 'a/b/people/ann'};
const DAEMON = {name: 'sluice/jobs/daemon/1', service: 'sluice/jobs/daemon', tenant: 1, pass_id: '0'};

/** Answers the client's next call as the jobs daemon would, and returns its fields for metadata and users. */
async function carried(peer, failure) {
  const {call, fields} = await peer.expect(Kind.call);
  if (failure) peer.send(Kind.fail, call, failure);
  else peer.send(Kind.part, call, {from: FROM, caller: DAEMON}, `id=${FROM}&user=a/b/people/ann\n`, true);
  return Object.fromEntries(Object.entries(fields).filter(([name]) => /metadata|user/.test(name)));
}

it('calls and jobs send their options, and empty options send nothing', async (t) => {
  const {agent, peer, warnings} = await open(t, READY);
  const options = {metadata: {request: '7', city: 'Köln'}, forUser: ANN};
  const calls = [() => agent.request('@a', '', options), () => agent.send('@a', ['a'].values(), options),
    () => agent.stream('@a', '', options).next(), () => agent.submit('@a', '', options)];
  for (const call of calls) {
    const done = call();
    assert.deepEqual(await carried(peer), {metadata: RECEIVED.metadata, for_user: 'a/b/people/ann'});
    await done;
    await peer.rest();
  }
  assert.deepEqual((await Promise.all([carried(peer), agent.send('@a', '', {metadata: {}, forUser: ''})]))[0], {});
  assert.equal((await Promise.all([carried(peer), agent.job(FROM).status()]))[1].user, 'a/b/people/ann');
  assert.deepEqual(warnings, []);
});

it('invalid metadata and users are never sent', async (t) => {
  const {agent, peer} = await open(t, READY);
  const entries = (count) => Object.fromEntries(Array.from({length: count}, (_, index) => [`k${index}`, '']));
  const wrong = ['a=1', ['a'], new Map([['a', '1']]), {a: 1}, {a: undefined}, {'': 'x'}, {'a b': 'x'}, {'ü': 'x'},
    {'a\n': 'x'}, {a: '\ud83d'}, {a: '\0'}, entries(65), {a: 'x'.repeat(8191)}, {a: ' '.repeat(2731)}];
  const strangers = ['ann', 'a/b/people', 'a/b/people/', 'a//c/ann', 'a/b/c/\0', 'a/b/c/\ud83d', 7, false, {},
    {name: 'ann'}, {service: 'a/b/c'}, `a/b/c/${'ü'.repeat(125)}`];
  for (const options of [...wrong.map((metadata) => ({metadata})), ...strangers.map((forUser) => ({forUser}))]) {
    for (const method of ['request', 'send', 'submit']) {
      await assert.rejects(agent[method]('@a', '', options), {reason: 'invalid', delivered: 'no'});
    }
  }
  assert.deepEqual(await peer.rest(), []);
  assert.equal(encodeMetadata({a: 'x'.repeat(8190)}).length, 8192);
  assert.equal(encodeMetadata(entries(64)).split(',').length, 64);
});

it('random metadata survives its encoding, and damaged text never throws', () => {
  let seed = 49;
  const random = (below) => (seed = seed * 48271 % 0x7fffffff) % below;
  const word = (pieces) => Array.from({length: random(12)}, () => pieces[random(pieces.length)]).join('');
  const pieces = [...'a=,;% "\\+\t\r\n\x01\x7fü€😀\ufeff', '%41', '%ff'];
  for (let round = 0; round < 2000; round++) {
    const keys = Array.from({length: random(6)}, () => `k${word([..."aZ0%*.'|"])}`).concat('__proto__');
    const given = Object.fromEntries(keys.map((key) => [key, word(pieces)]));
    const metadata = encodeMetadata(given);
    assert.match(metadata, /^[!#-:<-[\]-~]+$/);
    assert.deepEqual(metadataOf({metadata}), given);
    assert.ok(Object.values(metadataOf({metadata: word(pieces)})).every((value) => typeof value === 'string'));
  }
  assert.throws(() => decode(header(Kind.call, true, 2, {user: 'a/b/people/ann'})), /wrong type/);
});

for (const mode of ['request', 'send']) {
  it(`the calls of a handler inherit from its ${mode}, unless an option says otherwise`, async (t) => {
    const {agent, peer, serve, ask} = await open(t, READY);
    const steps = [
      [() => agent.request('@a'), INHERITED],
      [() => agent.send('@a'), INHERITED],
      [() => agent.submit('@a'), INHERITED],
      [() => agent.send('@a', '', {metadata: {a: '1'}}), {metadata: 'a=1', inherited_user: 'a/b/people/ann'}],
      [() => agent.send('@a', '', {metadata: {}, forUser: 'a/b/c/bob'}), {for_user: 'a/b/c/bob'}],
      [() => agent.submit('@a', '', {forUser: ''}), {inherited_metadata: RECEIVED.metadata}],
      [() => agent.request('@a', '', {detached: true}), {}],
      [() => agent.job(FROM).status(), {}],
      [() => agent.publish({a: 1}).catch(() => undefined), {}],
      [() => agent.post('@a'), {}],
    ];
    await serve('work', async (message) => {
      message.user.name = 'bob';
      Object.assign(message, {user: 'bob', metadata: {b: '2'}});
      assert.deepEqual([message.user, message.metadata], ['bob', {b: '2'}]);
      for (const [step] of steps) await step();
    });
    ask(2, '', {capability: 'work', mode, ...RECEIVED});
    for (const [step, expected] of steps) assert.deepEqual(await carried(peer), expected, String(step));
  });
}

it('what outlives its handler inherits nothing, but a repeated submission stays the same', async (t) => {
  const {agent, peer, serve, ask} = await open(t, READY);
  let resume;
  let late;
  let job;
  await serve('work', (message) => {
    job = agent.submit('@a');
    late = new Promise((resolve) => resume = resolve)
      .then(() => Promise.all([agent.send('@a'), agent.send('@a', '', {parent: message})]));
  });
  ask(2, '', {capability: 'work', ...RECEIVED});
  assert.deepEqual(await carried(peer, {reason: 'refused', code: 503}), INHERITED);
  await peer.expect(Kind.part);
  assert.deepEqual(await carried(peer), INHERITED);
  await job;
  resume();
  assert.deepEqual([await carried(peer), await carried(peer)], [{}, {}]);
  await late;
});

it('a callback that another handler runs inherits from its `parent`', async (t) => {
  const {agent, peer, serve, ask} = await open(t, READY);
  let queued;
  await serve('wait', (parent) => new Promise((resolve) => queued = () => resolve(agent.send('@a', '', {parent}))));
  await serve('run', () => queued());
  ask(2, '', {capability: 'wait', ...RECEIVED});
  ask(4, '', {capability: 'run', metadata: 'request=8', user: {...ANN, name: 'bob'}});
  assert.deepEqual(await carried(peer), INHERITED);
  await peer.expect(Kind.part);
  await peer.expect(Kind.part);
});

it('a handler passes nothing on through an agent of another tenant', async (t) => {
  const [own, same, other] = [await open(t, READY), await open(t, READY), await open(t, {...READY, tenant: 2})];
  await own.serve('work', () => Promise.all([same.agent.send('@a'), other.agent.send('@a')]));
  own.ask(2, '', {capability: 'work', ...RECEIVED});
  assert.deepEqual([await carried(same.peer), await carried(other.peer)], [INHERITED, {}]);
  await own.peer.expect(Kind.part);
});

it('an abort listener inherits nothing from the handler that has opened its agent', async (t) => {
  const outer = await open(t, READY);
  const opened = new Promise((resolve) => void outer.serve('work', async (message) => {
    resolve(await open(t, READY));
    await new Promise((end) => message.signal.addEventListener('abort', end));
  }).then(() => outer.ask(2, '', {capability: 'work', ...RECEIVED})));
  const {agent, peer, serve, ask} = await opened;
  const listens = new Promise((resolve) => void serve('wait', ({signal}) => new Promise((end) => {
    signal.addEventListener('abort', () => end(agent.send('@a')));
    resolve();
  })).then(() => ask(2, '', {capability: 'wait', user: {...ANN, name: 'bob'}})));
  await listens;
  peer.send(Kind.cancel, 2);
  assert.deepEqual(await carried(peer), {});
  outer.peer.send(Kind.cancel, 2);
});

it('an older gateway makes the options invalid, and gets no inherited values', async (t) => {
  const {agent, peer} = await open(t, {revision: 2, tenant: 1});
  for (const options of [{metadata: {a: '1'}}, {forUser: ANN}]) {
    for (const method of ['request', 'send', 'submit']) {
      await assert.rejects(agent[method]('@a', '', options), {reason: 'invalid', delivered: 'no', message: /0\.7\.0/});
    }
  }
  const parent = testing.message('', {metadata: {a: '1'}, forUser: ANN});
  assert.deepEqual((await Promise.all([carried(peer), agent.send('@a', '', {parent})]))[0], {});
});

it('a typed function sees both values in a direct call and as a tool', async (t) => {
  const {agent, peer, ask} = await open(t, READY);
  const app = new App();
  app.serve('desk/whoami', {tool: true}, (_, {metadata, user}) => ({metadata, user}));
  const attached = app.attach(agent);
  while (!(await peer.confirm()).capabilities.includes('mcp/desk'));
  await attached;
  const expected = {metadata: {request: '7', city: 'Köln'}, user: ANN};
  ask(2, '', {capability: 'desk/whoami', ...RECEIVED});
  assert.deepEqual(JSON.parse(text(await peer.next())), expected);
  ask(4, '{"id":1,"method":"tools/call","params":{"name":"whoami"}}', {capability: 'mcp/desk', ...RECEIVED});
  assert.deepEqual(JSON.parse(text(await peer.next())).result.structuredContent, expected);
});

it('a test message has metadata, a user and their headers', () => {
  const plain = testing.message('', {caller: 'a/b/c/7'});
  assert.deepEqual([plain.metadata, plain.user, plain.headers()], [{}, undefined, {}]);
  const direct = testing.message('', {caller: 'a/b/people/7', user: 'ann'});
  assert.deepEqual(direct.user, {...ANN, delegated: false});
  assert.equal(`${direct.user}`, 'a/b/people/ann');
  assert.deepEqual(direct.headers(), {'Sluice-For-User': 'a/b/people/ann'});
  for (const name of ['zoë/x', 'ann ', 'a\r\nb: c']) {
    const message = testing.message('', {metadata: {a: 'b\n'}, forUser: `a/b/people/${name}`});
    assert.deepEqual([message.metadata, message.user], [{a: 'b\n'}, {...ANN, name}]);
    assert.deepEqual(message.headers(), {'Sluice-Metadata': 'a=b%0A',
      'Sluice-For-User': `=?base64?${Buffer.from(`a/b/people/${name}`).toString('base64')}?=`});
  }
});

it('middleware may extend or replace the metadata and the user, which does not change what is passed on', () => {
  const message = testing.message('', {metadata: {a: 'b'}, forUser: 'a/b/people/ann'});
  const headers = message.headers();
  (message.metadata ??= {}).started = 1;
  (message.user ??= {}).name = 'eve';
  assert.deepEqual([message.metadata, message.user.name], [{a: 'b', started: 1}, 'eve']);
  assert.deepEqual(message.headers(), headers);
  Object.assign(message, {metadata: 5, user: {id: 7}});
  assert.deepEqual([message.metadata, message.user, message.headers()], [5, {id: 7}, headers]);
});
