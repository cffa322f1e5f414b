// The TypeScript program that moves_test.py controls. It reads commands and prints events, one per line.
import {EventEmitter, once} from 'node:events';
import process from 'node:process';
import {createInterface} from 'node:readline';
import {setImmediate} from 'node:timers/promises';

const {connect} = await import(`${process.argv[2]}/sluice-agent/dist/node.js`);
const {MoveSchedule} = await import(`${process.argv[2]}/sluice-agent/dist/move-schedule.js`);
MoveSchedule.prototype.takePauseMs = () => 200;

const report = (text) => process.stdout.write(`${text}\n`);
let agent;
let orders;

const commands = {
  async connect(routers, failback) {
    orders = new EventEmitter();
    agent = await connect({routers, pass: 'sluice-pass1.a.b', openTimeoutMs: 600_000, closeTimeoutMs: 600_000,
      acceptTimeoutMs: 600_000, failback: Boolean(failback), onWarning: (text) => report(`warns ${text}`)});
  },
  serve: (parallel) => agent.serve('work', async ({data}) => {
    const name = String.fromCharCode(...data);
    report(`handles ${name}`);
    for (let payload; (payload = (await once(orders, name))[0]);) await commands.request(payload);
  }, {parallel: Number(parallel)}),
  finish: (name) => orders.emit(name),
  nest: (name, payload) => orders.emit(name, payload),
  request: (payload) => agent.request('@other', payload),
  enqueue: (payload) => agent.enqueue({}, payload),
  publish: (payload) => agent.publish({}, payload),
  drain() {
    agent.drain();
    return agent.run();
  },
  abort: () => agent.close(0),
  gaps: () => agent.counters().subscription_gaps,
  sync: () => setImmediate(),
  exit: () => process.exit(0),
};

async function perform(command, ...words) {
  try {
    const result = await (commands[command] ?? agent[command]).apply(agent, words);
    report(`${command} returns ${typeof result === 'number' ? result : ''}`);
  } catch (error) {
    report(`${command} fails ${error.reason ?? error}`);
  }
}

for await (const line of createInterface({input: process.stdin})) void perform(...line.split(' '));
commands.exit();
