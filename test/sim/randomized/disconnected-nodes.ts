import { ipText } from '../../../src/base/address.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';

/**
 * Returns the nodes that have no direct or indirect connection to the first node. Two nodes are connected if
 * either would try to contact the other. A node does not find a member that it lists as left or at an
 * outdated address.
 */
export function strangersOf(nodes: readonly SimNode[]): SimNode[] {
  const reached = new Set(nodes.slice(0, 1));
  for (const node of reached)
    for (const other of nodes) if (seeks(node, other) || seeks(other, node)) reached.add(other);
  return nodes.filter((node) => !reached.has(node));
}

function seeks(node: SimNode, other: SimNode): boolean {
  const known = node.members().find(({ name }) => name === other.name);
  if (known === undefined || known.status === 'left') return false;
  return ipText(known.addr) === other.address.ip && known.port === other.address.port;
}
