// Cancelled slots, streamed JSON, computing generators, failed replicas, and the arguments of the TypeScript package.
import assert from 'node:assert/strict';
import {execFileSync} from 'node:child_process';
import process from 'node:process';
import {runInNewContext} from 'node:vm';
import {connect} from 'sluice-agent';
import {handle, message} from 'sluice-agent/testing';
import {Kind} from './node_modules/sluice-agent/dist/frames.js';
import {Pacer} from './node_modules/sluice-agent/dist/pacer.js';
import {FROM, PASS, gateway, it, open} from './typescript_peer.mjs';

it('a cancellation is confirmed once, when the handler has returned or will never start', async (t) => {
  const {peer, serve, ask} = await open(t, {revision: 2});
  const sent = async () => (await peer.rest()).map(({kind, call}) => [kind, call]);
  let finish;
  await serve('a', () => new Promise((resolve) => finish = resolve), {parallel: 1});
  ask(2, 'running');
  ask(4, 'queued');
  ask(6, 'incomplete', {}, false);
  await peer.rest();
  for (const call of [2, 2, 4, 6]) peer.send(Kind.cancel, call);
  assert.deepEqual(await sent(), [[Kind.fail, 4], [Kind.fail, 6]]);
  finish('late');
  assert.deepEqual(await sent(), [[Kind.fail, 2]]);
});

it('json() parses a stream of items, or one document in chunks', async (t) => {
  const {peer, agent} = await open(t);
  const replyOf = async (...chunks) => {
    const reply = agent.request('@a');
    const {call} = await peer.expect(Kind.call);
    for (const chunk of chunks) peer.send(Kind.part, call, {from: FROM}, chunk);
    peer.send(Kind.part, call, {}, '', true);
    return (await reply).json();
  };
  assert.deepEqual(await replyOf('{"a":"ü}{"}', '', '[1]\n', '2', '3'), [{a: 'ü}{'}, [1], 2, 3]);
  assert.deepEqual(await replyOf('{"a":', '1}'), {a: 1});
  await assert.rejects(replyOf('{}', 'text'), SyntaxError);
  assert.deepEqual((await handle(() => [{a: 1}, {a: 2}].values(), message())).json(), [{a: 1}, {a: 2}]);
  for (const items of [[], [{a: 1}], [1, 2]]) {
    assert.deepEqual((await handle(() => items.values(), message())).jsonItems(), items);
  }
});

it('the event loop runs between the chunks of a reply and of an upload', async (t) => {
  const {peer, agent, serve, ask} = await open(t);
  const observed = [];
  function* pages() {
    for (let page = 0; page < 3; page++) {
      let hasRun = false;
      setImmediate(() => hasRun = true);
      yield 'page';
      observed.push(hasRun);
    }
  }
  await serve('a', pages);
  for (const start of [() => ask(2, ''), () => ask(4, '', {mode: 'send'}), () => agent.send('@b', pages())]) {
    start()?.catch(() => undefined);
    while (!(await peer.next()).last);
    assert.deepEqual(observed.splice(0), [true, true, true]);
  }
});

it('a burst of chunks is batched for at most 4 ms', () => {
  const pacer = new Pacer();
  assert.equal(Array(100).fill(0).filter((now) => pacer.shouldYield(now)).length, 8);
  assert.deepEqual([pacer.shouldYield(3), pacer.shouldYield(4)], [false, true]);
});

it('the error of a request to all replicas lists those that failed', async (t) => {
  const {peer, agent} = await open(t);
  for (const members of [{[FROM]: 'first line\nsecond line'}, undefined]) {
    const failed = assert.rejects(agent.stream('*a').next(), {members: members ?? {}});
    peer.send(Kind.fail, (await peer.expect(Kind.call)).call, {reason: 'refused', members});
    await failed;
  }
});

it('connect() accepts a URL, and its first errors explain how to get a router', async (t) => {
  const before = process.env;
  t.after(() => process.env = before);
  process.env = {};
  const {url, accept, stop} = await gateway(t);
  for (const source of [url, url.replace('ws', 'http'), new URL(url), {routers: new URL(url)}]) {
    const opening = connect(source, {pass: PASS, openTimeoutMs: 50_000});
    await (await accept()).confirm(Kind.hello);
    await (await opening).close(0);
  }
  stop();
  for (const given of [[], [url], ['missing.agent'], [url, {pass: PASS, openTimeoutMs: 1}]]) {
    await assert.rejects(connect(...given), /sluice dev --env/);
  }
});

it('each ignored option causes one warning', async (t) => {
  const {agent, serve, warnings} = await open(t, {token: 'secret', unset: undefined});
  await serve('a', String, {concurrency: 1});
  for (const options of [{timeoutMs: 5}, 5000, {timeoutMs: 5}]) agent.post('@a', '', options);
  await null;
  assert.deepEqual(warnings.map((text) => text.split(' ignored')[0]), ["the option 'token' is",
    "the option 'concurrency' is", "the option 'timeoutMs' is", 'the options of post() are']);
});

it('the package works as in Jest: as CommonJS, and with objects from another realm', async () => {
  const flags = process.features.require_module ? ['--no-experimental-require-module'] : [];
  const program = `const {HandlerError, connect} = require('sluice-agent');
    const {handle, message} = require('sluice-agent/testing');
    handle(() => { throw new HandlerError(404); }, message()).then(({code}) => console.log(String(code)));
    connect('missing.agent').catch((error) => console.log(error.message));`;
  assert.match(String(execFileSync(process.execPath, [...flags, '-e', program])), /^404\nmissing.agent cannot be read/);
  assert.equal(message(runInNewContext('Uint8Array.of(65).buffer')).text, 'A');
});
