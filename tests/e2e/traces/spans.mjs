// Sets OpenTelemetry up as a program would. Each span becomes a line of the file SPANS, with the name in PROGRAM.
import {appendFileSync} from 'node:fs';
import process from 'node:process';
import {NodeTracerProvider, SimpleSpanProcessor} from '@opentelemetry/sdk-trace-node';

const exporter = {
  export(spans, done) {
    for (const span of spans) {
      const {traceId: trace, spanId: id} = span.spanContext();
      const line = {trace, id, parent: span.parentSpanContext?.spanId, name: `${process.env.PROGRAM}: ${span.name}`};
      appendFileSync(process.env.SPANS, `${JSON.stringify(line)}\n`);
    }
    done({code: 0});
  },
  async shutdown() {},
};
new NodeTracerProvider({spanProcessors: [new SimpleSpanProcessor(exporter)]}).register();
