// Serves capabilities through a gateway, and answers with its short name: replica.mjs FILE CAPABILITY...
import process from 'node:process';
import {connect} from 'sluice-agent';

const agent = await connect({file: process.argv[2], openTimeoutMs: 60_000});
for (const capability of process.argv.slice(3)) await agent.serve(capability, () => agent.name.split('/')[2]);
console.log('serving');
await agent.run();
