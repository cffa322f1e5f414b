// Draws who calls whom. A line is as wide as its calls are many, and dashed where they fail. Pointer and focus bring
// out the lines of one card or service. One unit is a pixel at the usual size of the type.

import {link} from './api.js';
import {addressOf, errorRate, healthOf, kindOf} from './calls.js';
import {h, patch} from './dom.js';
import {counted, latency, number, percent, rate} from './format.js';
import {graphOf, inTrouble, keyOf} from './graph.js';
import {ARROW, columnsIn, layOut} from './layout.js';
import {ICONS} from './parts.js';

const USUAL_FONT_PX = 14;
const HEAD = 28;
const ROW = 42;
const CALLER = 46;
const MARGIN = 3;
const CARDS_PER_COLUMN = 4;
const FEWEST_CARDS = 9;
const MOST_CARDS = 28;
const LABELLED_LINES = 8;
const BUSY = 30;  // calls per second; fewer never get the widest line
const LINES = {flow: 'calls', warn: 'some fail', fail: 'most fail'};
const TONES = Object.keys(LINES);  // the last is drawn on top

const ruler = document.createElement('canvas').getContext('2d');

// Names share their beginnings, so a long one loses its middle. `font` is as in calls.css.
function fitted(text, width, font) {
  ruler.font = `${font} ${getComputedStyle(document.body).fontFamily}`;
  const fits = (candidate) => ruler.measureText(candidate).width <= width;
  if (fits(text)) return text;
  const letters = [...text];
  const cut = (kept) => `${letters.slice(0, kept / 3).join('')}…${letters.slice(-Math.ceil(kept * 2 / 3)).join('')}`;
  let kept = Math.min(letters.length - 1, Math.ceil(width / 4));
  while (kept > 1 && !fits(cut(kept))) kept -= 1;
  return cut(kept);
}

// The first of these texts that fits.
const firstFitting = (texts, width, font) =>
  texts.find((text) => fitted(text, width, font) === text) ?? fitted(texts.at(-1), width, font);

// Says less where there is less room.
function summaries(row) {
  const {word} = healthOf(row);
  const [calls, share] = [rate(row.calls_per_second), errorRate(row)];
  if (row.health === 'idle') return [[word, row.members > 0 && counted(row.members, 'replica')], [word]];
  if (row.health === 'missing' || (inTrouble(row) && share === 0)) return [[word, calls], [word]];
  if (inTrouble(row)) return [[word, `${percent(share)} of ${calls}`], [word, percent(share)], [word]];
  const failed = share >= 0.01 && `${percent(share)} fail`;
  return [[calls, failed, row.recent.taken && `p99 ${latency(row.recent.taken.p99_ns)}`], [calls, failed]];
}

function service(row, y, width, focus) {
  const {tone, sign, word} = healthOf(row);
  const callers = row.callers.map(({name}) => name).join(', ');
  const said = [`${row.name}: ${word}`, row.problem, kindOf(row), callers && `called by ${callers}`].filter(Boolean);
  const lines = summaries(row).map((parts) => parts.filter(Boolean).join(' · '));
  return h(`svg:a.service.${tone}`,
    {href: addressOf(row), 'data-key': keyOf(row), 'aria-current': keyOf(row) === focus && 'true'},
    h('svg:title', said.join('\n')),
    h('rect', {x: 4, y, width: width - 8, height: ROW - 4, rx: 6}),
    h('svg:circle', {cx: 20, cy: y + 19, r: 9}),
    h('path.sign', {d: ICONS[sign], transform: `translate(13 ${y + 12}) scale(${14 / 24})`}),
    h('svg:text.label', {x: 36, y: y + 16},
      firstFitting([row.name, row.kind === 'name' ? 'by name' : row.name], width - 44, '600 13px')),
    h('svg:text.figures', {x: 36, y: y + 31}, firstFitting(lines, width - 44, '11.5px')));
}

function heading({programs, rows, tenant}, width, withTenant) {
  const name = programs[0] ?? (rows[0].health === 'missing' || rows[0].members === 0 ? 'not served' : 'any program');
  const more = programs.length > 1 ? ` +${programs.length - 1}` : '';
  const last = name.slice(name.lastIndexOf('/') + 1);
  const suffix = withTenant ? ` · ${tenant}` : '';
  if (rows.length > 0) {
    return h('svg:text.program', {x: 11, y: 19},
      firstFitting([name + more + suffix, last + more + suffix], width - 22, '500 11.5px'));
  }
  return [
    h('svg:text.label', {x: 12, y: 20}, fitted(last + more, width - 24, '600 13px')),
    h('svg:text.figures', {x: 12, y: 35},
      fitted((name.slice(0, -last.length - 1) || 'caller') + suffix, width - 24, '11.5px')),
  ];
}

const heightOf = ({rows}) => (rows.length > 0 ? HEAD + rows.length * ROW : CALLER);

function card(one, {x, y}, width, {focus, withTenant, isDim}) {
  const worst = ['fail', 'warn'].find((tone) => one.rows.some((row) => healthOf(row).tone === tone));
  const kinds = [worst, one.rows.length === 0 && 'caller', one.programs.length === 0 && 'vacant', isDim && 'dim'];
  const [program] = one.programs;
  const top = [h('rect.box', {width, height: heightOf(one), rx: 9}), heading(one, width, withTenant)];
  return h(['svg:g.card', ...kinds.filter(Boolean)].join('.'), {transform: `translate(${x} ${y})`},
    program ? h('svg:a', {href: link('', {search: program}), 'data-key': one.key},
      h('svg:title', one.programs.join('\n')), top) : top,
    one.rows.map((row, i) => service(row, HEAD + i * ROW, width, focus)));
}

function toneOf({row, caller}) {
  if (errorRate(caller) >= 0.5) return 'fail';
  return caller.errors > 0 && inTrouble(row) ? 'warn' : 'flow';
}

function line(edge, {path, tip}, busiest, isDim) {
  const {caller, row} = edge;
  const base = tip.x - tip.direction * (ARROW + 1);
  return h(`svg:g.line.${toneOf(edge)}${isDim ? '.dim' : ''}`,
    h('svg:title', `${caller.name} → ${row.name}: ${counted(caller.calls, 'call')}, ${number(caller.failed)} failed`),
    toneOf(edge) !== 'flow' && h('path.under', {d: path}),
    h('path.way', {d: path, 'stroke-width': (1.3 + 2.3 * Math.sqrt(caller.calls_per_second / busiest)).toFixed(1)}),
    h('path.tip', {d: `M${tip.x} ${tip.y}L${base} ${tip.y - 4.5}v9z`}));
}

// Leaves out a label that would lie on another.
function labels(lines) {
  const placed = [];
  for (const {edge, middle} of lines.filter((one) => one.middle)) {
    if (placed.some(({x, y}) => Math.abs(x - middle.x) < 40 && Math.abs(y - middle.y) < 15)) continue;
    placed.push({...middle, text: rate(edge.caller.calls_per_second)});
  }
  return placed.map(({x, y, text}) => h('svg:text.rate', {x, y: y + 4}, text));
}

function picture({cards, edges}, layout, width, {focus, lit}) {
  const touches = ({from, to, row}) => [from.key, to.key, keyOf(row)].includes(lit);
  const near = new Set(edges.filter(touches).flatMap(({from, to}) => [from, to]));
  const busiest = Math.max(...edges.map(({caller}) => caller.calls_per_second), BUSY);
  const withTenant = new Set(cards.map(({tenant}) => tenant)).size > 1;
  const level = ({edge}) => TONES.indexOf(toneOf(edge)) + (touches(edge) ? TONES.length : 0);
  const lines = edges.map((edge, i) => ({edge, ...layout.lines[i]})).sort((a, b) => level(a) - level(b));
  const labelled = lines.filter(({edge}) => (near.size > 0 ? touches(edge) : lines.length <= LABELLED_LINES));
  return h('svg', {role: 'group', 'aria-label': 'Who calls whom',
    viewBox: `${-MARGIN} ${-MARGIN} ${width + 2 * MARGIN} ${layout.height + 2 * MARGIN}`},
  h('svg:g', {'aria-hidden': 'true'},
    lines.map((one) => line(one.edge, one, busiest, near.size > 0 && !touches(one.edge)))),
  h('svg:g', cards.map((one, i) =>
    card(one, layout.places[i], layout.cardWidth, {focus, withTenant, isDim: near.size > 0 && !near.has(one)}))),
  h('svg:g', {'aria-hidden': 'true'}, labels(labelled)));
}

function layoutOf({cards, edges}, width) {
  return layOut(cards.map((one) => ({height: heightOf(one)})), edges.map(({from, to, row, caller}) => ({
    from: cards.indexOf(from), to: cards.indexOf(to), fromAt: from.rows.length > 0 ? HEAD / 2 + 1 : CALLER / 2,
    toAt: HEAD + to.rows.indexOf(row) * ROW + ROW / 2 - 2, kind: toneOf({row, caller}),
  })), width);
}

function leftOut({shown, callersLeft}, rows, isPart) {
  const all = `${isPart ? 'more than ' : ''}${counted(rows.length, 'service')}`;
  return [
    (shown.size < rows.length || isPart) && `${shown.size} of ${all} are drawn: unhealthy first, then the busiest.`,
    callersLeft > 0 && 'The page of a service lists all its callers.',
  ].filter(Boolean).join(' ');
}

const legend = ({edges}) => edges.some((edge) => toneOf(edge) !== 'flow') && h('ul.lines', TONES.map((tone) =>
  h(`li.line.${tone}`, h('svg', {viewBox: '0 0 28 4', 'aria-hidden': 'true'}, h('path.way', {d: 'M0 2h28'})),
    LINES[tone])));

// show(rows, {focus: the key of a service, isPart: there are more than these rows})
export function callMap() {
  const [drawing, note] = [h('div.drawing'), h('div.hint')];
  const element = h('div.calls', drawing, note);
  let given = {rows: []};
  let [graph, layout, width, lit] = [null, null, 0, null];

  const draw = () => patch(drawing, layout && picture(graph, layout, width, {focus: given.focus, lit}));
  const widthNow = () =>
    Math.round(drawing.clientWidth * USUAL_FONT_PX / parseFloat(getComputedStyle(drawing).fontSize)) - 2 * MARGIN;
  function arrange() {
    width = widthNow();
    const most = Math.max(Math.min(columnsIn(width) * CARDS_PER_COLUMN, MOST_CARDS), FEWEST_CARDS);
    graph = graphOf(given.rows, most, {before: graph?.shown, focus: given.focus});
    layout = graph.cards.length > 0 && width > 0 && layoutOf(graph, width);
    patch(note, layout && [leftOut(graph, given.rows, given.isPart), legend(graph)]);
    draw();
  }
  function light(target) {
    const key = target?.closest('[data-key]')?.dataset.key ?? null;
    if (key === lit) return;
    lit = key;
    draw();
  }

  for (const type of ['pointerover', 'focusin']) drawing.addEventListener(type, ({target}) => light(target));
  for (const type of ['pointerleave', 'focusout']) drawing.addEventListener(type, () => light(null));
  // In the next frame, because a new height would notify the observer again.
  const observer = new ResizeObserver(() => requestAnimationFrame(() => widthNow() === width || arrange()));
  observer.observe(drawing);
  return {
    element,
    show(rows, options = {}) {
      given = {rows, ...options};
      arrange();
    },
    close: () => observer.disconnect(),
  };
}
