import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { COMMANDS, type CommandName, OTHERS_MAY } from '../../../../../src/servers/rpc/protocol.ts';
import { isOpenToAll } from '../../../../../src/servers/rpc/server/permissions.ts';
import { folderOfFile } from '../../../../support/folder.ts';
import { OWN_UID } from '../../../../support/machine.ts';
import { FakeBackend } from '../fake-backend.ts';
import { failed, HOST, ok, RawClient, rig } from '../harness.ts';

const folder = folderOfFile();

const STRANGER = { userOf: async () => 4711 };
const SHARED = ['handshake', 'auth'];
const READ = [
  'members',
  'members-filtered',
  'stats',
  'duties',
  'duty-status',
  'get-coordinate',
  'health',
  'cluster-health',
  'history',
  'jobs',
  'local-services',
  'maint',
  'services',
  'settings',
  'why',
];
const USE = [
  'event',
  'event-send',
  'event-find',
  'event-results',
  'join',
  'stream',
  'stop',
  'query',
  'respond',
];
const SERF = [
  'force-leave',
  'leave',
  'tag-sources',
  'tags',
  'maint-set',
  'maint-own',
  'maint-duties',
  'maint-kept',
  'maint-wait',
  'service-register',
  'service-deregister',
  'service-maint',
  'setting-set',
  'setting-delete',
  'leave-impact',
  'duty-take',
  'monitor',
  'install-key',
  'use-key',
  'remove-key',
  'list-keys',
];

describe('permissions of unprivileged clients on a port without a key', () => {
  it.each([
    ['none', SHARED],
    ['read', [...SHARED, ...READ]],
    ['use', [...SHARED, ...READ, ...USE]],
    ['all', [...SHARED, ...READ, ...USE, ...SERF]],
  ] as const)('%s allows exactly the expected commands', (others, expected) => {
    const open = (Object.keys(COMMANDS) as CommandName[]).filter((command) => isOpenToAll(command, others));
    expect(open.sort()).toEqual([...expected].sort());
  });

  it.each(OTHERS_MAY)(
    'with %s, a denied command does not reach the agent, and the connection stays open',
    async (others) => {
      await using rigged = await rig({ ...STRANGER, others });
      const client = await rigged.client();
      const body = { Json: '' };
      const refusal = expect.objectContaining({
        Error: expect.stringContaining('Permission denied'),
        Seq: 1,
      });
      expect(await client.ask('approve', 1, { Name: 'x' }, 2)).toEqual([refusal, body]);
      expect(await client.ask('stop', 2, { Stop: 0 })).toEqual([
        others === 'use' || others === 'all'
          ? ok(2)
          : failed(2, expect.stringContaining('Permission denied')),
      ]);
      expect(rigged.backend.calls).toEqual([]);
    },
  );

  it('allow sending events but not listing keys by default', async () => {
    await using rigged = await rig(STRANGER);
    const client = await rigged.client();
    expect(await client.ask('event', 1, { Name: 'x' })).toEqual([ok(1)]);
    const [answer] = await client.ask('list-keys', 2, undefined, 2);
    expect(answer).toMatchObject({ Error: expect.stringContaining("'list-keys' requires root") });
  });

  it('expose the handled events and the status of renderers, but not commands or their output', async () => {
    const backend = new FakeBackend();
    const failure = 'idle, 2 members; failed: check failed, the file was not touched: nginx: exit 1: sesame';
    backend.stats = () =>
      new Map([
        ['event_handlers', new Map([['user:x', 'login --password sesame']])],
        ['renderers', new Map([['web', failure]])],
      ]);
    await using strict = await rig(STRANGER, backend);
    const stranger = await strict.client();
    expect((await stranger.ask('stats', 1, undefined, 2))[1]).toEqual({
      event_handlers: { 'user:x': '' },
      renderers: { web: 'idle, 2 members; failed: exit 1' },
    });
    await using open = await rig({ ...STRANGER, others: 'all' }, backend);
    const friend = await open.client();
    expect((await friend.ask('stats', 1, undefined, 2))[1]).toEqual({
      event_handlers: { 'user:x': 'login --password sesame' },
      renderers: { web: 'idle, 2 members; failed: exit 1' },
    });
  });
});

describe('trusted clients', () => {
  it.each([
    [{ userOf: async () => 0 }, true],
    [STRANGER, false],
  ])('alone get the arguments of a deploy in the settings', async (options, isShown) => {
    const settings = [{ key: 'jobs/deploy/20261226-060102-k3x9qa', value: 'secret' }];
    const backend = new FakeBackend();
    Object.assign(backend.operations, { settings: () => ({ settings }) });
    await using rigged = await rig(options, backend);
    const [, reply] = await (await rigged.client()).ask('settings', 1, {}, 2);
    expect(JSON.stringify(reply)).toContain(isShown ? 'secret' : '(hidden)');
  });

  it.each([
    ['root', async () => 0],
    ["the agent's own user", async () => OWN_UID],
  ])('%s may do everything over TCP', async (_who, userOf) => {
    await using rigged = await rig({ userOf, others: 'none' });
    const client = await rigged.client();
    expect((await client.ask('handlers', 1, undefined, 2))[0]).toEqual(ok(1));
  });

  it('a peer whose user cannot be identified is unprivileged', async () => {
    await using rigged = await rig({ userOf: async () => undefined, others: 'none' });
    const client = await rigged.client();
    const [answer] = await client.ask('members', 1, undefined, 2);
    expect(answer).toMatchObject({ Error: expect.stringContaining('Permission denied') });
  });

  it('if a key is set, access depends on the key and not on the user', async () => {
    await using rigged = await rig({ ...STRANGER, authKey: 'k' });
    const client = await rigged.client();
    expect(await client.ask('members', 1)).toEqual([failed(1, 'Authentication required')]);
    expect(await client.ask('auth', 2, { AuthKey: 'k' })).toEqual([ok(2)]);
    expect((await client.ask('list-keys', 3, undefined, 2))[0]).toEqual(ok(3));
  });

  it.each(['wrong', ''])(
    'a client that has sent the wrong key %j still may not run commands',
    async (key) => {
      await using rigged = await rig({ ...STRANGER, authKey: 'k', others: 'all' });
      const client = await rigged.client();
      expect(await client.ask('auth', 1, { AuthKey: key })).not.toEqual([ok(1)]);
      expect(await client.ask('event', 2, { Name: 'x' })).toEqual([failed(2, 'Authentication required')]);
      expect(rigged.backend.calls).toEqual([]);
    },
  );

  it("root sees the handlers' commands although other users do not", async () => {
    const backend = new FakeBackend();
    backend.stats = () => new Map([['event_handlers', new Map([['user:x', 'login']])]]);
    await using rigged = await rig({ userOf: async () => 0, others: 'read' }, backend);
    const client = await rigged.client();
    expect((await client.ask('stats', 1, undefined, 2))[1]).toEqual({
      event_handlers: { 'user:x': 'login' },
    });
  });

  it('the unix socket needs no key, and accepts a client that sends one', async () => {
    const path = join(folder, 's');
    await using _rigged = await rig({ authKey: 'k', listeners: [{ host: HOST, port: 0 }, { path }] });
    using client = await RawClient.connect({ path });
    await client.handshake();
    expect((await client.ask('list-keys', 1, undefined, 2))[0]).toEqual(ok(1));
    expect(await client.ask('auth', 2, { AuthKey: 'of another agent' })).toEqual([ok(2)]);
  });
});

it.each([
  [0, false],
  [4711, true],
])('counts user %i against the unprivileged limits: %s', async (uid, isUnprivileged) => {
  await using rigged = await rig({ userOf: async () => uid });
  const wait = vi.fn(() => ({}));
  Object.assign(rigged.backend.operations, { 'event-send': wait });
  const [event, query] = [vi.spyOn(rigged.backend, 'userEvent'), vi.spyOn(rigged.backend, 'query')];
  const client = await rigged.client();
  await client.ask('event-send', 1, { Name: 'x' }, 2);
  await client.ask('event', 2, { Name: 'x' });
  await client.ask('query', 3, { Name: 'x' });
  expect(wait).toHaveBeenCalledWith(expect.anything(), isUnprivileged);
  expect(event).toHaveBeenCalledWith('x', null, false, isUnprivileged);
  expect(query).toHaveBeenCalledWith(expect.objectContaining({ isUnprivileged }), false);
});

it("does not count root's first event-find against the unprivileged limits", async () => {
  await using rigged = await rig({ userOf: async () => 0 });
  const find = vi.fn(() => ({}));
  Object.assign(rigged.backend.operations, { 'event-find': find });
  const client = await rigged.client();
  await client.ask('event-find', 2, { Name: 'x' }, 2);
  expect(find).toHaveBeenCalledWith(expect.anything(), false);
});

it('does not count a client with the key against the unprivileged limits', async () => {
  await using rigged = await rig({ ...STRANGER, authKey: 'k' });
  const event = vi.spyOn(rigged.backend, 'userEvent');
  const client = await rigged.client();
  await client.ask('auth', 1, { AuthKey: 'k' });
  await client.ask('event', 2, { Name: 'x' });
  expect(event).toHaveBeenCalledWith('x', null, false, false);
});

it.each([
  [true, '-rpc-others=use'],
  [undefined, 'rpc_others=use'],
])('a refusal names the flag only if a flag has set the access (%s)', async (hasOthersFlag, fix) => {
  await using rigged = await rig({ ...STRANGER, others: 'read', hasOthersFlag });
  const client = await rigged.client();
  expect(await client.ask('event', 1, { Name: 'x' })).toEqual([failed(1, expect.stringContaining(fix))]);
});

it("runs root's event although the client disconnects before the reply", async () => {
  let isConnected = true;
  await using rigged = await rig({ userOf: async () => (isConnected ? 0 : undefined), others: 'read' });
  const event = vi.spyOn(rigged.backend, 'userEvent');
  const client = await rigged.client();
  isConnected = false;
  await client.ask('event', 1, { Name: 'deploy' });
  expect(event).toHaveBeenCalledWith('deploy', null, false, false);
});
