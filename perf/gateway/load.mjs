// The clients of gateway_bench.sh: node load.mjs ROLE SYSTEM URL [COUNT [SECONDS [PID...]]]. The pass: SLUICE_PASS.
//
//   post    COUNT connections each POST 1 kB and wait for 1 kB; prints the 99th percentile, and the processor time that
//           each PID has taken for a request. TRACEPARENT is sent as that header
//   serve   answers requests over a WebSocket with their payload
//   ask     keeps COUNT such requests open; prints how many were answered per second
//   idle    opens COUNT connections, and keeps them
//   issue   is an issuer at the URL, and prints one of its tokens
import {Buffer} from 'node:buffer';
import {generateKeyPairSync, randomUUID, sign} from 'node:crypto';
import {once} from 'node:events';
import {readFileSync, readdirSync} from 'node:fs';
import http from 'node:http';
import process from 'node:process';
import tls from 'node:tls';

const [role, system, url, count = 1, seconds = 1, ...pids] = process.argv.slice(2);
const PAYLOAD = Buffer.alloc(1000, 'x');
const WARM_MS = Math.min(1000, seconds * 1000);

const processorNs = (pid) => readdirSync(`/proc/${pid}/task`)
  .reduce((ns, thread) => ns + parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1')), 0);

/** Lets each of the functions make one request after the other. Returns the times that these took. */
async function repeat(requests, ms) {
  const times = [];
  const end = performance.now() + ms;
  await Promise.all(requests.map(async (request) => {
    for (let now = performance.now(), began; now < end; times.push(now - began)) {
      began = now;
      await request();
      now = performance.now();
    }
  }));
  return times;
}

/** Without the client of Node.js, which would take more time than the server. */
async function poster() {
  const {hostname, port, host, pathname} = new URL(url);
  const request = Buffer.from(`POST ${pathname} HTTP/1.1\r\nHost: ${host}\r\nContent-Length: ${PAYLOAD.length}\r\n` +
    (process.env.TRACEPARENT ? `traceparent: ${process.env.TRACEPARENT}\r\n` : '') +
    `Authorization: Bearer ${process.env.SLUICE_PASS}\r\nContent-Type: application/octet-stream\r\n\r\n${PAYLOAD}`);
  const socket = tls.connect({host: hostname, port}).setNoDelay().setEncoding('latin1');
  const body = `\r\n\r\n${PAYLOAD}`;
  let [answer, answered] = ['', undefined];
  socket.on('data', (text) => {
    answer += text;
    if (answer.length >= 12 && !answer.startsWith('HTTP/1.1 200')) throw new Error(answer);
    if (!answer.endsWith(body)) return;
    answer = '';
    answered();
  });
  socket.on('end', () => {
    throw new Error(`the server has closed the connection: ${answer}`);
  });
  await once(socket, 'secureConnect');
  return () => new Promise((resolve) => {
    answered = resolve;
    socket.write(request);
  });
}

/** Returns a function that connects a client, which has request() and serve(). */
async function library() {
  const secureContext = tls.createSecureContext(); // once: it reads all authorities
  if (system === 'sluice') {
    const {connect} = await import('sluice-agent');
    return async () => {
      const agent = await connect({routers: url, openTimeoutMs: 60_000, https: {secureContext}});
      return {
        request: () => agent.request('@echo/node', PAYLOAD),
        serve: () => agent.serve('echo/node', (message) => message.data),
      };
    };
  }
  const [{wsconnect}, {WebSocket}] = await Promise.all([import('@nats-io/nats-core'), import('ws')]);
  globalThis.WebSocket = class extends WebSocket {
    constructor(address) {
      super(address, {secureContext, perMessageDeflate: false});
    }
  };
  return async () => {
    const nats = await wsconnect({servers: url, timeout: 60_000});
    return {
      request: () => nats.request('echo', PAYLOAD, {timeout: 60_000}),
      serve() {
        nats.subscribe('echo', {queue: 'echo', callback: (_, message) => message.respond(message.data)});
        return nats.flush();
      },
    };
  };
}

const roles = {
  async post() {
    const requests = await Promise.all(Array.from({length: count}, poster));
    await repeat(requests, WARM_MS / 4);
    const before = pids.map(processorNs);
    const times = await repeat(requests, seconds * 1000);
    const costs = pids.map((pid, i) => (processorNs(pid) - before[i]) / 1000 / times.length);
    times.sort((a, b) => a - b);
    const p99Ms = times[Math.floor(times.length * 0.99)];
    console.log(JSON.stringify({cpu_us: costs, p99_us: 1000 * p99Ms, count: times.length}));
    process.exit();
  },
  issue() {
    const {publicKey, privateKey} = generateKeyPairSync('rsa', {modulusLength: 2048});
    const page = {issuer: url, jwks_uri: `${url}/keys`, keys: [{...publicKey.export({format: 'jwk'}), kid: '1'}]};
    const claims = {iss: url, aud: 'bench', exp: Math.floor(Date.now() / 1000) + 86_400, jti: randomUUID(),
      sub: randomUUID(), client_id: randomUUID(), scope: 'fleet', groups: ['bench']};
    const text = [{alg: 'RS256', typ: 'at+jwt', kid: '1'}, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    http.createServer((_, response) => response.end(JSON.stringify(page))).listen(new URL(url).port, '127.0.0.1',
      () => console.log(`${text}.${sign('sha256', Buffer.from(text), privateKey).toString('base64url')}`));
  },
  async serve() {
    await (await (await library())()).serve();
    console.log('serving');
  },
  async ask() {
    const client = await (await library())();
    const requests = Array(Number(count)).fill(async () => {
      if ((await client.request()).data.length !== PAYLOAD.length) throw new Error('a wrong reply');
    });
    await repeat(requests, WARM_MS);
    console.log((await repeat(requests, seconds * 1000)).length / seconds);
    process.exit();
  },
  async idle() {
    const connect = await library();
    let left = Number(count);
    await Promise.all(Array.from({length: 50}, async () => {
      while (left-- > 0) await connect();
    }));
    console.log('connected');
  },
};
await roles[role]();
