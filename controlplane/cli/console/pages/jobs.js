// The durable jobs of a tenant, and one job with its last attempts. Payloads and results are never shown.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {duration, number, sentence, time} from './format.js';
import {empty, facts, field, head, panel, state, table, tenantField} from './parts.js';

const LIMIT = 100;
const TONES = new Map([['waiting', 'quiet'], ['running', 'good'], ['done', 'good'], ['failed', 'fail'],
  ['cancelled', 'quiet']]);

const stateOf = (job) => state(TONES.get(job.state) ?? 'quiet', job.state);
const errorOf = (error) => error && h('code', error.code > 0 && `code ${error.code}: `, error.text);
const timeOf = (ns) => (ns ? time(ns) : '–');

function stateField(page) {
  const select = h('select', {name: 'state'}, h('option', {value: ''}, 'All'),
    [...TONES.keys()].map((name) => h('option', {value: name}, sentence(name))));
  select.value = page.values.state ?? '';
  select.addEventListener('change', () => page.set({state: select.value}));
  return h('label.field.narrow', h('span', 'State'), select);
}

function jobTable({jobs: rows, more, paused = []}, values) {
  const cells = (job) => [
    [h('a.name', {href: link('jobs', {...values, id: job.id})}, job.id), h('small', job.key)],
    [stateOf(job), h('small', job.obstacle)], [job.to, h('small', `from ${job.service}`)], timeOf(job.submitted_ns),
    number(job.attempt), errorOf(job.error),
  ];
  return [
    paused.map((to) => h('p.hint', state('warn', `${to} is paused`))),
    rows.length === 0 ? empty('No jobs') :
      table(['Job', 'State', 'Destination?', 'Submitted?', '>Attempts?', 'Last error?'], rows.map(cells)),
    more && h('p.hint', `These are the oldest ${LIMIT}. Choose a state or a destination to see others.`),
  ];
}

function jobDetails({jobs: [job]}) {
  if (!job) return empty('This tenant has no such job');
  const {history = [], obstacle = null, bytes = null, ends_ns: expires, error, ...rest} = job;
  const cells = ({attempt, worker, started_ns: started, ended_ns: ended, error: failure}) => [
    number(attempt), worker || '–', timeOf(started), started && ended ? duration(ended - started) : '–',
    errorOf(failure) ?? (ended ? 'done' : 'running'),
  ];
  return [
    facts({...rest, state: stateOf(job), expires_ns: expires, size_bytes: bytes, waits_because: obstacle,
      last_error: errorOf(error)}),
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
      list.show(all, (answer) => jobTable(answer, values));
      details.element.hidden = !id;
      if (id) details.show(one, jobDetails);
    },
  };
}
