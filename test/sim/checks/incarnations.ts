import type { Millis } from '../../../src/base/machine.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { SwimMember, SwimStatus } from '../../../src/swim/delegate.ts';
import type { Check, Complain } from './check.ts';

/** One process's record of one member at the last poll. */
interface Known {
  readonly place: string;
  readonly incarnation: number;
  readonly status: SwimStatus;
  readonly since: Millis;
}

/**
 * A forgotten member may return with a lower incarnation. The record of a dead member certainly still exists
 * after this fraction of its retention time.
 */
const SURELY_KEPT = 0.5;

const isLive = (status: SwimStatus): boolean => status === 'alive' || status === 'suspect';

/**
 * A member's incarnation never decreases, and a suspect, dead or left member becomes alive only with a higher
 * incarnation (memberlist.md 3.2). The check starts again if the name moves to another address, or if its
 * record was forgotten.
 */
export function incarnationsCheck(complain: Complain): Check {
  const known = new Map<SimNode, ReadonlyMap<string, Known>>();
  /**
   * `last` has the records of the previous poll, and `now` collects those of this poll. A member that is
   * missing from `now` was forgotten.
   */
  const look = (
    node: SimNode,
    last: ReadonlyMap<string, Known> | undefined,
    now: Map<string, Known>,
    member: SwimMember,
  ): void => {
    const keptMs = node.config.swim.gossipToTheDeadTimeMs;
    const { name, address } = member.facts;
    const place = `${address.ip}:${address.port}`;
    const before = last?.get(name);
    const { incarnation, status, since } = member;
    now.set(name, { place, incarnation, status, since });
    if (before === undefined || before.place !== place) return;
    const mayBeNew =
      !isLive(before.status) && Math.max(since, before.since) - before.since > SURELY_KEPT * keptMs;
    if (mayBeNew) return;
    const told = `${node.name} on ${name}: ${before.status} ${before.incarnation} → ${status} ${incarnation}`;
    if (incarnation < before.incarnation) complain(`incarnation fell: ${told}`);
    else if (status === 'alive' && before.status !== 'alive' && incarnation === before.incarnation) {
      complain(`revived without a higher incarnation: ${told}`);
    }
  };
  return {
    started: (node) => void known.delete(node),
    poll(cluster: SimCluster) {
      for (const node of cluster.running) {
        const now = new Map<string, Known>();
        for (const member of node.swim.members.values()) look(node, known.get(node), now, member);
        known.set(node, now);
      }
    },
  };
}
