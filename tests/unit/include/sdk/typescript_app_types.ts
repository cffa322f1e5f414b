// Is only compiled: the types of a function are inferred from its schemas.
import {App} from 'sluice-agent';
import {z} from 'zod';

const app = new App();
const input = z.object({word: z.string().transform((word) => word.length), count: z.int().default(1)});
const output = z.object({total: z.number(), unit: z.enum(['kg', 'g']).default('g')});
app.serve('a', {input, output, tool: true}, ({word, count}) => ({total: word * count}));
app.serve('b', {input, output}, async (_, {priority}) => ({total: priority, unit: 'kg'}));
app.serve('c', {input, output}, async function* ({count}) {
  yield {total: count, unit: 'g'};
});
app.serve('d', {}, () => 'anything');
app.serve('literal', {output}, () => ({total: 1, unit: 'kg'}));
app.serve('list', {output: z.object({all: z.array(output)})}, async () => ({all: [{total: 1, unit: 'kg'}]}));
app.serve('pair', {output: z.tuple([z.int(), z.literal('a')])}, () => [1, 'a']);
app.serve('mixed', {input}, ({count}) => count ? 'text' : [1].values());
// @ts-expect-error: the input has no such field
app.serve('e', {input}, (given) => given.cuont);
// @ts-expect-error: the result does not match the schema
app.serve('f', {output}, () => ({total: 'many'}));
// @ts-expect-error: an array is not a stream
app.serve('g', {output}, () => [{total: 1}]);
await app.run(new URL('wss://agents.example.com'), {name: 'a'});
