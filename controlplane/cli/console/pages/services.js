// The first page: is all well, who calls whom, and what stands around the services.

import {ask, link} from './api.js';
import {callMap} from './call-map.js';
import {
  addressOf, askServices, errorRate, figureCells, health, healthOf, kindOf, LISTED, pauseAfter, serviceLink,
  toneOfShare,
} from './calls.js';
import {h, patch} from './dom.js';
import {latency, number, percent, scaled} from './format.js';
import {inTrouble, isInactive, keyOf} from './graph.js';
import {empty, field, panel, table, tenantField, tile} from './parts.js';
import {coverage, gateways, mcpServers, passes} from './surroundings.js';
import {totalsOf} from './totals.js';
import {verdict, waiting} from './verdict.js';

const ROWS_AT_FIRST = 15;
const IDLE_ROWS_PER_PROGRAM = 3;
const CALLERS_NAMED = 3;

function tiles({services: rows, more, coverage: {window_s: seconds}}) {
  const troubled = rows.filter(inTrouble);
  const all = totalsOf(rows);
  // Clients of sluice/jobs wait for results with long polls.
  const [slowest] = rows.filter((row) => row.recent.taken && row.health !== 'missing' && row.name !== 'sluice/jobs')
    .sort((a, b) => b.recent.taken.p99_ns - a.recent.taken.p99_ns);
  const [mostFailed] = rows.toSorted((a, b) => b.recent.errors - a.recent.errors);
  const affected = troubled.filter((row) => row.affected_by).length;
  const unhealthy = `${number(troubled.length - affected)} unhealthy${affected > 0 ? `, ${affected} affected` : ''}`;
  const idle = rows.filter((row) => row.health === 'idle').length;
  return [
    tile('Services', `${number(rows.length)}${more ? '+' : ''}`,
      troubled.length > 0 ? unhealthy : idle > 0 ? `${number(idle)} idle` : 'none unhealthy',
      {noteTone: troubled.length > 0 && healthOf(troubled[0]).tone}),
    tile('Calls', scaled(all.calls_per_second), more ? `per second, to these ${number(rows.length)}` : 'per second'),
    tile('Errors', all.calls > 0 ? percent(errorRate(all)) : '–', `${number(all.errors)} in the last ${seconds} s`,
      {tone: toneOfShare(errorRate(all)), href: all.errors > 0 && addressOf(mostFailed)}),
    tile('Slowest, p99', slowest ? latency(slowest.recent.taken.p99_ns) : '–', slowest?.name ?? 'no calls',
      {href: slowest && addressOf(slowest)}),
  ];
}

function callersOf({callers}) {
  const rest = callers.length - CALLERS_NAMED;
  return h('span.chips', callers.slice(0, CALLERS_NAMED).map(({name}) =>
    h('a.chip', {href: link('', {search: name}), title: name}, name.split('/').at(-1))),
  rest > 0 && h('small', `+${rest}`));
}

// The idle services of one program must not displace all other programs.
function firstRows(rows) {
  if (rows.length <= ROWS_AT_FIRST) return rows;
  const idle = new Map();
  return rows.filter((row) => {
    if (row.health !== 'idle' || row.has_jobs || row.served_by.length === 0) return true;
    const key = `${row.tenant} ${row.served_by}`;
    return idle.set(key, (idle.get(key) ?? 0) + 1).get(key) <= IDLE_ROWS_PER_PROGRAM;
  }).slice(0, ROWS_AT_FIRST);
}

function serviceTable(rows, inactive, isPart, page) {
  const shown = page.values.rows === 'all' || page.values.inactive ? rows : firstRows(rows);
  const withTenant = new Set(rows.map((row) => row.tenant)).size > 1;
  const remark = (row) => [withTenant && `tenant ${row.tenant_name || row.tenant}`, kindOf(row)].filter(Boolean);
  return [
    shown.length > 0 &&
    table(['Service', 'Health?', 'Called by?', '>Replicas?', '>Calls', '>Errors', '>p50?', '>p99'], shown.map((row) => [
      [serviceLink(row), remark(row).length > 0 && h('small', remark(row).join(' · ')), h('div.narrow', health(row))],
      health(row), callersOf(row), row.members === null ? '–' : number(row.members), ...figureCells(row),
    ])),
    shown.length < rows.length &&
      h('p.pages', h('button.plain', {type: 'button', 'data-rows': 'all'}, `Show all ${number(rows.length)}`)),
    inactive > 0 && h('p.pages', h('button.plain', {type: 'button', 'data-inactive': page.values.inactive ? '' : '1'},
      `${page.values.inactive ? 'Hide' : 'Show'} ${number(inactive)} without replicas or recent calls`)),
    isPart && h('p.hint', `The router has more than ${LISTED} services. Search for the beginning of a name.`),
  ];
}

// Those of `list` that have the text in their name or in that of a program, and all of `begun`.
function matching(list, begun, search) {
  const has = (name) => name.toLowerCase().includes(search.toLowerCase());
  const found = list.services.filter((row) =>
    [row.name, ...row.served_by, ...row.callers.map(({name}) => name)].some(has));
  const known = new Set(found.map(keyOf));
  return [...found, ...begun?.services.filter((row) => !known.has(keyOf(row))) ?? []];
}

const nothing = (values, inactive) => (values.search || values.tenant ? empty('No service matches') :
  empty(inactive > 0 ? 'No active service' : 'No service yet',
    'A service appears here when an agent offers or calls it.'));

export function services(page) {
  const top = h('div.top', waiting());
  const figures = h('div.tiles');
  const map = callMap();
  const tenant = tenantField(page, 'Tenant', 'All tenants');
  tenant.element.hidden = true;
  const picture = panel('Who calls whom', {kind: '.wide', fixed: map.element,
    aside: h('div.fields.inline', {role: 'search'},
      field(page, 'search', 'Service or caller', {type: 'search', maxlength: 255, placeholder: 'Service or caller'}),
      tenant.element)});
  const list = panel('Services', {kind: '.wide'});
  list.element.addEventListener('click', ({target}) => target.matches('.pages button') && page.set(target.dataset));
  const [mcp, doors, ending, lacking] =
    ['MCP servers', 'Gateways', 'Passes that expire soon', 'What is not counted'].map((title) => panel(title));
  let last = null;

  const listed = (rows) => (page.values.inactive ? rows : rows.filter((row) => !isInactive(row)));
  const withListed = (answer) => ({...answer, services: listed(answer.services)});

  function showServices(reply, begun) {
    const found = reply.answer ? matching(reply.answer, begun?.answer, page.values.search ?? '') : [];
    const rows = page.values.search ? found : listed(found);
    const inactive = page.values.search ? 0 : found.filter(isInactive).length;
    const isPart = (begun ?? reply).answer?.more;
    patch(figures, reply.answer && tiles(withListed(reply.answer)));
    map.show(rows, {isPart});
    picture.show(reply, () => rows.length === 0 && nothing(page.values, inactive));
    list.element.hidden = found.length === 0;
    list.show(begun ?? reply, () => serviceTable(rows, inactive, isPart, page));
    lacking.show(reply, (answer) => coverage(answer.coverage));
  }

  return {
    pause: pauseAfter,  // a new finding refreshes it at once
    content: [top, h('div.grid.data', figures, [picture, list, mcp, doors, ending, lacking].map((one) => one.element))],
    update(live) {
      patch(top, verdict(live, last !== null));
      if (live.status.answer) doors.show(live.status, gateways);
    },
    async refresh(wanted) {
      const {search, tenant: chosen} = page.values;
      const askFor = (prefix) => askServices({tenant: chosen, prefix});
      if (last && last.search !== search) showServices(last.reply);
      const [reply, tenants, soon] = await Promise.all([
        askFor(), ask('tenant/list'), ask('pass/list', {tenant: chosen, ending: 1})]);
      if (!wanted()) return;
      last = {reply, search};
      tenant.show(tenants.answer?.tenants ?? []);
      tenant.element.hidden = !chosen && !(tenants.answer?.tenants.length > 1);
      ending.show(soon, (answer) => passes(answer, page.live.status.answer.now_ns));
      const isPart = reply.answer?.more;
      if (!isPart || !search) showServices(reply);
      const [begun, servers] = isPart ? await Promise.all([search && askFor(search), askFor('mcp/')]) : [null, reply];
      if (!wanted()) return;
      if (begun) showServices(reply, begun);
      mcp.show(servers, (answer) => mcpServers(withListed(answer)));
    },
    close: map.close,
  };
}
