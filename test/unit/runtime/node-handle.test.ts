import { expect, it, onTestFinished, vi } from 'vitest';
import { NodeHandle } from '../../../src/runtime/node-handle.ts';
import { checkOptions } from '../../../src/runtime/option-checks.ts';
import { systemPlatform } from '../../../src/runtime/platform.ts';
import { Serf } from '../../../src/serf/serf.ts';
import { SimMachine } from '../../sim/platform/machine.ts';
import { folderOfTest } from '../../support/folder.ts';
import { featuresOf, simulatedAgents } from '../agent/simulated.ts';

async function pair() {
  const agents = await simulatedAgents({}, {});
  return { ...agents, ...featuresOf(agents.hosts[0]).host };
}

it('shares one leave between concurrent calls', async () => {
  const { cluster, finish } = await pair();
  const leave = () => cluster.leave().then(() => cluster.state);
  expect(await finish(Promise.all([leave(), leave()]))).toEqual(['left', 'left']);
});

it.each(['restart', 'stop'] as const)('is handed over only in a restart (%s)', async (how) => {
  const { cluster, hosts, pass } = await pair();
  expect(cluster.isHandedOver).toBe(false);
  hosts[0][how](0);
  await pass(10_000);
  expect([cluster.state, cluster.isHandedOver]).toEqual(['shutdown', how === 'restart']);
});

it.each([true, false])('reports a held event only if it coalesces (%s)', async (coalesce) => {
  const { cluster, pass } = await pair();
  const listener = vi.fn();
  cluster.onUserEventHeld(listener);
  cluster.userEvent('deploy', null, { coalesce });
  await pass(1);
  expect([listener.mock.calls.length, cluster.userEventLog.held().length]).toEqual([+coalesce, +coalesce]);
});

it("makes an unprivileged client's event wait while the operator can still send", async () => {
  const { cluster, hosts, pass } = await pair();
  await pass(2_000);
  expect(() => {
    for (let sent = 0; sent < 10_000; sent += 1) cluster.userEvent('flood', null, { isUnprivileged: true });
  }).toThrow(expect.objectContaining({ code: 'ERR_EVENT_BACKLOG' }));
  const { backend } = hosts[0].agent!;
  const before = Number(cluster.userEventLog.nextTime);
  const sent = [backend.userEvent('flood', null, false, true), backend.userEvent('deploy', null, false)];
  expect(cluster.userEventLog.receiptOf(before, 'deploy')).toBe('received');
  await pass(1_000);
  await Promise.all(sent);
  expect(cluster.userEventLog.receiptOf(before + 1, 'flood')).toBe('received');
});

it('counts a leave as a change of status, but not a change of tags', async () => {
  const { history, hosts, pass } = await pair();
  const before = history.statusChanges;
  void featuresOf(hosts[1]).host.cluster.setTags(new Map([['role', 'db']]));
  await pass(2_000);
  expect(history.statusChanges).toBe(before);
  hosts[1].leave();
  await pass(5_000);
  expect(history.statusChanges).toBe(before + 1);
});

it('accepts keys only as bytes', () => {
  const check = (key: unknown) => () =>
    checkOptions({ nodeName: 'a', bind: { ip: '127.0.0.1' }, keys: [key] });
  expect(check(new Uint8Array(16))).not.toThrow();
  expect(check('a2V5')).toThrow('base64');
});

it.each([true, false])('a node that loses its name calls onEvict (%s), or else warns', async (hasHook) => {
  const { hosts, pass, finish } = await simulatedAgents({}, {}, {});
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const [bind, onEvict] = [{ ip: '10.0.0.9', port: 7946 }, vi.fn()];
  const platform = new SimMachine(hosts[0].stage.world, bind, 1).spawn();
  const twin = await finish(
    NodeHandle.start(platform, { nodeName: 'n2', bind, ...(hasHook && { onEvict }) }),
  );
  twin.join(['10.0.0.1']).catch(() => undefined);
  await pass(30_000);
  expect([twin.state, onEvict.mock.calls.length, warn.mock.calls.length]).toEqual([
    'shutdown',
    +hasHook,
    +!hasHook,
  ]);
});

it.each([true, false])('the real disk reserves space in a file only on request (%s)', async (isReserved) => {
  const disk = systemPlatform().disk(folderOfTest());
  await disk.write('votes.json', Buffer.from('{}'), new AbortController().signal, isReserved);
  expect(disk.read('votes.json')!.length > 2).toBe(isReserved);
});

it.each([64, 65])('tries to reach 64 of %i absent addresses at a time', async (count) => {
  const { cluster, finish } = await pair();
  const reach = vi.spyOn(Serf.prototype, 'reach');
  onTestFinished(() => reach.mockRestore());
  await finish(cluster.reach(Array.from({ length: count }, (_, i) => `10.9.0.${1 + i}:7946`)));
  expect(reach.mock.calls.map(([, , targets]) => targets.length)).toEqual([64]);
});

it('keeps the object of an unchanged member, and never changes a list that it has returned', async () => {
  const { cluster, hosts, pass } = await pair();
  await pass(5_000);
  const before = cluster.members();
  await pass(5_000);
  expect(cluster.members()).toBe(before);
  void featuresOf(hosts[1]).host.cluster.setTags(new Map([['role', 'db']]));
  await pass(2_000);
  expect(cluster.members()[0]).toBe(before[0]);
  expect([before, cluster.members()].map((list) => list[1]?.tags.get('role'))).toEqual([undefined, 'db']);
});

it('lists what the member tables have while a member leaves, is purged and is pruned', async () => {
  const listings = vi.spyOn(Serf.prototype, 'listedMember');
  onTestFinished(() => listings.mockRestore());
  const { cluster, hosts, pass, finish } = await pair();
  const original = cluster.members();
  listings.mockClear();
  const renamed = cluster.setTags(new Map([['role', 'web']]));
  expect(cluster.members()).not.toBe(original);
  const serf = listings.mock.contexts[0] as Serf;
  await finish(renamed);
  const seen = new Set<string>();
  const follow = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) {
      await pass(1_000);
      expect(cluster.members()).toEqual(serf.members());
      const other = cluster.members()[1];
      seen.add(`${other?.status} ${other?.agent !== undefined}`);
    }
  };
  await follow(1);
  hosts[1].leave();
  await follow(120);
  await finish(cluster.forceLeave(cluster.members()[1]!.name, { prune: true }));
  await follow(10);
  expect([...seen]).toEqual(
    expect.arrayContaining(['alive true', 'left true', 'left false', 'undefined false']),
  );
});

it('shares the member list until a member changes', async () => {
  const { cluster, finish } = await pair();
  await finish(cluster.setTags(new Map([['role', 'web']])));
  const [first] = cluster.members();
  expect(cluster.members()[0]).toBe(first);
  const changed = cluster.setTags(new Map([['role', 'db']]));
  expect(cluster.members().map(({ tags }) => tags.get('role'))).toContain('db');
  await finish(changed);
});

it('sends no event on a closed host', async () => {
  const options = { nodeName: 'closed', bind: { ip: '127.0.0.1', port: 0 }, isClosed: () => true };
  const cluster = await NodeHandle.start(systemPlatform(), options);
  onTestFinished(() => cluster.shutdown());
  const before = cluster.userEventLog.nextTime;
  await expect(cluster.pacedUserEvent('deploy', null)).rejects.toMatchObject({ code: 'ERR_CLOSED_HOST' });
  expect(cluster.userEventLog.nextTime).toBe(before);
});
