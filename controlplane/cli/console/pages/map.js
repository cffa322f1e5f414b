// The map: this router between its ports and the other routers. A band is as wide as the traffic of its port, or as
// the number of agents at its router. Only this router's own links are drawn, because it knows no others.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {counted, duration, scaled, words} from './format.js';
import {gatewayAt, gatewayCondition, isLocal} from './hosts.js';
import {state} from './parts.js';

// The replies of `cluster check`, `node list` and `peer list`; the first two are null without a cluster.
export function askFleet(live) {
  const clustered = live.status.answer?.cluster;
  return Promise.all([clustered && ask('cluster/check'), clustered && ask('node/list'), ask('peer/list')]);
}

function conditionOf(router, node, status) {
  if (node?.state === 'left') return ['quiet', 'has left'];
  // Without its own ports, this router cannot tell whether another one has failed.
  if (!status?.dataplane && (!router.up || router.silent)) return ['warn', 'not known'];
  if (!router.up) return ['fail', router.down_ns >= 1e9 ? `down for ${duration(router.down_ns)}` : 'down'];
  if (router.silent) return ['fail', 'not responding'];
  if (!router.connected) return ['warn', 'not connected'];
  if (router.obstacle) return ['warn', 'not reachable'];
  return router.complete ? ['good', 'up'] : ['warn', 'catching up'];
}

// The routers of the cluster and the peers, by name.
export function otherRouters(status, check, nodes, peers) {
  const members = new Map((nodes?.nodes ?? []).map((node) => [node.name, node]));
  const ofCluster = (check?.routers ?? []).map((router) => {
    const node = members.get(router.name);
    const [tone, condition] = conditionOf(router, node, status);
    const tags = Object.fromEntries((node?.tags ?? []).map(({key, value}) => [key, value]));
    return {name: router.name, tone, condition, agents: router.agents, address: node?.address ?? '',
      zone: tags.zone ?? '', all: {...router, member: node?.state ?? null, tags}};
  });
  const ofPeers = (peers?.peers ?? []).map((peer) => ({
    name: peer.name, tone: {up: 'good', resolving: 'warn'}[peer.reachability] ?? 'fail',
    condition: `peer, ${words(peer.reachability)}`, agents: peer.agents, address: peer.address, zone: '', all: peer,
  }));
  return [...ofCluster, ...ofPeers].sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}));
}

// [tone, words]
export function portCondition(port, status) {
  if (port.disabled) return ['warn', 'disabled'];
  if (!port.link_up) return ['fail', 'no link'];
  const gateway = gatewayAt(status, port.name);
  return gateway ? gatewayCondition(gateway, status) : ['good', 'up'];
}

function portStops(live) {
  return (live.status.answer?.dataplane?.ports ?? []).map((port) => {
    const rates = live.rates.answer?.ports.find((one) => one.port === port.name);
    const [tone, condition] = portCondition(port, live.status.answer);
    return {
      name: port.name, href: link('fleet', {port: port.name}), tone,
      weight: rates ? rates.messages + rates.sent : 0, aside: isLocal(port) ? 'this host' : port.role,
      condition: tone === 'good' && rates ? `${scaled(rates.messages)} in · ${scaled(rates.sent)} out` : condition,
    };
  });
}

const routerStops = (routers) => routers.map(({name, tone, condition, agents, zone}) => ({
  name, tone, href: link('fleet', {router: name}), weight: agents, aside: zone,
  condition: tone === 'good' ? counted(agents, 'agent') : condition,
}));

// A map of hundreds shows nothing: it keeps those in trouble, and counts the rest.
function atMost(most, stops, what) {
  if (stops.length <= most) return stops;
  const rank = (stop) => ['fail', 'warn', 'good', 'quiet'].indexOf(stop.tone);
  const sorted = stops.toSorted((a, b) => rank(a) - rank(b));
  const rest = sorted.slice(most - 1);
  const troubled = rest.filter((stop) => rank(stop) < 2).length;
  return [...sorted.slice(0, most - 1), {
    name: counted(rest.length, `more ${what}`), href: link('fleet'), tone: rest[0].tone, aside: '',
    weight: Math.max(...rest.map((stop) => stop.weight)),
    condition: troubled ? `${troubled} unhealthy` : 'none unhealthy',
  }];
}

// From the stops at x = 0 to the router at x = 100, where the bands lie side by side; all in percent.
function bands(stops, rows, side) {
  const heaviest = Math.max(...stops.map((stop) => stop.weight), 1);
  const widest = Math.min(44 / rows, 18);
  const widths = stops.map((stop) =>
    (stop.tone === 'good' ? Math.round(widest * (0.1 + 0.9 * Math.sqrt(stop.weight / heaviest)) * 2) / 2 : 1));
  const squeeze = Math.min(1, 96 / Math.max(rows, 3) / widths.reduce((a, b) => a + b + 1, 0));
  let top = 50 - widths.reduce((a, b) => a + b + 1, -1) * squeeze / 2;
  return h(`svg.bands.${side}`, {viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
    stops.map((stop, i) => {
      const from = 50 + (i - (stops.length - 1) / 2) * 100 / rows;
      const [half, to, end] = [widths[i] / 2, top, top + widths[i] * squeeze];
      top = end + squeeze;
      return stop.tone === 'good' ?
        h('path.band', {d: `M0 ${from - half}C55 ${from - half} 45 ${to} 100 ${to}V${end}` +
          `C45 ${end} 55 ${from + half} 0 ${from + half}Z`}) :
        h(`path.broken.${stop.tone}`, {d: `M0 ${from}C55 ${from} 45 ${to} 100 ${to}`});
    }));
}

const column = (label, stops, nothing) => h('ul.stops', {'aria-label': label},
  stops.length === 0 ? h('li', h('span.stop.none', nothing)) : stops.map((stop) =>
    h('li', h(`a.stop.${stop.tone}`, {href: stop.href, title: stop.name},
      h('span.title', h('b', stop.name), h('small', stop.aside)), state(stop.tone, stop.condition)))));

export function map(live, routers, most) {
  const status = live.status.answer;
  const ports = atMost(most, portStops(live), 'port');
  const others = atMost(most, routerStops(routers), 'router');
  const rows = Math.max(ports.length, others.length, 2);
  const forwards = status.dataplane && !status.link.stalled;
  const isAlone = others.length === 0;
  return h(isAlone ? 'div.map.alone' : 'div.map',
    h('span.caption', 'Ports', h('span.extra', ', datagrams per second')),
    !isAlone && h('span.caption.end', 'Other routers'),
    column('Ports', ports, status.dataplane ? 'No ports' : 'Not known without a dataplane'),
    bands(ports, rows, 'left'),
    h(`div.gate${forwards ? '' : '.fail'}`, h('small', 'This router'), h('b', status.router_name),
      h('span', forwards ? counted(status.registry.agents, 'agent') : 'not forwarding')),
    !isAlone && [bands(others, rows, 'right'), column('Other routers', others)]);
}
