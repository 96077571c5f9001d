import type { OperationId } from '../../../src/base/machine.ts';
import type { KeyRequest } from '../../../src/base/requests.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { FAULT_NAMES, type FaultCounts } from '../../../src/sim/world/faults.ts';

/** Operator commands for simulated clusters, and totals over several runs. */

/** Adds nodes n1…nN; each but the first joins through the first. Does not wait for the joins. */
export function formed(cluster: SimCluster, count: number): SimNode[] {
  const nodes = Array.from({ length: count }, (_, i) => cluster.add(`n${i + 1}`));
  for (const node of nodes.slice(1)) node.join(nodes.slice(0, 1));
  return nodes;
}

export function forceLeave(node: SimNode, name: string): OperationId {
  return node.forceLeave(name);
}

/** Changes or lists the cluster's keys. The operation's outcome has the type `keys`. */
export function changeKeys(node: SimNode, request: KeyRequest): OperationId {
  return node.run((now, operation) => node.serf.keys(now, operation, request));
}

export function addCounts(a: FaultCounts, b: FaultCounts): FaultCounts {
  return Object.fromEntries(FAULT_NAMES.map((name) => [name, a[name] + b[name]])) as unknown as FaultCounts;
}
