import { describe, expect, it } from 'vitest';
import type { Address } from '../../src/base/machine.ts';
import type { PreviousNode } from '../../src/serf/config.ts';
import { RETRY_SCHEDULES } from '../../src/serf/join/reconnect-targets.ts';
import { World } from '../../src/sim/world/world.ts';
import { addSerf, type SerfNode, type SerfOverrides } from '../support/machines/serf-node.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
/** Two halves must merge within this time, whatever state they have lost. */
const HEAL_MS = MINUTE;
/** Failed members are reaped after a minute, so a partition of a few minutes counts as long. */
const REAPS_SOON: SerfOverrides = { reconnectTimeoutMs: MINUTE };
/** The partition's duration. Each seed adds an offset, to heal at another phase of the periodic timers. */
const AWAY_MS = 3 * MINUTE;

/** Members that an earlier run knew, and that never return. */
function goneForGood(count: number): PreviousNode[] {
  return Array.from({ length: count }, (_, i) => ({
    name: `gone${i}`,
    address: { ip: `127.1.${i >> 8}.${i & 255}`, port: 7946 },
  }));
}

/** Creates a cluster in which every node also remembers `gone` members that never return. */
function clusterWithMemory(world: World, count: number, gone: number, settings: SerfOverrides): SerfNode[] {
  const previousNodes = { alive: [], failed: goneForGood(gone) };
  const nodes = Array.from({ length: count }, (_, i) =>
    addSerf(world, `n${i + 1}`, i + 1, { ...settings, previousNodes }),
  );
  for (const node of nodes.slice(1)) node.join(nodes[0]!);
  world.run(10 * SECOND);
  // Nodes that joined at the same moment may need a push/pull or two to discover each other.
  tookMs(world, () => whole(nodes), 3 * MINUTE);
  return nodes;
}

const alive = (node: SerfNode): number =>
  node.serf.members().filter(({ status }) => status === 'alive').length;
const whole = (nodes: readonly SerfNode[]): boolean => nodes.every((node) => alive(node) === nodes.length);

/**
 * Separates the first `first` nodes from the others, and drops all traffic of the members that never return.
 */
function cutAfter(nodes: readonly SerfNode[], first: number): (from: Address, to: Address) => boolean {
  const side = new Map(nodes.map(({ address }, i) => [address.ip, i < first ? 'a' : 'b']));
  return (from, to) => side.get(from.ip) !== side.get(to.ip);
}

/** Returns the time until `done` is true, polled every 250 ms, or infinity after `limitMs`. */
function tookMs(world: World, done: () => boolean, limitMs: number): number {
  const from = world.now;
  while (!done()) {
    if (world.now - from > limitMs) return Number.POSITIVE_INFINITY;
    world.run(250);
  }
  return world.now - from;
}

interface Case {
  readonly sides: readonly [number, number];
  readonly gone: number;
  readonly seeds: readonly number[];
}

/**
 * The number of permanently removed members that, together with the partitioned members, exactly fills the
 * list of lost members.
 */
const atCap = (sides: readonly [number, number]): number => RETRY_SCHEDULES.lost.limit - Math.max(...sides);
const seeds = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

const CASES: readonly Case[] = [
  ...[0, 8, 64, atCap([1, 1])].map((gone) => ({ sides: [1, 1] as const, gone, seeds: seeds(6) })),
  ...[0, 8, 64, atCap([3, 3])].map((gone) => ({ sides: [3, 3] as const, gone, seeds: seeds(3) })),
  ...[8, 64].map((gone) => ({ sides: [1, 9] as const, gone, seeds: seeds(2) })),
  { sides: [2, 30], gone: atCap([2, 30]), seeds: [1] },
  { sides: [20, 20], gone: 0, seeds: [1] },
  { sides: [20, 20], gone: atCap([20, 20]), seeds: [1] },
];

describe('a partition that lasts longer than the reap time', () => {
  it.each(CASES)(
    '$sides nodes, $gone others permanently gone: merges into one cluster within a minute',
    (one) => {
      const took = one.seeds.map((seed) => {
        const world = new World(seed);
        const [first, second] = one.sides;
        const nodes = clusterWithMemory(world, first + second, one.gone, REAPS_SOON);
        expect(whole(nodes)).toBe(true);
        world.partition(cutAfter(nodes, first));
        // Each side has reaped the other, so no member is listed as failed any more.
        const apart = () =>
          nodes.every((node, i) => node.serf.members().length === (i < first ? first : second));
        expect(tookMs(world, apart, 20 * MINUTE)).toBeLessThan(20 * MINUTE);
        world.run(AWAY_MS + seed * 3_700);
        // Traffic to the permanently removed members is dropped silently, and not refused.
        world.partition((_from, to) => to.ip.startsWith('127.1.'));
        return tookMs(world, () => whole(nodes), 5 * MINUTE);
      });
      expect(Math.max(...took)).toBeLessThanOrEqual(HEAL_MS);
    },
  );
});
