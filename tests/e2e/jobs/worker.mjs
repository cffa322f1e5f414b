// Serves jobs through a gateway. Usage: node worker.mjs CAPABILITY
import process from 'node:process';
import {connect} from 'sluice-agent';

const agent = await connect({closeTimeoutMs: 300});
process.on('SIGTERM', () => agent.close().then(() => process.exit()));
await agent.serve(process.argv[2], async (message) => {
  if (await message.job.load()) return `attempt ${message.job.attempt}`;
  await message.job.save('half');
  console.log('saved', message.text);
  if (message.text !== 'block') return new Promise(() => {});
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 45_000);
  return 'late';
});
