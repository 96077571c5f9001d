import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import {
  blockInbound,
  blockOutbound,
  type NetworkConditions,
  separate,
} from '../../../src/sim/world/network/conditions.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';
import { formConverged } from '../converged.ts';

/**
 * Faults that make members come and go, after Rapid (Suresh et al., USENIX ATC 2018): a few members of many are reached
 * badly or in one direction only. Counts what handlers are told, for nodes that treat claims as memberlist does and for ours.
 */

const SECOND = 1_000;
const FAULT_MS = 240 * SECOND;
const REST_MS = 90 * SECOND;
const FLIP_MS = 20 * SECOND;

type Fault = (cluster: SimCluster, bad: readonly SimNode[], all: readonly SimNode[]) => void;

/** Connections lose nothing, and pay for it with time. */
export const LOSES_MOST = lossy({ loss: 0.8, streamLatencyMs: 5 * SECOND });

/** What happens to the bad ones for four minutes. */
export const FAULTS: readonly (readonly [what: string, fault: Fault])[] = [
  ['hear nobody', cutWith(blockInbound)],
  ['are heard by nobody', cutWith(blockOutbound)],
  ['lose 80 % of their datagrams', lossy({ loss: 0.8 })],
  ['lose 80 % of all packets, so that TCP takes seconds', LOSES_MOST],
  [
    'are cut off every other 20 s',
    ({ world }, bad) => {
      for (let passed = 0; passed < FAULT_MS; passed += 2 * FLIP_MS) {
        world.partition(separate(bad.map(({ address }) => address)));
        world.run(FLIP_MS);
        world.heal();
        world.run(FLIP_MS);
      }
    },
  ],
];

function cutWith(cut: typeof blockInbound): Fault {
  return ({ world }, bad) => {
    world.partition(cut(bad.map(({ address }) => address)));
    world.run(FAULT_MS);
    world.heal();
  };
}

function lossy(losses: Partial<NetworkConditions>): Fault {
  return ({ world }, bad, all) => {
    const setLinks = (weather: NetworkConditions | undefined): void => {
      for (const { address } of bad) {
        for (const { address: other } of all) {
          world.link(address, other, weather);
          world.link(other, address, weather);
        }
      }
    };
    setLinks({ ...world.conditions, ...losses });
    world.run(FAULT_MS);
    setLinks(undefined);
  };
}

/** What the handlers of healthy members were told. */
export interface Told {
  /** Reports of healthy members as failed, at all of them together. */
  readonly healthy: number;
  /** How often one of them heard that one faulty member failed, and that it is back; on average. */
  readonly fails: number;
  readonly returns: number;
  /** Those of `fails` that repeat a failure after a held return (serf.md 15.4). */
  readonly repeats: number;
}

type Rules = 'ours' | 'serf';

/** Gives one in a hundred members a fault; at least one. These may follow other rules than the healthy ones. */
export function told(fault: Fault, members: number, seed: number, rules: Rules, ofFaulty = rules): Told {
  const cluster = new SimCluster({ seed });
  const faulty = Math.ceil(members / 100);
  const all = formConverged(cluster, members, (i) => ({
    snapshot: false,
    ...((i < faulty ? ofFaulty : rules) === 'serf' && { swim: MEMBERLIST_ONLY, serf: { steadyMs: 0 } }),
  }));
  const bad = all.slice(0, faulty);
  const names = new Set(bad.map(({ name }) => name));
  let [healthy, fails, returns, repeats] = [0, 0, 0, 0];
  const lastEvents = new Map<string, string>();
  cluster.watch({
    published(node, event) {
      if (names.has(node.name) || !('members' in event)) return;
      for (const { name } of event.members) {
        const pair = `${node.name} ${name}`;
        if (names.has(name) && event.type === 'member-failed' && lastEvents.get(pair) === event.type)
          repeats += 1;
        lastEvents.set(pair, event.type);
        if (event.type === 'member-failed' && !names.has(name)) healthy += 1;
        else if (event.type === 'member-failed') fails += 1;
        else if (event.type === 'member-join' && names.has(name)) returns += 1;
      }
    },
  });
  cluster.world.run(10 * SECOND);
  fault(cluster, bad, all);
  cluster.world.run(REST_MS);
  const pairs = bad.length * (members - bad.length);
  return { healthy, fails: fails / pairs, returns: returns / pairs, repeats: repeats / pairs };
}
