// Says where an agent is. The addresses of a local port are made up and reach nothing, so the pages do not show them.

export const isLocal = (port) => ['local', 'local_gateway'].includes(port?.device);
export const gatewayAt = (status, name) => status.gateways.find(({port}) => port === name);

// What is behind this port if it is a local one, else null.
export function localPlace(status, name) {
  if (!isLocal(status.dataplane?.ports.find((port) => port.name === name))) return null;
  return gatewayAt(status, name) ? 'at the gateway' : 'on this host';
}

// [tone, words]. The router's problems do not say which of several gateways they mean.
export function gatewayCondition({attached}, {problems}) {
  if (attached === 0) return ['fail', 'no gateway'];
  if (problems.some(({name}) => name === 'gateway_hangs')) return ['fail', 'hangs'];
  if (attached === null) return ['quiet', 'not known'];
  const fault = problems.find(({check, severity}) => ['gateway', 'certificate'].includes(check) && severity !== 'note');
  return fault ? [fault.severity, 'has a problem'] : ['good', 'running'];
}
