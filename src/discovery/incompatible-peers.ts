import type { HealthProblem } from '../api/health.ts';
import type { Cluster } from '../runtime/cluster.ts';

/** Agents that answer this node and are no members of its cluster, because a setting differs. */

const ONE_KEY = 'a cluster has one key: copy it from there to this host, and restart this agent';

/** What a failed join says, in the words of `swim/exchange/joins.ts`; what that makes of the other; the next step. */
const DIFFERENCES: readonly (readonly [words: string, what: string, next: string])[] = [
  ['have different encrypt keys', 'answers, but has another encryption key', ONE_KEY],
  [
    'the peer has an encrypt key and this node has none',
    'answers, but encrypts, and this node has no key',
    ONE_KEY,
  ],
  [
    'this node has an encrypt key and the peer has none',
    'answers, but does not encrypt, and this node does',
    'give that host the same key; docs/encryption.md has the way for a cluster that runs',
  ],
  [
    'cluster label may differ',
    'answers, but not as a member of this cluster',
    "compare 'label' and the port of both agents",
  ],
];

/** One problem for each way in which others differ; none while another member is alive. */
export function incompatiblePeers(
  cluster: Pick<Cluster, 'members' | 'joinFailures'>,
): readonly HealthProblem[] {
  if (cluster.members().filter(({ status }) => status === 'alive').length > 1) return [];
  const failures = cluster.joinFailures();
  return DIFFERENCES.flatMap(([words, what, next]): HealthProblem[] => {
    const [first, ...more] = failures.filter(({ text }) => text.includes(words));
    if (first === undefined) return [];
    const others = more.length === 0 ? '' : ` (and ${more.length} more like it)`;
    const text = `this node is alone: ${first.target.address.ip} ${what}${others}`;
    return [{ what: 'alone', severity: 'warning', text, next }];
  });
}
