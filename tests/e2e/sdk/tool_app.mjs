// The tools of tool-functions.sh. tool_app.py has the same ones.
import {existsSync, writeFileSync} from 'node:fs';
import process from 'node:process';
import {setTimeout as sleep} from 'node:timers/promises';
import {App, HandlerError, ToolResult, connect, reportProgress} from 'sluice-agent';
import {z} from 'zod';

const app = new App({instructions: 'Add before you pay.'});
const {REPLICA} = process.env;
const tool = true;
app.serve('ts/cart/add', {tool}, () => REPLICA);
app.serve('ts/single', {tool, parallel: 1, input: z.object({hold: z.boolean().optional()})}, async ({hold}) => {
  if (hold) writeFileSync('held', REPLICA);
  while (hold && existsSync('held')) await sleep(50);
  return REPLICA;
});
app.serve('ts/find', {tool: {title: 'Find', annotations: {readOnlyHint: true}}},
  () => Promise.reject(new HandlerError(404, 'not sold here')));
app.serve('ts/crash', {tool}, () => Promise.reject(new Error('a bug')));
app.serve('ts/private', {tool, callers: ['e2e/test/admin']}, () => 'secret');
app.serve('ts/internal', {}, () => 'secret');
app.serve('ts/chart', {tool}, async (_, message) => {
  for (const step of [1, 1, 2]) await reportProgress(message, step, 2, 'drawing');
  return new Blob([Uint8Array.of(255)], {type: 'image/png'});
});
app.serve('ts/figure', {tool}, () => ['title', new Blob([Uint8Array.of(255)], {type: 'image/png'})]);
app.serve('ts/pages', {tool}, function* () {
  yield* 'ab';
});
app.serve('ts/echo', {tool, input: z.object({value: z.any()})}, ({value}) => value);
app.serve('ts/ported', {tool}, () => new ToolResult({content: [{type: 'text', text: 'no'}], isError: true}));
const agent = await connect(process.argv[2], {openTimeoutMs: 60_000});
await app.attach(agent);
console.log('serving');
await agent.run();
