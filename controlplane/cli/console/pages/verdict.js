// The top of the first page: is it healthy, and if not, what do I do? Every finding and remedy is the router's or the
// command's.

import {link} from './api.js';
import {h} from './dom.js';
import {duration, sentence, words} from './format.js';
import {command, icon, prose} from './parts.js';

const SERVICES_IN_FULL = 3;
const SEVERITIES = {fail: 'Failure', warn: 'Warning', note: 'Note'};

// A remedy that is nothing but a command, perhaps with a remark in brackets, can be copied.
function remedy(text) {
  const [, line, remark] = text.match(/^((?:sluice|systemctl|ip|df|ethtool) [^(),;`]+)( \([^()`]+\))?$/) ?? [];
  return line ? [command(line), remark] : prose(text);
}

const toService = ({service, tenant}) =>
  h('a', {href: tenant ? link('service', {name: service, tenant}) : link('')}, service);

function titleOf(one) {
  if (one.service) return ['Service ', toService(one)];
  return sentence(one.check.startsWith('drops ') ? `dropped: ${words(one.check.slice(6))}` : one.check);
}

function finding(one) {
  const {severity, messages, remedy: text, effects} = one;
  return h(`li.finding.${severity}`,
    h('span.badge', icon(severity), h('span.unseen', SEVERITIES[severity])),
    h('div.what', h('h2', titleOf(one)),
      messages.map((message) => h('p', prose(message))),
      effects.length > 0 && h('p.hint', h('a', {href: link('traffic')}, 'Drops'), ' related to this: ',
        effects.map((effect) => words(effect.slice(6))).join(', '))),
    text && h('div.remedy', h('h3', 'What to do'), h('p', remedy(text))));
}

const isNote = ({severity}) => severity === 'note';

// Many services can fail at once, and must not push the map off the page.
function findings(all) {
  const affected = all.filter(({name}) => name === 'service_affected');
  const further = all.filter((one) => one.service && !affected.includes(one)).slice(SERVICES_IN_FULL);
  const shown = all.filter((one) => !further.includes(one) && !affected.includes(one));
  const summary = (tone, title, list) => list.length > 0 && h(`li.finding.${tone}`, h('span.badge', icon(tone)),
    h('div.what', h('p', title, list.map((one, i) => [i > 0 && ', ', toService(one)]))));
  return h('ul.findings', shown.filter((one) => !isNote(one)).map(finding),
    summary('warn', 'Also unhealthy: ', further), summary('note', 'Affected callers: ', affected),
    shown.filter(isNote).map(finding));
}

export const waiting = () =>
  h('header.verdict.quiet', h('span.badge', icon('wait')), h('h1', 'Querying the router…'));

export function verdict(live, anyKnown) {
  const status = live.status.answer;
  const summary = status ? [
    `Router ${status.router_name}`,
    `up ${duration(status.control_plane.uptime_ns)}`,
    `release ${status.control_plane.version.split(' ')[0]}`,
  ].join(' · ') : anyKnown && 'The last known state is shown below.';
  return [
    h(`header.verdict.${live.tone}`, h('span.badge', icon(live.tone)),
      h('div', h('h1', live.verdict), h('p', summary)), live.status.command && command(live.status.command)),
    live.findings.length > 0 && findings(live.findings),
  ];
}
