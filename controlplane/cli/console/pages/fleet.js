// Routers and links: the map, this router's resources, tables, and all that is known about the one that is chosen.

import {ask, link} from './api.js';
import {droppedIn} from './charts.js';
import {h, patch} from './dom.js';
import {amount, bytes, number, percent, scaled, sum} from './format.js';
import {localPlace} from './hosts.js';
import {askFleet, map, otherRouters, portCondition} from './map.js';
import {empty, facts, gauge, head, panel, state, table, tile} from './parts.js';

function tiles(live, routers) {
  const {registry, dataplane} = live.status.answer;
  const latest = live.latest;
  const members = routers.filter((router) => router.tone !== 'quiet');
  const up = members.filter((router) => router.tone === 'good').length + (dataplane ? 1 : 0);
  const elsewhere = sum(routers.filter((router) => !router.all.origin).map((router) => router.agents));
  const dropped = latest ? droppedIn(latest) : 0;
  return [
    tile('Routers', `${up} of ${members.length + 1}`, !dataplane ? 'known to be up' : up === 1 ? 'is up' : 'are up',
      {tone: up <= members.length && 'fail'}),
    tile('Agents', number(registry.agents + elsewhere), `${number(registry.agents)} at this router`,
      {href: link('agents')}),
    tile('Datagrams', latest ? scaled(latest.messages) : '–', 'received per second', {href: link('traffic')}),
    tile('Dropped', latest ? scaled(dropped) : '–', 'per second',
      {href: link('traffic'), tone: dropped > 0 && 'warn'}),
  ];
}

function resources(status, rates) {
  const tables = status.dataplane?.tables;
  const used = (label, part, whole, text = amount) =>
    whole > 0 && gauge(label, `${text(part)} of ${text(whole)}`, part / whole);
  const busiest = rates.workers.toSorted((a, b) => b.busy - a.busy)[0];
  return h('div.gauges',
    busiest && gauge(rates.workers.length > 1 ? `Busiest of ${rates.workers.length} workers` : 'Worker',
      `${percent(busiest.busy)} busy`, busiest.busy),
    used('Agents', status.registry.agents, status.registry.agents_limit),
    tables && [
      used('Routes', tables.routes, tables.routes_capacity),
      used('Next hops', tables.adjacencies, tables.adjacencies_capacity),
      used('Groups', tables.groups, tables.groups_capacity),
      used('Held messages', tables.held, tables.hold_capacity),
      used('Buffers', tables.mbufs - tables.mbufs_free, tables.mbufs),
    ],
    status.disks.map((disk) =>
      used(`Disk of the ${disk.use}`, disk.total_bytes - disk.free_bytes, disk.total_bytes, bytes)));
}

function routerTable(routers) {
  return table(['Router', 'State', 'Address?', 'Zone?', '>Agents'], routers.map((router) => [
    h('a', {href: link('fleet', {router: router.name})}, router.name),
    [state(router.tone, router.condition), router.all.obstacle && h('small', router.all.obstacle)],
    router.address, router.zone, number(router.agents),
  ]));
}

// A NIC has hundreds of driver counters, so only those that are not zero are shown.
function portFacts(port) {
  const counted = (nic) => nic.counters.filter(({value}) => value > 0).map(({name, value}) => [name, value]);
  return facts({...port, nics: port.nics.map((nic) => ({...nic, counters: Object.fromEntries(counted(nic))}))});
}

function portTable(status) {
  if (!status.dataplane) return empty('The dataplane is not connected');
  return table(['Port', 'State', 'Role?', 'Reached'], status.dataplane.ports.map((port) => [
    h('a', {href: link('fleet', {port: port.name})}, port.name), state(...portCondition(port, status)), port.role,
    localPlace(status, port.name) ? 'from this host' : port.addresses.map((address) => h('div', `at ${address}`)),
  ]));
}

export function fleet(page) {
  const {port, router} = page.values;
  const figures = h('div.tiles');
  const picture = panel('Map', {kind: '.wide'});
  const chosen = (port || router) && panel(port ? `Port ${port}` : `Router ${router}`,
    {kind: '.wide', aside: h('a', {href: link('fleet')}, 'Close')});
  const routers = panel('Other routers');
  const ports = panel('Ports');
  const room = panel('Resources of this router', {kind: '.wide'});
  return {
    content: [head('Fleet', 'The routers and links, as this router sees them.'),
      h('div.grid.data', chosen?.element, figures, [picture, routers, ports, room].map((one) => one.element))],
    async refresh(wanted) {
      const [shown, replies] = await Promise.all([port && ask('port/show', {port}), askFleet(page.live)]);
      if (!wanted()) return;
      const others = otherRouters(page.live.status.answer, ...replies.map((reply) => reply?.answer));
      patch(figures, tiles(page.live, others));
      picture.element.classList.toggle('wide', others.length > 0);
      picture.show(others.length > 0 ? replies : page.live.status, () => map(page.live, others, 12));
      routers.element.hidden = others.length === 0;
      routers.show(replies, () => routerTable(others));
      ports.show(page.live.status, portTable);
      room.show([page.live.status, page.live.rates], resources);
      if (port) {
        chosen.show(shown, (answer) => answer.ports.map(portFacts));
      } else if (router) {
        const one = others.find(({name}) => name === router);
        chosen.show(replies, () => (one ? facts({state: state(one.tone, one.condition), ...one.all}) :
          empty('Unknown router', 'It may have left the cluster.')));
      }
    },
  };
}
