// A client of RFC 6455 for binary messages. Node.js has one only since version 22, which writes each message by itself
// and takes no options for TLS.
import {createHash, randomBytes, randomFillSync} from 'node:crypto';
import http from 'node:http';
import https from 'node:https';
import type {Socket as Stream} from 'node:net';
import {PROTOCOL} from './connection.js';
import {textOf} from './error.js';
import {EMPTY, MOST_FRAME} from './frames.js';
import type {Options} from './options.js';
import {BATCH_MS} from './pacer.js';
import type {Listener, Socket} from './platform.js';

const Opcode = {more: 0, binary: 2, close: 8, ping: 9, pong: 10} as const;
const NORMAL_END = Uint8Array.of(1000 >> 8, 1000 & 0xff);
const MOST_PROBLEM = 4096;
const PROBLEM_MS = 1000;
const keys = new Int32Array(1024);
let keysLeft = 0;

function masked(opcode: number, head: Uint8Array, payload: Uint8Array): Buffer {
  const size = head.length + payload.length;
  const start = size < 126 ? 6 : size < 0x10000 ? 8 : 14;
  const frame = Buffer.allocUnsafe(start + size + 3); // the last word may reach beyond the message
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  frame[0] = 0x80 | opcode;
  frame[1] = 0x80 | (start === 6 ? size : start === 8 ? 126 : 127);
  if (start === 8) view.setUint16(2, size);
  if (start === 14) view.setBigUint64(2, BigInt(size));
  if (keysLeft === 0) keysLeft = randomFillSync(keys).length;
  const key = keys[--keysLeft] ?? 0;
  view.setInt32(start - 4, key, true);
  frame.set(head, start);
  frame.set(payload, start + head.length);
  for (let at = start; at < start + size; at += 4) view.setInt32(at, view.getInt32(at, true) ^ key, true);
  return frame.subarray(0, start + size);
}

/** Takes the bytes of a server as they come, and passes whole messages and control frames on. Throws for others. */
export function reader(take: (opcode: number, payload: Uint8Array) => void): (chunk: Buffer) => void {
  let chunks: Buffer[] = [];
  let missing = 0;
  let pieces: Uint8Array[] | undefined; // of a message in fragments
  let joined = 0;
  return (chunk) => {
    chunks.push(chunk);
    if ((missing -= chunk.length) > 0) return;
    const data = chunks.length === 1 ? chunk : Buffer.concat(chunks);
    let at = 0;
    for (;;) {
      const [first = 0, short = 0] = [data[at], data[at + 1]];
      const start = at + (short < 126 ? 2 : short === 126 ? 4 : 10);
      if ((first & 0x70) !== 0 || short > 127) throw new Error('the gateway sent a masked or an extended frame');
      if ((missing = start - data.length) > 0) break;
      const size = short < 126 ? short : short === 126 ? data.readUInt16BE(at + 2) :
        Number(data.readBigUInt64BE(at + 2));
      const [opcode, isFinal] = [first & 0x0f, first >= 0x80];
      const isControl = opcode >= Opcode.close && opcode <= Opcode.pong && isFinal && size < 126;
      if (!isControl && opcode !== (pieces ? Opcode.more : Opcode.binary)) {
        throw new Error('the gateway sent an invalid frame');
      }
      if (!isControl && joined + size > MOST_FRAME) throw new Error('the gateway sent a message that is too long');
      if ((missing = start + size - data.length) > 0) break;
      const payload = new Uint8Array(data.buffer, data.byteOffset + start, size);
      at = start + size;
      if (isControl || (isFinal && !pieces)) {
        take(opcode, payload);
        continue;
      }
      (pieces ??= []).push(payload);
      joined += size;
      if (!isFinal) continue;
      const whole = Buffer.concat(pieces);
      [pieces, joined] = [undefined, 0];
      take(Opcode.binary, new Uint8Array(whole.buffer, whole.byteOffset, whole.length));
    }
    chunks = at < data.length ? [data.subarray(at)] : [];
  };
}

/** The status, and the gateway's own words. A body that is long, slow or of another kind is left out. */
async function whyRefused(response: http.IncomingMessage): Promise<string> {
  const status = `the server answered with status ${response.statusCode}`;
  const timer = setTimeout(() => response.destroy(), PROBLEM_MS);
  try {
    if (response.headers['content-type'] !== 'application/problem+json') return status;
    let body = '';
    for await (const chunk of response.setEncoding('utf8')) {
      if ((body += String(chunk)).length > MOST_PROBLEM) return status;
    }
    const {detail} = JSON.parse(body) as {detail?: unknown};
    return typeof detail === 'string' ? `${status}: ${detail.replace(/\p{Cc}/gu, '?')}` : status;
  } catch {
    return status;
  } finally {
    clearTimeout(timer);
  }
}

/** @internal */
export function dial(url: URL, listener: Listener, options: Options): Socket {
  const key = randomBytes(16).toString('base64');
  const proof = createHash('sha1').update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest('base64');
  const client = url.protocol === 'wss:' ? https : http;
  const request = client.request(url.href.replace(/^ws/, 'http'), options.https ?? {});
  let stream: Stream | undefined;
  let corkedAt = 0;
  const write = (opcode: number, head: Uint8Array, payload: Uint8Array) => {
    if (!stream?.writable) return;
    const now = performance.now();
    if (!stream.writableCorked) { // what the program sends in one turn leaves in one piece
      stream.cork();
      corkedAt = now;
      process.nextTick(() => stream?.uncork());
    }
    stream.write(masked(opcode, head, payload));
    if (now - corkedAt < BATCH_MS) return;
    stream.uncork(); // the program is computing, so its turn may last much longer
    stream.cork();
    corkedAt = now;
  };
  const feed = reader((opcode, payload) => {
    if (opcode === Opcode.binary) listener.message(payload);
    if (opcode === Opcode.ping) write(Opcode.pong, EMPTY, payload);
    if (opcode === Opcode.close) listener.ended('the gateway closed the connection');
  });
  const take = (chunk: Buffer) => {
    listener.heard();
    try {
      feed(chunk);
    } catch (error) {
      listener.ended(textOf(error));
    }
  };
  request.on('error', (error) => listener.ended(textOf(error)));
  request.on('response', (response) => void whyRefused(response).then((why) => listener.ended(why)));
  request.on('upgrade', ({headers}, upgraded, rest) => {
    stream = upgraded.setNoDelay().setTimeout(0);
    stream.on('error', (error) => listener.ended(textOf(error)));
    stream.on('end', () => listener.ended('the connection was closed'));
    if (headers['sec-websocket-accept'] !== proof || headers['sec-websocket-protocol'] !== PROTOCOL) {
      return listener.ended('the server is not a Sluice gateway');
    }
    listener.opened();
    take(rest);
    stream.on('data', take);
  });
  const headers = {'Connection': 'Upgrade', 'Upgrade': 'websocket', 'Sec-WebSocket-Version': '13',
    'Sec-WebSocket-Key': key, 'Sec-WebSocket-Protocol': PROTOCOL};
  for (const [name, value] of Object.entries(headers)) request.setHeader(name, value);
  request.end();
  return {
    backlog: () => stream?.writableLength ?? 0,
    send: (head, payload) => write(Opcode.binary, head, payload),
    close: () => write(Opcode.close, EMPTY, NORMAL_END),
    abort: () => void (stream ?? request).destroy(),
  };
}
