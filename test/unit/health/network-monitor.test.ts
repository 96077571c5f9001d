import { describe, expect, it } from 'vitest';
import { ipBytes } from '../../../src/base/address.ts';
import type { MemberInfo } from '../../../src/events/event.ts';
import { NetworkMonitor } from '../../../src/health/network-monitor.ts';
import type { InterfaceAddress } from '../../../src/runtime/network/interfaces.ts';
import { member } from '../../support/member.ts';

/** A node at 10.0.0.5 on eth0 that heard somebody just now; a test changes what the host says. */
function node(bind = '10.0.0.5') {
  const world = {
    addresses: [{ name: 'eth0', ip: '10.0.0.5', prefix: 24 }] as InterfaceAddress[],
    members: [member('self'), member('other')] as MemberInfo[],
    unreachable: 0,
    silentMs: 0,
    state: 'alive',
    refusal: undefined as Error | undefined,
  };
  const logged: string[] = [];
  const recorded: string[] = [];
  const context = {
    cluster: {
      get state() {
        return world.state;
      },
      bindAddress: { ip: bind, port: 7946 },
      localMember: () => ({ ...member('self'), addr: ipBytes('10.0.0.5') }),
      members: () => world.members,
      peerHealth: () => ({ heardAt: 1_000_000 - world.silentMs, suspects: new Set() }),
      counters: () => new Map([['undeliverable:unreachable', world.unreachable]]),
    },
    history: { network: (isWell: boolean, text: string) => recorded.push(`${isWell} ${text}`) },
    log: { write: (level: string, _source: string, text: string) => logged.push(`${level} ${text}`) },
    settings: () => ({ profile: 'lan' }),
    world: { now: () => new Date(2026, 10, 20, 14, 3) },
  };
  const network = new NetworkMonitor(
    context as unknown as ConstructorParameters<typeof NetworkMonitor>[0],
    () => {
      if (world.refusal !== undefined) throw world.refusal;
      return world.addresses;
    },
    () => 1_000_000,
  );
  network.check();
  return { world, logged, recorded, network, said: () => [...network.problems().values()] };
}

describe("a node's own network", () => {
  it('is not mentioned while all is well', () => {
    const { said, logged } = node();
    expect([said(), logged]).toEqual([[], []]);
  });

  it('is named when its interface is down, once in the log, and again when it is up', () => {
    const { world, said, logged, network } = node();
    const addresses = world.addresses;
    world.addresses = [];
    const text = "this node has lost its address 10.0.0.5: eth0 is down or has no address; see 'ip address'";
    expect(said()).toEqual([text]);
    network.check();
    network.check();
    expect(logged).toEqual([`WARN ${text}`]);
    world.addresses = addresses;
    network.check();
    expect(logged.slice(1)).toEqual(['INFO this node has its address again']);
  });

  it.each([
    ['at the first glance when nobody was heard lately', 3_000, 1],
    ['at the sixth glance while members are heard', 0, 6],
  ])('is named %s, and its return at the next', (_, silentMs, glances) => {
    const { world, logged, network } = node();
    const addresses = world.addresses.splice(0);
    world.silentMs = silentMs;
    for (let glance = 1; glance <= glances; glance += 1) {
      network.poll();
      expect(logged).toHaveLength(glance < glances ? 0 : 1);
    }
    Object.assign(world, { addresses, silentMs: 0 });
    network.poll();
    expect(logged.at(-1)).toBe('INFO this node has its address again');
  });

  it('is named when only its address went, also where the node listens everywhere', () => {
    const { world, said } = node('0.0.0.0');
    world.addresses = [{ name: 'eth0', ip: '10.0.0.9', prefix: 24 }];
    expect(said()[0]).toContain('10.0.0.5: eth0 does not have it any more');
  });

  it('is taken to be as it was while the system does not tell, as without a free descriptor', () => {
    const { world, said, logged, network } = node();
    world.refusal = new Error('uv_interface_addresses returned EMFILE (too many open files)');
    network.check();
    expect([said(), logged]).toEqual([[], []]);
    world.refusal = undefined;
    world.addresses = [];
    expect(said()).toHaveLength(1);
    world.refusal = new Error('again');
    expect(said()).toHaveLength(1);
  });

  it('is not blamed for an address that this host never had, as behind a router', () => {
    const { said } = node('192.0.2.1');
    expect(said()).toEqual([]);
  });

  it('is named when nobody is heard, with the time, and with a missing route where sending fails', () => {
    const { world, said } = node();
    world.silentMs = 65_000;
    expect(said()).toEqual([
      'this node hears nobody since 14:01, and what it knows of others is of that time',
    ]);
    world.unreachable = 3;
    expect(said()[0]).toContain('of that time; this host has no route to');
    world.silentMs = 86_400_000;
    expect(said()[0]).toContain('since 2026/11/19 14:03');
  });

  it('is not named by a node that is alone, or that leaves', () => {
    const { world, said, network, logged } = node();
    world.silentMs = 65_000;
    world.state = 'leaving';
    network.check();
    expect(logged).toEqual([]);
    world.members = [member('self'), member('other', { status: 'left' })];
    expect(said()).toEqual([]);
  });
});
