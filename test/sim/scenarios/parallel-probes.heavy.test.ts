import { describe, expect, it } from 'vitest';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { separate } from '../../../src/sim/world/network/conditions.ts';
import type { SwimConfig } from '../../../src/swim/config.ts';
import { encodeSuspect } from '../../../src/swim/messages/messages.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';
import { formConverged } from '../converged.ts';

const SECOND = 1_000;

function scene(members: number, seed = 1, swim: Partial<SwimConfig> = {}) {
  const cluster = new SimCluster({ seed });
  const { world } = cluster;
  const nodes = formConverged(cluster, members, { snapshot: false, swim });
  const failures: string[] = [];
  cluster.watch({
    published(_node, event) {
      if (event.type === 'member-failed') failures.push(...event.members.map(({ name }) => name));
    },
  });
  world.run(3 * SECOND);
  return { world, nodes, failures, first: nodes[0] as SimNode };
}

const addresses = (nodes: readonly SimNode[]) => nodes.map(({ address }) => address);

function powerOff(nodes: readonly SimNode[]): void {
  for (const node of nodes) node.crash({ powerLoss: true });
}

/** Sums the rounds, the discarded rounds and the suspicions of the nodes' parallel probes. */
function counted(nodes: readonly SimNode[]) {
  const sum = (name: string): number =>
    nodes.reduce((all, { swim }) => all + (swim.counters.get(name) ?? 0), 0);
  return {
    rounds: sum('parallel-probes'),
    discarded: sum('parallel-probes:discarded'),
    suspicions: sum('parallel-probes:failed'),
  };
}

describe('parallel probes', () => {
  it("report 10 of 20 hosts without power in at most 0.55 x the time of Serf's rules", () => {
    const lastReports = (swim: Partial<SwimConfig>): number => {
      let sum = 0;
      for (const seed of [1, 2, 3, 4, 5, 6]) {
        const { world, nodes, failures } = scene(20, seed, swim);
        const victims = nodes.slice(10);
        powerOff(victims);
        sum += world.runUntil(() => failures.length === 10 * 10, 60 * SECOND, 50) ?? Number.NaN;
        expect(new Set(failures)).toEqual(new Set(victims.map(({ name }) => name)));
      }
      return sum;
    };
    expect(lastReports({})).toBeLessThanOrEqual(0.55 * lastReports(MEMBERLIST_ONLY));
  });

  it('do not start when two hosts fail', () => {
    const { world, nodes, failures } = scene(12);
    powerOff(nodes.slice(10));
    world.run(20 * SECOND);
    expect(failures).toHaveLength(2 * 10);
    expect(counted(nodes.slice(0, 10)).rounds).toBe(0);
  });

  it('run at most two rounds in 30 s while hosts keep failing', () => {
    const { world, nodes, first } = scene(32);
    for (let end = 32; end > 8; end -= 4) {
      powerOff(nodes.slice(end - 4, end));
      world.run(5 * SECOND);
    }
    expect(counted([first]).rounds).toBe(2);
  });

  it('raise no suspicion when almost every member is silent', () => {
    const { world, nodes } = scene(20);
    const isolated = nodes.slice(0, 3);
    world.partition(separate(addresses(isolated)));
    world.run(15 * SECOND);
    expect(counted(isolated)).toEqual({ rounds: 3, discarded: 3, suspicions: 0 });
  });

  it('do not suspect stalled agents, whose hosts accept connections', () => {
    const { world, nodes } = scene(20);
    for (const node of nodes.slice(10)) node.pause();
    world.run(10 * SECOND);
    expect(counted(nodes.slice(0, 10))).toEqual({ rounds: 10, discarded: 0, suspicions: 0 });
  });

  it('raise no suspicion when some silent members are reachable through relays', () => {
    const { world, nodes, first } = scene(16);
    // The first node reaches eight members only through the four others that it can still reach.
    const behind = new Set(addresses(nodes.slice(5, 13)).map(({ ip }) => ip));
    const isCut = (a: string, b: string): boolean => a === first.address.ip && behind.has(b);
    world.partition((from, to) => isCut(from.ip, to.ip) || isCut(to.ip, from.ip));
    powerOff(nodes.slice(13));
    hearSuspicions(first, nodes.slice(13));
    world.run(3 * SECOND);
    expect(counted([first])).toEqual({ rounds: 1, discarded: 1, suspicions: 0 });
  });

  it('do not start on a node whose timers fire late', () => {
    const { world, nodes, first } = scene(20);
    powerOff(nodes.slice(10));
    for (let second = 0; second < 10; second += 1) {
      first.run((now) => first.swim.lagged(now, 2 * SECOND));
      world.run(SECOND);
    }
    expect(counted([first]).rounds).toBe(0);
    expect(counted(nodes.slice(1, 10)).suspicions).toBeGreaterThan(0);
  });

  it('raise no suspicion when a timer fires late during the round', () => {
    const { world, nodes, first } = scene(20);
    powerOff(nodes.slice(10));
    world.runUntil(() => counted([first]).rounds === 1, 10 * SECOND, 10);
    world.run(900);
    first.run((now) => first.swim.lagged(now, 2 * SECOND));
    world.run(3 * SECOND);
    expect(counted([first])).toEqual({ rounds: 1, discarded: 0, suspicions: 0 });
  });
});

/** Delivers suspicions of these members to a node, as gossip would. */
function hearSuspicions(node: SimNode, suspects: readonly SimNode[]): void {
  for (const { name, address } of suspects) {
    const incarnation = node.swim.members.get(name)?.incarnation ?? 0;
    node.run((now) =>
      node.swim.datagram(now, address, encodeSuspect({ node: name, incarnation, from: 'n2' })),
    );
  }
}
