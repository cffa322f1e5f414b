// Validates values with the application's own schema library, through the Standard Schema interface.

export type JsonSchema = Record<string, unknown>;

export interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | {readonly key: PropertyKey})[] | undefined;
}

export type Validated<Value = unknown> =
  {readonly value: Value; readonly issues?: undefined} | {readonly issues: readonly Issue[]};

/** A schema from any library that implements https://standardschema.dev, such as Zod, Valibot or ArkType. */
export interface Schema<Given = unknown, Parsed = Given> {
  readonly '~standard': {
    readonly vendor: string;
    readonly validate: (value: unknown) => Validated<Parsed> | Promise<Validated<Parsed>>;
    readonly types?: {readonly input: Given; readonly output: Parsed} | undefined;
  };
}

interface ZodSchema extends Schema {
  safeParseAsync?(value: unknown): Promise<{data?: unknown; error?: {issues: Issue[]}}>;
}

const MAX_ISSUES = 20;

/** @internal */
export const keysOf = ({path = []}: Issue) => Array.from(path, (step) => typeof step === 'object' ? step.key : step);

/** @internal */
export const isSchema = (value: unknown) => typeof (value as Schema | null)?.['~standard']?.validate === 'function';

/** @internal */
export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** @internal */
export function validate(schema: ZodSchema, value: unknown): Validated | Promise<Validated> {
  // Zod's standard method tries a synchronous pass first. That starts an asynchronous refinement twice, and leaves the
  // first promise unhandled, which ends the process if the refinement throws.
  return schema.safeParseAsync?.(value).then(({data, error}) => error ?? {value: data}) ??
    schema['~standard'].validate(value);
}

/** @internal Validates parsed JSON, which has no types for dates, big integers, sets and maps. */
export async function validateJson(schema: Schema, value: unknown): Promise<Validated> {
  const result = await validate(schema, value);
  if (!result.issues) return result;
  const root = {value};
  const revived = result.issues.filter((issue) => revive(root, issue));
  return revived.length > 0 ? validate(schema, root.value) : result;
}

/** Converts the field if the library says that it expected a type that JSON lacks. Returns whether it did so. */
function revive(root: {value: unknown}, issue: Issue & {expected?: unknown}): boolean {
  let parent: Record<PropertyKey, unknown> = root;
  let key: PropertyKey = 'value';
  for (const next of keysOf(issue)) {
    [parent, key] = [Object(parent[key]) as typeof parent, next];
    if (!Object.hasOwn(parent, key)) return false;
  }
  const given = parent[key];
  const text = typeof given === 'string' || Number.isSafeInteger(given) ? String(given) : '';
  const expected = String(issue.expected).toLowerCase();
  if (expected === 'date' && isIsoDate(text)) parent[key] = new Date(text);
  if (expected === 'bigint' && /^-?\d{1,1000}$/.test(text)) parent[key] = BigInt(text);
  if (expected === 'set' && Array.isArray(given)) parent[key] = new Set(given);
  if (expected === 'map' && isRecord(given)) parent[key] = new Map(Object.entries(given));
  return parent[key] !== given;
}

/** Date itself would accept 31 February, and would read a time without an offset in the replica's time zone. */
function isIsoDate(text: string): boolean {
  const day = /^(\d{4}-\d\d-\d\d)(T[\d:.]+(Z|[+-]\d\d:\d\d))?$/.exec(text)?.[1];
  return day !== undefined && new Date(day).getUTCDate() === Number(day.slice(-2));
}

/** @internal Names each invalid field, as in "items.0.count: expected a number". */
export function describe(issues: readonly Issue[]): string {
  const lines = Array.from(issues).slice(0, MAX_ISSUES).map((issue: Issue & {errors?: unknown}) => {
    const field = keysOf(issue).map(String).join('.');
    // For a union, Zod's message is only "Invalid input", and the fields are in one list per alternative.
    const alternatives = Array.isArray(issue.errors) ? issue.errors.filter(Array.isArray).map(describe) : [];
    return `${field && `${field}: `}${alternatives.length > 0 ? `(${alternatives.join(') or (')})` : issue.message}`;
  });
  return lines.join('; ') + (issues.length > MAX_ISSUES ? `; and ${issues.length - MAX_ISSUES} more` : '');
}
