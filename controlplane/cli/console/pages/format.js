// Numbers, times and labels for people.

const whole = new Intl.NumberFormat('en', {maximumFractionDigits: 0});
const short = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});
const moment = new Intl.DateTimeFormat('sv', {dateStyle: 'short', timeStyle: 'long'});  // ISO 8601, and the zone

export const number = (value) => whole.format(value);
export const counted = (value, one, many = `${one}s`) => `${number(value)} ${value === 1 ? one : many}`;
export const words = (label) => label.replace(/^(no|too_many)_member/, '$1_replica').replaceAll(/[_-]/g, ' ');
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const time = (ns) => moment.format(ns / 1e6);
export const sum = (values) => values.reduce((a, b) => a + b, 0);

// The first page shows the socket's path once, and a copied command always has it.
export const withoutSocket = (line) => line.replace(/^sluice --socket (?:'[^']*'|\\'|[^ '\\])+/, 'sluice');

export function scaled(value) {
  if (value < 10) return String(Math.round(value * 10) / 10);
  return short.format(value < 1000 ? Math.round(value) : value).replace('K', 'k');
}

// Exact as long as it is short.
export const amount = (value) => (value < 1e5 ? number(value) : scaled(value));

export function percent(share) {
  if (share > 0 && share < 0.001) return '< 0.1 %';
  return `${Math.round(share * 1000) / 10} %`;
}

export function bytes(value) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const step = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  return `${Number((value / 1024 ** step).toPrecision(step === 0 ? 4 : 3))} ${units[step]}`;
}

export function duration(ns) {
  const units = [[864e11, 'd'], [36e11, 'h'], [6e10, 'min'], [1e9, 's'], [1e6, 'ms'], [1e3, 'µs']];
  const [size, unit] = units.find(([least]) => ns >= least) ?? [1, 'ns'];
  return `${Math.floor(ns / size)} ${unit}`;
}

export const rate = (value) => (value > 0 && value < 0.05 ? '< 0.1/s' : `${scaled(value)}/s`);

// Two digits, since the times of calls come from histograms.
export function latency(ns) {
  const rounded = Number(ns.toPrecision(2));
  const [size, unit] = [[1e9, 's'], [1e6, 'ms']].find(([least]) => rounded >= least) ?? [1e3, 'µs'];
  return `${Number((rounded / size).toPrecision(2))} ${unit}`;
}
