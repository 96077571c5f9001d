import { hostPort } from '../../../src/base/address.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { Check, Complain } from './check.ts';

/**
 * A member that is considered alive keeps its address, whatever the age of the claims that name another
 * address. A name may move only after it has left or has been dead for a while (memberlist.md 3.2), and only
 * to the address where it runs.
 */
export function addressCheck(complain: Complain): Check {
  const believed = new Map<SimNode, Map<string, string>>();
  return {
    started: (node) => void believed.delete(node),
    poll(cluster: SimCluster) {
      const homes = new Map(cluster.nodes.map((node) => [node.name, hostPort(node.address)]));
      for (const node of cluster.running) {
        const before = believed.get(node);
        const now = livingOf(node);
        believed.set(node, now);
        for (const [name, address] of now) {
          const last = before?.get(name);
          if (last === undefined || last === address || address === homes.get(name)) continue;
          complain(`${node.name} believed ${name} alive at ${last}, and then at ${address}, where it is not`);
        }
      }
    },
  };
}

/** Returns the addresses of the members that a node considers alive or suspect. */
function livingOf(node: SimNode): Map<string, string> {
  const living = new Map<string, string>();
  for (const { facts, status } of node.swim.members.values()) {
    if (status === 'alive' || status === 'suspect') living.set(facts.name, hostPort(facts.address));
  }
  return living;
}
