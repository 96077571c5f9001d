import { describe, expect, it } from 'vitest';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { runToEnd } from '../../platform/run.ts';
import { addressesOf, cutFor } from '../faults.ts';
import type { Host } from '../host.ts';
import { Fleet, liveOn } from './fleet.ts';

const MINUTE_MS = 60_000;
const KEY = Buffer.alloc(32, 1).toString('base64');

/** `reeve join` without -force. Resolves to the error and the warnings, which are empty after a success. */
function join(fleet: Fleet, host: Host, ...numbers: number[]): Promise<string> {
  const problems: string[] = [];
  const addresses = numbers.map((number) => `10.0.0.${number}`);
  const joining = host.agent.backend
    .join(addresses, false, false, (text) => problems.push(text), true)
    .catch((error) => problems.push(error.message));
  return runToEnd(fleet.stage.world, joining).then(() => problems.join());
}

/** Two pairs of new hosts: p1 and p2 at .1 and .2, and s1 and s2 at .3 and .4. */
async function pairs(config = {}) {
  const fleet = new Fleet(config);
  const hosts: Host[] = [];
  for (const [at, name] of ['p1', 'p2', 's1', 's2'].entries()) hosts.push(await fleet.add(at + 1, name));
  const [p1, p2, s1, s2] = hosts as [Host, Host, Host, Host];
  await join(fleet, p2, 1);
  await join(fleet, s2, 3);
  await fleet.pass(5_000);
  return { fleet, p1, p2, s1, s2 };
}

const send = (host: Host) => host.agent.running.cluster.userEvent(`from-${host.name}`);

const setColor = (fleet: Fleet, host: Host, value = host.name) =>
  runToEnd(fleet.stage.world, host.call('setting-set', { key: 'color', value, by: 'root', timeoutMs: 0 }));

const ESTABLISH = {
  'a setting': async (fleet: Fleet, hosts: Host[]) => {
    for (const host of hosts) await setColor(fleet, host);
  },
  'a user event': (fleet: Fleet, hosts: Host[]) => Promise.all([...hosts.map(send), fleet.pass(1_000)]),
  'ten minutes': (fleet: Fleet) => fleet.pass(10 * MINUTE_MS + 1_000),
  'a start with saved peers': (fleet: Fleet, hosts: Host[]) => {
    for (const host of hosts) host.crash(1_000);
    return fleet.pass(10_000);
  },
};

describe('a join between two clusters', () => {
  it.each(Object.entries(ESTABLISH))('is refused after %s, unless it is forced', async (_how, establish) => {
    const { fleet, p1, s2 } = await pairs();
    await establish(fleet, [p1, s2]);
    expect(await join(fleet, s2, 1)).toMatch(/belongs to another cluster.*-force/);
    await fleet.pass(MINUTE_MS);
    expect([liveOn(p1), liveOn(s2)]).toEqual(['p1,p2', 's1,s2']);
    await runToEnd(fleet.stage.world, s2.agent.backend.join(['10.0.0.1'], false, false));
    expect(liveOn(s2)).toBe('p1,p2,s1,s2');
  });

  it('is refused although they have the same key', async () => {
    const { fleet, p1, s2 } = await pairs({ encrypt_key: KEY });
    await ESTABLISH['a user event'](fleet, [p1, s2]);
    expect(await join(fleet, s2, 1)).toContain('another cluster');
  });

  it('is refused between their newest members, and through a host that is given both', async () => {
    const { fleet, p1 } = await pairs();
    await ESTABLISH['ten minutes'](fleet);
    const [p3, s3] = [await fleet.add(5, 'p3'), await fleet.add(6, 's3')];
    expect(await join(fleet, p3, 1, 3)).toContain('10.0.0.3:7946 belongs to another cluster');
    expect(await join(fleet, s3, 3)).toBe('');
    expect(await join(fleet, s3, 5)).toContain('another cluster');
    await fleet.pass(5_000);
    expect(liveOn(p1)).toBe('p1,p2,p3');
  });

  it('is refused although one lists a failed member with the name of a member of the other', async () => {
    const { fleet, p1, s2 } = await pairs();
    const namesake = await fleet.add(5, 's1', 1);
    namesake.crash(Number.POSITIVE_INFINITY);
    await ESTABLISH['a user event'](fleet, [p1, s2]);
    await fleet.pass(MINUTE_MS);
    expect(await join(fleet, s2, 1)).toContain('another cluster');
    expect(await join(fleet, p1, 4)).toContain('another cluster');
  });

  it.each(['p1', 's2'] as const)('succeeds if only the cluster of %s is established', async (name) => {
    const { fleet, ...hosts } = await pairs();
    await ESTABLISH['a user event'](fleet, [hosts[name]]);
    expect(await join(fleet, hosts.s2, 1)).toBe('');
    expect(liveOn(hosts.s2)).toBe('p1,p2,s1,s2');
  });
});

it.each([
  ['lists the other side as failed', {}],
  ['has reaped the other side', { reconnect_timeout: '10s' }],
])('a join heals a split if a member %s', async (_state, config) => {
  const { fleet, p1, s1, s2 } = await pairs(config);
  await join(fleet, s2, 1);
  await ESTABLISH['a user event'](fleet, [p1]);
  await fleet.pass(5_000);
  cutFor(fleet.stage, 2 * MINUTE_MS, separate(addressesOf([s1, s2])));
  await fleet.pass(2 * MINUTE_MS);
  expect(liveOn(s2)).toBe('s1,s2');
  expect(await join(fleet, s2, 1)).toBe('');
});

describe('a host that has left', () => {
  async function retired(addresses: string[], config = {}) {
    const fleet = new Fleet();
    const first = await fleet.add(1, 'first');
    await fleet.add(2, 'second', 1);
    const web = await fleet.add(3, 'web', undefined, { retry_join: addresses, ...config });
    await fleet.pass(5_000);
    web.leave();
    await fleet.pass(10_000);
    web.start();
    await fleet.pass(2 * MINUTE_MS);
    return { fleet, first, web };
  }

  it.each([[['10.0.0.1']], [['10.0.0.1', '10.0.0.2']]])(
    'ignores the saved addresses %j and says why, until it is joined',
    async (addresses) => {
      const { fleet, first, web } = await retired(addresses);
      expect(liveOn(first)).toBe('first,second');
      expect(fleet.lines).toContainEqual(expect.stringMatching(/^web WARN .*this host has left: 10.0.0.1/));
      expect(await join(fleet, web, 1)).toBe('');
      await fleet.pass(5_000);
      expect([liveOn(first), web.agent.running.isSuspended('10.0.0.1')]).toEqual(['first,second,web', false]);
    },
  );

  it('can be added by a member', async () => {
    const { fleet, first } = await retired(['10.0.0.1']);
    await ESTABLISH['a user event'](fleet, [first]);
    expect(await join(fleet, first, 3)).toBe('');
  });

  it('does not merge its former cluster with the one that it joins next', async () => {
    const { fleet, first, web } = await retired(['10.0.0.1', '10.0.0.2']);
    await fleet.add(9, 'staging');
    await join(fleet, web, 9);
    await fleet.pass(5 * MINUTE_MS);
    expect([liveOn(first), liveOn(web)]).toEqual(['first,second', 'staging,web']);
    web.crash(1_000);
    await fleet.pass(5 * MINUTE_MS);
    expect([liveOn(first), liveOn(web)]).toEqual(['first,second', 'staging,web']);
  });

  it('uses its saved address again after a return through another member', async () => {
    const { fleet, web } = await retired(['10.0.0.1']);
    await join(fleet, web, 2);
    expect(web.agent.running.isSuspended('10.0.0.1')).toBe(false);
  });

  it('uses its saved address again after a join to new members at that address', async () => {
    const { fleet, web } = await retired(['10.0.0.1', '10.0.0.9']);
    await fleet.add(9, 'staging');
    await join(fleet, web, 9);
    const suspended = ['10.0.0.1', '10.0.0.9'].filter((entry) => web.agent.running.isSuspended(entry));
    expect(suspended).toEqual(['10.0.0.1']);
  });

  it('reports the leave without a saved address too, unless it had no peers', async () => {
    const fleet = new Fleet();
    await fleet.add(1, 'first');
    const [web, lone] = [await fleet.add(2, 'web'), await fleet.add(3, 'lone')];
    const isRetired = (host: Host) => host.agent.features.host.isRetired();
    await join(fleet, web, 1);
    for (let boots = 0; boots < 2; boots += 1) {
      for (const host of [web, lone]) host.leave();
      await fleet.pass(10_000);
      for (const host of [web, lone]) host.start();
      await fleet.pass(10_000);
      expect([web, lone].map(isRetired)).toEqual([true, false]);
    }
    await join(fleet, web, 1);
    expect(isRetired(web)).toBe(false);
  });

  it("starts without its cluster's settings, but keeps those that it has made since", async () => {
    const fleet = new Fleet();
    await fleet.add(1, 'first');
    const web = await fleet.add(2, 'web');
    const colorAfter = async (end: () => void) => {
      end();
      await fleet.pass(10_000);
      web.start();
      await fleet.pass(10_000);
      return web.agent.features.clusterSettings.values.get('color');
    };
    await join(fleet, web, 1);
    await setColor(fleet, web, 'blue');
    expect(await colorAfter(() => web.leave())).toBeUndefined();
    await setColor(fleet, web, 'green');
    expect(await colorAfter(() => web.crash(1_000))).toBe('green');
    await join(fleet, web, 1);
    await fleet.pass(20_000);
    expect(await colorAfter(() => web.leave())).toBeUndefined();
  });

  it('rejoins with rejoin_after_leave', async () => {
    const { first } = await retired(['10.0.0.1'], { rejoin_after_leave: true });
    expect(liveOn(first)).toBe('first,second,web');
  });
});
