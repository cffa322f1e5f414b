// Is only compiled: the installed package has types, which need none of Node.js.
import * as telemetry from '@opentelemetry/api';
import {HandlerError, SluiceError, connect, type Agent, type Input, type JobAttempt, type Message} from 'sluice-agent';
import {handle, message as made} from 'sluice-agent/testing';

const agent: Agent = await connect({routers: ['wss://agents.example.com'], pass: async () => 'sluice-pass1.a.b'});
await agent.serve('count', async function* (message) {
  for await (const part of message) yield part.data.length + (message.signal.aborted ? 0 : 1);
}, {parts: true});
await connect({telemetry});
await agent.serve(({traceparent}) => agent.post('@log', '', {traceparent, trace: true}));
await agent.serve((message) => message.json<{text: string}>().text);
await agent.serve('pay', ({caller}) => caller?.user ?? caller?.passId, {callers: ['acme/prod/web']});
// @ts-expect-error: it is a list
await agent.serve('pay', String, {callers: 'acme/prod/web'});
await agent.serve('find', async (message) => {
  await agent.want('a=1', 'b=2', {timeoutMs: 5});
  agent.post('@log', message, {parent: message, priority: message.priority, lifetimeMs: 5});
  throw new HandlerError(404, (await agent.publish({a: 1})).agents.join());
});
await agent.serve('desk', async (message) => {
  await agent.submit('@mail', '', {metadata: {...message.metadata, step: '2'}, forUser: message.user});
  // @ts-expect-error: the values are strings
  await agent.send('@log', '', {metadata: {step: 2}, forUser: 'acme/prod/people/ann'});
  return fetch('https://agents.example.com/any/orders', {headers: message.headers()});
});
try {
  const reply: Message = await agent.request('@count', {a: 1}, {timeoutMs: 5});
  for await (const part of agent.stream(reply.sender)) console.log(part.text.trim());
  // @ts-expect-error: times have their unit
  await agent.send('@count', '', {timeout: 5});
} catch (error) {
  // @ts-expect-error: there is no such reason
  if (error instanceof SluiceError && error.reason === 'late') console.log(error.retryable);
}
console.log((await handle((input) => input.capability, made('a', {capability: 'b'}))).parts[0]?.text);

// A mock needs only these members.
const attempt: JobAttempt = {id: 'a', attempt: 1, load: async () => undefined, save: async () => {}};
const mocked: Pick<Input, 'job'> = {job: attempt};
await mocked.job?.setRetryDelayMs?.(1000);
