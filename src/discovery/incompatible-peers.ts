import type { HealthProblem } from '../api/health.ts';
import type { Cluster } from '../runtime/cluster.ts';

/**
 * Reports agents that respond to this node but cannot join this node's cluster, because the configuration differs between those
 * agents and this node.
 */

const ONE_KEY =
  'all members need the same key: copy the key from the peer to this host, and restart this agent';

/** Each row has a fragment of a join error from `swim/exchange/joins.ts`, a description of the peer, and the fix. */
const DIFFERENCES: readonly (readonly [words: string, what: string, next: string])[] = [
  ['have different encrypt keys', 'responds, but has a different encryption key', ONE_KEY],
  [
    'the peer has an encrypt key and this node has none',
    'responds, but uses encryption, and this node has no key',
    ONE_KEY,
  ],
  [
    'this node has an encrypt key and the peer has none',
    'responds, but has no encryption key, and this node has a key',
    "give the peer this node's key; to enable encryption in a running cluster, see docs/encryption.md",
  ],
  [
    'cluster label may differ',
    'responds, but not as a member of this cluster',
    "check that both agents have the same 'label', and that the join address uses the peer's gossip port",
  ],
];

/** Returns one health problem for each kind of mismatched configuration. Returns no problems if any other member is alive. */
export function incompatiblePeers(
  cluster: Pick<Cluster, 'members' | 'joinFailures'>,
): readonly HealthProblem[] {
  if (cluster.members().filter(({ status }) => status === 'alive').length > 1) return [];
  const failures = cluster.joinFailures();
  return DIFFERENCES.flatMap(([words, what, next]): HealthProblem[] => {
    const [first, ...more] = failures.filter(({ text }) => text.includes(words));
    if (first === undefined) return [];
    const others = more.length === 0 ? '' : ` (and ${more.length} more with the same problem)`;
    const text = `this node is alone: ${first.target.address.ip} ${what}${others}`;
    return [{ what: 'alone', severity: 'warning', text, next }];
  });
}
