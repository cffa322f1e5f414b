// One service: its figures and charts, who calls it and whom it calls, its members, tools and last errors.

import {ask, link} from './api.js';
import {callMap} from './call-map.js';
import {
  askServices, errorCell, errorRate, figureCells, healthOf, kindOf, pauseAfter, signed, timeOf, toneOfShare,
} from './calls.js';
import {callsChart, timesChart} from './charts.js';
import {h, patch} from './dom.js';
import {counted, duration, latency, number, percent, rate, scaled, sentence, time, words} from './format.js';
import {keyOf, neighbours} from './graph.js';
import {agentLink, bar, empty, icon, panel, prose, table, tile} from './parts.js';
import {gaps} from './surroundings.js';

const SPANS_S = [120, 300, 600];
const NO_CALLS = 'No recent calls';

function header(name, row) {
  const {tone, sign, word} = row ? healthOf(row) : {tone: 'quiet', sign: 'wait'};
  const about = row && [
    sentence(word), kindOf(row), `tenant ${row.tenant_name || row.tenant}`,
    row.served_by.length > 0 && `served by ${row.served_by.join(', ')}`,
  ].filter(Boolean).join(' · ');
  return [
    h(`header.verdict.${tone}`, h('span.badge', icon(sign)), h('div', h('h1', name), h('p', about)),
      h('a.back', {href: link('')}, 'All services')),
    row?.problem && h(`p.finding.brief.${tone}`, h('span', prose(sentence(row.problem.replace(/^is /, 'it is ')))),
      row.affected_by && h('a', {href: link('service', {name: row.affected_by, tenant: row.tenant})}, 'See the cause'),
      row.health === 'missing' && row.kind === 'capability' &&
        h('a', {href: link('capabilities', {address: row.name, tenant: row.tenant})}, 'Why no replica?')),
  ];
}

function tiles({service: row, coverage}) {
  const {recent} = row;
  const times = (label, both) => tile(`${label}, p50`, timeOf(both, 'p50_ns'), `p99 ${timeOf(both, 'p99_ns')}`);
  return [
    tile('Calls', scaled(row.calls_per_second), `per second · ${number(row.total.calls)} in total`),
    tile('Errors', recent.calls + recent.errors > 0 ? percent(errorRate(row)) : '–',
      `${number(recent.errors)} in the last ${coverage.window_s} s`, {tone: toneOfShare(errorRate(row))}),
    times('Latency', recent.taken), times('Queue time', recent.waited),
  ];
}

const jobsLink = ({tenant, kind, name}, state) =>
  link('jobs', {tenant, state, to: kind === 'capability' ? `@${name}` : ''});

const jobTiles = ({waiting, running, failed, oldest_s: oldest, stalled}, row) => [
  tile('Waiting jobs', number(waiting), stalled ? 'stalled for over five minutes' : 'including delayed jobs',
    {tone: stalled && 'warn', href: jobsLink(row, 'waiting')}),
  tile('Running jobs', number(running), 'accepted by a replica', {href: jobsLink(row, 'running')}),
  tile('Failed jobs', number(failed), 'kept for a retry', {tone: failed > 0 && 'fail', href: jobsLink(row, 'failed')}),
  tile('Oldest job', oldest > 0 ? duration(oldest * 1e9) : '–', oldest > 0 ? 'since it became due' : 'none is overdue'),
];

// A member that is killed or hangs stays until its lease ends, and calls that it never took are not its failures.
function memberState({id, router, failing, problem, calls, open}, row) {
  if (!id) return '';
  if (!router) return signed({tone: 'quiet', sign: 'idle', word: 'has gone'});
  if (failing) return signed(healthOf({health: 'failing'}));
  if (problem) return signed(healthOf({health: problem}));
  if (row.health === 'missing') return signed({tone: 'fail', sign: 'missing', word: 'not reached'});
  const isProven = calls > 0 && row.health !== 'failing';
  const condition = !isProven && calls + open > 0 ? {tone: 'quiet', sign: 'wait', word: 'busy'} :
    healthOf({health: isProven ? 'good' : 'idle'});
  return [signed(condition), h('small', `at ${router}`)];
}

function memberTable({service: row, members}) {
  if (members.length === 0) return empty(row.members === 0 ? 'No replicas' : 'No recent call has reached a replica');
  const largest = Math.max(...members.map((member) => member.share), 1e-9);
  const present = members.filter(({id, router}) => id && router).length;
  // Equal shares would swap their places all the time.
  const sorted = members.toSorted((a, b) => !a.problem - !b.problem || !a.id - !b.id || a.name.localeCompare(b.name));
  const headings = ['Replica', 'State?', 'Share?', '>Errors', '>Abandoned?', '>Open', '>Latency'];
  return [table(headings, sorted.map((member) => [
    [member.id ? agentLink(member.name, member.id) : 'all others',
      member.reporting === false && h('small', 'does not report its own calls'),
      h('div.narrow', memberState(member, row))],
    memberState(member, row),
    bar(percent(member.share), member.share / largest, 'Share', member.failing ? 'fail' : 'flow'),
    [errorCell(member), member.handler_failures > 0 && h('small', counted(member.handler_failures, 'handler failure'))],
    number(member.abandoned), number(member.open), member.latency_ns ? latency(member.latency_ns) : '–',
  ])), row.members > present && h('p.hint', `And ${number(row.members - present)} more.`)];
}

function callerTable({service: {callers, recent}}) {
  if (callers.length === 0) return empty(NO_CALLS);
  return [table(['Caller', 'Calls', '>Errors'], callers.map((caller) => [
    h('a.name', {href: link('', {search: caller.name})}, caller.name),
    bar(rate(caller.calls_per_second), caller.calls / Math.max(callers[0].calls, 1), 'Calls', 'second'),
    errorCell(caller),
  ])), recent.sends + recent.posts > 0 && h('p.hint', `Of ${counted(recent.calls, 'call')}, ` +
    `${counted(recent.sends, 'is a send', 'are sends')} and ${counted(recent.posts, 'is a post', 'are posts')}.`)];
}

function toolTable({tools}) {
  const headings = ['Tool', '>Calls', '>Errors', '>p50?', '>p99', '>Caller faults?', '>Total?'];
  return table(headings, tools.map((tool) =>
    [h('b.name', tool.name), ...figureCells(tool), number(tool.recent.failed - tool.recent.errors),
      number(tool.total.calls)]));
}

const CODE_MEANINGS = new Map([[400, 'invalid input'], [401, 'denied'], [403, 'denied'], [404, 'not found']]);

// Encryption hides the text of an error, so its reason and code must explain it.
function meaningOf({reason, code}) {
  if (code >= 400 && code < 500) return `${CODE_MEANINGS.get(code) ?? 'rejected'}, the caller's fault`;
  if (reason === 'tool_error' && code === 500) return 'crashed, or failed with this code';
  return reason === 'handler_error' && !code && 'crashed, or failed without a code';
}

function reasonTable({service: {recent, total}, coverage}) {
  const lately = new Map(recent.failures.map(({reason, calls}) => [reason, calls]));
  return table(['Reason', `>Last ${coverage.window_s} s`, '>Total'], total.failures.map(({reason, calls}) =>
    [words(reason), number(lately.get(reason) ?? 0), number(calls)]));
}

function errorList({errors}, nowNs) {
  if (errors.length === 0) return empty('None was reported');
  return h('ul.entries', errors.map((error) => h('li',
    h('div', h('b', words(error.reason), error.code > 0 && ` ${error.code}`),
      error.tool && [' in ', h('b', error.tool)], meaningOf(error) && ` · ${meaningOf(error)}`,
      error.text && h('code', error.text),
      h('small', error.caller, error.member && [' → ', agentLink(error.member)],
        error.trace_id && ` · trace ${error.trace_id}`)),
    h('small', {title: time(error.time_ns)}, `${duration(Math.max(nowNs - error.time_ns, 1e9))} ago`))));
}

// The charts span no more time than the calls do.
function series({history, step_s: seconds}) {
  const samples = history.map((sample) => ({...sample, end_ms: sample.time_ns / 1e6, seconds}));
  const now = samples.at(-1)?.end_ms ?? 0;
  const first = samples.find((sample) => sample.calls_per_second > 0)?.end_ms ?? now;
  return {samples, now, latest: samples.at(-1), seconds: SPANS_S.find((span) => now - first < span * 1000)};
}

export function service(page) {
  const {name = '', tenant} = page.values;
  const top = h('div.top', header(name));
  const figures = h('div.tiles');
  const [map, calls, times] = [callMap(), callsChart(SPANS_S.at(-1)), timesChart(SPANS_S.at(-1))];
  const picture = panel('Callers and dependencies', {kind: '.wide', fixed: map.element});
  const [rates, taken] = [panel('Calls', {fixed: calls.element}), panel('Latency', {fixed: times.element})];
  const [members, callers] = [panel('Replicas', {kind: '.wide'}), panel('Callers', {kind: '.wide'})];
  const tools = panel('Tools', {kind: '.wide'});
  const errors = panel('Last errors', {kind: '.two-thirds'});
  const reasons = panel('Failures by reason', {kind: '.third'});
  const details = [rates, taken, members, callers, tools, errors, reasons];
  for (const one of details) one.element.hidden = true;

  function showDetails({answer}) {
    const quietly = {answer};  // the command stands once, below the map
    rates.show(quietly, () => calls.show(series(answer)));
    taken.show(quietly, () => times.show(series(answer), empty(NO_CALLS)));
    members.retitle(answer.service.members === null ? 'Replicas' : counted(answer.service.members, 'replica'));
    members.show(quietly, memberTable);
    callers.show(quietly, callerTable);
    tools.element.hidden = answer.tools.length === 0;
    tools.show(quietly, toolTable);
    errors.element.hidden = reasons.element.hidden = answer.service.total.failed + answer.errors.length === 0;
    errors.show(quietly, () => errorList(answer, page.live.status.answer.now_ns));
    reasons.show(quietly, reasonTable);
  }

  return {
    title: name,
    pause: pauseAfter,
    content: [top, h('div.grid.data', figures, [picture, ...details].map((one) => one.element))],
    update: () => [calls, times].forEach((one) => one.followTheme()),
    async refresh(wanted) {
      const [reply, list] = await Promise.all([
        ask('service/show', {name, tenant}), askServices({tenant})]);
      if (!wanted()) return;
      const row = reply.answer?.service;
      patch(top, header(name, row));
      patch(figures, row && tiles(reply.answer), row && reply.answer.jobs && jobTiles(reply.answer.jobs, row));
      map.show(row ? neighbours(row, list.answer?.services ?? []) : [], {focus: row && keyOf(row)});
      picture.show(reply, ({coverage}) => gaps(coverage).length > 0 &&
        h('p.hint', 'Calls may be missing. ', gaps(coverage).map(([, title]) => `${title}. `)));
      for (const one of details) one.element.hidden = !row;
      if (row) showDetails(reply);
    },
    close: () => [map, calls, times].forEach((one) => one.close()),
  };
}
