import { spawn } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import type { RpcAddress } from '../../../../../src/servers/rpc/protocol.ts';
import { RpcServer } from '../../../../../src/servers/rpc/server/server.ts';
import { folderOfFile } from '../../../../support/folder.ts';
import { FOREIGN_UID, has, needs, OWN_UID } from '../../../../support/machine.ts';
import { member } from '../../../../support/member.ts';
import { until } from '../../../../support/until.ts';
import { FakeBackend } from '../fake-backend.ts';
import { HOST, ok, RawClient, rig } from '../harness.ts';

const folder = folderOfFile();

let count = 0;
function socketPath(): string {
  count += 1;
  return join(folder, `s${count}.sock`);
}

function listen(listeners: readonly RpcAddress[]): Promise<RpcServer> {
  return RpcServer.listen({ backend: new FakeBackend(), listeners, log: () => {} });
}

/** Leaves a socket file behind as a killed process does. */
async function abandon(path: string): Promise<void> {
  const code = `const s = require('node:net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`;
  await new Promise((resolve) => spawn(process.execPath, ['-e', code]).once('exit', resolve));
  expect(existsSync(path)).toBe(true);
}

const MIB = 1024 * 1024;

describe('listening', () => {
  it('TCP and unix sockets serve the same agent, and the addresses include system-assigned ports', async () => {
    const path = socketPath();
    await using server = await listen([{ host: HOST, port: 0 }, { path }]);
    expect(server.addresses).toEqual([{ host: HOST, port: expect.any(Number) }, { path }]);
    for (const address of server.addresses) {
      using client = await RawClient.connect(address);
      await client.handshake();
      expect(await client.ask('members', 1, undefined, 2)).toEqual([ok(1), { Members: [] }]);
    }
  });

  it(
    'the IPv4 wildcard listens on all addresses, and clients are named as in Serf',
    needs('IPv6'),
    async () => {
      const lines: string[] = [];
      await using server = await RpcServer.listen({
        backend: new FakeBackend(),
        listeners: [{ host: '0.0.0.0', port: 0 }],
        log: (_, text) => lines.push(text),
      });
      const [address] = server.addresses;
      if (address === undefined || 'path' in address) throw new Error('no TCP listener');
      expect(address.host).toBe('0.0.0.0');
      for (const host of [HOST, '::1']) {
        using client = await RawClient.connect({ host, port: address.port });
        await client.handshake();
        expect(await client.ask('members', 1, undefined, 2)).toEqual([ok(1), { Members: [] }]);
      }
      expect(lines[0]).toMatch(/^agent\.ipc: Accepted client: 127\.[\d.]+:\d+$/);
      expect(lines[1]).toMatch(/^agent\.ipc: Accepted client: \[::1\]:\d+$/);
    },
  );

  it('a unix socket is accessible only to its owner, and is removed on close', async () => {
    const path = socketPath();
    const umask = process.umask(0o022);
    const server = await listen([{ path }]);
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(process.umask(umask)).toBe(0o022);
    await server.close();
    await server.close();
    expect(existsSync(path)).toBe(false);
  });

  it('a stale socket is replaced, but a socket with a listener is not', async () => {
    const path = socketPath();
    await abandon(path);
    await using server = await listen([{ path }]);
    await expect(listen([{ path }])).rejects.toMatchObject({
      code: 'ERR_RPC_IN_USE',
      message: expect.stringContaining('another process listens there'),
    });
    using client = await RawClient.connect({ path });
    await client.handshake();
    await until(() => server.clients >= 1);
  });

  it('a socket can be opened after the port, and a failure to open it closes nothing else', async () => {
    const path = join(folder, 'later', 's.sock');
    await using server = await listen([{ host: HOST, port: 0 }]);
    await expect(server.open({ path })).rejects.toThrow('later');
    mkdirSync(join(folder, 'later'));
    await server.open({ path });
    for (const address of server.addresses) {
      using client = await RawClient.connect(address);
      await client.handshake();
    }
    expect(server.addresses).toHaveLength(2);
    await server.close();
    await server.open({ path });
    expect(existsSync(path)).toBe(false);
  });

  it('a socket that is still opening when the server closes is removed', async () => {
    const path = socketPath();
    const server = await listen([{ host: HOST, port: 0 }]);
    const opening = server.open({ path });
    await server.close();
    await opening;
    expect(existsSync(path)).toBe(false);
  });

  it('a file that is not a socket is never removed', async () => {
    const path = socketPath();
    writeFileSync(path, 'precious');
    await expect(listen([{ path }])).rejects.toMatchObject({ code: 'ERR_RPC_LISTEN' });
    expect(statSync(path).size).toBe(8);
  });

  it("another user's file at the socket path is moved aside", needs('root'), async () => {
    const path = socketPath();
    chmodSync(dirname(path), 0o1777);
    writeFileSync(path, 'a trap');
    chownSync(path, 65_534, 65_534);
    await (await listen([{ path }])).close();
    const aside = readdirSync(dirname(path)).find((name) => join(dirname(path), name).startsWith(`${path}.`));
    expect(readFileSync(join(dirname(path), aside ?? ''), 'utf8')).toBe('a trap');
  });

  it('a missing directory or an overlong socket path is reported with the cause', async () => {
    await expect(listen([{ path: join(folder, 'nope', 's') }])).rejects.toMatchObject({
      code: 'ERR_RPC_LISTEN',
      message: expect.stringMatching(/create .*nope first/),
    });
    await expect(listen([{ path: join(folder, 'x'.repeat(120)) }])).rejects.toMatchObject({
      code: 'ERR_RPC_LISTEN',
      message: expect.stringContaining(`longer than ${has('Linux') ? 107 : 103} bytes`),
    });
  });

  it("a port in use fails with Serf's message, and no listener stays open", async () => {
    const other = createServer().listen(0, HOST);
    await new Promise((resolve) => other.once('listening', resolve));
    const { port } = other.address() as { port: number };
    const path = socketPath();
    await expect(listen([{ path }, { host: HOST, port }])).rejects.toMatchObject({
      code: 'ERR_RPC_IN_USE',
      message: `listen tcp ${HOST}:${port}: bind: address already in use`,
    });
    expect(existsSync(path)).toBe(false);
    other.close();
  });

  it('a unix socket is private even in a worker thread, which cannot set the umask', async () => {
    vi.resetModules();
    vi.doMock('node:worker_threads', () => ({ isMainThread: false }));
    const { openListener } = await import('../../../../../src/servers/rpc/server/listener.ts');
    vi.doUnmock('node:worker_threads');
    vi.resetModules();
    const path = socketPath();
    const server = await openListener({ path }, () => {});
    expect(statSync(path).mode & 0o777).toBe(0o600);
    await new Promise((resolve) => server.close(resolve));
  });
});

describe('connections', () => {
  it('a client over the limit evicts the longest-idle client', async () => {
    let now = 0;
    await using rigged = await rig({ maxClients: 2, now: () => now });
    const first = await rigged.client();
    now += 1;
    const second = await rigged.client();
    now += 1;
    await first.ask('stop', 1, { Stop: 0 });
    const third = await rigged.client();
    expect(await second.rest()).toEqual([]);
    expect(rigged.server.counters.get('drop:rpc-idle-client')).toBe(1);
    expect(await third.ask('stop', 1, { Stop: 0 })).toEqual([ok(1)]);
    expect(await first.ask('stop', 2, { Stop: 0 })).toEqual([ok(2)]);
  });

  it('a client with an incomplete request can be evicted as idle', async () => {
    await using rigged = await rig({ maxClients: 1 });
    const half = await rigged.client();
    half.send('event', 1);
    const next = await rigged.client();
    expect(await next.ask('stop', 1, { Stop: 0 })).toEqual([ok(1)]);
    expect(await half.rest()).toEqual([]);
  });

  it('a client over the limit is refused and counted if all others are busy', async () => {
    await using rigged = await rig({ maxClients: 1 });
    const first = await rigged.client();
    await first.ask('stream', 1, { Type: '*' });
    const second = await rigged.client({ handshake: false });
    expect(await second.rest()).toEqual([]);
    expect(rigged.server.counters.get('drop:rpc-client-limit')).toBe(1);
    first.socket.destroy();
    await until(() => rigged.server.clients === 0);
    const third = await rigged.client();
    expect(await third.ask('stop', 1, { Stop: 0 })).toEqual([ok(1)]);
  });

  it('clients that do not read long responses cannot exhaust memory', async () => {
    await using rigged = await rig({ maxUnreadBytes: 40 * MIB });
    const tags = new Map([['long', 'x'.repeat(16 * MIB)]]);
    rigged.backend.memberList = [member('a', { tags })];
    const answered = vi.spyOn(rigged.backend, 'members');
    for (let asked = 1; asked <= 3; asked += 1) {
      const client = await rigged.client();
      client.socket.pause();
      client.send('members', 1);
      await until(() => answered.mock.calls.length === asked);
    }
    const last = await rigged.client();
    expect(await last.ask('stop', 1, { Stop: 0 })).toEqual([ok(1)]);
    expect(rigged.server.counters.get('drop:rpc-unread')).toBe(1);
  });

  it('a user who holds all connection slots loses a slot to another user, even if all slots are busy', async () => {
    const users = [FOREIGN_UID, FOREIGN_UID, FOREIGN_UID + 1];
    await using rigged = await rig({ maxClients: 2, userOf: async () => users.shift() });
    const first = await rigged.client();
    await first.ask('stream', 1, { Type: '*' });
    const second = await rigged.client();
    await second.ask('stream', 1, { Type: '*' });
    const other = await rigged.client();
    expect(await second.rest()).toEqual([]);
    expect(await other.ask('stop', 1, { Stop: 0 })).toEqual([ok(1)]);
    expect(await first.ask('stop', 2, { Stop: 0 })).toEqual([ok(2)]);
  });

  it('TCP clients do not use the connection slots of unix socket clients', async () => {
    const path = socketPath();
    await using rigged = await rig({ maxClients: 1, listeners: [{ host: HOST, port: 0 }, { path }] });
    const far = await rigged.client();
    await far.ask('stream', 1, { Type: '*' });
    using near = await RawClient.connect({ path });
    await near.handshake();
    expect(await near.ask('stop', 1, { Stop: 0 })).toEqual([ok(1)]);
    expect(await far.ask('stop', 2, { Stop: 0 })).toEqual([ok(2)]);
  });

  it('close disconnects every client, cancels every subscription and stops listening', async () => {
    const rigged = await rig();
    const client = await rigged.client();
    const halfway = await rigged.client({ handshake: false });
    await client.ask('stream', 1, { Type: '*' });
    await client.ask('monitor', 2, { LogLevel: 'info' });
    await rigged.server.close();
    expect(await client.rest()).toEqual([]);
    expect(await halfway.rest()).toEqual([]);
    expect(rigged.backend.eventFeed.readers).toBe(0);
    expect(rigged.backend.logFeed.readers).toBe(0);
    expect(rigged.server.clients).toBe(0);
    await expect(RawClient.connect(rigged.address)).rejects.toThrow('ECONNREFUSED');
  });

  it('close does not wait for a request that never completes', async () => {
    const rigged = await rig();
    rigged.backend.onJoin = () => new Promise(() => {});
    const client = await rigged.client();
    client.send('join', 1, { Existing: ['a'] });
    await until(() => rigged.backend.calls.length === 1);
    await rigged.server.close();
    expect(await client.rest()).toEqual([]);
  });

  it('close does not wait indefinitely for a client that does not read its reply', async () => {
    await using rigged = await rig();
    rigged.backend.memberList = [member('a', { tags: new Map([['long', 'x'.repeat(16 * MIB)]]) })];
    const client = await rigged.client();
    client.send('members', 1);
    await client.read(1);
    client.socket.pause();
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    const closed = rigged.server.close();
    vi.runOnlyPendingTimers().useRealTimers();
    await closed;
    expect(rigged.server.clients).toBe(0);
  });

  it('clients of a unix socket have a name in the log', async () => {
    const path = socketPath();
    const logs: string[] = [];
    await using server = await RpcServer.listen({
      backend: new FakeBackend(),
      listeners: [{ path }],
      log: (level, text) => logs.push(`[${level}] ${text}`),
    });
    using client = await RawClient.connect(server.addresses[0] as RpcAddress);
    await client.handshake();
    expect(logs).toEqual([`[DEBUG] agent.ipc: Accepted client: ${path}#1`]);
  });
});

it('by default, an idle client is evicted when 512 are connected', async () => {
  await using rigged = await rig({ userOf: async () => OWN_UID });
  const first = await rigged.client();
  for (let i = 1; i < 512; i += 1) await rigged.client();
  expect(rigged.server.clients).toBe(512);
  await rigged.client();
  expect([rigged.server.clients, await first.rest()]).toEqual([512, []]);
});
