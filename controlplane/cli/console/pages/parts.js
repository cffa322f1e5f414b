// What the views are made of: panels, tables, meters, fields, and the states without data.

import {link} from './api.js';
import {h, patch} from './dom.js';
import {bytes, duration, number, sentence, time, withoutSocket, words} from './format.js';

export const ICONS = {
  services: 'M3 12h4l3-8 4 16 3-8h4',
  fleet: 'M3 9h6v6H3zM16 3h5v5h-5zM16 16h5v5h-5zM9 12c4 0 3-6.5 7-6.5M9 12c4 0 3 6.5 7 6.5',
  traffic: 'M4 4v16h16M8 15l4-5 3 3 5-7',
  agents: 'M4 10.5a6.5 6.5 0 1 0 13 0 6.5 6.5 0 1 0-13 0M15.5 15.5 21 21',
  capabilities: 'm12 3 9 5-9 5-9-5zM3 12.5l9 5 9-5M3 17l9 5 9-5',
  paths: 'M3 19a2 2 0 1 0 4 0 2 2 0 1 0-4 0M17 5a2 2 0 1 0 4 0 2 2 0 1 0-4 0M7 19h9a3.5 3.5 0 0 0 0-7H8' +
    'a3.5 3.5 0 0 1 0-7h9',
  jobs: 'm3 6 2 2 3-4M12 6h9m-18 7 2 2 3-4M12 13h9M4 20h3M12 20h9',
  tenants: 'M4 4h7v7H4zM14 4h6v7h-6zM4 14h7v6H4zM14 14h6v6h-6z',
  history: 'M3 12a9 9 0 1 0 18 0 9 9 0 1 0-18 0M12 7v5l3 2',
  good: 'm5 12.5 4.5 4.5L19 7.5',
  warn: 'M12 5.5v8M12 18v.1',
  fail: 'm7 7 10 10M17 7 7 17',
  note: 'M12 11v7M12 6.5v.1',
  missing: 'M8 8.5a4 4 0 1 1 6 3.5c-1.3.7-2 1.2-2 2.5M12 19.3v.1',
  idle: 'M7 12h10',
  wait: 'M6 12v.1M12 12v.1M18 12v.1',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  theme: 'M20 14.5A8.5 8.5 0 1 1 9.5 4a7 7 0 0 0 10.5 10.5',
};

export const icon = (name) => h('svg.icon', {viewBox: '0 0 24 24', 'aria-hidden': 'true'}, h('path', {d: ICONS[name]}));

// `tone`: good, warn, fail or quiet. The text says the same as the colour.
export const state = (tone, text) => h(`span.state.${tone}`, text);

export function reach(word) {
  return state({up: 'good', resolving: 'warn', unknown: 'quiet'}[word] ?? 'fail', words(word));
}

export const agentLink = (name, id) => h('a.name', {href: link('agents', {agent: name || id})}, name || id);

export const command = (line, shown = line) =>
  h('button.command', {type: 'button', 'data-copy': line, title: `Copy: ${line}`}, h('code', shown), icon('copy'));

// A text of the router, in which commands stand between backticks, or from 'sluice or 'systemctl to the next quote.
export function prose(text) {
  return text.split(/`([^`]+)`|'((?:sluice|systemctl) [^']+)'/)
    .map((part, i) => part && (i % 3 ? command(part) : part));
}

export const empty = (title, ...more) => h('div.empty', h('strong', title), more.length > 0 && h('p', more));

// `tone`: a class for the bar; by default it warns when the meter is nearly full.
export function meter(share, label, tone = share >= 0.95 ? 'fail' : share >= 0.8 ? 'warn' : 'flow') {
  const filled = share > 0 ? Math.min(Math.max(share * 100, 1.5), 100).toFixed(1) : 0;
  return h(`svg.meter.${tone}`, {role: 'meter', 'aria-label': label, 'aria-valuenow': filled},
    h('rect', {width: `${filled}%`, height: '100%', rx: 3}));
}

export const bar = (text, share, label, tone) => h('span.amount', h('span', text), meter(share, label, tone));

export const tile = (label, value, note, {href, tone, noteTone} = {}) =>
  h(`${href ? 'a' : 'div'}.tile${tone ? `.${tone}` : ''}`, {href: href || null},
    h('span', label), h('b', value), h(noteTone ? `small.toned.${noteTone}` : 'small', note));

export const gauge = (label, text, share) =>
  h('div.gauge', h('span', label), h('span.figure', text), share !== undefined && meter(share, label));

// A heading that begins with '>' is aligned to the right. A narrow table omits columns whose heading ends with '?'.
export function table(headings, rows) {
  const kinds = headings.map((text) => (text.startsWith('>') ? '.right' : '') + (text.endsWith('?') ? '.extra' : ''));
  return h('div.scroll', h('table',
    h('thead', h('tr', headings.map((text, i) => h(`th${kinds[i]}`, {scope: 'col'}, text.replaceAll(/^>|\?$/g, ''))))),
    h('tbody', rows.map((cells) => h('tr', cells.map((cell, i) => h(`td${kinds[i]}`, cell)))))));
}

const LABELS = new Map([
  ['socket', 'NUMA node'], ['speed_mbps', 'Speed, Mbit/s'], ['rx_nombuf', 'Buffers missing'], ['nics', 'NICs'],
  ['seals', 'Can encrypt'],
]);
const labelOf = (key) => LABELS.get(key) ?? sentence(words(key.replace(/_(ns|bytes)$/, ''))
  .replaceAll(/\b(mac|mtu|vlan|udp|lacp|rx|tx)\b/g, (word) => word.toUpperCase()));
const isObject = (value) => value?.constructor === Object;

function valueOf(key, value) {
  if (value instanceof Node) return value;
  if (value === null) return '–';
  if (isObject(value)) return facts(value);
  if (Array.isArray(value)) return isObject(value[0]) ? value.map(facts) : value.join(', ');
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (typeof value !== 'number') return value;
  if (value < 0) return 'not known';
  if (key.endsWith('_ns')) return value > 1e18 ? time(value) : duration(value);
  if (key.endsWith('bytes')) return bytes(value);
  return /port$|index$|mtu|vlan|key/.test(key) ? String(value) : number(value);
}

// All that an answer says, also what a later release adds to it.
export function facts(object) {
  const says = ([key, value]) => value !== null && value.length !== 0 && !(value === 0 && key.endsWith('_ns'));
  return h('dl.facts', Object.entries(object).filter(says).map(([key, value]) =>
    h('div', h('dt', labelOf(key)), h('dd', valueOf(key, value)))));
}

// A box with a title, a body and the commands that give the same answer. `fixed` stands above the body and is kept.
export function panel(title, {kind = '', fixed = [], aside = null} = {}) {
  const heading = h('h2', title);
  const body = h('div.body', {'aria-busy': 'true'}, h('div.loading', 'Loading…'));
  const foot = h('footer');
  const element = h(`section.panel${kind}`, {'aria-label': title}, h('header', heading, aside), fixed, body, foot);
  function say(...content) {
    body.removeAttribute('aria-busy');
    patch(body, content);
    patch(foot);
  }
  // Shows what `render` makes of the answers of one or several replies, or the first error.
  function show(replies, render) {
    const all = [replies].flat();
    const failed = all.find((reply) => reply?.error);
    body.removeAttribute('aria-busy');
    patch(body, failed ?
      h('div.empty.failed', {role: 'status'}, h('p', prose(sentence(failed.error.message)))) :
      render(...all.map((reply) => reply?.answer)));
    patch(foot, all.map((reply) => reply?.command && command(reply.command, withoutSocket(reply.command))));
  }
  return {element, show, say, retitle: (text) => patch(heading, text)};
}

export const head = (title, ...lead) => h('header.head', h('h1', title), h('p', lead));

// A labelled input whose value is a part of the view's address.
export function field(page, name, label, attributes = {}) {
  const input = h('input', {name, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes});
  input.value = page.values[name] ?? '';
  input.addEventListener('input', () => page.set({[name]: input.value.trim(), after: ''}));
  return h('label.field', h('span', label), input);
}

// The same for a tenant. Call show() with the answer of `tenant list`.
export function tenantField(page, label, without) {
  const select = h('select', {name: 'tenant'}, h('option', {value: ''}, without));
  select.addEventListener('change', () => page.set({tenant: select.value, after: ''}));
  function show(tenants) {
    patch(select, h('option', {value: ''}, without),
      tenants.map(({id, name}) => h('option', {value: id}, name || id)));
    if (select.value !== (page.values.tenant ?? '')) select.value = page.values.tenant ?? '';
  }
  return {element: h('label.field.narrow', h('span', label), select), show};
}
