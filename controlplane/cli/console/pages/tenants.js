// Each tenant against its limits, and the content rules.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {amount, bytes, counted, number, sentence, words} from './format.js';
import {empty, field, gauge, head, panel, state, table} from './parts.js';

const SHOWN = 60;
const LABELS = {'dead-letters': 'Undelivered messages', 'dead-letters-mb': 'Undelivered data'};

const fullest = (tenant) => Math.max(tenant.rate > 0 ? tenant.messages_per_second / tenant.rate : 0,
  ...tenant.quotas.map(({used, limit}) => (limit > 0 ? used / limit : 0)));

function rateGauge({rate, messages_per_second: used}) {
  if (rate === 0) return gauge('Messages per second', 'no limit', 0);
  if (used === null) return gauge('Messages per second', `at most ${amount(rate)}`, 0);
  return gauge('Messages per second', `${amount(used)} of ${amount(rate)}`, used / rate);
}

function card(tenant, nameOf) {
  return h('li.tenant',
    h('header', h('h3', nameOf(tenant.id)), fullest(tenant) >= 0.95 && state('fail', 'at a limit'),
      h('a', {href: link('agents', {tenant: tenant.id})}, counted(tenant.agents, 'agent'))),
    h('p.hint', `Tenant ${tenant.id} · may address ${['itself', ...tenant.allow.map(nameOf)].join(', ')}`),
    rateGauge(tenant),
    tenant.quotas.map(({key, used, limit}) => {
      const text = key.endsWith('-mb') ? bytes : amount;
      return gauge(LABELS[key] ?? sentence(words(key)), `${text(used)} of ${text(limit)}`,
        limit > 0 ? used / limit : 0);
    }));
}

// Of many tenants, those that are nearest to a limit.
function cards(all, nameOf, search) {
  const matching = all.filter(({id}) => `${id} ${nameOf(id)}`.toLowerCase().includes(search.toLowerCase()));
  if (matching.length === 0) return empty(search ? 'No tenant matches' : 'The configuration has no tenants');
  const shown = matching.toSorted((a, b) => fullest(b) - fullest(a)).slice(0, SHOWN).sort((a, b) => a.id - b.id);
  return [h('ul.tenants', shown.map((tenant) => card(tenant, nameOf))), matching.length > SHOWN &&
    h('p.hint', `These ${SHOWN} of ${number(matching.length)} tenants are nearest to a limit.`)];
}

function ruleTable({rules, pending = [], state: word}, nameOf) {
  if (rules.length === 0) return empty('There are no content rules');
  return [word !== 'in use' && h('p.hint', state('warn', `The rules are ${word}`)),
    ...pending.map(({text}) => h('p.hint', text)),
    table(['Rule', 'Tenant?', 'Pattern', 'Action?', '>Matched'], rules.map((rule) => [
      h('b', rule.name), nameOf(rule.tenant), rule.pattern ? h('code', rule.pattern) : '–', rule.action,
      number(rule.matched),
    ]))];
}

export function tenants(page) {
  const limits = panel('Limits at this router', {kind: '.wide'});
  const rules = panel('Content rules', {kind: '.wide'});
  let last = null;
  let over = '0.3';  // the first answer comes soon, the later ones are steadier
  const nameOf = (id) => last?.answer?.tenants.find((tenant) => tenant.id === id)?.name || String(id);
  const show = () => limits.show(last, (answer) => cards(answer.tenants, nameOf, page.values.search ?? ''));
  return {
    pause: () => 1000,  // its time goes into measuring, not into work
    content: [head('Tenants', 'How much of its limits each tenant uses.'),
      h('div.fields', {role: 'search'}, field(page, 'search', 'Name or number', {type: 'search'})),
      h('div.grid.data', limits.element, rules.element)],
    async refresh(wanted) {
      if (last) show();
      const [used, list] = await Promise.all([ask('tenant/limits', {over}), ask('rule/list')]);
      if (!wanted()) return;
      [last, over] = [used, '2'];
      show();
      rules.show(list, (answer) => ruleTable(answer, nameOf));
    },
  };
}
