// What every view knows: the replies of `status` and of the console's rates, and the verdict that follows from them.

import {ask} from './api.js';
import {counted} from './format.js';

const KEPT_MS = 600000;
const PATIENCE_MS = 5000;  // the console itself gives up on the router after 2 s
const ORDER = ['fail', 'warn', 'note'];

// Findings with the same subject and remedy are one problem.
function grouped(findings) {
  const groups = new Map();
  for (const {message, ...finding} of findings) {
    const key = JSON.stringify([finding.severity, finding.check, finding.remedy]);
    if (!groups.has(key)) groups.set(key, {...finding, messages: [], effects: []});
    groups.get(key).messages.push(message);
  }
  return [...groups.values()].sort((a, b) => ORDER.indexOf(a.severity) - ORDER.indexOf(b.severity));
}

// Drops without a recipient become `effects` of a missing service, or else of the first of them.
function withOneOutage(findings) {
  const drops = findings.filter(({name}) => name === 'no_recipient');
  const cause = findings.find(({name}) => name === 'service_missing') ?? drops[0];
  const effects = drops.filter((one) => one !== cause);
  cause?.effects.push(...effects.map(({check}) => check));
  return findings.filter((one) => !effects.includes(one));
}

// The router's levels decide exit statuses. On screen, a culprit is always a warning, and its callers are only notes.
function withCulpritsFirst(problems) {
  const isEffect = (one) => one.name !== 'service_affected' && !one.name.startsWith('jobs_') &&
    problems.some(({name, service, tenant}) =>
      name === 'service_affected' && service === one.service && tenant === one.tenant);
  return problems.filter((one) => !isEffect(one))
    .map((one) => ['service_impaired', 'replica_impaired', 'replica_ejected'].includes(one.name) ?
      {...one, severity: 'warn'} : one);
}

function judge({answer, error}, rates) {
  if (error?.code === 'no console') {
    return {tone: 'fail', verdict: 'The console is not answering', findings: grouped([{
      severity: 'fail', check: 'console',
      message: 'The console has stopped or is unreachable. The router may still be working.',
      remedy: 'restart `sluice console`, or the tunnel to it',
    }])};
  }
  if (error) {
    const [message, ...remedy] = error.message.split('; ');
    return {tone: 'fail', verdict: 'The router is not answering', findings: grouped([{
      severity: 'fail', check: 'control plane', message,
      remedy: error.code === 'timeout' ? 'sluice doctor' : remedy.join('; '),
    }])};
  }
  const notices = answer.notices.map((message) => ({severity: 'note', check: 'configuration', message, remedy: ''}));
  const drops = (rates.answer?.problems ?? []).filter(({check}) => !answer.problems.some((one) => one.check === check));
  const findings = withOneOutage(grouped([...withCulpritsFirst(answer.problems), ...drops, ...notices]));
  const problems = findings.filter(({severity}) => severity !== 'note');
  return {
    findings, problems: problems.length, tone: problems[0]?.severity ?? 'good',
    verdict: problems.length === 0 ? 'All is well' : counted(problems.length, 'problem'),
  };
}

export async function nextLive(before) {
  const known = before?.samples ?? [];
  const [status, rates] = await Promise.all([
    ask('status', {}, PATIENCE_MS), ask('rates', {after: known.at(-1)?.end_ms}, PATIENCE_MS)]);
  const now = rates.answer?.now_ms ?? Infinity;
  // The clock of the console begins anew when its machine restarts.
  const kept = rates.error ? known : known.filter(({end_ms: end}) => end <= now && end > now - KEPT_MS);
  const samples = [...kept, ...rates.answer?.samples ?? []];
  const latest = rates.answer?.ports.length > 0 ? samples.at(-1) : undefined;
  try {
    return {status, rates, samples, latest, problems: 1, ...judge(status, rates)};
  } catch (error) {  // otherwise the last verdict would stay, and be called live
    return {
      status: {error}, rates, samples, problems: 1, tone: 'fail', verdict: 'This page cannot read the response',
      findings: grouped([{
        severity: 'fail', check: 'console', message: 'The page and the console may be from different releases.',
        remedy: 'restart the console, and reload this page',
      }]),
    };
  }
}
