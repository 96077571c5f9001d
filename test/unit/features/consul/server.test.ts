import { connect } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { ServiceCatalog } from '../../../../src/api/services.ts';
import { ephemeralTags } from '../../../../src/events/ephemeral.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { Answers } from '../../../../src/features/consul/answers.ts';
import { localServiceRecord } from '../../../../src/features/consul/records.ts';
import { consulApi } from '../../../../src/features/consul/server.ts';
import { nodeOf } from '../../../../src/features/consul/snapshot.ts';
import { Watchers } from '../../../../src/features/consul/watchers.ts';
import { InstanceIndex } from '../../../../src/runtime/catalog/instance-index.ts';
import { buildInstances, NO_SERVICES } from '../../../../src/runtime/catalog/instances.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import type { AccessRules } from '../../../../src/servers/http/access.ts';
import { HttpListener } from '../../../../src/servers/http/listener.ts';
import { member } from '../../../support/member.ts';

const FAILED = { status: 'failed' } as const;
const tagged = (tags: Record<string, string>) => ({ tags: new Map(Object.entries(tags)) });

/** Serves a cluster as `n1` sees it. Member `nN` has the Nth role. */
async function serve(
  roles: string[],
  {
    hasJoined = true,
    wall = 1_000,
    ...rules
  }: Partial<AccessRules> & { hasJoined?: boolean; wall?: number } = {},
) {
  let members = roles.map((role, i) =>
    member(`n${i + 1}`, { addr: Uint8Array.of(10, 0, 0, i + 1), ...tagged({ role }) }),
  );
  const state = { now: 0, heardAt: 0, hasJoined, isAwaited: false };
  const listeners: (() => void)[] = [];
  const onChange = (listener: () => void) => {
    listeners.push(listener);
    return () => undefined;
  };
  const instancesOf = (one: MemberInfo) => buildInstances(one, NO_SERVICES);
  const services = {
    version: 0,
    instancesOf,
    instances: (wanted) => members.flatMap(instancesOf).filter(({ name }) => name === wanted),
    names: () => [...new Set(roles)],
    pending: () => [],
    onChange,
  } satisfies ServiceCatalog;
  const settings = { values: new Map<string, string>(), isAwaited: () => state.isAwaited, onChange };
  const position = (name: string) => ({
    vec: [10 - Number(name.slice(1))],
    error: 0,
    adjustment: 0,
    height: 0,
  });
  const view = {
    latest: { retained: new Set() },
    cluster: {
      members: () => members,
      localMember: () => members[0],
      peerHealth: () => ({ heardAt: state.heardAt, suspects: new Set() }),
      coordinate: position,
    },
    services,
    clock: { ...SYSTEM_CLOCK, now: () => state.now },
    hasCoordinates: true,
    maxSilenceMs: 3_000,
    hasJoined: () => state.hasJoined,
    hasExited: () => false,
    ownerReports: () => [],
  };
  const ended = new AbortController();
  const sources = { view, settings, datacenter: () => 'dc1', wall: () => wall };
  const answers = new Answers(sources as never, () => watchers.recheck(), ended.signal);
  const watchers = new Watchers(answers, SYSTEM_CLOCK);
  const api = consulApi(watchers, { hosts: [], token: '', mayRead: async () => true, ...rules });
  const errors: string[] = [];
  const options = {
    host: '127.0.0.1',
    port: 0,
    maxClients: 64,
    onError: (text: string) => errors.push(text),
  };
  const listener = await HttpListener.listen(options, api);
  onTestFinished(async () => {
    ended.abort();
    await listener.close();
    expect(errors).toEqual([]);
  });
  const notify = () => {
    for (const one of listeners) one();
  };
  async function get(path: string, init?: RequestInit) {
    const response = await fetch(`http://127.0.0.1:${listener.port}/v1/${path}`, init);
    const text = await response.text();
    return { status: response.status, index: Number(response.headers.get('x-consul-index')), text };
  }
  return {
    state,
    port: listener.port,
    get,
    nodes: async (path: string) =>
      JSON.parse((await get(path)).text).map(({ Node }: { Node: string | { Node: string } }) =>
        typeof Node === 'string' ? Node : Node.Node,
      ),
    problems: () => answers.problems().map(({ text }) => text),
    change(name: string, more: Partial<MemberInfo>): void {
      members = members.map((one) => (one.name === name ? { ...one, ...more } : one));
      services.version += 1;
      notify();
    },
    set(key: string, value: string): void {
      settings.values = new Map(settings.values).set(key, value);
      notify();
    },
  };
}

describe('a blocking query', () => {
  it('returns when its own service changes, and not when another one does', async () => {
    const { get, change } = await serve(['lb', 'web', 'db']);
    const [web, db] = [await get('health/service/web'), await get('health/service/db')];
    const ofWeb = get(`health/service/web?passing&index=${web.index}`);
    const ofDb = get(`health/service/db?passing&index=${db.index}`);
    change('n3', FAILED);
    expect(await ofDb).toEqual({ status: 200, index: db.index + 1, text: '[]' });
    change('n2', tagged({ role: 'web', 'reeve.services': 'internal' }));
    expect(await get(`health/service/web?index=${web.index}&wait=20ms`)).toEqual(web);
    change('n2', tagged({ role: 'web', maint: 'deploy' }));
    expect((await ofWeb).text).toBe('[]');
  });

  it('returns at once if the index is not the current one, as after a restart', async () => {
    const before = await (await serve(['web'])).get('catalog/services');
    const { get } = await serve(['web'], { wall: 2_000 });
    expect(await get(`catalog/services?index=${before.index}`)).toEqual({ ...before, index: 2_000 });
    expect(await get('catalog/services?index=18446744073709551615')).toMatchObject({ index: 2_000 });
  });

  it('follows a change of port through the list of checks, which is all that Traefik watches', async () => {
    const { get, change } = await serve(['web']);
    const before = await get('health/state/any');
    change('n1', tagged({ role: 'web', port: '81' }));
    expect((await get(`health/state/any?index=${before.index}`)).text).toContain('10.0.0.1:81');
  });

  it('omits the arguments of a deploy', async () => {
    const { get, set } = await serve(['web']);
    set('jobs/deploy/20261226-060102-k3x9qa', '{"order":1,"args":["secret"]}');
    set('jobs/note', 'green');
    expect((await get('kv/jobs?keys')).text).toBe('["jobs/note"]');
    expect((await get('kv/jobs/deploy/20261226-060102-k3x9qa')).status).toBe(404);
  });

  it('waits for a key that does not exist yet, and not for other keys', async () => {
    const { get, set } = await serve(['web']);
    const missing = await get('kv/app/color');
    expect(missing).toEqual({ status: 404, index: 1_000, text: '' });
    const created = get(`kv/app%2Fcolor?raw&index=${missing.index}`);
    set('other', '1');
    expect(await get(`kv/app/color?index=${missing.index}&wait=20ms`)).toEqual(missing);
    set('app/color', 'green');
    expect(await created).toMatchObject({ status: 200, text: 'green' });
  });
});

describe('a client keeps its backends', () => {
  it('while the agent has not joined, or has not fetched the settings', async () => {
    const { get, state, problems } = await serve(['lb', 'web'], { hasJoined: false });
    for (const path of ['catalog/services', 'health/service/web', 'health/state/any', 'kv/a'])
      expect(await get(path)).toMatchObject({ status: 503 });
    expect((await get('status/leader')).text).toBe('""');
    expect(problems()).toEqual([expect.stringContaining('returns errors')]);
    Object.assign(state, { hasJoined: true, isAwaited: true });
    expect([(await get('catalog/services')).status, (await get('kv/a')).status]).toEqual([200, 503]);
    expect([(await get('status/leader')).text, problems()]).toEqual(['"10.0.0.1:7946"', []]);
  });

  it('while the agent is isolated', async () => {
    const { get, nodes, state, change, problems } = await serve(['lb', 'web', 'web']);
    const before = await get('health/state/any');
    state.now = 4_000;
    change('n2', FAILED);
    change('n3', FAILED);
    expect(await nodes('health/service/web?passing')).toEqual(['n2', 'n3']);
    expect(await get('health/state/any')).toEqual(before);
    expect(problems()).toEqual([expect.stringContaining('reports failed members as healthy')]);
  });

  it('while the agent is isolated from ephemeral hosts, without a problem', async () => {
    const { nodes, state, change, problems } = await serve(['lb', 'web']);
    change('n2', { tags: new Map([['role', 'web'], ...ephemeralTags(true)]) });
    expect(await nodes('health/service/web?passing')).toEqual(['n2']);
    state.now = 4_000;
    change('n2', FAILED);
    expect([await nodes('health/service/web?passing'), problems()]).toEqual([['n2'], []]);
  });

  it("except for the agent's only peer, if the agent's own instance is healthy", async () => {
    const { nodes, state, change, problems } = await serve(['web', 'web']);
    state.now = 4_000;
    change('n2', FAILED);
    expect(await nodes('health/service/web?passing')).toEqual(['n1']);
    expect(await nodes('health/state/critical')).toEqual(['n2', 'n2']);
    expect(problems()).toEqual([]);
  });
});

it('never returns failing instances as passing, even if all of them fail', async () => {
  const { nodes, change } = await serve(['lb', 'web', 'web', 'web', 'web']);
  change('n2', tagged({ role: 'web', health: 'failing' }));
  change('n3', tagged({ role: 'web', health: 'warning' }));
  change('n4', FAILED);
  change('n5', { status: 'left' });
  expect(await nodes('health/service/web?passing')).toEqual([]);
  expect(await nodes('health/service/web?passing=false')).toEqual(['n2', 'n3', 'n4']);
  expect(new Set(await nodes('health/state/critical'))).toEqual(new Set(['n2', 'n4']));
});

it.each([
  'catalog/service/web?recurse',
  'health/service/web?recurse&unknown=1&filter=',
  'health/checks/web?tag=other',
  'catalog/services?near=_ip&passing=maybe',
])('ignores the parameters of %s, as Consul does', async (path) => {
  const { get } = await serve(['web']);
  const { text } = await get(path.replace(/\?.*/, ''));
  expect(await get(path)).toMatchObject({ status: 200, text });
});

it("returns a service's address as it is defined, even if it is the member's", () => {
  const host = member('n1', { addr: Uint8Array.of(10, 0, 0, 1) });
  const index = new InstanceIndex();
  for (const address of ['', '10.0.0.1', '', '10.0.0.2']) {
    const definitions = [{ id: 'web', name: 'web', address, port: 80, tags: [], weight: 1 }];
    index.set('n1', buildInstances(host, { definitions, health: '' }));
    expect(localServiceRecord({ node: nodeOf(host), instance: index.named('web')[0] }).Address).toBe(address);
  }
});

it('answers HTTP/1.0 without a Host header', async () => {
  const socket = connect((await serve(['web'])).port, '127.0.0.1');
  socket.write('GET /v1/catalog/services HTTP/1.0\r\n\r\n');
  expect((await socket.toArray()).join('')).toMatch(/^HTTP\S+ 200 .*"web"/s);
});

it('sorts by round-trip time', async () => {
  const { nodes } = await serve(['web', 'web', 'web']);
  expect(await nodes('health/service/web?near=_agent')).toEqual(['n1', 'n2', 'n3']);
  expect(await nodes('catalog/nodes?near=N3')).toEqual(['n3', 'n2', 'n1']);
});

it.each([
  ['PUT', 'kv/a?acquire=1', 501, /PUT \/v1\/kv\/a.*reeve setting set.*duty/],
  ['PUT', 'agent/service/register', 501, /reeve services register/],
  ['GET', 'session/list', 501, /no sessions/],
  ['GET', 'health/service/web?filter=a==b', 400, /'filter'.*tag, passing/],
  ['GET', 'catalog/services?ns=team', 400, /'ns'/],
  ['GET', 'agent/members?wan=1', 400, /'wan'/],
  ['GET', 'catalog/service/?recurse', 400, /Missing service name/],
  ['GET', 'kv/%zz', 400, /Invalid path/],
  ['GET', 'catalog/nodes?dc=dc2', 500, /only 'dc1'/],
])('refuses %s %s and names the alternative', async (method, path, status, text) => {
  const { get } = await serve(['web']);
  expect(await get(path, { method })).toMatchObject({ status, text: expect.stringMatching(text) });
});

it("accepts the token as Consul's clients send it, and applies the HTTP server's other rules", async () => {
  const { get } = await serve(['web'], { token: 'se+cret' });
  const statusOf = async (query: string, headers = {}) =>
    (await get(`catalog/nodes${query}`, { headers })).status;
  expect(await statusOf('?token=se%2Bcret')).toBe(200);
  expect(await statusOf('?token=se+cret')).toBe(200);
  expect(await statusOf('', { 'x-consul-token': 'se+cret' })).toBe(200);
  expect(await statusOf('', { authorization: 'Bearer se+cret' })).toBe(200);
  expect(await statusOf('?token=wrong')).toBe(403);
  expect(await statusOf('')).toBe(403);
  expect(await statusOf('?token=se%2Bcret', { 'sec-fetch-site': 'cross-site' })).toBe(403);
  const untrusted = await serve(['web'], { mayRead: async () => false });
  expect(await untrusted.get('kv/a')).toMatchObject({
    status: 403,
    text: expect.stringContaining('http_token_file'),
  });
});
