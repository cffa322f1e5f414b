// Runs the shared tables for jobs, failback and queued records against the TypeScript package.
import assert from 'node:assert/strict';
import {Buffer} from 'node:buffer';
import {readFileSync} from 'node:fs';
import process from 'node:process';
import {SluiceError} from 'sluice-agent';
import {Kind} from './node_modules/sluice-agent/dist/frames.js';
import {Answer, JobOperation, conversationKey} from './node_modules/sluice-agent/dist/job-protocol.js';
import {MoveSchedule} from './node_modules/sluice-agent/dist/move-schedule.js';
import {FROM, it, open} from './typescript_peer.mjs';

const EMPTY_RECORD_BYTES = 14; // three lengths and "{}"
const limit = (ms) => ms ? Number(ms) : undefined;
const summary = ({reason, delivered, code, retryable}) => `${reason}:${delivered}:${code}:${retryable}`;
const replyFrom = (service, text) => new Answer(Buffer.from(text), service || undefined, false);

function rows(name) {
  const lines = readFileSync(`${process.argv[2]}/${name}`, 'utf8').split('\n').filter((line) => /^[^#]/.test(line));
  assert.ok(lines.length > 0, name);
  return lines.map((line) => line.split('\t').map((cell) => cell === '-' ? '' : cell));
}

/** Checks each row with a clock that starts at 0, and that only the check advances. */
function table(name, check) {
  it(`the rows of ${name}`, () => {
    for (const row of rows(name)) {
      const clock = {ms: 0};
      Object.defineProperty(performance, 'now', {value: () => clock.ms, configurable: true});
      try {
        check(row, clock);
      } catch (cause) {
        throw new Error(`${row.join(' | ')}: ${cause.message}`, {cause});
      } finally {
        delete performance.now;
      }
    }
  });
}

table('job_retries.tsv', ([sdks, op, key, timeout, wait, failures, pauses, error], clock) => {
  if (sdks !== 'all' && !sdks.includes('typescript')) return;
  const operation = new JobOperation(op, {key}, {timeoutMs: limit(timeout), waitMs: limit(wait)});
  operation.hasRandomKey = op === 'submit' && !key;
  const [series, taken] = [failures.split(','), []];
  let outcome;
  try {
    while (taken.length < 100) {
      const [reason, delivered, code] = (series[taken.length] ?? series.at(-1)).split(':');
      taken.push(operation.pauseAfter(new SluiceError('no', reason, delivered, false, Number(code))));
      clock.ms += taken.at(-1);
    }
  } catch (thrown) {
    outcome = summary(thrown);
  }
  assert.deepEqual([taken.join(' '), outcome], [pauses, error]);
});

table('job_calls.tsv', ([op, timeout, wait, elapsed, line, callTimeout, callWait, nextStep], clock) => {
  const operation = new JobOperation(op, {}, {timeoutMs: limit(timeout), waitMs: limit(wait)});
  clock.ms = Number(elapsed);
  assert.deepEqual(operation.nextCall(),
    {payload: `${line}\n`, timeoutMs: limit(callTimeout) ?? Infinity, waitMs: Number(callWait)});
  assert.equal(operation.endsWith(replyFrom('sluice/jobs/daemon', 'state=running\n')) ? 'ends' : 'polls', nextStep);
});

table('job_replies.tsv', ([sender, reply, error, text]) => {
  let outcome;
  try {
    outcome = ['', replyFrom(sender, reply.replace('\\n', '\n')).result().text];
  } catch (thrown) {
    outcome = [summary(thrown), thrown.message.slice(0, text.length)];
  }
  assert.deepEqual(outcome, [error, text]);
});

table('conversations.tsv', ([name, key]) => assert.equal(conversationKey(name), BigInt(key)));

table('failback.tsv', ([, outages, multiples], clock) => {
  const [schedule, delays] = [new MoveSchedule(), []];
  for (const outage of outages.split(' ')) {
    // The client keeps looking for its first gateway.
    for (const end = clock.ms + outage * 1000; clock.ms < end; clock.ms += 1000) schedule.failbackS();
    delays.push(schedule.failbackS());
    clock.ms += delays.at(-1) * 1000;
    schedule.noteReturn();
    schedule.restart();
  }
  assert.deepEqual(delays, multiples.split(' ').map((multiple) => 10 * multiple));
});

function payloadsIn(batch) {
  const fields = [];
  for (let rest = Buffer.from(batch); rest.length > 0; rest = rest.subarray(4 + fields.at(-1).length)) {
    fields.push(rest.subarray(4, 4 + rest.readUInt32BE()));
  }
  return fields.filter((_, index) => index % 3 === 1);
}

it('the rows of record_queue.tsv', async (t) => {
  const {peer, agent} = await open(t, {revision: 2});
  const batches = [];
  let [serial, lastSerial, total] = [0, 0, 0];
  let flushing, flushCall;
  const answer = (call, text = '') => peer.send(Kind.part, call, {from: FROM}, text, true);
  const reject = (call) => peer.send(Kind.fail, call, {reason: 'busy', delivered: 'no', detail: 'no'});
  const enqueue = (bytes) => {
    const payload = Buffer.alloc(bytes - EMPTY_RECORD_BYTES);
    payload.writeUInt32BE(++serial);
    agent.enqueue('{}', payload);
  };
  const actions = {
    add: (length, bytes) => Array.from({length}, () => enqueue(bytes)),
    oversize: (bytes) => assert.throws(() => enqueue(bytes), {reason: 'too large'}),
    accept: (count) => batches.splice(0, count).forEach((call) => answer(call)),
    reject: (count) => batches.splice(0, count).forEach(reject),
    flush: () => void (flushing = agent.flush()),
    async flushed(reported, returned) {
      answer(flushCall, String(reported));
      assert.equal(await flushing, returned);
    },
    async unflushed() {
      reject(flushCall);
      await assert.rejects(flushing, {reason: 'busy'});
    },
  };
  // Notes an open call, and returns it as the table writes it.
  const take = ({call, fields, payload}) => {
    if (fields.mode === 'flush') {
      flushCall = call;
      return 'flush';
    }
    batches.push(call);
    const serials = payloadsIn(payload).map((one) => one.readUInt32BE());
    for (const next of serials) {
      assert.ok(next > lastSerial, 'records must stay in order');
      lastSerial = next;
    }
    return serials.length;
  };
  for (const [index, [step, calls, dropped]] of rows('record_queue.tsv').entries()) {
    const [action, ...numbers] = step.split(' ');
    await actions[action](...numbers.map(Number));
    total += Number(dropped);
    const sent = (await peer.rest()).map(take).join(' ');
    const where = `step ${index + 1}: ${step}`;
    assert.deepEqual([where, sent, agent.counters().dropped_records ?? 0], [where, calls, total]);
  }
});

it('the rows of record_encoding.tsv', async (t) => {
  const {peer, agent} = await open(t, {revision: 2});
  for (const [record, payload, traceparent, tracestate, encoded] of rows('record_encoding.tsv')) {
    agent.enqueue(record, payload, {traceparent, tracestate});
    const frame = await peer.expect(Kind.call);
    assert.equal(Buffer.from(frame.payload).toString('hex'), encoded);
    peer.send(Kind.part, frame.call, {from: FROM}, '', true);
  }
});
