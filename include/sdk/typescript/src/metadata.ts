// The metadata of a call, which travels as W3C Baggage without properties, and the user for whom the call is made.
import {SluiceError} from './error.js';
import type {Fields} from './frames.js';
import {base64Of} from './payload.js';

/** Unverified entries that spread to nested calls, so they must hold no secrets. */
export type Metadata = Readonly<Record<string, string>>;

/** The verified user for whom a message was sent. */
export interface User {
  readonly name: string;
  /** The organisation/namespace/service at which the user has signed in. */
  readonly service: string;
  /** True if the caller acts for the user, and false if the caller is the user. */
  readonly delegated: boolean;
  /** Returns SERVICE/NAME, which identifies the user. */
  toString(): string;
}

export interface MetadataOptions {
  /**
   * At most 64 entries and 8192 encoded bytes, whose keys are HTTP tokens. Default: in a handler, the metadata of its
   * message. The option replaces all inherited entries.
   */
  metadata?: Metadata;
  /**
   * The user for whom the call is made, such as 'acme/prod/people/ann', or '' for none. The pass needs `--act-for`.
   * Default: in a handler, the user of its message if the pass allows that.
   */
  forUser?: string | Pick<User, 'name' | 'service'>;
}

/** @internal These fields of a `call` frame are undefined if they would be empty. */
export interface MetadataFields {
  metadata?: string;
  for_user?: string;
  inherited_metadata?: string;
  inherited_user?: string;
}

const MAX_ENTRIES = 64;
const MAX_BYTES = 8192;
const MAX_USER_BYTES = 255;
const KEY = /^[\w!#$%&'*+.^`|~-]+$/;
const NEEDS_ESCAPE = /[^!-~]+|[",;\\%]/g;
const NOT_TEXT = /[\0\p{Surrogate}]/u; // With this flag, only a surrogate without its partner matches.
const USER = /^(?:[-\w.:]+\/){3}.+$/s;
const PLAIN_HEADER = /^[ -~]*[!-~]$/; // HTTP removes spaces from the end of a value.
const encoder = new TextEncoder();

/** @internal */
export function encodeMetadata(metadata: unknown): string {
  // A Map or a Headers object has no own entries, so its contents would vanish silently.
  if (Object.prototype.toString.call(metadata) !== '[object Object]') {
    throw new SluiceError("`metadata` must be a plain object, such as {request: '7'}");
  }
  const entries = Object.entries(metadata as object);
  if (entries.length > MAX_ENTRIES) throw new SluiceError(`metadata can have at most ${MAX_ENTRIES} entries`);
  const tooLong = () => new SluiceError(`metadata can have at most ${MAX_BYTES} bytes when it is encoded`);
  const text = entries.map(([key, value]: [string, unknown]) => {
    if (!KEY.test(key)) throw new SluiceError("a metadata key must be an HTTP token, such as 'request-id'");
    if (typeof value !== 'string' || NOT_TEXT.test(value)) {
      throw new SluiceError(`the metadata value of '${key.slice(0, 100)}' must be a Unicode string without zero bytes`);
    }
    if (value.length > MAX_BYTES) throw tooLong();
    return `${key}=${value.replace(NEEDS_ESCAPE, encodeURIComponent)}`;
  }).join(',');
  if (text.length > MAX_BYTES) throw tooLong();
  return text;
}

/** The gateway has validated the text. As in W3C Baggage, escapes that are not UTF-8 become replacement characters. */
function unescaped(value: string): string {
  return value.replace(/(?:%[\da-f]{2})+/gi, (escapes) => new TextDecoder('utf-8', {ignoreBOM: true})
    .decode(Uint8Array.from(escapes.slice(1).split('%'), (hex) => parseInt(hex, 16))));
}

const encodedIn = ({metadata}: Fields) => typeof metadata === 'string' && metadata ? metadata : undefined;
const textOf = ({service, name}: Pick<User, 'name' | 'service'>) => `${service}/${name}`;

/** @internal Returns a copy that is not frozen, because middleware may add its own entries. */
export function metadataOf(fields: Fields): Metadata {
  const entries = (encodedIn(fields)?.split(',') ?? []).filter((entry) => entry.includes('=')).map((entry) => {
    const at = entry.indexOf('=');
    return [entry.slice(0, at).trim(), unescaped(entry.slice(at + 1).trim())] as const;
  });
  return Object.fromEntries(entries);
}

/** @internal Returns a copy, so that a handler cannot change what its calls inherit. */
export function userOf({user}: Fields): User | undefined {
  if (!user) return undefined;
  const copy = {name: user.name, service: user.service, delegated: user.delegated};
  // Without this method, every user would be the same key '[object Object]'.
  return Object.defineProperty(copy, 'toString', {value: () => textOf(copy)});
}

/** @internal Returns the user as SERVICE/NAME, or '' for none. */
export function encodeUser(user: NonNullable<MetadataOptions['forUser']>): string {
  const text: unknown = typeof user === 'object' && typeof user.name === 'string' ? textOf(user) : user;
  if (typeof text === 'string' && (text === '' ||
      (USER.test(text) && !NOT_TEXT.test(text) && encoder.encode(text).length <= MAX_USER_BYTES))) return text;
  throw new SluiceError("`forUser` must be a user such as 'acme/prod/people/ann', in at most 255 bytes");
}

/** @internal `handled` is the message from which the call inherits. */
export function metadataFields({metadata, forUser}: MetadataOptions, handled: Fields = {}): MetadataFields {
  const fields: MetadataFields = {};
  if (metadata === undefined || metadata === null) fields.inherited_metadata = encodedIn(handled);
  else fields.metadata = encodeMetadata(metadata) || undefined;
  if (forUser === undefined || forUser === null) fields.inherited_user = handled.user && textOf(handled.user);
  else fields.for_user = encodeUser(forUser) || undefined;
  return fields;
}

/** @internal */
export function headersOf(fields: Fields): Record<string, string> {
  const headers: Record<string, string> = {};
  const {inherited_metadata: metadata, inherited_user: user} = metadataFields({}, fields);
  if (metadata) headers['Sluice-Metadata'] = metadata;
  if (user) headers['Sluice-For-User'] = PLAIN_HEADER.test(user) ? user :
    `=?base64?${base64Of(encoder.encode(user))}?=`;
  return headers;
}
