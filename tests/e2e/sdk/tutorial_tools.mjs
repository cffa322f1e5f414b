// Lists and calls the tools of the tutorial and the Python guide with the official MCP clients, at both kinds of URL.
import assert from 'node:assert/strict';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { Client as OldClient } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport as OldTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';

const about = { name: 'test', version: '1' };
const clients = [
  [() => new OldClient(about), OldTransport],
  [() => new Client(about), StreamableHTTPClientTransport],
  [() => new Client(about, { versionNegotiation: { mode: 'auto' } }), StreamableHTTPClientTransport],
];
const tools = [
  { server: 'shop', tool: 'price', description: 'Price an order.', input: { item: 'tea' }, output: { total: 4 } },
  { server: 'calc', tool: 'add', description: 'Add two numbers.', input: { a: 2 }, output: { result: 3 } },
];

async function check(client, name, { description, input, output }) {
  // The gateway caches the merged list, and omits a server that is slow on a busy machine.
  const find = async () => (await client.listTools(undefined, { cacheMode: 'refresh' })).tools
    .find((one) => one.name === name);
  let listed;
  while (!(listed = await find())) await new Promise((resolve) => { setTimeout(resolve, 200); });
  assert.deepEqual([listed.description, listed.inputSchema.required], [description, Object.keys(input)]);
  assert.deepEqual((await client.callTool({ name, arguments: input })).structuredContent, output);
  const invalid = await client.callTool({ name, arguments: {} });
  assert.equal(invalid.isError, true);
  assert.equal(invalid.content[0].text.toLowerCase(), `${Object.keys(input)}: field required`);
}

for (const [create, Transport] of clients) {
  for (const row of tools) {
    for (const [path, name] of [['/mcp', `${row.server}__${row.tool}`], [`/mcp/${row.server}`, row.tool]]) {
      const client = create();
      await client.connect(new Transport(new URL(process.env.SLUICE_URL + path),
        { requestInit: { headers: { Authorization: `Bearer ${process.env.SLUICE_PASS}` } } }));
      await check(client, name, row);
      await client.close();
    }
  }
}
