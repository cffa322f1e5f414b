// Live charts of rates and times, drawn by Chart.js, with a legend of plain text that has the latest values.

import {h, patch} from './dom.js';
import {duration, latency, rate, scaled, sum, words} from './format.js';
import {empty} from './parts.js';

const REASON_COLOURS = 6;
const RATES = {axis: scaled, text: rate};
const TIMES = {axis: (ns) => (ns > 0 ? latency(ns) : '0'), text: latency};

function configuration(stacked, unit) {
  return {
    type: 'line',
    data: {datasets: []},
    options: {
      animation: false,
      parsing: false,
      maintainAspectRatio: false,
      interaction: {mode: 'index', intersect: false},
      elements: {point: {radius: 0}, line: {borderWidth: 2, borderJoinStyle: 'round'}},
      scales: {
        x: {type: 'linear', max: 0, grid: {display: false, drawBorder: false},
          ticks: {maxRotation: 0, callback: (s) => (s === 0 ? 'now' : s % 60 ? `${s} s` : `${s / 60} min`)}},
        y: {min: 0, suggestedMax: 1, grace: '8%', stacked, grid: {drawBorder: false, drawTicks: false},
          ticks: {maxTicksLimit: 5, padding: 8, callback: unit.axis}},
      },
      plugins: {
        legend: {display: false},
        tooltip: {callbacks: {
          title: ([{parsed}]) => (parsed.x > -1 ? 'now' : `${duration(-parsed.x * 1e9)} ago`),
          label: ({dataset, parsed}) => ` ${dataset.label}: ${unit.text(parsed.y)}`,
        }},
      },
    },
  };
}

// The line ends where the router did not answer.
function pointsOf(samples, value, now) {
  return samples.flatMap((sample, i) => {
    const point = {x: (sample.end_ms - now) / 1000, y: value(sample)};
    const missing = i > 0 && sample.end_ms - samples[i - 1].end_ms > sample.seconds * 1000 + 1500;
    return missing ? [{x: point.x - sample.seconds, y: null}, point] : [point];
  });
}

// `linesOf(samples)` gives [{label, colour, value(sample), filled}]; a colour is a class of the style sheet.
function chart(label, usualSeconds, {stacked = false, unit = RATES}, linesOf) {
  const canvas = h('canvas', {role: 'img', 'aria-label': label});
  const cover = h('div.cover');
  const legend = h('ul.legend');
  let drawn = null;
  let last = null;

  // Without `isNew`, only if theme or size have changed.
  function draw({samples, lines, now, seconds}, isNew) {
    const style = getComputedStyle(canvas);
    const look = `${style.color} ${style.fontSize}`;
    if (!isNew && last?.look === look) return;
    last = {samples, lines, now, seconds, look};
    const colour = (name) => style.getPropertyValue(`--${name}`).trim();
    drawn ??= new globalThis.Chart(canvas, configuration(stacked, unit));
    const {x, y} = drawn.config.options.scales;
    const ticks = {color: style.color, font: {family: style.fontFamily, size: parseFloat(style.fontSize)}};
    Object.assign(x.ticks, ticks, {stepSize: seconds / (seconds > 120 ? 5 : 4)});
    Object.assign(y.ticks, ticks);
    x.min = -seconds;
    y.display = lines.length > 0;
    y.grid.color = colour('line');
    drawn.data.datasets = lines.map((line, i) => Object.assign(drawn.data.datasets[i] ?? {}, {
      label: line.label,
      data: pointsOf(samples, line.value, now),
      borderColor: colour(line.colour),
      // A value between two gaps makes no line.
      pointRadius: ({dataset: {data}, dataIndex: at}) =>
        ([data[at - 1], data[at + 1]].every((point) => (point?.y ?? null) === null) ? 2 : 0),
      backgroundColor: `${colour(line.colour)}${stacked ? '55' : '26'}`,
      fill: line.filled && (stacked && i > 0 ? '-1' : 'origin'),
    }));
    drawn.update();
  }

  // Each sample has `end_ms` and `seconds`; `latest` is for the legend.
  function show({samples: all, now, latest, seconds = usualSeconds}, nothing) {
    const samples = all.filter((sample) => sample.end_ms > now - (seconds + 2) * 1000);
    const lines = samples.length > 0 ? linesOf(samples) : [];
    const text = (value) => (value === null ? '–' : unit.text(value));
    patch(legend, lines.map((line) =>
      h(`li.${line.colour}`, line.label, h('b', text(latest ? line.value(latest) : null)))));
    if (!globalThis.Chart) {
      patch(cover, empty('Charts need the package libjs-chart.js', 'Install it on the router, then reload this page.'));
      return;
    }
    patch(cover, samples.length === 0 ? empty('No rates yet') : lines.length === 0 && nothing);
    draw({samples, lines, seconds, now: latest?.end_ms ?? now}, lines.length > 0 || last?.lines.length > 0);
  }

  return {
    element: h('div.chart', legend, h('div.plot', canvas, cover)), show,
    followTheme: () => last && draw(last, false), close: () => drawn?.destroy(),
  };
}

export const callsChart = (seconds) => chart('Calls per second', seconds, {}, (samples) => [
  samples.some((sample) => sample.failed_per_second > 0) &&
    {label: 'failed', colour: 'fail', value: (sample) => sample.failed_per_second, filled: true},
  {label: 'all', colour: 'flow', value: (sample) => sample.calls_per_second, filled: true},
].filter(Boolean));

export const timesChart = (seconds) => chart('Call latency', seconds, {unit: TIMES}, (samples) =>
  (samples.some((sample) => sample.taken) ? [
    {label: 'p50', colour: 'flow', value: (sample) => sample.taken?.p50_ns ?? null, filled: true},
    {label: 'p99', colour: 'second', value: (sample) => sample.taken?.p99_ns ?? null, filled: false},
  ] : []));

export const datagramsChart = (seconds) => chart('Datagrams per second', seconds, {}, () => [
  {label: 'forwarded', colour: 'flow', value: (sample) => sample.forwarded, filled: true},
  {label: 'received', colour: 'second', value: (sample) => sample.messages, filled: false},
]);

export const droppedIn = (sample) => sum(Object.values(sample.drops)) + sample.missed;

// A reason keeps its colour as long as the page is open.
const reasons = [];
function colourOf(reason) {
  if (!reasons.includes(reason)) reasons.push(reason);
  return `reason${reasons.indexOf(reason) % REASON_COLOURS}`;
}

export const dropsChart = (seconds) => chart('Drops per second, by reason', seconds, {stacked: true}, (samples) => {
  const line = (reason, value) => ({label: words(reason), colour: colourOf(reason), value, filled: true});
  const seen = new Set(samples.flatMap((sample) => Object.keys(sample.drops)));
  const lines = [...seen].map((reason) => line(reason, (sample) => sample.drops[reason] ?? 0));
  if (samples.some((sample) => sample.missed > 0)) lines.push(line('missed by a port', (sample) => sample.missed));
  return lines;
});
