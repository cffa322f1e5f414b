// a2a_compare.mjs DIRECT GATEWAY BRIDGE: makes the same calls at three addresses of one server of
// tests/interop/a2a/server.mjs, with the variable PASS. Results, errors, statuses, types and extensions must be equal,
// but for what config/manual/gateway/a2a.md lists under "Differences from a direct connection".
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { SendMessageRequest, TaskPushNotificationConfig } from '@a2a-js/sdk';
import { ClientFactory, DefaultAgentCardResolver, JsonRpcTransportFactory } from '@a2a-js/sdk/client';

const [direct, ...others] = process.argv.slice(2);
const extension = 'https://example.org/rhyme/v1';
const say = (text, fields = {}, configuration = undefined) => SendMessageRequest.fromJSON(
  { message: { messageId: randomUUID(), role: 'ROLE_USER', parts: [{ text }], ...fields }, configuration });
const all = async (stream) => {
  const events = [];
  for await (const event of stream) events.push(event);
  return events;
};
const withoutAddresses = (card) => ({ ...card, securitySchemes: 0, securityRequirements: 0, signatures: 0,
  supportedInterfaces: card.supportedInterfaces.map((one) => ({ ...one, url: 0 })) });

// Each gets the client and its options.
const calls = {
  'a message': (client, options) => client.sendMessage(say('Grüße "\\\n\u2028 \u{1f4e6}'), options),
  'files and data': (client, options) => client.sendMessage(say('', { metadata: { a: [1.5, null] },
    parts: [{ text: 'x' }, { raw: 'AP8=', mediaType: 'a/b' }, { data: { long: 'x'.repeat(90_000) } }] }), options),
  'a stream': (client, options) => all(client.sendMessageStream(say('hello'), options)),
  async 'input, history and context'(client, options) {
    const task = await client.sendMessage(say('ask me'), options);
    return [task, await client.sendMessage(say('yes', { taskId: task.id }), options),
      await client.getTask({ id: task.id, historyLength: 1 }, options),
      await client.sendMessage(say('more', { contextId: task.contextId, referenceTaskIds: [task.id] }), options)];
  },
  async 'a list'(client, options) {
    const { contextId } = await client.sendMessage(say('hello'), options);
    return client.listTasks({ contextId, pageSize: 5, pageToken: '', status: 0 }, options);
  },
  async 'subscribe and cancel'(client, options) {
    const task = await client.sendMessage(say('work', {}, { returnImmediately: true }), options);
    const stream = client.resubscribeTask({ id: task.id }, options);
    return [task, await stream.next(), await client.cancelTask({ id: task.id }, options), await all(stream)];
  },
  async 'push notification configs'(client, options) {
    const { id: taskId } = await client.sendMessage(say('ask me'), options);
    const config = { taskId, id: 'one', url: 'https://client.invalid/hook' };
    return [await client.createTaskPushNotificationConfig(TaskPushNotificationConfig.fromJSON(config), options),
      await client.getTaskPushNotificationConfig(config, options),
      await client.listTaskPushNotificationConfig({ taskId }, options),
      await client.deleteTaskPushNotificationConfig(config, options)];
  },
  'an unknown task': (client, options) => client.getTask({ id: 'none' }, options),
  'a stream of an unknown task': (client, options) => all(client.resubscribeTask({ id: 'none' }, options)),
  'cancel a task that has ended': async (client, options) =>
    client.cancelTask({ id: (await client.sendMessage(say('hello'), options)).id }, options),
  'a missing extension': (client) => client.sendMessage(say('hello')),
  'a stream with a missing extension': (client) => all(client.sendMessageStream(say('hello'))),
  'the extended card': async (client, options) => withoutAddresses(await client.getAgentCard(options)),
};

// What the official client never sends: a body, and headers.
const rpc = (method, params) => JSON.stringify({ jsonrpc: '2.0', id: 'a', method, params });
const hello = SendMessageRequest.toJSON(say('hello'));
const both = { Accept: 'application/json, text/event-stream' };
const requests = {
  'a stream without Accept': [rpc('SendStreamingMessage', hello)],
  'a message that takes events': [rpc('SendMessage', hello), both],
  'an unknown method': [rpc('Rhyme', {}), both],
  'wrong parameters': [rpc('SendMessage', [])],
  'an unknown version': [rpc('SendMessage', hello), { 'A2A-Version': '9.9' }],
  'no JSON': ['{"jsonrpc":'],
};

async function transcript(address, version) {
  const legacyCompat = { enabled: version === '0.3' };
  const header = legacyCompat.enabled ? 'X-A2A-Extensions' : 'A2A-Extensions';
  let heads = [];
  const fetchImpl = async (url, init) => {
    assert.equal(new URL(url).origin, new URL(address).origin);
    const headers = { ...init?.headers, Authorization: `Bearer ${process.env.PASS}` };
    const response = await fetch(url, { ...init, headers });
    heads.push([response.status, response.headers.get('Content-Type').split(';')[0], response.headers.get(header)]);
    return response;
  };
  const oldCard = async (url) =>
    Response.json({ ...(await (await fetchImpl(url)).json()), supportedInterfaces: undefined });
  const fetchCard = legacyCompat.enabled ? oldCard : fetchImpl;
  const card = await new DefaultAgentCardResolver({ legacyCompat, fetchImpl: fetchCard }).resolve(address);
  const factory = new ClientFactory({ transports: [new JsonRpcTransportFactory({ legacyCompat, fetchImpl })] });
  const client = await factory.createFromAgentCard(card);
  const said = { card: withoutAddresses(card) };
  const note = async (name, call) => {
    heads = [];
    said[name] = { heads, ...(await call().then((result) => ({ result }), (error) => ({ error: `${error}` }))) };
  };
  for (const [name, call] of Object.entries(calls)) {
    await note(name, () => call(client, { serviceParameters: { [header]: extension } }));
  }
  if (legacyCompat.enabled) {  // the error comes as an event
    const name = 'a stream with a missing extension';
    said[name] = /Client must declare support.*v1/.exec(said[name].error)[0];
  }
  for (const [name, [body, more]] of Object.entries(legacyCompat.enabled ? {} : requests)) {
    const headers = { 'Content-Type': 'application/json', 'A2A-Version': version, [header]: extension, ...more };
    const { url } = card.supportedInterfaces[0];
    await note(name, async () => (await fetchImpl(url, { method: 'POST', body, headers })).text());
  }
  // Equal ids stay equal.
  const ids = new Map();
  return JSON.parse(JSON.stringify(said)
    .replace(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, (id) => ids.get(id) ?? ids.set(id, `id ${ids.size}`).get(id))
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'time'));
}

for (const version of ['1.0', '0.3']) {
  const wanted = await transcript(direct, version);
  assert.ok(wanted['subscribe and cancel'].result && /TaskNotFound/.test(wanted['an unknown task'].error));
  for (const address of others) {
    const got = await transcript(address, version);
    for (const name of Object.keys(wanted)) {
      try {
        assert.deepEqual(got[name], wanted[name]);
      } catch (error) {
        console.log(`${name}, with A2A ${version} at ${address}: ${error.message.slice(0, 1000)}`);
        process.exitCode = 1;
      }
    }
  }
}
