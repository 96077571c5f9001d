import { expect, it, vi } from 'vitest';
import { featuresOf, simulatedAgents } from '../simulated.ts';

const route = vi.hoisted(() => ({ interface: 'eth0', peer: undefined as string | undefined }));
const keyring = vi.hoisted(() => ({ namedIn: '' }));
vi.mock('../../../sim/agents/config.ts', async (original) => {
  const { parseConfig } = await original<typeof import('../../../sim/agents/config.ts')>();
  return {
    async parseConfig(text: string) {
      const config = await parseConfig(text);
      const origins = new Map(config.merged.origins);
      origins.set('keyring_file', [{ place: { path: keyring.namedIn } } as never]);
      return { ...config, route, merged: { ...config.merged, origins } };
    },
  };
});

const WARNED = [expect.stringContaining("run 'reeve join ADDRESS'")];

/** n1 is in a cluster with n2, and has no join address. `peer` is what `join TOKEN` saves in the route file. */
async function joined(peer: string | undefined, keyringNamedIn = '/etc/reeve/reeve.json') {
  keyring.namedIn = keyringNamedIn;
  route.peer = peer;
  const { hosts, pass, finish } = await simulatedAgents({}, {});
  const [host, other] = hosts;
  await pass(2_000);
  host.anchors = [];
  const steps = async () => {
    await pass(3_000);
    return featuresOf(host)
      .tokenJoins.problems()
      .map(({ next }) => next);
  };
  const start = (files = host.machine.disk.files) => {
    host.crash(100);
    host.machine.disk.replace(new Map(files));
    host.start();
    return steps();
  };
  const leave = (one = host) => {
    one.leave();
    return pass(10_000);
  };
  const lose = async () => {
    // After a leave, n2 does not contact n1 again.
    await leave();
    return start(new Map());
  };
  const join = () => finish(featuresOf(host).host.cluster.join(['10.0.0.2']));
  return { host, other, start, leave, lose, join, steps };
}

it.each(['join', 'init', 'leave'])(
  'a host that has lost its state warns at every start, until %s',
  async (end) => {
    const { host, start, leave, lose, join, steps } = await joined('10.0.0.2');
    expect(await lose()).toEqual(WARNED);
    host.restart();
    expect(await steps()).toEqual(WARNED);
    expect(await start()).toEqual(WARNED);
    if (end === 'leave') await leave();
    else {
      await (end === 'join' ? join() : host.call('accept-joins', {}));
      expect(await steps()).toEqual([]);
    }
    expect(await start()).toEqual([]);
  },
);

it.each(['host', 'other'] as const)(
  'a host that is alone because of a leave (%s) does not warn',
  async (who) => {
    const cluster = await joined('10.0.0.2');
    await cluster.leave(cluster[who]);
    expect(await cluster.start()).toEqual([]);
  },
);

it('a host whose join has failed is told to repeat it, instead of the warning about lost state', async () => {
  const { host, lose, steps } = await joined('10.0.0.2');
  await lose();
  await host.call('join-failed', {});
  expect(await steps()).toEqual([expect.stringContaining("repeat 'reeve join'")]);
});

it('a host whose saved peers were deleted on purpose does not warn', async () => {
  const { host, leave, start } = await joined('10.0.0.2');
  await leave();
  const kept = [...host.machine.disk.files].filter(([file]) => !file.endsWith('peers.json'));
  expect(await start(new Map(kept))).toEqual([]);
});

it('a first host without a saved key does not warn', async () => {
  expect(await (await joined(undefined)).lose()).toEqual([]);
});

it("a first host that is restored with the key from 'init' warns until it issues a token", async () => {
  const { host, lose, steps } = await joined(undefined, '/etc/reeve/cluster.json');
  expect(await lose()).toEqual(WARNED);
  await host.call('accept-joins', {});
  expect(await steps()).toEqual([]);
});
