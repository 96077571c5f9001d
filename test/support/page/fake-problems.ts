import type { ClusterHealth, HealthProblem } from '../../../src/api/health.ts';
import { clusterHealthOf } from '../../../src/features/health/cluster-health.ts';
import type { FakeCluster } from './fake-cluster.ts';

const FAILING_HANDLER: HealthProblem = {
  what: 'handler',
  severity: 'warning',
  text: "the last run of handler 'flush' failed",
  next: "see 'reeve handlers log flush'",
};

export function fakeProblems({ node, members, health, affected, releases }: FakeCluster): ClusterHealth {
  const answers = members.map(({ name }) => ({
    member: { name, tags: new Map() },
    answer: [...(name === node ? health.problems : []), ...(affected.has(name) ? [FAILING_HANDLER] : [])],
  }));
  return { ...clusterHealthOf(node, answers), releases };
}
