// A target stops reporting once it has a result, so its record does not show that the host has returned to service.

import { isResult, type RunStatus } from '../../../api/jobs.ts';
import { isInMaintenance } from '../../../view-policy/balancer.ts';
import type { Peers } from './peers.ts';

type Cluster = Pick<Peers, 'members' | 'isAlive' | 'tryAsk'>;

/** Returns the targets that the run has left drained, and that have no maintenance tag. */
export function seemReturned({ targets }: RunStatus, { members }: Cluster): string[] {
  return targets.flatMap(({ node, state, drained }) => {
    const member = drained && isResult(state) ? members.get(node) : undefined;
    return member === undefined || isInMaintenance(member) ? [] : [node];
  });
}

/** Like `seemReturned`, but asks those targets, because the result of a short job can overtake the gossip of the tag. */
export async function confirmReturned(status: RunStatus, cluster: Cluster): Promise<string[]> {
  const answers = seemReturned(status, cluster).map(async (node) => {
    if (!cluster.isAlive(node)) return [node];
    const reply = await cluster.tryAsk(node, 'job-read', { id: status.id, want: [] });
    return reply?.state.record?.drained ? [] : [node];
  });
  return (await Promise.all(answers)).flat();
}

export function withReturned(status: RunStatus, nodes: readonly string[]): RunStatus {
  const returned = new Set(nodes);
  const targets = status.targets.map((target) => {
    if (!returned.has(target.node)) return target;
    const { drained: _drained, ...record } = target;
    return record;
  });
  return { ...status, targets };
}
