// Decides which handler gets a message, and who may call it. One function is one handler: its caller lists also
// protect its capabilities that have no list. The name '' stands for messages that name no capability.
import type {Terms} from './offers.js';

const ORIGIN = Symbol.for('sluice.origin');
const originOf = (handler: object) => (handler as {[ORIGIN]?: object})[ORIGIN] ?? handler;

/** @internal Makes a wrapper count as the function that it wraps, so that both have the same caller lists. */
export const wrapping = <Wrapper extends object>(wrapped: object, wrapper: Wrapper): Wrapper =>
  Object.assign(wrapper, {[ORIGIN]: originOf(wrapped)});

/** @internal */
export class HandlerTable<Entry extends Terms & {handler: object; router?: unknown}> {
  readonly #entries = new Map<string, Entry>();
  /** The entry that gets all other messages, if the agent has only one function. */
  #only: Entry | undefined;
  /** The lists of each entry's function, followed by the default list. A removed entry may still have queued calls. */
  readonly #inherited = new WeakMap<Entry, string[][]>();
  #isStale = false;

  get(capability: string): Entry | undefined {
    return this.#entries.get(capability);
  }

  set(capability: string, entry: Entry): void {
    this.#entries.set(capability, entry);
    this.#isStale = true;
  }

  delete(capability: string): void {
    this.#refresh();
    this.#entries.delete(capability);
    this.#isStale = true;
  }

  /** An app adds hundreds of entries at once, so the lists are computed when they are first needed. */
  #refresh(): void {
    if (this.#isStale) this.#update();
    this.#isStale = false;
  }

  find(capability = ''): Entry | undefined {
    this.#refresh();
    return this.get(capability) ?? this.#only;
  }

  /** A caller must be on each of these lists to reach the entry through this capability. */
  listsOf(entry: Entry, capability = ''): string[][] {
    this.#refresh();
    const isOwnName = this.get(capability) === entry;
    // A path such as 'shop/prices' is not a label, so a function may serve it publicly beside restricted capabilities.
    const isPath = capability.includes('/') && !capability.includes(':');
    if (!isOwnName || !(entry.callers || isPath)) return this.#inherited.get(entry) ?? [];
    const callers = entry.callers ?? this.get('')?.callers;
    return callers ? [callers] : [];
  }

  /** Returns what the gateway should enforce. It takes one list for each capability. */
  termsOf(capability: string): Terms | undefined {
    const entry = this.find(capability);
    if (!entry) return undefined;
    const [first] = this.listsOf(entry, capability);
    // The gateway applies the list for '' to all capabilities without one, which would include the public ones.
    const isOmitted = capability ? first === this.get('')?.callers :
      [...this.#entries].some(([name, other]) => this.listsOf(other, name).length === 0);
    return {parallel: entry.parallel, callers: isOmitted ? undefined : first};
  }

  #update(): void {
    const entries = [...this.#entries.values()];
    // An entry with a router passes calls to the other entries, so it does not count as a function.
    const functions = [...this.#entries].filter(([, {router}]) => !router);
    const main = functions.find(([name]) => !name.includes(':')) ?? functions[0];
    this.#only = new Set(functions.map(([, {handler}]) => originOf(handler))).size === 1 ? main?.[1] : undefined;
    const restricted = entries.filter(({callers}) => callers);
    for (const entry of entries) {
      const origin = originOf(entry.handler);
      const sources = [...restricted.filter(({handler}) => originOf(handler) === origin), this.get('')];
      this.#inherited.set(entry, sources.flatMap((source) => source?.callers ? [source.callers] : []));
    }
  }
}
