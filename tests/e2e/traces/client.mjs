// client.mjs URL: asks @front as a whole and in parts. Prints the form, the id of the trace and the reply of each.
import process from 'node:process';
import * as telemetry from '@opentelemetry/api';
import {connect} from 'sluice-agent';
import './spans.mjs';

const agent = await connect({routers: process.argv[2], telemetry});
const options = {timeoutMs: 60_000, waitMs: 60_000};
const forms = {
  whole: async () => (await agent.request('@front', 'ab', options)).text,
  async parts() {
    const texts = [];
    for await (const part of agent.stream('@front', ['a', 'b'].values(), options)) texts.push(part.text);
    return texts.join('|');
  },
};
for (const [form, ask] of Object.entries(forms)) {
  await telemetry.trace.getTracer('client').startActiveSpan('job', async (span) => {
    console.log(form, span.spanContext().traceId, await ask());
    span.end();
  });
}
await agent.close();
