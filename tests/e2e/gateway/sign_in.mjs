// sign_in.mjs URL ROLE [USER]: people at a gateway with the example of config/manual/gateway/oauth.md.
//
//   tokens USER  signs in, and prints the issuer's tokens as JSON
//   clients      both official clients, mcp-remote and a WebSocket sign in, call a tool, and renew their token
//   rights       what ann and bob see, and bob's ways to a tool that he has no grant for
//   load         1000 calls, and 1000 tokens with unknown keys, with the variable TOKEN
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { auth } from '@modelcontextprotocol/sdk/client/auth.js';
import { Client as OldClient } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import { StreamableHTTPClientTransport as OldTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import { connect } from 'sluice-agent';

const [url, role, name] = process.argv.slice(2);
const serverUrl = `${url}/mcp`;
const about = { name: 'test', version: '1' };
const setups = {
  'release 1': [() => new OldClient(about), OldTransport],
  'release 2': [() => new Client(about, { versionNegotiation: { mode: 'auto' } }), StreamableHTTPClientTransport],
};

/** Fills in the issuer's forms as a browser would. Returns the address to which that is sent back. */
async function browse(start, user) {
  const cookies = new Map();
  let [at, body] = [new URL(start), undefined];
  for (const { origin } = at; at.origin === origin;) {
    const response = await fetch(at, { method: body ? 'POST' : 'GET', body, redirect: 'manual',
      headers: { cookie: [...cookies.values()].join('; ') } });
    for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.split('=')[0], cookie.split(';')[0]);
    const page = await response.text();
    const prompt = /name="prompt" value="(\w+)"/.exec(page)?.[1];
    assert.ok(prompt || response.headers.has('location'), page);
    body = prompt && new URLSearchParams({ prompt, login: user, password: 'any' });
    if (!prompt) at = new URL(response.headers.get('location'), at);
  }
  assert.ok(at.searchParams.has('code'), at.href);
  return at;
}

/** What a host keeps for a client. It knows nothing of the issuer. */
function storeFor(user) {
  const kept = { signIns: 0, saved: 0 };
  const redirectUrl = 'http://127.0.0.1:1/back';
  return {
    kept,
    redirectUrl,
    clientMetadata: { redirect_uris: [redirectUrl], grant_types: ['authorization_code', 'refresh_token'],
      token_endpoint_auth_method: 'none' },
    clientInformation: () => kept.client,
    saveClientInformation: (client) => void (kept.client = client),
    tokens: () => kept.tokens,
    saveTokens: (tokens) => void Object.assign(kept, { tokens, saved: kept.saved + 1 }),
    codeVerifier: () => kept.verifier,
    saveCodeVerifier: (verifier) => void (kept.verifier = verifier),
    async redirectToAuthorization(address) {
      kept.signIns += 1;
      kept.back = (await browse(address, user)).searchParams;
    },
  };
}

async function signIn(setup, path, user) {
  const [make, Transport] = setups[setup];
  const authProvider = storeFor(user);
  const first = new Transport(new URL(url + path), { authProvider });
  await assert.rejects(make().connect(first), (error) => authProvider.kept.back !== undefined || assert.fail(error));
  await first.finishAuth(Transport === OldTransport ? authProvider.kept.back.get('code') : authProvider.kept.back);
  const client = make();
  await client.connect(new Transport(new URL(url + path), { authProvider }));
  return [client, authProvider.kept];
}

async function echo(client, tool) {
  assert.equal((await client.callTool({ name: tool, arguments: { message: 'hi' } })).content[0].text, 'Echo: hi');
}

async function beyondFirstToken(call) {
  for (const end = Date.now() + 1000 * process.env.BRIEF_S; Date.now() < end; await pause(200)) await call();
  await call();
}

async function throughProxy() {
  const transport = new StdioClientTransport({ command: process.execPath, stderr: 'pipe',
    args: [process.env.MCP_REMOTE, serverUrl], env: { BROWSER: 'true', MCP_REMOTE_CONFIG_DIR: 'remote' } });
  let [said, signIns] = ['', 0];
  transport.stderr.on('data', async (text) => {
    process.stderr.write(text);
    const address = /by visiting:\s+(\S+)\s/.exec(said += text)?.[1];
    if (address === undefined) return;
    [said, signIns] = ['', signIns + 1];
    await fetch(await browse(address, 'brief'));
  });
  const client = new OldClient(about);
  await client.connect(transport);
  await beyondFirstToken(() => echo(client, 'demo__echo'));
  assert.equal(signIns, 1);
  await client.close();
  console.log('renewed mcp-remote');
}

async function storeOf(user, scope) {
  const store = storeFor(user);
  await auth(store, { serverUrl, scope });
  await auth(store, { serverUrl, authorizationCode: store.kept.back.get('code') });
  return store;
}

const post = (path, token, body) =>
  fetch(url + path, { method: 'POST', headers: { Authorization: `Bearer ${token}` }, body });
const callOf = (tool, args = {}) =>
  JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: tool, arguments: args } });

async function throughWebSocket() {
  const store = await storeOf('brief');
  let asked = 0;
  // On a busy machine, the first token may end before it is used or renewed.
  const patiently = (work) => work().catch(async (error) => {
    assert.match(error.message, /the token expired/);
    await pause(200);
    return patiently(work);
  });
  const agent = await patiently(() => connect({ routers: url.replace('http', 'ws'), async pass() {
    if (asked++ > 0) await auth(store, { serverUrl });
    return store.tokens().access_token;
  } }));
  const ask = () => agent.request('@mcp/desk', callOf('any'));
  await beyondFirstToken(async () => assert.match((await patiently(ask)).text, /"any"/));
  assert.equal(store.kept.signIns, 1);
  console.log('renewed a WebSocket');
}

const roles = {
  async tokens() {
    console.log(JSON.stringify((await storeOf(name, process.env.SCOPE)).tokens()));
  },

  async clients() {
    const places = [['/mcp', 'demo__echo'], ['/mcp/demo', 'echo'], ['/mcp?servers=demo,desk', 'demo__echo']];
    const official = Object.keys(setups).flatMap((setup) => places.map(async ([path, tool]) => {
      const [client, kept] = await signIn(setup, path, 'brief');
      do await Promise.all([echo(client, tool), pause(200)]); while (kept.saved < 2);
      assert.equal(kept.signIns, 1);
      await client.close();
      console.log(`renewed ${setup} at ${path}`);
    }));
    await Promise.all([...official, throughProxy(), throughWebSocket()]);
  },

  async rights() {
    const namesOf = async (client) =>
      (await client.listTools(undefined, { cacheMode: 'refresh' })).tools.map((tool) => tool.name).sort();
    // On a busy machine, a server may miss the 2 s of a list.
    const wholeList = async (client) => {
      for (;;) {
        const names = await namesOf(client);
        if (names.includes('demo__echo') && names.includes('desk__whoami')) return names;
      }
    };
    const [[ann], [bob, kept], [atDemo]] = await Promise.all([signIn('release 1', '/mcp', 'ann'),
      signIn('release 2', '/mcp', 'bob'), signIn('release 1', '/mcp/demo', 'bob')]);
    const fitted = (await wholeList(ann)).find((one) => /^desk__wipe_all_\w{8}$/.test(one));
    assert.deepEqual(await wholeList(bob),
      ['demo__echo', 'demo__get-structured-content', 'demo__get-sum', 'desk__whoami']);
    assert.deepEqual(await namesOf(atDemo), ['echo', 'get-structured-content', 'get-sum']);

    const wipe = callOf('wipe.all');
    for (const [client, tool, args] of [[bob, 'desk__wipe.all'], [bob, fitted], [bob, 'desk__WHOAMI'],
      [atDemo, 'get-env'], [bob, 'ask', { to: 'mcp/desk', text: wipe }]]) {
      const result = await client.callTool({ name: tool, arguments: args ?? {} });
      assert.match(result.content[0].text, /^The call has not run/, tool);
    }
    assert.equal((await post('/any/mcp/desk', kept.tokens.access_token, wipe)).status, 403);
    const agent = await connect({ routers: url.replace('http', 'ws'), pass: () => kept.tokens.access_token });
    assert.match(agent.name, /^acme\/prod\/people\/bob\.gw-/);
    await assert.rejects(agent.request('@mcp/desk', wipe), { reason: 'denied' });
    assert.equal((await ann.callTool({ name: fitted, arguments: {} })).content[0].text, 'wipe.all');
  },

  async load() {
    const [, ...rest] = process.env.TOKEN.split('.');
    const withKey = (kid) =>
      [Buffer.from(JSON.stringify({ alg: 'RS256', kid: `${kid}` })).toString('base64url'), ...rest].join('.');
    await Promise.all(Array.from({ length: 10 }, async (_, lane) => {
      for (let i = 0; i < 100; ++i) {
        const [good, bad] = await Promise.all([post('/mcp/desk', process.env.TOKEN, callOf('count', { a: 'private' })),
          post('/mcp/desk', withKey(100 * lane + i))]);
        assert.equal((await good.json()).result.content[0].text, 'count');
        assert.match((await bad.json()).detail, /^key: the issuer has no key/);
      }
    }));
  },
};
await roles[role]();
process.exit();
