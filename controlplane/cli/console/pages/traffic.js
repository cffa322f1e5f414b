// Rates, drops by reason, and the undelivered messages that the router keeps.

import {ask, link} from './api.js';
import {dropsChart, datagramsChart} from './charts.js';
import {h} from './dom.js';
import {bytes, number, percent, scaled, sentence, sum, time, words} from './format.js';
import {agentLink, empty, gauge, head, panel, prose, table} from './parts.js';

const MINUTES = ['1', '5', '10'];

// One entry for each piece of advice, with its reasons and their ports. A remedy that only adds to another replaces it.
function dropList({ports}) {
  const drops = ports.flatMap(({port, drops: all}) => all.map((drop) => ({port, ...drop})))
    .sort((a, b) => b.count - a.count);
  if (drops.length === 0) return empty('Nothing was dropped', 'since the dataplane started');
  const remedies = drops.map((drop) => drop.remedy).sort((a, b) => b.length - a.length);
  const entries = new Map();
  for (const drop of drops) {
    const remedy = remedies.find((one) => one.startsWith(drop.remedy));
    const reasons = entries.get(remedy) ?? entries.set(remedy, new Map()).get(remedy);
    reasons.set(drop.reason, [...reasons.get(drop.reason) ?? [], drop]);
  }
  const reason = (all) => h('p', h('b', words(all[0].reason)), ` · ${number(sum(all.map(({count}) => count)))}`,
    h('small', all[0].text), all[0].example && h('small', all[0].example),
    h('small', 'from ', all.map(({port, count}) => `port ${port}: ${number(count)}`).join(', ')));
  return h('ul.entries.advised', [...entries].map(([remedy, reasons]) => h('li',
    h('div', [...reasons.values()].map(reason)), h('div.remedy', h('h3', 'What to do'), h('p', prose(remedy))))));
}

function portTable({ports, workers}) {
  if (ports.length === 0) return empty('No rates', 'They come from the dataplane, once a second.');
  const headings = ['Port', '>In/s', '>Out/s', '>Dropped/s', '>Missed/s?', '>Bytes in?', '>Bytes out?'];
  return [
    table(headings, ports.map((port) => [
      h('a', {href: link('fleet', {port: port.port})}, port.port),
      ...[port.messages, port.sent, port.dropped, port.missed].map(scaled),
      ...[port.bytes, port.egress_bytes].map((rate) => `${bytes(rate)}/s`),
    ])),
    h('div.gauges', workers.map(({worker, core, busy}) =>
      gauge(`Worker ${worker}, core ${core}`, `${percent(busy)} busy`, busy))),
  ];
}

function letterTable({letters, summary}) {
  if (letters.length === 0) return empty('None are kept', prose(sentence(summary.obstacle)));
  return table(['>Number?', 'Time', 'Reason', 'From?', 'To', '>Payload?'], letters.toReversed().map((letter) => [
    letter.number, time(letter.died_ns), words(letter.reason), agentLink(letter.source_name, letter.source),
    letter.capability ? letter.destination_name || letter.destination :
      agentLink(letter.destination_name, letter.destination),
    bytes(letter.payload_bytes),
  ]));
}

export function traffic(page) {
  const minutes = MINUTES.includes(page.values.minutes) ? page.values.minutes : '5';
  const [datagrams, drops] = [datagramsChart(minutes * 60), dropsChart(minutes * 60)];
  const rates = panel('Datagrams', {fixed: datagrams.element});
  const lost = panel('Drops', {fixed: drops.element});
  const reasons = panel('Drops since the dataplane started', {kind: '.wide'});
  const ports = panel('Ports and workers', {kind: '.wide'});
  const letters = panel('The latest undelivered messages', {kind: '.wide'});
  const range = h('nav.choice', {'aria-label': 'Time shown'}, MINUTES.map((one) =>
    h('a', {href: link('traffic', {minutes: one}), 'aria-current': one === minutes && 'true'}, `${one} min`)));
  return {
    content: [h('div.bar', head('Traffic',
      'What this router forwards, and why it drops the rest. One call takes several datagrams.'), range),
      h('div.grid.data', [rates, lost, reasons, ports, letters].map((one) => one.element))],
    update(live) {
      const series = {samples: live.samples, latest: live.latest, now: live.rates.answer?.now_ms};
      rates.show(live.rates, () => datagrams.show(series));
      ports.show(live.rates, portTable);
      if (live.rates.answer) drops.show(series, empty('Nothing dropped', 'in this period'));
    },
    async refresh(wanted) {
      const [counts, kept] = await Promise.all([ask('drops'), ask('dead/list', {limit: 20})]);
      if (!wanted()) return;
      lost.show(counts, () => null);
      reasons.show(counts, dropList);
      letters.show(kept, letterTable);
    },
    close: () => [datagrams, drops].forEach((one) => one.close()),
  };
}
