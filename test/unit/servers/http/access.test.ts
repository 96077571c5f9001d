import { promises } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { accessRules } from '../../../../src/servers/http/access.ts';
import { FOREIGN_UID, needs, OWN_UID } from '../../../support/machine.ts';
import { rig } from './harness.ts';

/** Makes the kernel's socket tables attribute every socket to `uid`. If it is undefined, the tables are empty. */
function connectAs(uid: number | undefined): void {
  const { readFile } = promises;
  const spy = vi.spyOn(promises, 'readFile').mockImplementation(async (path, options) => {
    const content = await readFile(path, options);
    if (!String(path).startsWith('/proc/net/tcp')) return content;
    return uid === undefined ? '' : String(content).replace(/^( *\d+:(?: +\S+){6} +)\d+/gm, `$1${uid}`);
  });
  onTestFinished(() => spy.mockRestore());
}

describe('without a token, access follows the rules of the RPC port', needs('/proc'), () => {
  const CLIENTS = {
    root: 0,
    "the agent's user": OWN_UID,
    'another user': FOREIGN_UID,
    'another host': undefined,
  };

  it.each([
    ['another user', 'use', '', 200],
    ['another user', 'read', '', 200],
    ['another user', 'none', '', 403],
    ['another user', 'use', 'key', 403],
    ['another user', 'all', 'key', 403],
    ['another host', 'use', '', 200],
    ['another host', 'none', '', 403],
    ['another host', 'use', 'key', 403],
    ['root', 'none', 'key', 200],
    ["the agent's user", 'none', 'key', 200],
  ] as const)('%s with rpc_others=%s and rpc_auth=%j gets %i', async (client, rpcOthers, rpcAuth, status) => {
    connectAs(CLIENTS[client]);
    await using rigged = await rig(accessRules({ hosts: [], token: '' }, { rpcOthers, rpcAuth }));
    for (const path of ['/v1/members', '/metrics']) expect((await rigged.get(path)).status).toBe(status);
    expect((await rigged.get('/livez')).status).toBe(200);
  });
});

describe('without a token', () => {
  it.each([
    ['127.0.0.1:7470', 200],
    ['[::1]:7470', 200],
    ['localhost', 200],
    ['LOCALHOST:80', 200],
    ['db1.example.com:7470', 200],
    ['evil.example:7470', 421],
    ['127.0.0.1.evil.example', 421],
    ['localhost.evil.example', 421],
    ['evil.example:127.0.0.1', 421],
    ['[evil.example]', 421],
    ['[::1].evil.example', 421],
  ])('a request for the host %j gets %i', async (host, status) => {
    await using rigged = await rig({ hosts: ['DB1.example.com', 'db1'] });
    expect((await rigged.get('/v1/members', { headers: { host } })).status).toBe(status);
    expect((await rigged.get('/readyz', { headers: { host } })).status).toBe(status);
  });

  it.each([
    ['cross-site', 'no-cors', 403],
    ['cross-site', 'cors', 403],
    ['same-site', 'no-cors', 403],
    ['cross-site', 'navigate', 200],
    ['same-origin', 'cors', 200],
    ['none', 'navigate', 200],
  ])('a browser request with %s, %s gets %i', async (site, mode, status) => {
    await using rigged = await rig();
    const headers = { 'sec-fetch-site': site, 'sec-fetch-mode': mode };
    expect((await rigged.get('/v1/members', { headers })).status).toBe(status);
  });

  it('a user without RPC read access can see only whether the agent is healthy', async () => {
    await using rigged = await rig({ mayRead: async () => false });
    const { status, text } = await rigged.get('/v1/members');
    expect([status, JSON.parse(text).error]).toEqual([403, expect.stringContaining('http_token_file')]);
    const problem = { what: 'x', severity: 'warning', text: 'db7 is slow', next: '' } as const;
    rigged.backend.record = { ...rigged.backend.record, problems: [problem] };
    expect(await rigged.get('/livez')).toMatchObject({ status: 200, text: 'ok\n' });
  });
});

describe('with a token', () => {
  it('root needs the token even if the RPC port is open to all', async () => {
    connectAs(0);
    await using rigged = await rig(
      accessRules({ hosts: [], token: 's3cret' }, { rpcOthers: 'all', rpcAuth: '' }),
    );
    expect((await rigged.get('/v1/members')).status).toBe(401);
  });

  it.each([
    ['nothing', undefined, 401],
    ['it, as bearer', 'Bearer s3cret', 200],
    ['it, as the standard spells it', 'bearer  s3cret', 200],
    ['another', 'Bearer s3cre', 401],
    ['none', 'Bearer ', 401],
    ['it under another scheme', 'Digest s3cret', 401],
    ['it under a scheme with a longer name', 'NotBearer s3cret', 401],
    ['it, followed by another word', 'Bearer s3cret more', 401],
  ])('a client that presents %s', async (_what, authorization, status) => {
    await using rigged = await rig({ token: 's3cret' });
    const headers = authorization === undefined ? {} : { authorization };
    const answer = await rigged.get('/v1/members', { headers });
    expect(answer.status).toBe(status);
    expect(answer.headers['www-authenticate']).toBe(status === 401 ? 'Bearer' : undefined);
  });

  it.each(['/', '/assets/page-1234.js', '/livez'])('no token is needed for %s', async (path) => {
    await using rigged = await rig({ token: 's3cret' });
    expect((await rigged.get(path)).status).not.toBe(401);
    expect((await rigged.get(`/v1/members?${path}`)).status).toBe(401);
  });

  it('a client with the token may use any host name, but cross-site requests are rejected', async () => {
    await using rigged = await rig({ token: 's3cret' });
    const headers = { authorization: 'Bearer s3cret', host: 'metrics.example' };
    expect((await rigged.get('/v1/members', { headers })).status).toBe(200);
    const foreign = { ...headers, 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' };
    expect((await rigged.get('/v1/members', { headers: foreign })).status).toBe(403);
  });
});
