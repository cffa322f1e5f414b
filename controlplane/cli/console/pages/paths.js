// The path of a message over the routers. Only messages that were sent with the trace flag leave records.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {counted, duration, time, words} from './format.js';
import {empty, field, head, panel, prose, state, table} from './parts.js';

const toneOf = (verdict) => ({drop: 'fail', hold: 'warn'}[verdict] ?? 'good');

function recentTable({messages}, {source, sequence}) {
  if (messages.length === 0) {
    return empty('No traced message has passed this router', prose('`sluice send --trace` sends one.'));
  }
  return table(['Message', 'To?', 'Time?', 'Here'], messages.map((message) => {
    const from = message.source_name || message.source;
    return [
      h('a.name', {href: link('paths', {source: from, sequence: message.sequence}),
        'aria-current': from === source && String(message.sequence) === sequence && 'true'},
      `${from} #${message.sequence}`),
      h('span.name', message.destination_name || message.destination), time(message.received_ns),
      state(toneOf(message.verdict), words(message.reason || message.verdict)),
    ];
  }));
}

function hop(record, before) {
  const later = before && record.received_ns - before.received_ns;
  return h(`li.hop.${toneOf(record.verdict)}`,
    h('header', h('h3', record.router), state(toneOf(record.verdict), words(record.verdict))),
    h('p.hint', `port ${record.ingress_port}${record.egress_port && ` → ${record.egress_port}`} · `,
      before ? `${duration(Math.abs(later))} ${later < 0 ? 'earlier, by its own clock' : 'later'}` :
        time(record.received_ns)),
    h('ol.steps', record.steps.map((step) =>
      h(`li.${toneOf(step.verdict)}`, h('b', step.stage), h('span', step.text || step.reason)))));
}

function outcome(hops) {
  const {drop, router, verdict} = hops.at(-1);
  if (drop) return ['Dropped at ', h('b', router), `: ${drop.text}.`];
  if (verdict === 'hold') {
    return ['Held at ', h('b', router), ' to wait for its destination. No record shows it was forwarded.'];
  }
  return ['It passed ', h('b', counted(new Set(hops.map((one) => one.router)).size, 'router')), '.'];
}

function way({hops, silent_routers: silent, routers_without_records: old}) {
  return [
    hops.length > 0 && h('p.reading', outcome(hops)),
    h('ol.hops', hops.map((record, i) => hop(record, hops[i - 1]))),
    silent.map((name) => h('p.hint', `${name} is not responding; it may have a record.`)),
    old.map((name) => h('p.hint', `${name} runs an older release, which keeps no records.`)),
    hops.length > 1 && h('p.hint', 'Times between routers are only as accurate as their clocks.'),
  ];
}

export function paths(page) {
  const path = panel('Path', {kind: '.wide'});
  const recent = panel('Traced messages at this router', {kind: '.wide'});
  let found = '';  // finding a path asks all routers, so it is done once
  return {
    content: [head('Paths', 'The path that a message took, and what each router did with it.'),
      h('div.fields', {role: 'search'}, field(page, 'source', 'Sender', {placeholder: 'name or id'}),
        field(page, 'sequence', 'Sequence number', {inputmode: 'numeric'})),
      h('div.grid.data', path.element, recent.element)],
    async refresh(wanted) {
      const list = await ask('trace', {recent: 1});
      if (!wanted()) return;
      recent.show(list, (answer) => recentTable(answer, page.values));
      const {source, sequence} = page.values;
      const key = `${source} ${sequence}`;
      if (key === found) return;
      if (!source || !sequence) {
        found = key;
        path.say(empty('Choose a message below', 'Or type its sender and sequence number.'));
        return;
      }
      const reply = await ask('trace', {source, sequence});
      if (!wanted()) return;
      found = ['unavailable', 'timeout', 'no console'].includes(reply.error?.code) ? '' : key;
      path.show(reply, way);
    },
  };
}
