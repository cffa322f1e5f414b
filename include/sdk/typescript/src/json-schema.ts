// Obtains a JSON Schema from a schema library, and fits it to MCP, whose arguments and results must be objects.
import {isRecord, type JsonSchema, type Schema} from './schema.js';

type Side = 'input' | 'output';

interface Convertible {
  vendor: string;
  jsonSchema?: Record<Side, (options: {target: string; libraryOptions?: object}) => JsonSchema>;
}

interface ZodInternals {
  _zod?: {
    def: {type: string; innerType?: ZodInternals; element?: ZodInternals; out?: ZodInternals; options?: ZodInternals[]};
    optin?: string;
    optout?: string;
    bag?: {Class?: {prototype: unknown}};
    parent?: ZodInternals;
  };
}

/** @internal */
export interface ObjectSchema {
  json: JsonSchema;
  /** The value is not always an object, so it is the only property of one. */
  isWrapped: boolean;
}

const DEFINITIONS = '#/$defs/';
const AS_JSON: Record<string, JsonSchema> = {
  date: {type: 'string', format: 'date-time'},
  bigint: {type: 'string', pattern: '^-?[0-9]+$'},
  set: {type: 'array'},
};

// By default, Zod rejects a whole schema that contains one date, big integer or transform.
const ZOD_OPTIONS = {
  unrepresentable: 'any',
  override: ({zodSchema, jsonSchema}: {zodSchema: ZodInternals; jsonSchema: JsonSchema}) =>
    Object.assign(jsonSchema, AS_JSON[zodSchema._zod?.def.type ?? '']),
};

/** @internal Returns nothing if the library does not implement Standard JSON Schema. */
export function objectSchemaOf(schema: Schema & ZodInternals, side: Side): ObjectSchema | undefined {
  const {vendor, jsonSchema}: Convertible = schema['~standard'];
  const json = jsonSchema?.[side]({target: 'draft-2020-12', ...vendor === 'zod' && {libraryOptions: ZOD_OPTIONS}});
  if (!json) return undefined;
  const found = asObjectSchema(json, side, schema._zod?.[side === 'input' ? 'optin' : 'optout'] !== undefined);
  return side === 'input' ? {...found, json: merged(found.json, found.json)} : found;
}

/** @internal Returns the members of an input object that requires none, as far as the library reveals them. */
export function memberNamesOf(schema: Schema & {shape?: object; entries?: object}): string[] {
  try {
    const found = objectSchemaOf(schema, 'input');
    if (!found) return Object.keys(schema.shape ?? schema.entries ?? {});
    const {json, isWrapped} = found;
    const object = isWrapped ? merged(propertiesOf(json).input ?? {}, json) : json;
    return requiredOf(object).length > 0 ? [] : Object.keys(propertiesOf(object));
  } catch {
    return [];
  }
}

/** @internal Recognizes a Zod schema that names Blobs or bytes as the value, an alternative or an array's items. */
export function declaresMedia({_zod: internals}: ZodInternals & Partial<Schema>): boolean {
  if (!internals) return false;
  const {def: {type, innerType, element, out, options = []}, bag, parent} = internals;
  const prototype = Object(bag?.Class?.prototype) as object;
  const classes = [Blob, Uint8Array, ArrayBuffer];
  const isMedia = classes.some((one) => prototype === one.prototype || prototype instanceof one);
  const parts = [parent, innerType, element, out, ...options];
  return type === 'file' || isMedia || parts.some((part) => part && declaresMedia(part));
}

/** @internal Returns true only if the schema of an object certainly rejects every string as this member. */
export function rejectsText(root: JsonSchema, name: string): boolean {
  const rejects = (node: unknown): boolean => {
    if (!isRecord(node)) return false;
    const {type, anyOf, oneOf, allOf} = node.$ref === '#' ? root : resolved(node, root);
    if (type !== undefined) return ![type].flat().includes('string');
    const branches = anyOf ?? oneOf;
    return Array.isArray(branches) ? branches.every(rejects) : Array.isArray(allOf) && allOf.some(rejects);
  };
  return rejects(Object.hasOwn(propertiesOf(root), name) ? propertiesOf(root)[name] : root.additionalProperties);
}

const propertiesOf = ({properties = {}}: JsonSchema) => properties as Record<string, JsonSchema>;
const requiredOf = ({required = []}: JsonSchema) => required as string[];

/**
 * Some model providers reject oneOf, anyOf and allOf at the root of an input schema, so the properties of the branches
 * are listed together. Calls are still validated against the original schema.
 */
function merged(node: JsonSchema, root: JsonSchema): JsonSchema {
  const {anyOf, oneOf, allOf, ...rest} = resolved(node, root);
  const branches = ((anyOf ?? oneOf ?? allOf) as JsonSchema[] | undefined)?.map((one) => merged(one, root));
  if (!branches) return rest;
  const names = [...new Set(branches.flatMap((one) => Object.keys(propertiesOf(one))))];
  const properties = Object.fromEntries(names.map((name) => {
    const all = branches.map(propertiesOf).filter((one) => Object.hasOwn(one, name)).map((one) => one[name]);
    const distinct = [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
    return [name, distinct.length === 1 ? distinct[0] : {[allOf ? 'allOf' : 'anyOf']: distinct}];
  }));
  const required = names.filter((name) => branches[allOf ? 'some' : 'every']((one) => requiredOf(one).includes(name)));
  return {...rest, properties: {...propertiesOf(rest), ...properties}, required: [...requiredOf(rest), ...required]};
}

/** @internal */
export function asObjectSchema(given: JsonSchema, side: Side, isOptional = false): ObjectSchema {
  // Clients check formats more strictly than the libraries do, and would reject a result such as a URL with an umlaut.
  const root = JSON.parse(JSON.stringify(given), (key, value: unknown) =>
    side === 'output' && key === 'format' && typeof value === 'string' ? undefined : value) as JsonSchema;
  delete root.$schema; // MCP implies this dialect, and some clients reject the keyword
  if (isAlwaysObject(root, root) && !(isOptional && side === 'output')) {
    return {json: {type: 'object', properties: {}, ...resolved(root, root)}, isWrapped: false};
  }
  const name = side === 'input' ? 'input' : 'result';
  const relocate = (key: string, value: unknown) =>
    key === '$ref' && typeof value === 'string' ? value.replace(/^#(?=$|\/(?!\$defs\/))/, `#/properties/${name}`) :
      value;
  const {$defs, ...inner} = JSON.parse(JSON.stringify(root), relocate) as JsonSchema;
  const required = isOptional ? [] : [name];
  return {json: {type: 'object', properties: {[name]: inner}, required, $defs}, isWrapped: true};
}

function resolved(node: JsonSchema, {$defs}: JsonSchema): JsonSchema {
  const {$ref, ...rest} = node;
  const target = typeof $ref === 'string' && isRecord($defs) && $defs[$ref.replace(DEFINITIONS, '')];
  return isRecord(target) ? {...target, ...rest} : node;
}

function isAlwaysObject(node: unknown, root: JsonSchema): boolean {
  if (!isRecord(node)) return false;
  const {type, anyOf, oneOf, allOf} = resolved(node, root);
  const branches = anyOf ?? oneOf ?? allOf;
  return type === 'object' || (Array.isArray(branches) && branches.every((one) => isAlwaysObject(one, root)));
}
