// Who calls whom, from the rows of `service list`. A card is a program (organisation/namespace/service) and lists the
// services that it serves; an edge leads from a card to a service that it calls. A map of hundreds shows nothing, so
// this chooses: the services in trouble with their callers, then the busiest. Uses nothing of the browser.

const ROWS_PER_CARD = 8;
const CALLERS_PER_ROW = 6;
const CALLERS_IN_TROUBLE = 3;
const STAYS = 1.5;  // so much busier must a service be to replace one on the map

export const keyOf = (row) => `${row.tenant} ${row.name} ${row.kind}`;
export const inTrouble = (row) => row.health !== 'good' && row.health !== 'idle';
// The router remembers a service long after its last replica has stopped.
export const isInactive = (row) => row.health === 'idle' && !row.members && !row.problem && !row.has_jobs;
const byKey = (a, b) => a.key.localeCompare(b.key, 'en', {numeric: true});

// Each service is on one card: that of all programs that serve it, or one of its own if none is known.
function homeOf(row) {
  const programs = row.served_by.length === 0 && row.kind === 'name' ? [row.name] : [...row.served_by].sort();
  return {key: JSON.stringify([row.tenant, programs.length > 0 ? programs : keyOf(row)]), programs, row};
}

// The calls of a program begin at its own card, or else at one that it shares with others.
function callersCards(homes) {
  const known = new Map();
  for (const home of [...homes].sort((a, b) => b.programs.length - a.programs.length || byKey(b, a))) {
    for (const program of home.programs) known.set(`${home.row.tenant} ${program}`, home);
  }
  return (row, {name}) =>
    known.get(`${row.tenant} ${name}`) ?? {key: JSON.stringify([row.tenant, [name]]), programs: [name], row};
}

function byImportance(homes, {before, focus}) {
  const rank = (row) => (keyOf(row) === focus ? 0 : inTrouble(row) ? 1 : 2);
  const weight = (row) => (rank(row) < 2 ? 0 : row.calls_per_second * (before.has(keyOf(row)) ? STAYS : 1));
  return [...homes].sort(({row: a}, {row: b}) => rank(a) - rank(b) || weight(b) - weight(a));
}

// `most`: of cards, and of services. `before`: the keys of the services on the map so far. `focus`: the key of a
// service that is shown with all callers that fit. Gives {cards: [{key, programs, tenant, rows}], edges: [{from, to,
// row, caller}], shown (keys), callersLeft}; the order depends only on names, so that the map stands still.
export function graphOf(rows, most, {before = new Set(), focus = null} = {}) {
  const all = rows.map(homeOf);
  const called = all.filter(({row}) => row.health !== 'idle' || keyOf(row) === focus);
  const homes = byImportance(all.length <= most || called.length === 0 ? all : called, {before, focus});
  const cardOf = callersCards(all);
  const cards = new Map();
  function add(wanted) {
    const fresh = new Map(wanted.filter(({key}) => !cards.has(key)).map((home) => [home.key, home]));
    if (cards.size + fresh.size > most) return false;
    for (const [key, {programs, row}] of fresh) {
      cards.set(key, {key, programs, tenant: row.tenant_name || String(row.tenant), rows: []});
    }
    return true;
  }

  const shown = [];
  for (const home of homes) {
    const {row} = home;
    if (shown.length === most || cards.get(home.key)?.rows.length === ROWS_PER_CARD) continue;
    const needed = keyOf(row) === focus ? Math.floor(most / 2) : inTrouble(row) ? CALLERS_IN_TROUBLE : 1;
    const fits = (count) => add([home, ...row.callers.slice(0, count).map((caller) => cardOf(row, caller))]);
    if (!fits(needed) && !fits(1)) continue;
    cards.get(home.key).rows.push(row);
    shown.push(home);
  }

  const edges = [];
  let callersLeft = 0;
  for (const {key, row} of shown) {
    const room = keyOf(row) === focus ? most : CALLERS_PER_ROW;
    const drawn = row.callers.slice(0, room).filter((caller) => add([cardOf(row, caller)]));
    callersLeft += row.callers.length - drawn.length;
    edges.push(...drawn.map((caller) => ({
      key: `${keyOf(row)} ${caller.name}`, from: cards.get(cardOf(row, caller).key), to: cards.get(key), row, caller,
    })));
  }
  for (const card of cards.values()) card.rows.sort((a, b) => byKey({key: a.name}, {key: b.name}));
  return {
    cards: [...cards.values()].sort(byKey), edges: edges.sort(byKey),
    shown: new Set(shown.map(({row}) => keyOf(row))), callersLeft,
  };
}

// One service, and those that its programs call, each with only these programs as its callers.
export function neighbours(service, rows) {
  const {programs} = homeOf(service);
  const further = rows.filter((row) => row.tenant === service.tenant && keyOf(row) !== keyOf(service))
    .map((row) => ({...row, callers: row.callers.filter(({name}) => programs.includes(name))}));
  return [service, ...further.filter((row) => row.callers.length > 0)];
}
