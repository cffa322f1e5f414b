// Totals over the rows of `service list`. A call of an App's tool is in two rows: that of its function, such as
// shop/price, and that of the server mcp/shop. Uses nothing of the browser.

const OTHER = '(other)';
const FIGURES = ['calls', 'errors', 'calls_per_second'];

const total = (list, key) => list.reduce((sum, one) => sum + one[key], 0);

// A bridged server may have the name of an unrelated service.
const maySharePrograms = (a, b) =>
  a.served_by.length === 0 || b.served_by.length === 0 || a.served_by.some((name) => b.served_by.includes(name));

// Returns the callers of the server's functions whose calls can have come through the server.
function toolCallers(server, rows) {
  const known = new Set(server.callers.map(({name}) => name));
  return rows.filter((row) => row !== server && row.kind === 'capability' && row.tenant === server.tenant &&
    `mcp/${row.name.split('/')[0]}` === server.name && maySharePrograms(row, server))
    .flatMap((row) => row.callers).filter(({name}) => name === OTHER || known.has(name) || known.has(OTHER));
}

// Returns the recent {calls, errors, calls_per_second} of all rows, with each tool call counted once.
export function totalsOf(rows) {
  const figures = rows.map((row) => ({...row.recent, calls_per_second: row.calls_per_second}));
  const totals = Object.fromEntries(FIGURES.map((key) => [key, total(figures, key)]));
  for (const server of rows.filter((row) => row.kind === 'capability' && row.tools > 0)) {
    const callers = toolCallers(server, rows);
    for (const key of FIGURES) totals[key] -= Math.min(total(server.callers, key), total(callers, key));
  }
  return totals;
}
