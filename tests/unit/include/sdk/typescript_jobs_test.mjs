// Jobs in TypeScript, with a daemon that the test plays behind its gateway: part of typescript_test.mjs.
import assert from 'node:assert/strict';
import {SluiceError} from 'sluice-agent';
import * as testing from 'sluice-agent/testing';
import {Kind} from './node_modules/sluice-agent/dist/frames.js';
import {FROM, it, open, text} from './typescript_peer.mjs';

const READY = {revision: 2, tenant: 1};
const named = (service) => ({name: `${service}/1`, service, tenant: 1, pass_id: '0'});
const DAEMON = named('sluice/jobs/daemon');

async function respond(peer, kind, fields, payload) {
  const frame = await peer.expect(Kind.call);
  peer.send(kind, frame.call, fields, payload, true);
  const [line, data] = text(frame).split('\n');
  return {...Object.fromEntries(new URLSearchParams(line)), data};
}
const answer = (peer, rest, caller = DAEMON) => respond(peer, Kind.part, {from: FROM, caller}, `id=${FROM}&${rest}`);
const reject = (peer, fields) => respond(peer, Kind.fail, {reason: 'refused', delivered: 'yes', ...fields});

async function count({job}) {
  await job.save(((await job.load())?.json() ?? 0) + job.attempt);
  return job.id;
}

it('a submission is resent unchanged, and warns once per pass', async (t) => {
  const {agent, peer, warnings} = await open(t, READY);
  const keys = new Set();
  for (const ends of ['99.999', '100.001', '200']) {
    const job = agent.submit('@a', {n: 1}, {delayMs: 1500, conversation: 'chat'});
    const sent = await reject(peer, {code: 503});
    assert.deepEqual(await answer(peer, `state=waiting&ends=${ends}&warning=${ends}\n`), sent);
    assert.deepEqual(sent, {op: 'submit', to: '@a', key: sent.key, delay: '1.500', data: '{"n":1}',
      conversation: '14974538168083983303'});
    assert.equal((await job).id, FROM);
    keys.add(sent.key);
  }
  assert.deepEqual([keys.size, warnings], [3, ['99.999', '200']]);
});

it('the errors of a submission', async (t) => {
  const {agent, peer} = await open(t, READY);
  const fails = (options, wanted, played) =>
    Promise.all([assert.rejects(agent.submit('@a', '', options), wanted), played]);
  await fails({}, {reason: 'invalid', code: 422, delivered: 'no'}, reject(peer, {code: 422}));
  await fails({}, {reason: 'busy', retryable: true}, reject(peer, {code: 429}));
  await fails({}, {reason: 'busy', retryable: false, delivered: 'unknown'}, reject(peer, {code: 507}));
  await fails({key: 'k'}, {retryable: true}, reject(peer, {code: 507}));
  await fails({waitMs: 1}, /sluice setup --jobs/, reject(peer, {reason: 'unreachable'}));
  for (const caller of [null, named('a/b/c')]) await fails({}, {reason: 'denied'}, answer(peer, 'x=1\n', caller));
  await assert.rejects(agent.submit('@a', ['a'].values()), {reason: 'invalid'});
  await assert.rejects(agent.submit('@a', new Uint8Array((15 << 20) + 1)), {reason: 'too large'});
});

it('a result outlasts outages, but not its signal or its agent', async (t) => {
  const {agent, peer, first} = await open(t, READY);
  const result = agent.job(FROM).result();
  await answer(peer, 'state=running\n');
  await reject(peer, {code: 507});
  await reject(peer, {reason: 'closed'});
  await peer.expect(Kind.call);
  peer.socket.terminate();
  const next = await first.accept();
  await next.confirm(Kind.hello, READY);
  await answer(next, 'state=done\n{"a":"}\\""}[2]');
  assert.deepEqual((await result).json(), [{a: '}"'}, [2]]);
  await assert.rejects(agent.job(FROM).result({signal: AbortSignal.abort()}), {reason: 'cancelled'});
  await Promise.all([assert.rejects(agent.job(FROM).result(), {reason: 'closed'}), agent.close(0)]);
});

it('a handler loads and saves, in plaintext only if its attempt came so', async (t) => {
  const {peer, serve, ask} = await open(t, READY);
  const job = {id: FROM, attempt: 2, token: '18446744073709551615'};
  await serve('count', count);
  for (const [number, sender] of [[2, DAEMON], [4, null]]) {
    ask(number, '', {capability: 'count', job, caller: sender && named('a/b/c')});
    await answer(peer, 'found=1\n40', sender);
    const {op, token, data} = await answer(peer, 'x=1\n', sender);
    assert.deepEqual([op, token, data, text(await peer.expect(Kind.part))], ['save', job.token, '42', FROM]);
  }
  ask(6, '', {capability: 'count', job, caller: named('a/b/c')});
  await answer(peer, 'found=1\n40', null);
  assert.match((await peer.expect(Kind.fail)).fields.detail, /other than sluice-jobs/);
});

it('a job that is made by hand', async () => {
  assert.equal(testing.message().job, undefined);
  const message = testing.message('', {job: 'j', attempt: 2, checkpoint: 40});
  assert.equal((await testing.handle(count, message)).text, 'j');
  assert.equal((await message.job.load()).text, '42');
});

it('only its own oversized output ends a job', async () => {
  const codeOf = async (handler) => (await testing.handle(handler, testing.message('', {job: FROM}))).code;
  assert.equal(await codeOf(() => new Uint8Array(17 << 20)), 413);
  assert.equal(await codeOf(({job}) => job.save(new Uint8Array(2 << 20))), 413);
  assert.equal(await codeOf(() => Promise.reject(new SluiceError('a nested reply', 'too large'))), 0);
});

it('a status keeps the text of its error in JSON', async (t) => {
  const {agent, peer} = await open(t, READY);
  const status = agent.job(FROM).status();
  await answer(peer, 'state=failed&reason=3&code=404&error=no+such+order\n');
  const {error} = JSON.parse(JSON.stringify(await status));
  assert.deepEqual([error.message, error.reason, error.code], ['no such order', 'refused', 404]);
});
