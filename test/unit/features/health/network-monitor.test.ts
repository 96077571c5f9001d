import { describe, expect, it } from 'vitest';
import { ipBytes } from '../../../../src/base/address.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { NetworkMonitor } from '../../../../src/features/health/network-monitor.ts';
import type { InterfaceAddress } from '../../../../src/runtime/network/interfaces.ts';
import { member } from '../../../support/member.ts';

/** A node at 10.0.0.5 on eth0 that heard somebody just now; a test changes what the host says. */
function node(bind = '10.0.0.5') {
  const state = {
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
        return state.state;
      },
      bindAddress: { ip: bind, port: 7946 },
      localMember: () => ({ ...member('self'), addr: ipBytes('10.0.0.5') }),
      members: () => state.members,
      peerHealth: () => ({ heardAt: 1_000_000 - state.silentMs, suspects: new Set() }),
      counters: () => new Map([['undeliverable:unreachable', state.unreachable]]),
    },
    history: { network: (isWell: boolean, text: string) => recorded.push(`${isWell} ${text}`) },
    log: { write: (level: string, _source: string, text: string) => logged.push(`${level} ${text}`) },
    config: () => ({ profile: 'lan' }),
    clock: { now: () => 1_000_000 },
    now: () => new Date(2026, 10, 20, 14, 3),
  };
  const network = new NetworkMonitor(
    context as unknown as ConstructorParameters<typeof NetworkMonitor>[0],
    () => {
      if (state.refusal !== undefined) throw state.refusal;
      return state.addresses;
    },
  );
  network.check();
  return { state, logged, recorded, network, said: () => [...network.problems().values()] };
}

describe("a node's own network", () => {
  it('is not mentioned while all is well', () => {
    const { said, logged } = node();
    expect([said(), logged]).toEqual([[], []]);
  });

  it('is reported when its interface goes down, logged once, and reported again when it is up', () => {
    const { state, said, logged, network } = node();
    const addresses = state.addresses;
    state.addresses = [];
    const text = "this node has lost its address 10.0.0.5: eth0 is down or has no address; see 'ip address'";
    expect(said()).toEqual([text]);
    network.check();
    network.check();
    expect(logged).toEqual([`WARN ${text}`]);
    state.addresses = addresses;
    network.check();
    expect(logged.slice(1)).toEqual(['INFO this node has regained its network address']);
  });

  it.each([
    ['at the first glance when nobody was heard lately', 3_000, 1],
    ['at the sixth glance while members are heard', 0, 6],
  ])('is reported %s, and its recovery at the next poll', (_, silentMs, glances) => {
    const { state, logged, network } = node();
    const addresses = state.addresses.splice(0);
    state.silentMs = silentMs;
    for (let glance = 1; glance <= glances; glance += 1) {
      network.poll();
      expect(logged).toHaveLength(glance < glances ? 0 : 1);
    }
    Object.assign(state, { addresses, silentMs: 0 });
    network.poll();
    expect(logged.at(-1)).toBe('INFO this node has regained its network address');
  });

  it('is reported when only its address is removed, even if the node listens on all addresses', () => {
    const { state, said } = node('0.0.0.0');
    state.addresses = [{ name: 'eth0', ip: '10.0.0.9', prefix: 24 }];
    expect(said()[0]).toContain('10.0.0.5: eth0 no longer has that address');
  });

  it('is assumed unchanged while it cannot be read, for example without a free file descriptor', () => {
    const { state, said, logged, network } = node();
    state.refusal = new Error('uv_interface_addresses returned EMFILE (too many open files)');
    network.check();
    expect([said(), logged]).toEqual([[], []]);
    state.refusal = undefined;
    state.addresses = [];
    expect(said()).toHaveLength(1);
    state.refusal = new Error('again');
    expect(said()).toHaveLength(1);
  });

  it('is not blamed for an address that this host never had, as behind a router', () => {
    const { said } = node('192.0.2.1');
    expect(said()).toEqual([]);
  });

  it('is reported when no traffic arrives, with the time, and with a missing route if sending fails', () => {
    const { state, said } = node();
    state.silentMs = 65_000;
    expect(said()).toEqual([
      'this node has received no gossip since 14:01, so its member list may be out of date',
    ]);
    state.unreachable = 3;
    expect(said()[0]).toContain('out of date; this host has no route to');
    state.silentMs = 86_400_000;
    expect(said()[0]).toContain('since 2026/11/19 14:03');
  });

  it('is not reported by a node that is alone or leaving', () => {
    const { state, said, network, logged } = node();
    state.silentMs = 65_000;
    state.state = 'leaving';
    network.check();
    expect(logged).toEqual([]);
    state.members = [member('self'), member('other', { status: 'left' })];
    expect(said()).toEqual([]);
  });
});
