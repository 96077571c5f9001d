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
 * Faults that make members flap, based on Rapid (Suresh et al., USENIX ATC 2018): a few members of a large
 * cluster have lossy or one-way links. Counts the events that handlers receive, with memberlist's rules for
 * claims and with reeve's.
 */

const SECOND = 1_000;
const FAULT_MS = 240 * SECOND;
const REST_MS = 90 * SECOND;
const FLIP_MS = 20 * SECOND;

type Fault = (cluster: SimCluster, bad: readonly SimNode[], all: readonly SimNode[]) => void;

/** TCP connections lose no data, but retransmissions delay them. */
export const LOSES_MOST = lossy({ loss: 0.8, streamLatencyMs: 5 * SECOND });

/** The faults that affect the faulty members for four minutes. */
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
    const setLinks = (conditions: NetworkConditions | undefined): void => {
      for (const { address } of bad) {
        for (const { address: other } of all) {
          world.link(address, other, conditions);
          world.link(other, address, conditions);
        }
      }
    };
    setLinks({ ...world.conditions, ...losses });
    world.run(FAULT_MS);
    setLinks(undefined);
  };
}

/** The events that the handlers of healthy members received. */
export interface Told {
  /** The total number of reports of a healthy member as failed. */
  readonly healthy: number;
  /** The average number of failures and returns that one healthy member reported for one faulty member. */
  readonly fails: number;
  readonly returns: number;
  /** Those of `fails` that repeat a failure after a held return (serf.md 15.4). */
  readonly repeats: number;
}

type Rules = 'ours' | 'serf';

/**
 * Applies a fault to one in a hundred members, and to at least one. The faulty members may use different
 * rules than the healthy members.
 */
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
