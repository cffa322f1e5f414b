// Builds and recognizes the results of MCP tools.
import {MOST_PAYLOAD} from './frames.js';
import {base64Of} from './payload.js';
import {isRecord} from './schema.js';

type Checks = Record<string, (value: unknown) => boolean>;

const isText = (value: unknown) => typeof value === 'string';
const BLOCK_MEMBERS = new Map<unknown, Checks>([
  ['text', {text: isText}],
  ['image', {data: isText, mimeType: isText}],
  ['audio', {data: isText, mimeType: isText}],
  ['resource', {resource: isRecord}],
  ['resource_link', {uri: isText, name: isText}],
]);

/** A whole MCP result, which a tool without an `output` schema can return. A direct call receives it as JSON. */
export class ToolResult {
  declare readonly content: object[];

  constructor(result: {content: object[]; isError?: boolean; structuredContent?: object; _meta?: object}) {
    if (!isResult(result)) throw new TypeError('the ToolResult is not a valid MCP result');
    Object.assign(this, result);
  }
}

export const textBlock = (text: string): object => ({type: 'text', text});

/** The code tells the gateway whose fault the failure is. */
export const errorResult = (text: string, code: number): object =>
  ({content: [textBlock(text)], isError: true, _meta: {'sluice/code': code}});

export function binaryBlock(bytes: Uint8Array, capability: string, mimeType = 'application/octet-stream'): object {
  const data = base64Of(bytes);
  const [type] = mimeType.split('/');
  return type === 'image' || type === 'audio' ? {type, data, mimeType} :
    {type: 'resource', resource: {uri: `sluice:${capability}`, mimeType, blob: data}};
}

/** Returns the items of a result that is a Blob with a type, or an array of such Blobs and texts. */
export function mediaIn(value: unknown): (Blob | string)[] | undefined {
  const isMedia = (item: unknown) => item instanceof Blob && item.type !== '' && item.size <= MOST_PAYLOAD;
  const items: unknown[] = Array.isArray(value) ? value : [value];
  const fits = items.every((item) => isMedia(item) || isText(item)) && items.some(isMedia);
  return fits ? items as (Blob | string)[] : undefined;
}

function isBlock(block: unknown): boolean {
  if (!isRecord(block)) return false;
  const members = BLOCK_MEMBERS.get(block.type);
  return members !== undefined && Object.entries(members).every(([key, fits]) => fits(block[key]));
}

export function isResult(value: unknown): value is {content: object[]} {
  if (!isRecord(value) || !Array.isArray(value.content)) return false;
  const {content, isError = false, structuredContent = {}, _meta: meta = {}, ...others} = value;
  return content.every(isBlock) &&
    typeof isError === 'boolean' && isRecord(structuredContent) && isRecord(meta) && Object.keys(others).length === 0;
}
