// An MCP server on stdio, whose tool continues the trace in `_meta`.
import {McpServer} from '@modelcontextprotocol/sdk/server/mcp.js';
import {StdioServerTransport} from '@modelcontextprotocol/sdk/server/stdio.js';
import {ROOT_CONTEXT, propagation, trace} from '@opentelemetry/api';
import './spans.mjs';

const server = new McpServer({name: 'tools', version: '1'});
server.registerTool('who', {}, ({_meta: meta = {}}) => {
  trace.getTracer('server').startSpan('tools/call who', {}, propagation.extract(ROOT_CONTEXT, meta)).end();
  return {content: [{type: 'text', text: meta['sluice/caller'] ? 'sealed' : 'clear'}]};
});
await server.connect(new StdioServerTransport());
