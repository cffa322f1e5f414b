// Queries to the console, and the addresses of views. The secret arrives behind the # of the link, which browsers do
// not send; it is taken out of the address at once, so that the address of a view can be shared.

import OLD_PHRASES from './old-phrases.js';  // The console's server generates this file.

// The router's JSON keeps the words of earlier releases.
const reworded = (text) => OLD_PHRASES.reduce(
  (result, [old, current, context]) => (result.includes(context) ? result.replace(old, current) : result), text);

// A message or text without a remedy may come from an application, and stays as it is.
function revive(key, value) {
  const isExplanation = ['problem', 'remedy', 'why'].includes(key) ||
    (['message', 'text'].includes(key) && 'remedy' in this);
  return isExplanation && typeof value === 'string' ? reworded(value) : value;
}

const memory = new Map();
// A proxy can put the consoles of several routers below one origin, and each has its own secret.
const stored = (key) => `${new URL('.', location.href).pathname}${key}`;

// Browsers can forbid storage; then things last as long as the page.
export function remembered(key) {
  try {
    return memory.get(key) ?? localStorage.getItem(stored(key));
  } catch {
    return null;
  }
}

export function remember(key, value) {
  memory.set(key, value);
  try {
    localStorage.setItem(stored(key), value);
  } catch {
    // It is in memory.
  }
}

// Takes a whole link or only its secret.
export function takeSecret(text) {
  remember('secret', text.replace(/^.*#secret=/, '').replaceAll(/[^!-~]/g, ''));
}

function queryOf(values) {
  const given = Object.entries(values).filter(([, value]) => value !== '' && value !== null && value !== undefined);
  const query = new URLSearchParams(given).toString().replaceAll('%2F', '/');
  return query && `?${query}`;
}

export const link = (view, values = {}) => `#/${view}${queryOf(values)}`;

// Gives {command, answer} or {command, error: {code, message}}; never throws. Beside the codes of the commands there
// are 'locked' and 'no console'.
export async function ask(name, values = {}, patienceMs = 15000) {
  const secret = remembered('secret');
  if (!secret) return {error: {code: 'locked', message: ''}};
  try {
    const response = await fetch(`api/${name}${queryOf(values)}`, {
      headers: {'Sluice-Secret': secret},  // a proxy in front may need Authorization for its own login
      signal: AbortSignal.timeout(patienceMs),
    });
    if (response.ok) return JSON.parse(await response.text(), revive);
    if (response.status >= 502) throw new Error('the response came from a proxy, not from the console');
    return {error: {code: response.status === 401 ? 'locked' : 'refused', message: await response.text()}};
  } catch {
    return {error: {code: 'no console', message: 'the console is not answering'}};
  }
}

// Calls `work` again and again while the page is visible, and rests for `pause(milliseconds that it took)` between.
// `work` gets a function that says whether its result is still wanted.
export function repeat(work, pause) {
  let timer;
  let turn = 0;
  const stop = () => {
    clearTimeout(timer);
    turn += 1;
  };
  async function now() {
    stop();
    const own = turn;
    const began = performance.now();
    const wanted = () => own === turn;
    try {
      if (!document.hidden) await work(wanted);
    } finally {
      if (wanted()) timer = setTimeout(now, pause(performance.now() - began));
    }
  }
  const soon = (delay) => {
    stop();
    timer = setTimeout(now, delay);
  };
  return {now, soon, stop};
}
