// The durable jobs of a tenant, and one job with its last attempts. Payloads and results are never shown.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {duration, number, sentence, time} from './format.js';
import {empty, facts, field, head, panel, state, table, tenantField} from './parts.js';

const LIMIT = 100;
const TONES = new Map([['waiting', 'quiet'], ['running', 'good'], ['done', 'good'], ['failed', 'fail'],
  ['cancelled', 'quiet']]);

// The daemon gives the same obstacle for a job that is delayed and for one in backoff.
const isNotDue = (job) => job.obstacle === 'it is not due yet';
const isRetrying = (job) => isNotDue(job) && job.attempt > 0 && job.error;
const stateOf = (job) =>
  (isRetrying(job) ? state('warn', 'retrying') : state(TONES.get(job.state) ?? 'quiet', job.state));
const obstacleOf = (job, nowNs) => (!isNotDue(job) ? job.obstacle : h('span', {title: time(job.due_ns)},
  `${isRetrying(job) ? 'its next attempt' : 'it'} is due in ${duration(Math.max(job.due_ns - nowNs, 1e9))}`));
const errorOf = (error) => error && h('code', error.code > 0 && `code ${error.code}: `, error.text);
const timeOf = (ns) => (ns ? time(ns).split(/ (.*)/, 2).map((part) => [h('span.whole', part), ' ']) : '–');

function stateField(page) {
  const select = h('select', {name: 'state'}, h('option', {value: ''}, 'All'),
    [...TONES.keys()].map((name) => h('option', {value: name}, sentence(name))));
  select.value = page.values.state ?? '';
  select.addEventListener('change', () => page.set({state: select.value}));
  return h('label.field.narrow', h('span', 'State'), select);
}

function jobTable({jobs: rows, more, paused = []}, values, nowNs) {
  const cells = (job) => [
    [h('a.name', {href: link('jobs', {...values, id: job.id})}, job.id), h('small', job.key),
      h('small.narrow', `to ${job.to}`)],
    [stateOf(job), h('small', obstacleOf(job, nowNs))],
    [h('span.name', job.to), h('small', `from ${job.service}`)], timeOf(job.submitted_ns),
    number(job.attempt), errorOf(job.error),
  ];
  return [
    paused.map((to) => h('p.hint', state('warn', `${to} is paused`))),
    rows.length === 0 ? empty('No jobs') :
      table(['Job', 'State', 'Destination?', 'Submitted?', '>Attempts?', 'Last error?'], rows.map(cells)),
    more && h('p.hint', `These are the oldest ${LIMIT}. Choose a state or a destination to see others.`),
  ];
}

function jobDetails({jobs: [job]}, nowNs) {
  if (!job) return empty('This tenant has no such job');
  const {history = [], obstacle, bytes = null, ends_ns: expires, error, ...rest} = job;
  const cells = ({attempt, worker, started_ns: started, ended_ns: ended, error: failure}) => [
    number(attempt), h('span.name', worker || '–'), timeOf(started),
    started && ended ? duration(ended - started) : '–',
    errorOf(failure) ?? (ended ? 'done' : 'running'),
  ];
  return [
    facts({...rest, state: stateOf(job), expires_ns: expires, size_bytes: bytes,
      waits_because: obstacle ? obstacleOf(job, nowNs) : null, last_error: errorOf(error)}),
    history.length > 0 && table(['>Attempt', 'Worker', 'Started?', '>Duration?', 'Outcome'], history.map(cells)),
  ];
}

export function jobs(page) {
  const chooser = tenantField(page, 'Tenant', 'First tenant');
  const [details, list] = [panel('Job', {kind: '.wide'}), panel('Jobs', {kind: '.wide'})];
  details.element.hidden = true;
  return {
    pause: (took) => Math.max(3000, 20 * took),  // A filter can make the daemon read all stored jobs.
    content: [head('Jobs', 'Durable jobs, their attempts, and why they wait. Payloads and results are not shown.'),
      h('div.fields', chooser.element, stateField(page),
        field(page, 'to', 'Destination', {placeholder: '@report/build'}), field(page, 'id', 'Job id')),
      h('div.grid.data', details.element, list.element)],
    async refresh(wanted) {
      const tenants = (await ask('tenant/list')).answer?.tenants ?? [];
      const {id, to, state: chosen} = page.values;
      const values = {tenant: page.values.tenant || tenants[0]?.id, state: chosen, to};
      const [all, one] = await Promise.all([
        ask('job/list', {...values, limit: LIMIT}), id && ask('job/show', {id, tenant: values.tenant})]);
      if (!wanted()) return;
      chooser.show(tenants);
      const nowNs = page.live.status.answer.now_ns;
      list.show(all, (answer) => jobTable(answer, values, nowNs));
      details.element.hidden = !id;
      if (id) details.show(one, (answer) => jobDetails(answer, nowNs));
    },
  };
}
