// Chooses the view by the address, keeps it up to date, and draws what is around it.
//
// A view is a function of the page: {values (from the address), set(values), live}. It returns {content,
// refresh(wanted)} and perhaps update(live), close(), `title`, pause(took) in milliseconds, and `once` if it is
// refreshed only when its values change.

import {agents} from './agents.js';
import {link, remember, remembered, repeat, takeSecret} from './api.js';
import {capabilities} from './capabilities.js';
import {h, patch} from './dom.js';
import {fleet} from './fleet.js';
import {revisions} from './history.js';
import {jobs} from './jobs.js';
import {nextLive} from './live.js';
import {empty, head, icon, prose, state} from './parts.js';
import {paths} from './paths.js';
import {service} from './service.js';
import {services} from './services.js';
import {tenants} from './tenants.js';
import {traffic} from './traffic.js';

const VIEWS = new Map([
  ['', ['Services', services]], ['fleet', ['Fleet', fleet]], ['traffic', ['Traffic', traffic]],
  ['agents', ['Agents', agents]], ['capabilities', ['Capabilities', capabilities]], ['paths', ['Paths', paths]],
  ['jobs', ['Jobs', jobs]], ['tenants', ['Tenants', tenants]], ['history', ['History', revisions]],
]);
const BELOW_FIRST = new Map([['service', service]]);  // views without a place in the menu
const THEMES = ['auto', 'light', 'dark'];
const TYPING_MS = 150;
const DAY_MS = 864e5;

const byId = (id) => document.getElementById(id);
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
let live = null;
let name = '';
let view = null;
let refreshing = null;

const isLocked = () => live?.status.error?.code === 'locked';

function locked() {
  const input = h('input', {type: 'password', autocomplete: 'off', required: ''});
  const form = h('form.fields', h('label.field', h('span', 'Link or secret'), input), h('button.action', 'Open'));
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    takeSecret(input.value);
    polling.now();
  });
  return {content: h('div.locked', head('This console is locked',
    remembered('secret') ? 'The secret is wrong, or the console has restarted with a new one. ' : '',
    prose('Open the link that `sluice console` has printed. With systemd: `sudo sluice console --link`')), form)};
}

const unknown = () => ({content: empty('There is no such view', h('a', {href: link('')}, 'Services'))});

function drawFrame() {
  const known = live && !isLocked();
  const problems = known && live.tone !== 'good' ? live.problems : 0;
  patch(byId('nav'), [...VIEWS].map(([key, [title]]) =>
    h('a', {href: link(key), 'aria-current': key === (BELOW_FIRST.has(name) ? '' : name) && 'page'},
      icon(key || 'services'), title, key === '' && problems > 0 && h(`span.count.${live.tone}`, problems))));
  const router = live?.status.answer?.router_name;
  patch(byId('pulse'), router ? state('good', `${router} · live`) : known && state('fail', 'no answer'));
  patch(byId('said'), known && live.verdict);
  const away = Boolean(known && live.status.error);
  document.body.classList.toggle('away', away);
  patch(byId('banner'), away && name !== '' &&
    h('p.banner', h('b', `${live.verdict}.`), ' What you see may be out of date. ',
      h('a', {href: link('')}, 'What to do')));
  const title = [problems > 0 && `(${problems})`, view.title ?? VIEWS.get(name)?.[0], router && `· ${router}`,
    '· Sluice'];
  document.title = title.filter(Boolean).join(' ');
}

// A query that keeps the router busy for long is asked seldom.
function pauseAfter(took) {
  if (view.once) return live?.status.answer && !document.hidden ? DAY_MS : 1000;
  return view.pause?.(took) ?? Math.min(Math.max(1000, (took - 50) * 100), 30000);
}

function open() {
  if (location.hash.startsWith('#secret=')) {
    takeSecret(location.hash);
    history.replaceState(null, '', link(''));
    live = null;
  }
  const [path, query] = location.hash.replace(/^#\/?/, '').split(/\?(.*)/);
  name = path;
  refreshing?.stop();
  view?.close?.();
  const page = {
    values: Object.fromEntries(new URLSearchParams(query)),
    set(values) {
      Object.assign(page.values, values);
      history.replaceState(null, '', link(name, page.values));
      refreshing.soon(TYPING_MS);
    },
    get live() {
      return live;
    },
  };
  view = (isLocked() ? locked : VIEWS.get(name)?.[1] ?? BELOW_FIRST.get(name) ?? unknown)(page);
  byId('view').replaceChildren(...[view.content].flat());
  refreshing = repeat((wanted) =>
    live?.status.answer && view.refresh?.(() => wanted() && live?.status.answer), pauseAfter);
  drawFrame();
  if (!live) {
    polling.now();
    return;
  }
  view.update?.(live);
  refreshing.now();
}

// Changes when a finding comes or goes, but not with the numbers in its text.
const subjects = ({findings}) => findings.map(({check, messages}) => `${check} ${messages.length}`).join();

const polling = repeat(async (wanted) => {
  const next = await nextLive(live);
  if (!wanted()) return;
  const [before, wasLocked] = [live, isLocked()];
  live = next;
  if (isLocked() !== wasLocked) {
    open();
    return;
  }
  drawFrame();
  view.update?.(live);
  if (!before?.status.answer || subjects(before) !== subjects(live) && !view.once) refreshing.now();
}, (took) => (isLocked() ? DAY_MS : Math.max(1000 - took, 200)));

function drawTheme() {
  const theme = THEMES.includes(remembered('theme')) ? remembered('theme') : 'auto';
  document.documentElement.dataset.theme = theme === 'auto' ? (prefersDark.matches ? 'dark' : 'light') : theme;
  patch(byId('theme'), icon('theme'), h('span', `Theme: ${theme}`));
  if (live) view.update?.(live);
}

async function copy(button) {
  try {
    await navigator.clipboard.writeText(button.dataset.copy);
    button.classList.add('copied');
    setTimeout(() => button.classList.remove('copied'), 1000);
  } catch {
    getSelection().selectAllChildren(button.firstChild);  // the browser forbids it; the user can copy this
  }
}

byId('theme').addEventListener('click', () => {
  remember('theme', THEMES[(Math.max(THEMES.indexOf(remembered('theme')), 0) + 1) % THEMES.length]);
  drawTheme();
});
prefersDark.addEventListener('change', drawTheme);
byId('skip').addEventListener('click', () => byId('main').focus());
document.addEventListener('click', ({target}) => {
  const button = target.closest('[data-copy]');
  if (button) copy(button);
});
document.addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.closest('input, select')) return;
  event.preventDefault();
  if (!document.querySelector('input')) {
    history.pushState(null, '', link('agents'));
    open();
  }
  document.querySelector('input').focus();
});
document.addEventListener('visibilitychange', () => document.hidden || polling.now());
addEventListener('hashchange', () => {
  open();
  byId('main').focus({preventScroll: true});
  scrollTo(0, 0);
});
drawTheme();
open();
