// The gateway that the tests of the TypeScript package play themselves.
import assert from 'node:assert/strict';
import {Buffer} from 'node:buffer';
import {on, once} from 'node:events';
import test from 'node:test';
import {connect} from 'sluice-agent';
import {WebSocketServer} from 'ws';
import {Kind, decode, header} from './node_modules/sluice-agent/dist/frames.js';

export const PASS = 'sluice-pass1.a.b';
export const FROM = '0f8fad5b-d9cb-469f-a165-70867728950e';
export const text = (frame) => Buffer.from(frame.payload).toString();

/** One connection, as the gateway sees it. */
class Peer {
  #probe = 1_000_000;

  constructor(socket) {
    this.socket = socket;
    this.messages = on(socket, 'message');
    this.closed = once(socket, 'close');
  }

  send(kind, call, fields, payload = '', last = false) {
    this.socket.send(Buffer.concat([header(kind, last, call, fields), Buffer.from(payload)]));
  }

  async next() {
    const frame = decode((await this.messages.next()).value[0]);
    return frame.kind === Kind.alive && Object.keys(frame.fields).length === 0 ? this.next() : frame;
  }

  async expect(kind) {
    const frame = await this.next();
    assert.equal(frame.kind, kind, JSON.stringify(frame.fields));
    return frame;
  }

  async confirm(kind = Kind.offer, fields = {}) {
    const frame = await this.expect(kind);
    this.send(Kind.ready, frame.call, {name: 'a/b/c/chosen', id: FROM, ...fields});
    return frame.fields;
  }

  /** Returns all that the client has to send at present. A stream may need one turn of the event loop per chunk. */
  async rest() {
    for (let i = 0; i < 6; i++) {
      this.socket.ping();
      await once(this.socket, 'pong');
    }
    this.socket.emit('message', Buffer.from(header(Kind.ready, false, ++this.#probe)));
    const frames = [];
    for (let frame; (frame = await this.next()).call !== this.#probe;) frames.push(frame);
    return frames;
  }
}

export async function gateway(t) {
  const server = new WebSocketServer({host: '127.0.0.1', port: 0, path: '/connect'});
  server.on('connection', (socket) => server.emit('peer', new Peer(socket)));
  const peers = on(server, 'peer');
  await once(server, 'listening');
  const stop = () => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  };
  t.after(stop);
  return {url: `ws://127.0.0.1:${server.address().port}`, stop, accept: async () => (await peers.next()).value[0]};
}

/** Without `revision`, the gateway is one of release 0.3.0. */
export async function open(t, {revision, tenant, metadata, others = [], ...options} = {}) {
  const first = await gateway(t);
  const warnings = [];
  const opening = connect({routers: [first.url, ...others], pass: options.file ? undefined : PASS,
    openTimeoutMs: 50_000, onWarning: (warning) => warnings.push(warning), ...options});
  const peer = await first.accept();
  const hello = await peer.confirm(Kind.hello, {revision, tenant, metadata});
  const agent = await opening;
  t.after(() => agent.close(0));
  const serve = async (...given) => (await Promise.all([peer.confirm(), agent.serve(...given)]))[0];
  const ask = (call, payload, fields = {}, last = true) =>
    peer.send(Kind.call, call, {from: FROM, mode: 'request', ...fields}, payload, last);
  return {first, peer, agent, hello, warnings, serve, ask};
}

export const it = (name, body) => test(name, {timeout: 60_000}, body);
