// Capabilities, and who gets the messages to an address, while it is typed. The router parses the expression.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {counted, number, percent, sentence} from './format.js';
import {agentLink, bar, empty, facts, field, head, panel, prose, state, table, tenantField} from './parts.js';

const LISTED = 200;
const POLICIES = {
  turn: 'They are chosen round robin.',
  hash: 'The same routing key gets the same replica.',
  least: 'The less busy of two replicas gets a message.',
  range: 'Each replica serves a range of routing keys.',
};

function addressTable({capabilities: list, more}, page) {
  if (list.length === 0) {
    return empty(page.values.prefix ? 'No capability has this prefix' : 'No agent of this router offers a capability');
  }
  return [table(['Address', '>Here', '>Elsewhere'], list.map(({address, agents, reachable, elsewhere}) => [
    h('a.name', {href: link('capabilities', {address, prefix: page.values.prefix}),
      'aria-current': address === page.values.address && 'true'}, address),
    reachable < agents ? state('warn', `${number(reachable)} of ${number(agents)}`) : number(agents), number(elsewhere),
  ])), more && h('p.hint', `These are the first ${LISTED}; type the beginning of a name to see others.`)];
}

const memberName = ({name, id, agents}) => (agents === 0 ? agentLink(name, id) :
  [h('a.name', {href: link('fleet', {router: name})}, `router ${name}`), h('small', counted(agents, 'agent'))]);

function memberTable({candidates, slots}) {
  const largest = Math.max(...candidates.map((member) => member.share), 1e-9);
  const busiest = Math.max(...candidates.map((member) => member.load ?? 0), 10);
  return table(['Replica', 'Share', 'Load', 'State?'], candidates.map((member) => [
    [memberName(member), member.state !== 'usable' && h('small.narrow', state('warn', member.state))],
    slots > 0 ? bar(percent(member.share), member.share / largest, 'Share', 'flow') : '–',
    member.load === null ? '–' : bar(member.load, member.load / busiest, 'Load', 'second'),
    state(member.state === 'usable' ? 'good' : 'warn', member.state),
  ]));
}

function explanation(answer, tenants, asked) {
  const {address, members, usable, policy, slots, candidates} = answer;
  const tenant = tenants.find(({id}) => id === answer.tenant)?.name || answer.tenant;
  const about = asked?.answer;
  return [
    h('p.reading', 'Messages of tenant ', h('b', tenant), ' to ', h('code', address), members === 0 ? ' reach nobody.' :
      [' reach ', h('b', `${number(usable)} of ${counted(members, 'replica')}`), `. ${POLICIES[policy] ?? ''}`]),
    members > 0 && slots === 0 &&
      h('p.hint', 'Nobody uses this address yet, so there are no shares, and other routers have not been queried.'),
    asked?.error && h('p.hint', prose(sentence(asked.error.message))),
    about && facts({
      the_agent: about.why, the_key_goes_to: about.chosen && h('span', memberName(about.chosen)),
      without_it_to: about.next && h('span', memberName(about.next)), note: members > 0 ? about.problem : '',
    }),
    members === 0 ? empty(sentence(answer.problem)) : memberTable(answer),
    members > candidates.length && h('p.hint', `And ${number(members - candidates.length)} more, with smaller shares.`),
  ];
}

// If the user has chosen no tenant: one for which the address has members.
async function senderFor(address, tenants) {
  if (tenants.length < 2) return undefined;
  const groups = (await ask('capability/show', {address})).answer?.groups ?? [];
  return groups.find((group) => group.members + group.routers > 0)?.senders[0] ?? tenants[0].id;
}

export function capabilities(page) {
  const tenant = tenantField(page, 'Sender’s tenant', 'Automatic');
  const prefix = h('div.fields', field(page, 'prefix', 'Beginning with'));
  const list = panel('Addresses', {fixed: prefix});
  const members = panel('Who gets a message', {kind: '.two-thirds', fixed: h('div.fields',
    field(page, 'why', 'Explain the choice for an agent', {placeholder: 'name or id'}),
    field(page, 'key', 'Who gets this routing key?', {placeholder: 'number', inputmode: 'numeric'}))});

  // The view opens with the list; every other field appears when it is of use.
  function arrange(tenants, hasMore) {
    const {address} = page.values;
    members.element.hidden = !address;
    tenant.element.hidden = !page.values.tenant && (!address || tenants.length < 2);
    prefix.hidden = !hasMore && !('prefix' in page.values);
    list.element.className = `panel ${address ? 'third' : 'wide'}`;
  }
  arrange([], false);

  async function explain(tenants, wanted) {
    const {address, why, key} = page.values;
    if (!address) return;
    const sender = page.values.tenant || await senderFor(address, tenants);
    const [reply, asked] = await Promise.all([ask('capability/members', {address, tenant: sender}),
      (why || key) && ask('capability/explain', {address, tenant: sender, why, key})]);
    if (!wanted()) return;
    if (reply.error) reply.error.message = reply.error.message.replace(/^ADDRESS: /, '');
    members.show([reply, asked && {command: asked.command}], (answer) => explanation(answer, tenants, asked));
  }

  return {
    content: [head('Capabilities',
      'Choose an address to see who gets its messages, or join names and patterns with and, or, not.'),
      h('div.fields', {role: 'search'},
        field(page, 'address', 'Address',
          {type: 'search', maxlength: 1024, placeholder: 'translate/* and gpu and not beta'}),
        tenant.element),
      h('div.grid.data', members.element, list.element)],
    async refresh(wanted) {
      const [tenants, all] = await Promise.all([
        ask('tenant/list'), ask('capability/list', {prefix: page.values.prefix, limit: LISTED})]);
      if (!wanted()) return;
      const known = tenants.answer?.tenants ?? [];
      tenant.show(known);
      arrange(known, all.answer?.more);
      list.show(all, (answer) => addressTable(answer, page));
      await explain(known, wanted);
    },
  };
}
