// The small panels of the first page: MCP servers, gateways, passes that end soon, and what the figures lack.

import {link} from './api.js';
import {errorCell, health, serviceLink, signed} from './calls.js';
import {h} from './dom.js';
import {amount, counted, duration, number, rate, time} from './format.js';
import {gatewayCondition} from './hosts.js';
import {empty, gauge, prose, state, table} from './parts.js';

const SHOWN = 8;
const LIMITS = new Map([['connections', 'Connections'], ['agents', 'Agents'], ['memory-mb', 'Memory, MiB']]);

const andMore = (all, isPart) => (all.length > SHOWN || isPart) &&
  h('p.hint', `And ${isPart ? 'over ' : ''}${number(Math.max(all.length - SHOWN, 0))} more.`);

export function mcpServers({services, more}) {
  const servers = services.filter(({name, kind}) => kind === 'capability' && /^mcp\/[^_ *][^ *]*$/.test(name));
  if (servers.length === 0) return empty('No MCP servers', prose('`sluice-bridge --mcp NAME -- COMMAND` adds one.'));
  const headings = ['Server', 'Health', '>Replicas?', '>Tools called?', '>Calls', '>Failed'];
  return [
    table(headings, servers.slice(0, SHOWN).map((row) => [
      serviceLink(row, row.name.slice('mcp/'.length)), health(row), row.members === null ? '–' : number(row.members),
      number(row.tools), row.recent.calls > 0 ? rate(row.calls_per_second) : '–', errorCell(row.recent),
    ])),
    andMore(servers, more),
  ];
}

function endOf(endS, nowNs) {
  const left = endS * 1e9 - nowNs;
  return left > 0 ? `expires in ${duration(left)}` : `expired ${duration(-left)} ago`;
}

export function gateways(status) {
  if (!status.dataplane) return empty('Not known without a dataplane');
  if (status.gateways.length === 0) {
    return empty('No gateway', prose('`sluice setup --gateway` adds one, for HTTP, WebSocket and MCP.'));
  }
  return status.gateways.map((gateway) => {
    const {port, limits, certificate_ends_s: ends} = gateway;
    const [tone, word] = gatewayCondition(gateway, status);
    return h('div.gateway',
      h('header', h('a', {href: link('fleet', {port})}, `Port ${port}`),
        signed({tone, sign: tone === 'quiet' ? 'idle' : tone, word}),
        ends > 0 && h('small', {title: time(ends * 1e9)}, `its certificate ${endOf(ends, status.now_ns)}`)),
      limits.map(({key, used, limit}) =>
        gauge(LIMITS.get(key) ?? key, `${amount(used)} of ${amount(limit)}`, limit > 0 ? used / limit : 0)),
      limits.length === 0 && tone === 'good' &&
        h('p.hint', 'Statistics need a gateway of release 0.5.0 or later, or the setting gateway.metrics-listen.'));
  });
}

export function passes({passes: all, more}, nowNs) {
  if (all.length === 0) return empty('None', 'among the passes in use at this router');
  return [table(['Service', 'Pass?', '>Agents', 'Time'], all.slice(0, SHOWN).map((pass) => [
    h('a.name', {href: link('agents', {search: `${pass.service}/`, tenant: pass.tenant})}, pass.service),
    h('code', pass.id), number(pass.agents),
    h('span', {title: time(pass.expires_s * 1e9)},
      state(pass.expires_s * 1e9 > nowNs ? 'warn' : 'fail', endOf(pass.expires_s, nowNs))),
  ])), andMore(all, more)];
}

const named = (names) =>
  names.slice(0, SHOWN).join(', ') + (names.length > SHOWN ? ` and ${number(names.length - SHOWN)} more` : '');

// What is missing from the figures, each as [tone, title, explanation].
export function gaps(about) {
  const quiet = about.not_reporting_services.slice(0, SHOWN).map(({name, tenant, agents}) =>
    h('a.chip', {href: link('agents', {search: name.startsWith('(') ? '' : `${name}/`, tenant})},
      `${name} · ${number(agents)}`));
  return [
    about.silent_routers.length > 0 && ['warn', `No answer from ${named(about.silent_routers)}`,
      'The calls of the agents there are missing.'],
    about.old_routers.length > 0 && ['note', `An earlier release on ${named(about.old_routers)}`,
      'The calls of the agents there are not counted.'],
    about.not_reporting > 0 && ['note', counted(about.not_reporting, 'agent does not report', 'agents do not report'),
      ['Calls to them are counted, but not the calls they make. That needs SDK 0.4.0 or later.',
        h('span.chips', quiet)]],
    about.calls_without_row > 0 && ['note', `${counted(about.calls_without_row, 'call')} not itemised`,
      'A table was full, so they are counted under (other).'],
    about.reports_refused > 0 && ['note',
      counted(about.reports_refused, 'report was rejected', 'reports were rejected'),
      'The reports were malformed.'],
  ].filter(Boolean);
}

export function coverage(about) {
  const found = gaps(about);
  if (found.length === 0) return empty('Nothing', 'Every registered agent reports its calls.');
  return h('ul.gaps', found.map(([tone, title, text]) =>
    h('li', signed({tone, sign: tone, word: title}), h('div.hint', text))));
}
