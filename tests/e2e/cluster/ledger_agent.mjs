// The counterpart of ledger_agent.py for the TypeScript SDK: ledger_agent.mjs NAME
import {existsSync, openSync, readFileSync, writeSync} from 'node:fs';
import process from 'node:process';
import {setTimeout as sleep} from 'node:timers/promises';
import {SluiceError, connect} from 'sluice-agent';

const name = process.argv[2];
const processName = `${name}.${process.pid}`;
const plan = JSON.parse(readFileSync(`${name}.plan`, 'utf8'));
const ledger = openSync('ledger', 'a');
const calls = new Set();
const results = new Set();
const batches = [];
let nextNumber = 0;
let ending;

const now = () => Date.now() / 1000;

function record(event, fields) {
  writeSync(ledger, `${JSON.stringify({event, process: processName, time: now(), ...fields})}\n`);
}

function describe(error) {
  if (!(error instanceof SluiceError)) throw error;
  return {reason: error.reason, delivered: error.delivered, retryable: error.retryable, text: error.message};
}

async function handle(message) {
  const body = message.json();
  if (!body.call) return `e2e/test/ledger/${name}`;
  const seconds = now() < body.slow_until ? body.seconds : 0;
  const intact = body.data === 'x'.repeat(body.size);
  record('handled', {call: body.call, encrypted: !!message.caller, intact, seconds, sender: message.sender});
  if (seconds) await sleep(seconds * 1000);
  return body.call;
}

async function* handleStream(message) {
  await handle(message);
  const {chunks} = message.json();
  for (let number = 1; number <= chunks; number++) {
    yield String(number);
    await sleep(plan.chunk_interval_s * 1000);
  }
}

// Repeats a method of the agent until it succeeds.
async function persist(method, ...parameters) {
  for (;;) {
    try {
      return await agent[method](...parameters);
    } catch (error) {
      record('warning', {text: `${method} failed: ${describe(error).text}`});
      await sleep(200);
    }
  }
}

async function serve() {
  await agent.serve(handle, {parallel: 1});
  for (const capability of [...plan.capabilities, 'identify']) await persist('serve', capability, handle);
  await persist('serve', 'work', handle, {parallel: 1});
  await persist('serve', 'chunks', handleStream);
  for (const topic of plan.topics) {
    await persist('want', `topic=${topic}`, topic === 'group' ? {group: 'workers'} : {});
  }
  record('subscribed', {id: agent.id, topics: plan.topics});
  console.log('serving');
}

function track(promises, promise) {
  promises.add(promise);
  return promise.then(() => promises.delete(promise));
}

function start(step) {
  if (step.kind !== 'enqueue') track(calls, call(step));
  else if (batches.push(step) === 1) track(calls, enqueueBatches());
}

// The flows of a gateway client contain no queued records.
async function runFlow(flow) {
  while (!ending) {
    await Promise.all(Array.from({length: flow.at_once}, () => track(calls, call(flow.step))));
    await sleep(flow.pause * 1000);
  }
}

function begin({kind, to, timeout, size, seconds, chunks}) {
  const call = `${processName}-${nextNumber++}`;
  record('began', {call, kind, to, timeout, chunks});
  return {call, size, data: 'x'.repeat(size), seconds, chunks, slow_until: now() + plan.backlog_s};
}

// Queues nothing during a flush, so that each count belongs to known records.
async function enqueueBatches() {
  for (; batches.length > 0; batches.shift()) {
    const [step] = batches;
    for (let n = 0; n < step.records; n++) agent.enqueue({topic: step.to}, begin(step));
    record('flushed', {count: await persist('flush')});
  }
}

async function call(step) {
  const body = begin(step);
  const outcome = {call: body.call, replies: []};
  try {
    await perform(step, body, outcome);
    record('succeeded', outcome);
  } catch (error) {
    record('failed', {...outcome, ...describe(error)});
  }
}

async function perform({kind, to, timeout, conversation}, body, outcome) {
  const timeoutMs = timeout * 1000;
  if (kind === 'post') {
    agent.post(to, body);
  } else if (kind === 'send') {
    await agent.send(to, body, {timeoutMs, conversation});
  } else if (kind === 'publish') {
    const found = await agent.publish({topic: to}, body, {timeoutMs});
    const failed = Object.fromEntries(Object.entries(found.failed).map(([id, error]) => [id, describe(error)]));
    Object.assign(outcome, {agents: found.agents, silent_routers: found.silentRouters, failed});
  } else if (kind === 'job') {
    track(results, awaitResult(await agent.submit(to, body, {waitMs: 60_000}), body.call));
  } else if (kind === 'stream' || kind === 'broadcast') {
    for await (const reply of agent.stream(to, body, {timeoutMs})) outcome.replies.push(reply.text);
  } else {
    const options = {timeoutMs, conversation, repeatable: kind === 'repeatable', eager: kind === 'eager'};
    const reply = await agent.request(to, body, options);
    outcome.replies.push(reply.text);
  }
}

async function awaitResult(job, call) {
  const outcome = await job.result().then((reply) => ({reply: reply.text}), describe);
  if (ending !== 'SIGTERM') record('result', {call, ...outcome});
}

// Repeats the attempt until its results have included everything that is wanted.
async function reachAll(wanted, attempt) {
  for (const missing = new Set(wanted); missing.size > 0;) {
    console.log('waiting for', ...missing);
    missing.delete(await attempt().catch(describe));
    await sleep(Math.random() * 100); // Callers in lockstep would always get the same turns.
  }
}

async function recover() {
  const ask = async (to) => (await agent.request(to, {}, {timeoutMs: 3000})).text;
  await reachAll(plan.replicas, () => ask('@identify'));
  await reachAll([plan.replicas.length],
    async () => (await agent.publish({topic: 'all'}, {})).agents.filter((id) => id !== agent.id).length);
  // These requests queue behind the backlogs.
  for (const receiver of plan.receivers) await reachAll([receiver], () => ask(receiver));
}

record('started', {client: true});
const agent = await connect({file: `${name}.agent`, openTimeoutMs: 60_000, maxWaiting: plan.max_waiting, failback: true,
  onWarning: (text) => record('warning', {text})});
process.on('SIGUSR2', () => plan.surge.forEach(start));
for (const signal of ['SIGUSR1', 'SIGTERM']) process.on(signal, () => ending = signal);
await serve();
while (!existsSync('go')) await sleep(100);
plan.flows.forEach(runFlow);
for (let n = 0; !ending; n++) {
  const step = plan.steady[n % plan.steady.length];
  if (step.kind !== 'enqueue' || batches.length === 0) start(step);
  await sleep(step.pause * 1000);
}
if (ending === 'SIGTERM') {
  record('draining');
  agent.drain();
  await Promise.all(calls);
} else {
  await Promise.all(calls);
  await Promise.all(results);
  console.log('finished');
  await recover();
  console.log('recovered');
}
await agent.run();
await agent.close();
