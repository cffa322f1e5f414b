// Who has sent a message, and the lists of those who may call a handler. The gateway refuses all others, but has
// accepted some messages before it knew a list, as on each new connection. So a handler's list is checked here, too.
// This matcher and the library's are tested against tests/golden/gateway/callers.tsv.
import {SluiceError} from './error.js';
import type {Fields} from './frames.js';

/** Who has sent a sealed message, as its router vouches. */
export interface Caller {
  /** organisation/namespace/service/instance */
  readonly name: string;
  /** organisation/namespace/service */
  readonly service: string;
  /** Another tenant may have services of the same names. */
  readonly tenant: number;
  readonly passId: string;
  /** Who has signed in at a gateway. */
  readonly user: string | undefined;
}

const MOST_PATTERNS = 1000;
const PART = String.raw`(?:[-\w.:]+|\*)`;
const PATTERN = new RegExp(String.raw`^(?:(?:${PART}/){2}${PART}|(?:${PART}/){0,2}\*\*)(?:@0*([1-9]\d{0,4}))?$`);

/** @internal */
export function callerOf({caller}: Fields): Caller | undefined {
  if (!caller) return undefined;
  const {name, service, tenant, pass_id: passId, user} = caller;
  return {name, service, tenant, passId, user: user ?? undefined};
}

/** @internal Returns a copy that the program cannot change. */
export function checkedCallers(callers: unknown): string[] | undefined {
  if (callers === undefined) return undefined;
  if (!Array.isArray(callers) || callers.length === 0 || callers.length > MOST_PATTERNS) {
    throw new SluiceError(`'callers' must be a list of 1 to ${MOST_PATTERNS} patterns, such as ['acme/prod/web']`);
  }
  return Array.from(callers, (pattern: unknown) => {
    const found = typeof pattern === 'string' && pattern.length <= 255 ? PATTERN.exec(pattern) : null;
    if (found && Number(found[1] ?? 0) <= 0xffff) return found[0];
    throw new SluiceError(
      `'${String(pattern).slice(0, 300)}' is not a service pattern, such as 'acme/prod/web' or 'acme/**@2'`);
  });
}

/** @internal Returns the refusal of a call whose caller is missing from one of the lists. */
export function refusalBy(lists: string[][], {caller}: Fields, ownTenant: number): SluiceError | undefined {
  const fits = (pattern: string) => {
    const [services = '', tenant = ownTenant] = pattern.split('@');
    const parts = caller?.service.split('/') ?? [];
    return caller?.tenant === Number(tenant) &&
      services.split('/').every((wanted, at) => wanted === '*' || wanted === '**' || wanted === parts[at]);
  };
  if (lists.every((callers) => callers.some(fits))) return undefined;
  const who = caller?.service ?? 'unauthenticated callers';
  return new SluiceError(`this agent does not accept this message from ${who}`, 'refused', 'yes', false, 403);
}
