// The revisions of the configuration, what each one changed, and what a rollback to it would change.

import {ask, link} from './api.js';
import {h} from './dom.js';
import {sentence, time} from './format.js';
import {empty, head, panel, prose, state, table} from './parts.js';

function timeline({revisions}, chosen) {
  if (revisions.length === 0) {
    return empty('There are no revisions yet', prose('The first `sluice config commit` creates one.'));
  }
  return h('ol.timeline', revisions.map(({revision, time_ns: ns, by, how, comment, in_file: inFile, unconfirmed}) =>
    h('li', h('a', {href: link('history', {revision}), 'aria-current': revision === chosen && 'true'},
      h('span.number', revision),
      h('span', h('b', comment || sentence(how)),
        h('small', [time(ns), by, comment && how].filter(Boolean).join(' · ')),
        unconfirmed ? state('warn', 'unconfirmed') : inFile && state('good', 'in the file'))))));
}

const changeTable = (nothing) => ({changes}) => (changes.length === 0 ? empty(nothing) :
  table(['Key', 'Before', 'After', 'Takes effect?'], changes.map(({key, before, after, restart}) => [
    h('code', key), before === '-' ? '–' : h('del', before), after === '-' ? '–' : h('ins', after),
    restart ? state('warn', `after a restart of ${restart}`) : 'at once',
  ])));

export function revisions(page) {
  const list = panel('Revisions', {kind: '.third'});
  const made = panel('Changes');
  const back = panel('Rollback');
  return {
    pause: () => 5000,
    content: [head('History', 'Who changed the configuration, when and why. Secrets are not shown.'),
      h('div.grid.data', list.element, h('div.stack.two-thirds', made.element, back.element))],
    async refresh(wanted) {
      const all = await ask('config/history');
      if (!wanted()) return;
      const revision = Number(page.values.revision) || all.answer?.revisions[0]?.revision;
      list.show(all, (answer) => timeline(answer, revision));
      back.element.hidden = !revision;
      if (!revision) {
        made.say(empty('Nothing has changed'));
        return;
      }
      const [own, toIt] = await Promise.all([
        ask('config/history', {revision, changes: 1}), ask('config/history', {revision})]);
      if (!wanted()) return;
      made.retitle(`What revision ${revision} changed`);
      made.show(own, changeTable('No setting changed'));
      back.retitle(`What a rollback to ${revision} would change`);
      back.show(toIt, changeTable('Nothing: the file has these settings'));
    },
  };
}
