// Words and small parts for the figures of a service. Health always has a sign and a word beside its colour.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {latency, percent, rate} from './format.js';
import {icon} from './parts.js';

const HEALTH = new Map([
  ['good', {tone: 'good', sign: 'good', word: 'good'}],
  ['idle', {tone: 'quiet', sign: 'idle', word: 'idle'}],
  ['degraded', {tone: 'warn', sign: 'warn', word: 'degraded'}],
  ['failing', {tone: 'fail', sign: 'fail', word: 'failing'}],
  ['missing', {tone: 'fail', sign: 'missing', word: 'no replica'}],
]);
const KINDS = new Map([['name', 'called by name'], ['id', 'all calls by id'], ['other', 'table overflow']]);

export const LISTED = 500;  // rows that a page asks for
// Between two questions. Each goes to all routers, so a slow one is asked seldom.
export const pauseAfter = (took) => Math.min(Math.max(3000, took * 10), 30000);

// Without the capability by which bridges report their states, unless that is in trouble.
export async function askServices(values) {
  const reply = await ask('service/list', {...values, limit: LISTED});
  if (reply.answer) {
    reply.answer.services = reply.answer.services.filter((row) => row.name !== 'mcp/_bridges' || row.problem);
  }
  return reply;
}

export const healthOf = ({health, affected_by: cause}) =>
  (!cause && HEALTH.get(health)) || {tone: 'warn', sign: 'warn', word: cause ? 'affected' : health};
export const kindOf = ({kind}) => KINDS.get(kind) ?? '';
export const addressOf = ({name, tenant}) => link('service', {name, tenant});
export const serviceLink = (row, text = row.name) => h('a.name', {href: addressOf(row)}, text);

export const signed = ({tone, sign, word}) => h(`span.health.${tone}`, h('span.badge', icon(sign)), word);
export const health = (row) => signed(healthOf(row));

// Only the service's own faults are errors. Services and replicas come with the rate that decides their health.
export const errorRate = ({error_rate: share, calls, errors}) => share ?? Math.min(errors / Math.max(calls, 1), 1);
export const toneOfShare = (share) => (share >= 0.5 ? 'fail' : share >= 0.01 ? 'warn' : '');

export function errorCell(figures) {
  if (figures.calls === 0 && figures.errors === 0) return '–';
  const tone = toneOfShare(errorRate(figures));
  return h(tone ? `b.toned.${tone}` : 'span', percent(errorRate(figures)));
}

export const timeOf = (times, key) => (times ? latency(times[key]) : '–');

// The cells "Calls", "Errors", "p50" and "p99" of a service or tool.
export const figureCells = ({calls_per_second: calls, error_rate: share, recent}) => [
  recent.calls > 0 ? rate(calls) : '–', errorCell({...recent, error_rate: share}), timeOf(recent.taken, 'p50_ns'),
  timeOf(recent.taken, 'p99_ns'),
];
