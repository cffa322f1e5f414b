// Lays a directed graph out in columns, callers to the left (Sugiyama's method). An edge that closes a cycle runs from
// right to left. One that skips columns passes between their cards. Where the width allows too few columns, as on a
// phone, edges within a column run in lanes to its left. No edge crosses a card. Uses nothing of the browser.

const CARD = {least: 176, most: 236, alone: 320};
const GAP = {least: 58, most: 220};
const SPACE = {card: 20, passage: 11};
const LANE = {first: 20, step: 9, most: 48, alone: 84};
const EASY_HEIGHT = 440;
const SWEEPS = 8;
export const ARROW = 7;

const sum = (values) => values.reduce((a, b) => a + b, 0);
const clamp = (value, least, most) => Math.max(least, Math.min(value, most));
const spaceBetween = (a, b) => (a.card && b.card ? SPACE.card : SPACE.passage);
const heightOf = (column) => sum(column.map((box, i) => box.height + (i ? spaceBetween(column[i - 1], box) : 0)));

export const columnsIn = (width) => Math.max(Math.floor((width + GAP.least) / (CARD.least + GAP.least)), 1);

// Callers before those they call, except where an edge closes a cycle. Sets `layer`.
function inLayers(boxes) {
  const order = [];
  const seen = new Set();
  function visit(box) {
    if (seen.has(box)) return;
    seen.add(box);
    box.calls.forEach(visit);
    order.unshift(box);
  }
  boxes.filter((box) => box.callers.length === 0).reverse().forEach(visit);
  boxes.forEach(visit);
  const later = (box) => box.calls.filter((other) => order.indexOf(other) > order.indexOf(box));
  for (const box of order) for (const next of later(box)) next.layer = Math.max(next.layer, box.layer + 1);
  // One that nobody calls stands next to the first that it calls.
  for (const box of order.filter((one) => one.callers.length === 0 && one.calls.length > 0)) {
    box.layer = Math.min(...box.calls.map((next) => next.layer)) - 1;
  }
  return order;
}

// Moves cards of `movable` from a column that is too tall to the one beside it, those with the fewest edges first.
function relieve(column, beside, movable, tall) {
  const edges = (box) => box.calls.length + box.callers.length;
  for (const box of column.filter(movable).reverse().sort((a, b) => edges(a) - edges(b))) {
    if (heightOf(column) > tall) beside.unshift(...column.splice(column.indexOf(box), 1));
  }
}

// Sets `column`. Spare columns make tall ones shorter; cards without edges fill the shortest.
function inColumns(order, fit) {
  const isAlone = (box) => box.calls.length + box.callers.length === 0;
  const isLeaf = (box) => box.calls.length === 0;
  const layers = Math.max(...order.map((box) => box.layer)) + 1;
  const columns = Array.from({length: Math.min(layers, fit)}, () => []);
  for (const box of order.filter((one) => !isAlone(one))) {
    columns[Math.floor(box.layer * columns.length / layers)].push(box);
  }
  let tall = Math.max(EASY_HEIGHT, heightOf(order) / fit * 1.25);
  while (columns.length < fit) columns.unshift([]);
  for (let i = fit - 1; i > 0; i--) relieve(columns[i], columns[i - 1], (box) => box.callers.length === 0, tall);
  columns.push(...columns.splice(0, columns.findIndex((column) => column.length > 0)));
  tall = Math.max(tall, ...columns.map((column) => heightOf(column.filter((box) => !isLeaf(box)))));
  for (let i = 0; i + 1 < fit; i++) relieve(columns[i], columns[i + 1], isLeaf, tall);
  const used = Math.max(columns.findLastIndex((column) => column.length > 0) + 1,
    Math.min(order.filter(isAlone).length, fit));
  columns.length = used;
  for (const box of order.filter(isAlone)) {
    columns.reduce((a, b) => (heightOf(b) < heightOf(a) ? b : a)).push(box);
  }
  columns.forEach((column, i) => column.forEach((box) => Object.assign(box, {column: i})));
  return columns;
}

// The stops of an edge, each {box, at}. Those of one caller and `kind` share their passage through a column.
function stopsOf({from, to, fromAt, toAt, kind}, columns) {
  const stops = [{box: from, at: fromAt}];
  const step = Math.sign(to.column - from.column);
  for (let column = from.column + step; column !== to.column; column += step) {
    let passage = columns[column].find((box) => box.of === from && box.kind === kind);
    if (!passage) columns[column].push(passage = {of: from, kind, column, height: 2, y: 0});
    stops.push({box: passage, at: 1});
  }
  return [...stops, {box: to, at: toAt}];
}

// Moves the boxes as near to their `wish` as their order and the height allow (pooling adjacent violators).
function settle(column, height) {
  const pools = [];
  let offset = 0;
  column.forEach((box, i) => {
    offset += i ? column[i - 1].height + spaceBetween(column[i - 1], box) : 0;
    let pool = {boxes: [[box, offset]], top: box.wish - offset};
    while (pools.at(-1)?.top > pool.top) {
      const boxes = [...pools.pop().boxes, ...pool.boxes];
      pool = {boxes, top: sum(boxes.map(([one, below]) => one.wish - below)) / boxes.length};
    }
    pools.push(pool);
  });
  const slack = height - heightOf(column);
  for (const {boxes, top} of pools) for (const [box, below] of boxes) box.y = Math.round(clamp(top, 0, slack) + below);
}

const yOf = ({box, at}) => box.y + at;

// Mostly the number of crossings; of equals, the flatter is better.
function disorder(spans) {
  const crosses = ([a, b], [c, d]) => a.box.column === c.box.column && (yOf(a) - yOf(c)) * (yOf(b) - yOf(d)) < 0;
  return sum(spans.map((span, i) =>
    spans.slice(i + 1).filter((other) => crosses(span, other)).length + Math.abs(yOf(span[0]) - yOf(span[1])) / 400));
}

// Sets `y`: sweeps to and fro, and draws each box towards its neighbours. `spans`: pairs of stops, the left one first.
function arrange(columns, spans) {
  const boxes = columns.flat();
  const height = Math.max(...columns.map(heightOf)) * (columns.length > 1 ? 1.08 : 1);
  function pull(column, sides, reorder) {
    for (const box of column) {
      const wishes = sides.flatMap((side) => spans.filter((span) => span[1 - side].box === box)
        .map((span) => yOf(span[side]) - span[1 - side].at));
      box.wish = wishes.length > 0 ? sum(wishes) / wishes.length : box.y;
    }
    column.sort(reorder ? (a, b) => a.wish + a.height / 2 - b.wish - b.height / 2 : (a, b) => a.y - b.y);
    settle(column, height);
  }
  for (const column of columns) {
    for (const box of column) box.wish = height / 2;
    settle(column, height);
  }
  let best = {disorder: Infinity};
  for (let sweep = 0; sweep < SWEEPS; sweep++) {
    for (const column of sweep % 2 ? [...columns].reverse() : columns) pull(column, [sweep % 2], true);
    for (const column of [...columns, ...columns]) pull(column, [0, 1], false);
    const now = disorder(spans);
    if (now < best.disorder) best = {disorder: now, ys: boxes.map((box) => box.y)};
  }
  const top = Math.min(...best.ys);
  boxes.forEach((box, i) => Object.assign(box, {y: best.ys[i] - top}));
}

// Sets `lane` for each caller with edges within its column, so that those side by side differ; gives their number.
function assignLanes(routes) {
  const runs = new Map();
  for (const stops of routes.filter(([from, to]) => from.box.column === to.box.column)) {
    runs.set(stops[0].box, [...runs.get(stops[0].box) ?? [], ...stops.map(yOf)]);
  }
  const placed = [];
  const spans = [...runs].map(([box, ys]) => ({box, top: Math.min(...ys), end: Math.max(...ys)}));
  for (const run of spans.sort((a, b) => a.end - a.top - (b.end - b.top))) {
    const beside = placed.filter(({box, top, end}) =>
      box.column === run.box.column && top <= run.end && run.top <= end);
    run.box.lane = 0;
    while (beside.some(({box}) => box.lane === run.box.lane)) run.box.lane += 1;
    placed.push(run);
  }
  return Math.max(0, ...placed.map(({box}) => box.lane + 1));
}

function inLane([from, to], away) {
  const [x, y, end] = [from.box.x, yOf(from), yOf(to)];
  const bend = Math.min(10, Math.abs(end - y) / 2);
  const turn = Math.sign(end - y) * bend;
  return {
    path: `M${x} ${y}L${x - away + bend} ${y}Q${x - away} ${y} ${x - away} ${y + turn}L${x - away} ${end - turn}` +
      `Q${x - away} ${end} ${x - away + bend} ${end}L${x - ARROW} ${end}`,
    tip: {x, y: end, direction: 1}, middle: null,
  };
}

function across(stops, width) {
  const direction = Math.sign(stops[1].box.column - stops[0].box.column);
  const side = ({box}, leaving) => box.x + (leaving === direction > 0 ? width : 0);
  let path = '';
  let middle = null;
  stops.slice(1).forEach((to, i) => {
    const [x, y] = [side(stops[i], true), yOf(stops[i])];
    const end = side(to, false) - (to.box.card ? direction * ARROW : 0);
    const half = (x + end) / 2;
    path += `${i ? 'L' : 'M'}${x} ${y}C${half} ${y} ${half} ${yOf(to)} ${end} ${yOf(to)}`;
    middle = {x: half, y: (y + yOf(to)) / 2};
  });
  return {path, tip: {x: side(stops.at(-1), false), y: yOf(stops.at(-1)), direction}, middle};
}

// `cards`: [{height}]; `edges`: [{from, to, fromAt, toAt, kind}], with the indices of cards, and how far below their
// tops the edge begins and ends. Gives {places: [{x, y}], lines: [{path, tip, middle}], cardWidth, gap, height}.
export function layOut(cards, edges, width) {
  const boxes = cards.map(({height}) => ({card: true, height, layer: 0, y: 0, calls: [], callers: []}));
  const links = edges.map((edge) => ({...edge, from: boxes[edge.from], to: boxes[edge.to]}));
  for (const {from, to} of links.filter((link) => link.from !== link.to)) {
    from.calls.push(to);
    to.callers.push(from);
  }
  const columns = inColumns(inLayers(boxes), columnsIn(width));
  const routes = links.map((link) => stopsOf(link, columns));
  arrange(columns, routes.flatMap((stops) => stops.slice(1).map((stop, i) => [stops[i], stop]))
    .filter(([a, b]) => a.box.column !== b.box.column).map((span) => span.sort((a, b) => a.box.column - b.box.column)));

  const count = columns.length;
  const lanes = assignLanes(routes);
  const step = Math.min(LANE.step, ((count > 1 ? LANE.most : LANE.alone) - LANE.first) / Math.max(lanes - 1, 1));
  const gutter = columns[0].some((box) => 'lane' in box) ? LANE.first + (lanes - 1) * step + 2 : 0;
  const room = width - gutter;
  const cardWidth = Math.floor(count > 1 ?
    Math.min((room - (count - 1) * GAP.least) / count, Math.max(CARD.least, room / count * 0.72), CARD.most) :
    Math.min(room, CARD.alone));
  const gap = count > 1 ? Math.floor(Math.min((room - count * cardWidth) / (count - 1), GAP.most)) : 0;
  const left = Math.floor(gutter + (room - count * cardWidth - (count - 1) * gap) / 2);
  for (const box of columns.flat()) box.x = left + box.column * (cardWidth + gap);
  return {
    places: boxes.map(({x, y}) => ({x, y})), cardWidth, gap,
    height: Math.max(...columns.flat().map((box) => box.y + box.height)),
    lines: routes.map((stops) => (stops[0].box.column === stops[1].box.column ?
      inLane(stops, LANE.first + stops[0].box.lane * step) : across(stops, cardWidth))),
  };
}
