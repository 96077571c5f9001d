import { describe, expect, it, vi } from 'vitest';
import type { HealthProblem } from '../../../../src/api/health.ts';
import { until } from '../../../support/until.ts';
import { MEMBER, rig } from './harness.ts';

const SLOW: HealthProblem = { what: 'score', severity: 'warning', text: 'it is slow', next: 'look at top' };

const MIB = 1024 * 1024;

describe('the HTTP server', () => {
  it('lists the members, to HEAD without a body', async () => {
    await using rigged = await rig();
    const { status, headers, text } = await rigged.get('/v1/members');
    expect(status).toBe(200);
    expect(headers['content-type']).toBe('application/json; charset=utf-8');
    expect(JSON.parse(text).members).toMatchObject([{ name: 'db1', status: 'alive' }]);
    const head = await rigged.get('/v1/members', { method: 'HEAD' });
    expect(head).toMatchObject({ status: 200, text: '', headers: { 'content-length': String(text.length) } });
  });

  it.each(['POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS', 'TRACE'])('refuses %s', async (method) => {
    await using rigged = await rig();
    const { status, headers } = await rigged.get('/v1/members', { method });
    expect([status, headers.allow]).toEqual([405, 'GET, HEAD']);
  });

  it.each([
    '/nope',
    '/v1/members/../../etc/passwd',
    '/%',
    '/%2e%2e/%2e%2e/etc/passwd',
    `/${'x'.repeat(4_000)}`,
  ])('has no endpoint %s', async (path) => {
    await using rigged = await rig();
    const { status, text } = await rigged.get(path);
    expect(status).toBe(404);
    expect(JSON.parse(text).error).toContain('no such endpoint');
  });

  it('keeps other sites from showing, loading or reading an answer, whatever it is', async () => {
    await using rigged = await rig();
    for (const path of ['/v1/members', '/nope', '/livez']) {
      const { headers } = await rigged.get(path, { headers: { origin: 'http://evil.example' } });
      expect(headers).toMatchObject({
        'content-security-policy': expect.stringMatching(/default-src 'none'.*frame-ancestors 'none'/),
        'cross-origin-resource-policy': 'same-origin',
        'x-content-type-options': 'nosniff',
        'x-frame-options': 'DENY',
      });
      expect(headers).not.toHaveProperty('access-control-allow-origin');
      expect(headers).not.toHaveProperty('set-cookie');
    }
  });

  it('says whether it is live and ready, with reasons', async () => {
    await using rigged = await rig();
    expect(await rigged.get('/livez')).toMatchObject({ status: 200, text: 'ok\n' });
    rigged.backend.record = { ...rigged.backend.record, ready: false, problems: [SLOW] };
    const reasons = 'warning: it is slow; look at top\n';
    expect(await rigged.get('/livez')).toMatchObject({ status: 200, text: `ok\n${reasons}` });
    expect(await rigged.get('/readyz')).toMatchObject({ status: 503, text: `not ready\n${reasons}` });
  });

  it('logs an internal error and responds without its details', async () => {
    await using rigged = await rig();
    rigged.backend.members = () => {
      throw new Error('/root/secret is gone');
    };
    const { status, text } = await rigged.get('/v1/members');
    expect(status).toBe(500);
    expect(text).not.toContain('secret');
    expect(rigged.errors).toEqual(['/v1/members: /root/secret is gone']);
  });
});

describe('HTTP clients', () => {
  const ASK = 'GET /v1/members HTTP/1.1\r\nHost: localhost\r\n\r\n';

  it('a client that sends another request before the response is disconnected', async () => {
    await using rigged = await rig();
    const { rest } = rigged.raw(ASK.repeat(1_000));
    expect((await rest).split('HTTP/1.1 200').length).toBeLessThan(3);
  });

  it('a client over the limit evicts the longest-idle client', async () => {
    await using rigged = await rig({ maxClients: 2 });
    const first = rigged.raw('GET /v1/members HT');
    await until(() => rigged.server.clients === 1);
    rigged.raw('');
    await until(() => rigged.server.clients === 2);
    expect((await rigged.get('/livez')).status).toBe(200);
    expect(await first.rest).toBe('');
    expect(rigged.server.clients).toBe(2);
  });

  it('clients that do not read long responses cannot exhaust memory', async () => {
    await using rigged = await rig({ maxUnreadBytes: 40 * MIB });
    rigged.backend.memberList = [{ ...MEMBER, tags: { long: 'x'.repeat(16 * MIB) } }];
    const answered = vi.spyOn(rigged.backend, 'members');
    for (let asked = 1; asked <= 3; asked += 1) {
      rigged.raw(ASK).socket.pause();
      await until(() => answered.mock.calls.length === asked);
    }
    rigged.backend.memberList = [];
    expect(await rigged.get('/v1/members')).toMatchObject({ status: 200 });
    expect(rigged.server.counters.get('drop:http-unread')).toBe(1);
  });

  it('a client that sends endless headers gets an error', async () => {
    await using rigged = await rig();
    const { rest } = rigged.raw(`GET / HTTP/1.1\r\nHost: localhost\r\nX: ${'x'.repeat(9_000)}`);
    expect(await rest).toContain(' 431 ');
  });

  it('no client prevents the server from closing', async () => {
    await using rigged = await rig();
    const { rest } = rigged.raw('GET / HT');
    await until(() => rigged.server.clients === 1);
    await rigged.server.close();
    expect(await rest).toBe('');
    await until(() => rigged.server.clients === 0);
  });
});

describe('the default limits', () => {
  it.each([
    [8_000, 200],
    [8_193, 431],
  ])('answer a header of %i bytes with %i', async (length, status) => {
    await using rigged = await rig();
    expect(await rigged.get('/livez', { headers: { long: 'x'.repeat(length) } })).toMatchObject({ status });
  });

  it.each([
    [1_024, 200],
    [1_025, 404],
  ])('answer a path with a member name of %i characters with %i', async (length, status) => {
    await using rigged = await rig();
    const name = 'x'.repeat(length);
    rigged.backend.memberList = [{ ...MEMBER, name }];
    expect(await rigged.get(`/v1/members/${name}`)).toMatchObject({ status });
  });

  it('evict an idle client when 256 are connected', async () => {
    await using rigged = await rig();
    const idle = Array.from({ length: 256 }, () => rigged.raw('').rest);
    await until(() => rigged.server.clients === 256);
    expect((await rigged.get('/livez')).status).toBe(200);
    expect(await Promise.race(idle)).toBe('');
    await expect.poll(() => rigged.server.clients).toBe(256);
  });
});
