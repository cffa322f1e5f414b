// mcp_schemas.mjs TABLE: checks the simplified output schemas in the table with the older official client's validator.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { AjvJsonSchemaValidator } from '@modelcontextprotocol/sdk/validation/ajv';

for (const line of readFileSync(process.argv[2], 'utf8').match(/^\{.*/gm)) {
  const [, simplified, value] = line.split('\t').map((cell) => JSON.parse(cell));
  const validate = new AjvJsonSchemaValidator().getValidator({ $defs: { word: {} }, properties: { a: simplified } });
  assert.ok(validate({ a: value }).valid, line);
}
