// The program of README.md with the TypeScript package, in Node.js.
import {once} from 'node:events';
import {writeSync} from 'node:fs';
import process from 'node:process';
import {createInterface} from 'node:readline';
import {App, HandlerError, connect} from 'sluice-agent';

const cancellers = new Map(); // by the id of the call
const jobs = new Map();
let agent;
let usesApp;
let app;

function parse(line) {
  const [what, ...fields] = line.replaceAll('\v', '\n').split('\t');
  return {what, ...Object.fromEntries(fields.map((field) => /^(.*?)=(.*)$/s.exec(field).slice(1)))};
}

function compose(what, fields) {
  const words = Object.entries(fields).filter(([, value]) => (value ?? false) !== false)
    .map(([key, value]) => `${key}=${value === true ? 1 : value}`.replaceAll('\n', '\v'));
  return `${[what, ...words].join('\t')}\n`;
}

const say = (what, fields = {}) => process.stdout.write(compose(what, fields));
const callerOf = ({caller: who} = {}) =>
  who && [who.name, who.service, who.tenant, who.passId, who.user].join(' ').trim();
const sayMessage = (what, {id}, message) =>
  say(what, {id, text: message?.text, sender: message?.sender, caller: callerOf(message),
    traceparent: message?.traceparent});
const contextOf = ({traceparent, tracestate}) => ({traceparent, tracestate});
const linesOf = (entries) => Object.entries(entries).map((entry) => entry.join('=')).join('\n') || undefined;
const entriesIn = (lines) =>
  Object.fromEntries(Array.from(lines.matchAll(/^(.*?)=(.*)$/gm), (found) => found.slice(1)));
const attachedTo = ({metadata, for_user: forUser}) =>
  ({metadata: metadata === undefined ? undefined : entriesIn(metadata), forUser});
const sayError = (what, {id}, {reason, delivered, retryable, code, message}) =>
  say(what, {id, reason, delivered, retryable, code, text: message});
const numbers = (order, names) =>
  Object.fromEntries(Object.entries(names).filter(([key]) => key in order).map(([key, name]) => [name, +order[key]]));

async function call(order) {
  const payload = order.pieces ? order.data.match(/\S+ ?/g).values() : order.data;
  const options = numbers(order, {timeout: 'timeoutMs', wait: 'waitMs', silence: 'silenceMs', lifetime: 'lifetimeMs',
    priority: 'priority', type: 'type'});
  for (const flag of ['repeatable', 'eager', 'detached', 'trace']) if (order[flag]) options[flag] = true;
  options.conversation = order.conversation;
  Object.assign(options, contextOf(order), attachedTo(order));
  cancellers.set(order.id, new AbortController());
  if (order.kind !== 'post') options.signal = cancellers.get(order.id).signal;
  try {
    const result = await agent[order.kind](order.to, payload, options);
    if (order.kind === 'stream') for await (const part of result) sayMessage('part', order, part);
    return void sayMessage('done', order, order.kind === 'request' ? result : undefined);
  } catch (error) {
    sayError('failed', order, error);
    return error;
  }
}

async function durable(order) {
  const {op, key, conversation} = order;
  const options = numbers(order, {timeout: 'timeoutMs', delay: 'delayMs', lifetime: 'lifetimeMs', attempts: 'attempts',
    attempt_timeout: 'attemptTimeoutMs', priority: 'priority', type: 'type'});
  if (op === 'submit') {
    Object.assign(options, contextOf(order), attachedTo(order));
    return {text: (await agent.submit(order.to, order.data, {...options, key, conversation})).id};
  }
  if (op === 'user') return {user: (await agent.job(order.of).status()).user};
  if (op === 'list') {
    let listed = '';
    for await (const job of agent.jobs({state: 'waiting', to: order.to})) listed += `${job.key}:${job.size},`;
    return {text: listed};
  }
  const {text, sender, state, attempt, to, due, ends, error} = await agent.job(order.of)[op](options);
  return {text, sender, state, attempt, to, due: due?.getTime(), ends: ends?.getTime(), error: error?.message};
}

const checkpoint = async ({what, text}, {job}) => ({text: (await job[what](text))?.text});
const reportFields = (order, promise) =>
  promise.then((fields) => say('done', {id: order.id, ...fields}), (error) => sayError('failed', order, error));

function ordersOf(job) {
  if (!jobs.has(job)) jobs.set(job, {waiting: [], wake() {}});
  return jobs.get(job);
}

async function callLater(orders) {
  if (orders.waiting.length === 0) await new Promise((resolve) => orders.wake = resolve);
  await call(orders.waiting.shift());
}

async function follow(order) {
  if (order.what === 'durable') return reportFields(order, durable(order));
  if (order.what === 'spawn') return void callLater(ordersOf(order.task));
  if (order.what === 'fail') throw order.code ? new HandlerError(+order.code, order.text) : new Error(order.text);
  if (order.what === 'block') {
    writeSync(1, compose('blocked', {job: order.job}));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  }
  const called = call(order);
  const error = !order.aside && await called;
  if (error) throw error;
  return undefined;
}

async function* inParts(message) {
  const {text, sender, capability, type, priority, wantsReply, timeLeftMs, signal, user} = message;
  const [job] = /(?<=")[a-z]+-tool-\d+/.exec(text) ?? text.split(' ');
  say('begun', {job, text, sender, capability, type, priority, wants_reply: wantsReply, caller: callerOf(message),
    metadata: linesOf(message.metadata), user: user && `${user.service}/${user.name}`, delegated: user?.delegated,
    headers: linesOf(message.headers()), attempt: message.job && `${message.job.id} ${message.job.attempt}`,
    time_left: timeLeftMs === undefined ? undefined : Math.floor(timeLeftMs), ...contextOf(message)});
  if (job.startsWith('echo')) return yield job;
  const orders = ordersOf(job);
  const aborted = once(signal, 'abort');
  try {
    while (!message.cancelled) {
      const order = orders.waiting.shift();
      if (!order) await Promise.race([aborted, new Promise((resolve) => orders.wake = resolve)]);
      else if (order.what === 'reply') return yield order.text;
      else if (order.what === 'part') yield order.text;
      else if (['load', 'save'].includes(order.what)) await reportFields(order, checkpoint(order, message));
      else if (order.what === 'retry_delay') await reportFields(order, message.job.setRetryDelayMs(+order.delay));
      else if (order.what === 'oversize' && order.text === 'result') return yield 'x'.repeat(17 << 20);
      else if (order.what === 'oversize') await message.job.save('x'.repeat(17 << 20));
      else await follow(order);
    }
  } finally {
    if (message.cancelled) say('cancelled', {job});
    if (message.cancelled && job.startsWith('lingering')) await new Promise((resolve) => orders.wake = resolve);
  }
}

async function whole(message) {
  let text = '';
  for await (const part of inParts(message)) text += part;
  return text;
}

const report = (order, promise) =>
  promise.then(() => sayMessage('done', order), (error) => sayError('failed', order, error));

const typed = new Map([whole, inParts].map((handler) => [handler, (_, message) => handler(message)]));

async function declareInApp(order, handler, options) {
  const declaring = app ?? new App({maskErrors: 'mask_errors' in order});
  declaring.serve(order.capability, {...options, tool: 'tool' in order}, handler);
  app = order.more && declaring;
  if (!order.more) await declaring.attach(agent);
}

const actions = {
  call,
  durable: (order) => reportFields(order, durable(order)),
  want: (order) => report(order, agent.want(order.selector, {group: order.group})),
  publish: (order) => report(order, agent.publish(order.record, order.data, contextOf(order))),
  enqueue: (order) => {
    for (const data of order.data.split(',')) agent.enqueue(order.record, data, contextOf(order));
    return report(order, agent.flush().then((count) => void say('flushed', {text: String(count)})));
  },
  about: ({id}) => say('done', {id, name: agent.name, agent: agent.id, registered: agent.registered}),
  cancel: ({id}) => cancellers.get(id).abort(),
  drain: () => agent.drain(),
  serve(order) {
    const isInApp = usesApp && order.capability;
    const plain = order.parts ? inParts : whole;
    const handler = isInApp ? typed.get(plain) : plain;
    const given = [order.shared ? handler : handler.bind(),
      {...numbers(order, {parallel: 'parallel'}), callers: order.callers?.split(',')}];
    if (isInApp) report(order, declareInApp(order, ...given));
    else report(order, order.capability ? agent.serve(order.capability, ...given) : agent.serve(...given));
  },
  async open(order) {
    const {file, pass, routers} = order;
    usesApp = order.app;
    try {
      agent = await connect({file, pass, routers, ...numbers(order, {max_waiting: 'maxWaiting'}), openTimeoutMs: 60_000,
        onWarning: (text) => say('warning', {text})});
    } catch (error) {
      return sayError('failed', order, error);
    }
    say('opened');
    return agent.run().then(() => say('ended'), (error) => sayError('ended', order, error));
  },
};

for await (const line of createInterface({input: process.stdin})) {
  const order = parse(line);
  if (order.job) {
    ordersOf(order.job).waiting.push(order);
    ordersOf(order.job).wake();
  } else {
    void actions[order.what](order);
  }
}
await agent?.close(0);
