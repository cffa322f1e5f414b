// Finds the Sets and Maps in a function's result, which JSON.stringify() would turn into {}.
import {Message} from './message.js';
import {hasTag, isBinary} from './payload.js';
import {ToolResult} from './tool-content.js';

/** What is missing from the JSON of a result. */
export type Loss = 'undeclared collection' | 'cyclic collection' | 'nested Blob';

const CYCLE = Symbol('the value leads back to an object that contains it');

/** One pass through one result. It copies an object only if a member changes or comes from a getter. */
class Walk {
  readonly #path = new Set<object>();
  readonly #cyclic = new Set<object>();

  constructor(readonly sendsContents: boolean, readonly onLoss: (loss: Loss) => void) {}

  /** This takes one stack frame per level, so that it reaches as deep as JSON.stringify() does. */
  visit(value: object): unknown {
    if ('toJSON' in value || isBinary(value) || value instanceof Message) return value;
    if (value instanceof Blob && this.#path.size > 0) this.onLoss('nested Blob');
    if (hasTag(value, 'Set') || hasTag(value, 'Map')) {
      if (this.sendsContents) return this.#contentsOf(value as Iterable<unknown>);
      this.onLoss('undeclared collection');
    }
    if (this.#path.has(value)) return CYCLE;
    this.#path.add(value);
    const members = value as Record<string, unknown>;
    const keys = Array.isArray(value) ? undefined : Object.keys(value);
    const converted: unknown[] = [];
    let mustCopy = false;
    for (let index = 0, count = (keys ?? value as unknown[]).length; index < count; index++) {
      const key = keys?.[index] ?? index;
      const member = members[key];
      const result = typeof member === 'object' && member !== null ? this.visit(member) : member;
      if (result === CYCLE) {
        this.#path.delete(value);
        return CYCLE;
      }
      converted.push(result);
      mustCopy ||= !Object.is(result, member) || (keys !== undefined && hasGetter(value, key));
    }
    this.#path.delete(value);
    return !mustCopy ? value : keys ? copyOf(value, keys, converted) : converted;
  }

  /** Remembering the cyclic collections keeps a graph from being walked along each of its paths. */
  #contentsOf(collection: Iterable<unknown>): unknown {
    if (this.#cyclic.has(collection)) return {};
    if (this.#path.has(collection)) return CYCLE;
    this.#path.add(collection);
    const items = this.visit(Array.from(collection));
    this.#path.delete(collection);
    if (items === CYCLE) {
      this.#cyclic.add(collection);
      this.onLoss('cyclic collection');
      return {};
    }
    if (hasTag(collection, 'Set')) return items;
    const pairs = items as [PropertyKey, unknown][];
    return pairs.some(([key]) => typeof key === 'object') ? pairs : Object.fromEntries(pairs);
  }
}

const hasGetter = (value: object, key: PropertyKey) => Object.getOwnPropertyDescriptor(value, key)?.get !== undefined;

function copyOf(value: object, keys: string[], members: unknown[]): unknown {
  const copy = Object.fromEntries(keys.map((key, index) => [key, members[index]]));
  return value instanceof ToolResult ? Object.setPrototypeOf(copy, ToolResult.prototype) : copy;
}

/**
 * Returns the value to encode in the place of a result, so that no getter runs a second time. With `sendsContents`, a
 * Set becomes an array, and a Map becomes an object, or an array of pairs if its keys are objects. The innermost
 * collection around a back reference becomes {}. Any other cycle is left for JSON.stringify() to report.
 */
export function encodable(result: unknown, sendsContents: boolean, onLoss: (loss: Loss) => void): unknown {
  if (typeof result !== 'object' || result === null) return result;
  const converted = new Walk(sendsContents, onLoss).visit(result);
  return converted === CYCLE ? result : converted;
}
