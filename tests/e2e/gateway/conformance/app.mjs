// An App with the tools that MCP's conformance scenarios call. app.py has the same ones.
import {readFileSync} from 'node:fs';
import process from 'node:process';
import {setTimeout as sleep} from 'node:timers/promises';
import {App, HandlerError, ToolResult, reportProgress} from 'sluice-agent';

const image = {type: 'image', data: '/w==', mimeType: 'image/png'};
const resource = {type: 'resource', resource: {uri: 'test://embedded', mimeType: 'text/plain', text: 'embedded'}};
const tools = {
  simple_text: () => 'This is a simple text response for testing.',
  image_content: () => new Blob(['bytes'], {type: 'image/png'}),
  audio_content: () => new Blob(['bytes'], {type: 'audio/wav'}),
  embedded_resource: () => new ToolResult({content: [resource]}),
  multiple_content_types: () => new ToolResult({content: [{type: 'text', text: 'Several'}, image, resource]}),
  error_handling: () => Promise.reject(new HandlerError(400, 'This tool fails on purpose')),
  async tool_with_progress(_, message) {
    for (const progress of [0, 50, 100]) {
      await reportProgress(message, progress, 100);
      await sleep(50);
    }
    return 'done';
  },
};

const app = new App();
for (const [name, body] of Object.entries(tools)) app.serve(`ts/test_${name}`, {tool: true, description: name}, body);
const inputSchema = JSON.parse(readFileSync(new URL('app.schema.json', import.meta.url), 'utf8'));
app.serve('ts/json_schema_2020_12_tool', {tool: {inputSchema, verbatim: true}, description: 'Has its own schema'},
  (details) => details);
await app.run(process.argv[2], {openTimeoutMs: 60_000});
