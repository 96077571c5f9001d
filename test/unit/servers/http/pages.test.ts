import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { MEMBER, rig } from './harness.ts';

describe('targets for Prometheus', () => {
  const members = [
    MEMBER,
    {
      ...MEMBER,
      name: 'web1',
      address: 'fd00::2',
      status: 'failed',
      tags: { 'rack-no': '7:a' },
      self: false,
    },
    { ...MEMBER, name: 'old', status: 'left', self: false },
  ] as const;

  it('are all members but those that left, with what is known of them', async () => {
    await using rigged = await rig();
    rigged.backend.memberList = [...members];
    const { text } = await rigged.get('/v1/sd?port=9100');
    expect(JSON.parse(text)).toEqual([
      {
        targets: ['10.0.0.1:9100'],
        labels: {
          __meta_reeve_node: 'db1',
          __meta_reeve_status: 'alive',
          __meta_reeve_agent: 'reeve 0.2.0',
          __meta_reeve_tag_role: 'db',
        },
      },
      { targets: ['[fd00::2]:9100'], labels: expect.objectContaining({ __meta_reeve_tag_rack_no: '7:a' }) },
    ]);
  });

  it.each([
    ['', ['db1', 'web1']],
    ['?tag=role', ['db1']],
    ['?tag=role:web', []],
    ['?tag=rack-no:7:a', ['web1']],
    ['?tag=constructor', []],
  ])('for %j are %j', async (search, names) => {
    await using rigged = await rig();
    rigged.backend.memberList = [...members];
    const found = JSON.parse((await rigged.get(`/v1/sd${search}`)).text);
    expect(
      found.map(({ labels }: { labels: Record<string, string> }) => labels['__meta_reeve_node']),
    ).toEqual(names);
    for (const { targets } of found) expect(targets[0]).toMatch(new RegExp(`:${rigged.server.port}$`));
  });

  it('are refused with status 503 while the instances are unknown, but only for a service', async () => {
    await using rigged = await rig();
    rigged.backend.scrapeInstances = () => undefined;
    expect((await rigged.get('/v1/sd?service=api')).status).toBe(503);
    expect((await rigged.get('/v1/sd')).status).toBe(200);
    rigged.backend.scrapeInstances = () => [];
    expect(await rigged.get('/v1/sd?service=api')).toMatchObject({ status: 200 });
  });
});

describe('the web UI', () => {
  it('is served compressed, and its assets are cacheable indefinitely', async () => {
    const page = new Map([
      ['index.html', Buffer.from('<!doctype html>')],
      ['assets/main-1a2b.js', Buffer.from('let a = 1;')],
      ['assets/main-1a2b.js.gz', gzipSync('let a = 1;')],
      ['secret.txt', Buffer.from('no')],
    ]);
    await using rigged = await rig({ page: () => page });
    const html = await rigged.get('/');
    expect(html).toMatchObject({
      status: 200,
      text: '<!doctype html>',
      headers: { 'cache-control': 'no-cache' },
    });
    const script = await rigged.get('/assets/main-1a2b.js', { headers: { 'accept-encoding': 'br, gzip' } });
    expect(script.headers).toMatchObject({
      'content-encoding': 'gzip',
      'content-type': 'text/javascript; charset=utf-8',
      'cache-control': 'public, max-age=31536000, immutable',
    });
    expect((await rigged.get('/assets/main-1a2b.js')).text).toBe('let a = 1;');
    for (const path of [
      '/secret.txt',
      '/assets/..%2fsecret.txt',
      '/assets/../secret.txt',
      '/assets/main-1a2b.js.gz',
    ]) {
      expect([path, (await rigged.get(path)).status]).toEqual([path, 404]);
    }
  });

  it('can be missing from the installation without affecting other endpoints', async () => {
    await using rigged = await rig();
    expect((await rigged.get('/')).status).toBe(404);
    expect((await rigged.get('/livez')).status).toBe(200);
  });
});
