// The search for agents, and one agent with its route. A search reads all agents, so it is not repeated by itself.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {counted, duration, number} from './format.js';
import {localPlace} from './hosts.js';
import {agentLink, empty, facts, field, head, panel, reach, table, tenantField} from './parts.js';

const PAGE = 200;
const CAPABILITIES_NAMED = 3;
const WHOLE_NAME_OR_ID = /^([\w.:-]+\/){3}[\w.:-]+$|^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

const byName = (a, b) => a.localeCompare(b, 'en', {numeric: true});
const capabilityLinks = (addresses, tenant) => addresses.map((address) =>
  h('a.chip', {href: link('capabilities', {address, tenant}), title: address}, address));

// An MCP server and a status such as status:draining say more about an agent than any one of its functions.
function firstCapabilities({capabilities, tenant, name, id}) {
  const isPlain = (address) => !/^(mcp\/|status:)/.test(address);
  const first = capabilities.toSorted((a, b) => isPlain(a) - isPlain(b)).slice(0, CAPABILITIES_NAMED);
  const rest = capabilities.length - first.length;
  return h('span.chips.few', capabilityLinks(first, tenant),
    rest > 0 && h('a.more', {href: link('agents', {agent: name || id})}, `and ${number(rest)} more`));
}

function originOf(agent) {
  if (agent.standby) return 'standby';
  return agent.router || agent.peer ? `at ${agent.router || agent.peer}` : agent.origin;
}

const endpointOf = (agent, status) => localPlace(status, agent.port) ?? agent.endpoint;

function agentTable(list, tenants, status) {
  const names = new Map(tenants.map(({id, name}) => [id, name]));
  const sorted = list.toSorted((a, b) => byName(a.name, b.name));
  return table(['Agent', 'State', 'Tenant?', 'Origin?', 'Endpoint?', '>Lease left?', 'Capabilities?'],
    sorted.map((agent) => [
      [agentLink(agent.name, agent.id), agent.capabilities.length > 0 &&
        h('small.narrow', counted(agent.capabilities.length, 'capability', 'capabilities'))],
      reach(agent.reachability), names.get(agent.tenant) || agent.tenant,
      originOf(agent), h('span.whole', endpointOf(agent, status)),
      agent.lease_left_ns > 0 ? duration(agent.lease_left_ns) : '–', firstCapabilities(agent),
    ]));
}

function search(page) {
  const tenant = tenantField(page, 'Tenant', 'All tenants');
  const again = h('button.plain', {type: 'button'}, 'Refresh');
  again.addEventListener('click', () => page.set({}));
  const found = panel('Agents', {kind: '.wide', aside: again});

  function results({agents: list, more}, tenants) {
    const {search: text, after} = page.values;
    found.retitle(`${counted(list.length, 'agent')}${more || after ? ' on this page' : ''}`);
    if (list.length > 0) {
      const isPart = more || after;
      const hint = isPart && h('p.hint', 'Pages are ordered by id. Use the search to find a name.');
      return [hint, agentTable(list, tenants, page.live.status.answer), isPart && h('p.pages',
        after && h('a', {href: link('agents', {...page.values, after: ''})}, 'First page'),
        more && h('a', {href: link('agents', {...page.values, after: list.at(-1).id})}, `Next ${PAGE}`))];
    }
    return text || page.values.tenant ?
      empty('No agent of this router matches', 'Enter a full name or an id to search the other routers too.') :
      empty('This router has no agents yet', 'They appear here when they register.');
  }

  return {
    once: true,
    content: [head('Agents', 'Find an agent by any part of its name, or by its id.'),
      h('div.fields', {role: 'search'},
        field(page, 'search', 'Name or id', {type: 'search', maxlength: 255, placeholder: 'prod/translate'}),
        tenant.element),
      h('div.grid.data', found.element)],
    async refresh(wanted) {
      const {search: text, after} = page.values;
      const [tenants, list] = await Promise.all([
        ask('tenant/list'), ask('agent/list', {search: text, tenant: page.values.tenant, after, limit: PAGE})]);
      if (!wanted()) return;
      const known = tenants.answer?.tenants ?? [];
      tenant.show(known);
      found.retitle('Agents');
      found.show(list, (answer) => results(answer, known));
      if (list.answer?.agents.length !== 0 || page.values.tenant || !WHOLE_NAME_OR_ID.test(text ?? '')) return;
      const one = await ask('agent/show', {agent: text});
      if (wanted()) found.show(one, (agent) => results({agents: [agent]}, known));
    },
  };
}

function agentFacts(agent, status) {
  const {name, reachability, capabilities, standby, standby_in_use: inUse, lease_s: lease, moves, ...rest} = agent;
  return facts({
    name, state: reach(reachability), ...rest, endpoint: endpointOf(agent, status),
    capabilities: capabilities.length || null,
    ...lease > 0 && {lease: `${lease} s`, moves}, ...standby && {standby: inUse ? 'in use' : 'waiting'},
  });
}

function capabilityList({capabilities, tenant}, text = '') {
  const found = capabilities.filter((address) => address.toLowerCase().includes(text.toLowerCase()));
  return found.length === 0 ? empty('No capability matches') :
    h('div.chips.columns', capabilityLinks(found.sort(byName), tenant));
}

function details(page) {
  const name = page.values.agent;
  const about = panel('Agent');
  const route = panel('Route at this router');
  const offers = panel('Capabilities', {kind: '.wide', aside: h('div.fields.inline', {role: 'search'},
    field(page, 'offer', 'Capability', {type: 'search', maxlength: 255, placeholder: 'Capability'}))});
  offers.element.hidden = true;
  return {
    content: [head(name, h('a', {href: link('agents')}, 'All agents')),
      h('div.grid.data', about.element, route.element, offers.element)],
    async refresh(wanted) {
      const [agent, way] = await Promise.all([ask('agent/show', {agent: name}), ask('route/lookup', {name})]);
      if (!wanted()) return;
      const status = page.live.status.answer;
      about.show(agent, (answer) => agentFacts(answer, status));
      offers.element.hidden = !(agent.answer?.capabilities.length > 0);
      if (agent.answer) offers.say(capabilityList(agent.answer, page.values.offer));
      route.show(way, ({kind, reason, udp_port: port, adjacency}) => {
        const place = localPlace(status, adjacency?.port);
        return facts({kind, reason,
          ...place ? {port: adjacency.port, next_hop: place} : {udp_port: port || null, ...adjacency}});
      });
    },
  };
}

export const agents = (page) => (page.values.agent ? details(page) : search(page));
