// Callers in the TypeScript package, through a gateway that lets everything pass.
import assert from 'node:assert/strict';
import {readFileSync} from 'node:fs';
import process from 'node:process';
import {message} from 'sluice-agent/testing';
import {checkedCallers, refusalBy} from './node_modules/sluice-agent/dist/callers.js';
import {Kind, decode, header} from './node_modules/sluice-agent/dist/frames.js';
import {FROM, it, open} from './typescript_peer.mjs';

const READY = {revision: 2, tenant: 1};
const caller = (service, tenant = 1, user = undefined) =>
  ({name: `${service}/7`, service, tenant, pass_id: '0a', user});
let number = 0;

async function isHandled(peer, who, capability) {
  peer.send(Kind.call, number += 2, {from: FROM, caller: who, capability}, '', true);
  let frame;
  while ((frame = await peer.next()).call !== number);
  assert.ok(frame.kind === Kind.part || frame.fields.code === 403);
  return frame.kind === Kind.part;
}

it('each reply has its own caller, and a test can give one', async (t) => {
  const {peer, agent} = await open(t, READY);
  const replies = (async () => {
    const found = [];
    for await (const part of agent.stream('*a')) found.push(part.caller);
    return found;
  })();
  const {call} = await peer.expect(Kind.call);
  for (const who of [caller('a/b/c', 2, 'zoë'), undefined]) peer.send(Kind.part, call, {from: FROM, caller: who}, 'x');
  peer.send(Kind.part, call, {}, '', true);
  const named = {name: 'a/b/c/7', service: 'a/b/c', tenant: 2, passId: '0a', user: 'zoë'};
  assert.deepEqual(await replies, [named, undefined]);
  for (const broken of ['a/b/c/7', {}, caller('a/b/c', '1'), caller('a/b/c', 1, 1)]) {
    assert.throws(() => decode(header(Kind.part, true, 1, {caller: broken})), /wrong type/);
  }
  assert.deepEqual(message('', {caller: 'a/b/c/7', tenant: 2, user: 'zoë'}).caller, {...named, passId: '0'.repeat(16)});
  assert.throws(() => message('', {caller: 'a/b/c'}), /a name such as/);
});

it('a list of callers that is none is refused', async (t) => {
  const {agent} = await open(t, READY);
  const wrong = ['a/b/c', '', null, [], [''], [7], new Array(1), ['web'], ['a/**/c'], ['a/b/c\n'], ['**@65536']];
  for (const options of [...wrong.map((callers) => ({callers})), ['a/b/c'], 'a/b/c', {caller: ['a/b/c']}]) {
    await assert.rejects(agent.serve('pay', String, options), {reason: 'invalid'});
  }
});

it('the only handler has its list for the name, and for what the gateway has let pass', async (t) => {
  const {peer, serve} = await open(t, READY);
  const callers = ['a/*/web', 'tools/**@2'];
  assert.deepEqual((await serve('pay', String, {callers})).callers, {'': callers, pay: callers});
  callers.push('**');
  for (const [who, isWanted] of [[caller('a/b/web'), true], [caller('tools/x/y', 2), true], [undefined, false],
    [caller('a/b/web', 2), false], [caller('tools/x/y'), false], [caller('a/b/we'), false]]) {
    for (const capability of ['pay', undefined]) assert.equal(await isHandled(peer, who, capability), isWanted);
  }
  assert.deepEqual((await serve('open', () => '')).callers, {pay: callers.slice(0, 2)});
  assert.ok(await isHandled(peer, undefined, 'open'));
  await serve(String, {callers: ['a/b/c']});
  assert.ok(!await isHandled(peer, undefined, 'open'));
});

it('patterns match as in the shared table', () => {
  const lines = readFileSync(`${process.argv[2]}/callers.tsv`, 'utf8').match(/^[^#\n].*/gm);
  for (const [pattern, service, tenant, verdict] of lines.map((line) => line.split('\t'))) {
    const refusal = () => refusalBy([checkedCallers([pattern])], {caller: caller(service, Number(tenant))}, 1);
    if (verdict === 'invalid') assert.throws(refusal, {reason: 'invalid'}, pattern);
    else assert.equal(refusal() ? 'other' : 'match', verdict, pattern);
  }
});

it('an address without a list needs all lists of its function', async (t) => {
  const {peer, serve} = await open(t, READY);
  await serve('gpu', String);
  await serve('pay', String, {callers: ['a/b/x', 'a/b/y']});
  await serve('refund', String, {callers: ['a/b/y', 'a/b/z']});
  await serve('pay/rates', String);
  const expected = [['pay', 'xy'], ['refund', 'yz'], ['gpu', 'y'], [undefined, 'y'], ['pay/rates', 'xyz']];
  for (const [capability, admitted] of expected) {
    for (const service of 'xyz') {
      assert.equal(await isHandled(peer, caller(`a/b/${service}`), capability), admitted.includes(service));
    }
  }
});

it('a new connection has the list before its offer, and an old gateway gets no offer', async (t) => {
  const {first, peer, agent, serve, warnings} = await open(t, READY);
  await serve('pay', String, {callers: ['a/b/web']});
  peer.socket.terminate();
  const old = await first.accept();
  await old.confirm(Kind.hello);
  assert.deepEqual(await old.rest(), []);
  assert.ok(!await isHandled(old));
  assert.match(warnings.at(-1), /'pay'.*0\.4\.0/);
  await Promise.all([old.confirm(), assert.rejects(agent.serve('more', String, {callers: ['**']}), /0\.4\.0/)]);
  old.socket.terminate();
  const next = await first.accept();
  await next.confirm(Kind.hello, READY);
  assert.deepEqual((await next.expect(Kind.offer)).fields.callers, {'': ['a/b/web'], pay: ['a/b/web']});
  assert.ok(!await isHandled(next, caller('a/b/other')));
  assert.ok(await isHandled(next, caller('a/b/web')));
});
