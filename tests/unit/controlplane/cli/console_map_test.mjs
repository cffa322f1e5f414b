// The console's map of calls, without a browser: what it chooses, and that random graphs with cycles stay readable.
import assert from 'node:assert/strict';
import {readFileSync} from 'node:fs';
import test from 'node:test';

// Node.js takes a file *.js without a package for CommonJS.
const load = (name) => import(`data:text/javascript,${encodeURIComponent(
  readFileSync(new URL(`../../../../controlplane/cli/console/pages/${name}`, import.meta.url), 'utf8'))}`);
const {graphOf, isInactive, keyOf, neighbours} = await load('graph.js');
const {withoutSocket} = await load('format.js');
const {totalsOf} = await load('totals.js');
const {layOut} = await load('layout.js');

const row = (name, servedBy, callers, more = {}) => ({
  tenant: 1, tenant_name: 'one', name, kind: 'capability', health: 'good', served_by: servedBy, calls_per_second: 1,
  callers: callers.map((caller) => ({name: caller})), ...more,
});
const calls = ({edges}) => edges.map(({from, row: {name}}) => `${from.programs} > ${name}`).sort();

test('a program that serves and calls has one card, also in a cycle', () => {
  const graph = graphOf([row('x', ['a'], ['b', 'a']), row('y', ['b'], ['a']), row('z', ['b'], ['c'])], 10);
  assert.deepEqual(graph.cards.map(({programs, rows}) => `${programs}: ${rows.map(({name}) => name)}`),
    ['a: x', 'b: y,z', 'c: ']);
  assert.deepEqual(calls(graph), ['a > x', 'a > y', 'b > x', 'c > z']);
});

test('tenants do not share cards', () => {
  assert.equal(graphOf([row('x', ['a'], []), row('x', ['a'], [], {tenant: 2})], 10).cards.length, 2);
});

test('of 300 services, a missing one is drawn with its callers, and then the busiest', () => {
  const rows = Array.from({length: 300}, (_, i) => row(`s${i}`, [`p${i}`], [`c${i}`], {calls_per_second: 100 + i}));
  rows.push(row('gone', [], ['u', 'v'], {health: 'missing', calls_per_second: 0.1}));
  const graph = graphOf(rows, 7);
  assert.deepEqual(calls(graph), ['c298 > s298', 'c299 > s299', 'u > gone', 'v > gone']);
  rows[0].calls_per_second = 420;
  assert.deepEqual(calls(graphOf(rows, 7, {before: graph.shown})), calls(graph), 'a little more traffic moves nothing');
});

test('the map of one service has its callers, and what its programs call', () => {
  const rows = [row('x', ['a'], ['u']), row('y', ['b'], ['a', 'v']), row('z', ['c'], ['v'])];
  assert.deepEqual(calls(graphOf(neighbours(rows[0], rows), 10, {focus: keyOf(rows[0])})), ['a > y', 'u > x']);
});

// Points along a path of straight lines and Bézier curves.
function pointsOf(path) {
  const along = (points, t) => (points.length === 1 ? points[0] :
    along(points.slice(1).map(([x, y], i) => [x * t + points[i][0] * (1 - t), y * t + points[i][1] * (1 - t)]), t));
  const [[first], ...parts] = path.split(/[MLQC]/).slice(1)
    .map((part) => part.match(/\S+ \S+/g).map((pair) => pair.split(' ').map(Number)));
  return parts.flatMap((part, i) =>
    Array.from({length: 21}, (_, step) => along([parts[i - 1]?.at(-1) ?? first, ...part], step / 20)));
}

test('cards do not overlap, lines cross none, and all fits the width', () => {
  let seed = 1;
  const below = (end) => (seed = seed * 16807 % 2147483647) % end;
  for (let round = 0; round < 300; round++) {
    const cards = Array.from({length: 1 + below(25)}, () => ({height: 46 + below(4) * 42}));
    const edges = Array.from({length: below(cards.length * 2 + 1)},
      () => ({from: below(cards.length), to: below(cards.length), fromAt: 15, toAt: 40}));
    const width = 300 + below(1200);
    const {places, lines, cardWidth, height} = layOut(cards, edges, width);
    const boxes = places.map(({x, y}, i) => ({x, y, right: x + cardWidth, end: y + cards[i].height}));
    const inside = ([x, y]) => x >= 0 && x <= width && y >= 0 && y <= height;
    const under = ([x, y]) => boxes.filter((box) => x > box.x + 0.5 && x < box.right - 0.5 && y > box.y && y < box.end);
    assert.ok(cardWidth >= 150, `round ${round}`);
    for (const box of boxes) {
      assert.ok(inside([box.x, box.y]) && inside([box.right, box.end]), `round ${round}`);
      assert.deepEqual(under([box.x + 1, box.y + 1]), [box], `round ${round}`);
    }
    lines.forEach(({path, tip}, i) => {
      const to = boxes[edges[i].to];
      assert.deepEqual([tip.x, tip.y], [tip.direction > 0 ? to.x : to.right, to.y + 40], `round ${round}`);
      assert.ok(pointsOf(path).every((point) => inside(point) && under(point).length === 0), `round ${round}: ${path}`);
    });
  }
});

test('callers stand to the left, and only the line that closes a cycle runs back', () => {
  const edges = [[0, 1], [1, 2], [2, 3], [3, 1]].map(([from, to]) => ({from, to, fromAt: 15, toAt: 40}));
  assert.deepEqual(layOut(Array(4).fill({height: 70}), edges, 1100).lines.map(({tip}) => tip.direction), [1, 1, 1, -1]);
});

test('a service is inactive only without replicas, calls and problems', () => {
  const stopped = {health: 'idle', members: 0, problem: ''};
  assert.ok(isInactive(stopped) && isInactive({...stopped, members: null}));
  for (const change of [{members: 1}, {health: 'missing'}, {health: 'good'}, {problem: 'stalled'}, {has_jobs: true}]) {
    assert.ok(!isInactive({...stopped, ...change}));
  }
});

test('panels omit the socket, however it is quoted', () => {
  for (const option of ['', '--socket /run/api.sock ', `--socket '/ann'\\''s files/api.sock' `]) {
    assert.equal(withoutSocket(`sluice ${option}capability show 'a and b'`), `sluice capability show 'a and b'`);
  }
});

// `callers` maps each name to its calls, of which half have failed.
function called(name, program, callers, more = {}) {
  const figures = (calls) => ({calls, errors: calls / 2, calls_per_second: calls / 4});
  const all = figures(Object.values(callers).reduce((a, b) => a + b));
  return row(name, [program], [], {
    recent: all, calls_per_second: all.calls_per_second, tools: name.startsWith('mcp/') ? 1 : 0,
    callers: Object.entries(callers).map(([caller, calls]) => ({name: caller, ...figures(calls)})), ...more,
  });
}

test('a tool call counts once in the totals', () => {
  const app = [called('mcp/shop', 'shop', {host: 12}), called('shop/price', 'shop', {host: 8, web: 100}),
    called('shop', 'shop', {host: 2})];
  assert.deepEqual(totalsOf(app), {calls: 112, errors: 56, calls_per_second: 28});
  const callsWith = (...rest) => totalsOf([called('mcp/shop', 'shop', {host: 12}), called(...rest)]).calls;
  assert.equal(callsWith('shop/price', 'shop', {host: 20}), 20, 'the caller also calls the function directly');
  assert.equal(callsWith('shop/price', 'shop', {'(other)': 12}), 12);
  assert.equal(callsWith('shop/price', 'unrelated', {host: 8}), 20);
  assert.equal(callsWith('shop/price', 'shop', {host: 8}, {tenant: 2}), 20);
  assert.equal(callsWith('shopping/price', 'shop', {host: 8}), 20);
});
