// The clients of jobs_bench.sh: node load.mjs SYSTEM SUBMITTERS SECONDS. Each submitter waits for the confirmation of
// one 1 kB job before it submits the next. A worker in the same process handles up to 64 jobs at a time. The program
// prints the finished jobs per second, including the time to work off the backlog.
// `node load.mjs delayed SUBMITTERS COUNT` only submits that many small jobs to Sluice, with a delay of one day.
import {Buffer} from 'node:buffer';
import process from 'node:process';
import {setTimeout as sleep} from 'node:timers/promises';

const [system, submitters, amount] = process.argv.slice(2);
const TEXT = 'x'.repeat(1000);
const PAYLOAD = Buffer.from(TEXT);
const SLOTS = 64;
const inParallel = (count, work) => Promise.all(Array.from({length: count}, work));
let finished = 0;

/** Each function starts the worker, and returns a function that submits one job. */
const systems = {
  async sluice() {
    const {connect} = await import('sluice-agent');
    const [worker, client] = await inParallel(2, () => connect());
    await worker.serve('work', () => String(++finished), {parallel: SLOTS});
    return () => client.submit('@work', PAYLOAD);
  },
  async jetstream() {
    const {connect} = await import('@nats-io/transport-node');
    const {jetstream, jetstreamManager} = await import('@nats-io/jetstream');
    const [worker, client] = await inParallel(2, () => connect({servers: '127.0.0.1'}));
    const manager = await jetstreamManager(client);
    const name = `work${process.pid}`;
    await manager.streams.add({name, subjects: [name], retention: 'workqueue', storage: 'file'});
    await manager.consumers.add(name, {durable_name: 'worker', ack_policy: 'explicit'});
    const consumer = await jetstream(worker).consumers.get(name, 'worker');
    await consumer.consume({max_messages: SLOTS,
      callback: (message) => void message.ackAck({timeout: 60_000}).then(() => finished++)});
    const stream = jetstream(client);
    return () => stream.publish(name, PAYLOAD);
  },
  async bullmq() {
    const {Queue, Worker} = await import('bullmq');
    const connection = {host: '127.0.0.1'};
    new Worker('work', async () => 'done', {connection, concurrency: SLOTS}).on('completed', () => finished++);
    const queue = new Queue('work', {connection});
    return () => queue.add('job', TEXT);
  },
  async 'skip-locked'() {
    const {Pool} = await import('pg');
    const [worker, client] = [2, 16].map((max) => new Pool({host: '127.0.0.1', user: 'jobs', max}));
    await client.query(`CREATE TABLE IF NOT EXISTS queue (id bigserial PRIMARY KEY, state int, data bytea);
      CREATE INDEX IF NOT EXISTS waiting ON queue (id) WHERE state = 0`);
    void inParallel(2, async () => {
      for (;;) {
        const {rows} = await worker.query(`UPDATE queue SET state = 1 WHERE id = ANY (ARRAY(SELECT id FROM queue
          WHERE state = 0 ORDER BY id LIMIT ${SLOTS / 2} FOR UPDATE SKIP LOCKED)) RETURNING id, data`);
        await (rows.length === 0 ? sleep(5) :
          worker.query('UPDATE queue SET state = 2, data = $1 WHERE id = ANY ($2)', ['done', rows.map(({id}) => id)]));
        finished += rows.length;
      }
    });
    return () => client.query('INSERT INTO queue (state, data) VALUES (0, $1)', [PAYLOAD]);
  },
};

async function measure(submit, seconds) {
  const began = performance.now();
  let submitted = finished = 0;
  await inParallel(submitters, async () => {
    for (; performance.now() < began + 1000 * seconds; submitted++) await submit();
  });
  while (finished < submitted) await sleep(2);
  return 1000 * submitted / (performance.now() - began);
}

if (system === 'delayed') {
  const client = await (await import('sluice-agent')).connect();
  let left = Number(amount);
  await inParallel(submitters, async () => {
    while (left-- > 0) await client.submit('@work', 'later', {delayMs: 86_400_000});
  });
} else {
  const submit = await systems[system]();
  await measure(submit, Math.min(amount, 1));
  console.log(await measure(submit, amount));
}
process.exit();
