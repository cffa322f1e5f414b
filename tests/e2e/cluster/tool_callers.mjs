// tool_callers.mjs URL...: calls the tools that the file "tools" names, with both official MCP clients, at /mcp and
// /mcp/shop of each gateway. After each round it prints these names. It exits at the first failure.
import assert from 'node:assert/strict';
import {readFileSync} from 'node:fs';
import process from 'node:process';
import {Client, StreamableHTTPClientTransport} from '@modelcontextprotocol/client';
import {Client as OldClient} from '@modelcontextprotocol/sdk/client/index.js';
import {StreamableHTTPClientTransport as OldTransport} from '@modelcontextprotocol/sdk/client/streamableHttp.js';

const about = {name: 'test', version: '1'};
const requestInit = {headers: {Authorization: `Bearer ${process.env.PASS}`}};
const callers = [];
for (const url of process.argv.slice(2)) {
  for (const [path, prefix] of [['/mcp', 'shop__'], ['/mcp/shop', '']]) {
    for (const [client, Transport] of [[new OldClient(about), OldTransport],
      [new Client(about, {versionNegotiation: {mode: 'auto'}}), StreamableHTTPClientTransport]]) {
      await client.connect(new Transport(new URL(url + path), {requestInit}));
      callers.push((tool) => client.callTool({name: prefix + tool, arguments: {}}));
    }
  }
}
for (let calls = 0; ;) {
  const tools = readFileSync('tools', 'utf8').trim().split(' ');
  await Promise.all(callers.map(async (call) => {
    for (const tool of tools) assert.equal((await call(tool)).content[0].text, tool);
  }));
  calls += callers.length * tools.length;
  console.log(`${calls} calls: ${tools.join(' ')}`);
}
