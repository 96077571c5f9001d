import { hostPort } from '../../../src/base/address.ts';
import type { Millis } from '../../../src/base/machine.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { SwimStatus } from '../../../src/swim/delegate.ts';
import type { Check, Complain } from './check.ts';

/** One process's record of one member when it was last listed. */
interface Known {
  readonly place: string;
  readonly incarnation: number;
  readonly status: SwimStatus;
  readonly since: Millis;
}

const isLive = (status: SwimStatus): boolean => status === 'alive' || status === 'suspect';

/**
 * A member's incarnation never decreases, and a suspect, dead or left member becomes alive only with a higher
 * incarnation (memberlist.md 3.2), even after its record was purged. Only a process that really runs may return
 * without one, once the record is old enough to be purged. The check starts again if the name moves to another address.
 */
export function incarnationsCheck(complain: Complain): Check {
  const known = new Map<SimNode, Map<string, Known>>();
  /** The names and addresses of the processes that have run since the last poll. */
  let running = new Set<string>();
  const processOf = ({ name, address }: SimNode): string => `${name} ${hostPort(address)}`;
  const compare = (node: SimNode, name: string, before: Known, now: Known): void => {
    const { incarnation, status, since, place } = now;
    const mayBePurged =
      !isLive(before.status) && since - before.since > node.config.swim.gossipToTheDeadTimeMs;
    if (mayBePurged && running.has(`${name} ${place}`)) return;
    const told = `${node.name} on ${name}: ${before.status} ${before.incarnation} → ${status} ${incarnation}`;
    const isRevived = isLive(before.status)
      ? before.status === 'suspect' && status === 'alive'
      : isLive(status);
    if (incarnation < before.incarnation) complain(`incarnation fell: ${told}`);
    else if (isRevived && incarnation === before.incarnation)
      complain(`revived without a higher incarnation: ${told}`);
  };
  return {
    started(node) {
      known.delete(node);
      running.add(processOf(node));
    },
    poll(cluster: SimCluster) {
      for (const node of cluster.running) {
        const records = known.get(node) ?? new Map<string, Known>();
        known.set(node, records);
        for (const { facts, incarnation, status, since } of node.swim.members.values()) {
          const before = records.get(facts.name);
          const now = { place: hostPort(facts.address), incarnation, status, since };
          records.set(facts.name, now);
          if (before?.place === now.place) compare(node, facts.name, before, now);
        }
      }
      running = new Set(cluster.running.map(processOf));
    },
  };
}
