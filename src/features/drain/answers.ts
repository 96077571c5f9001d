// Builds this member's replies to the requests of a drain.

import { MAINT_TAG } from '../../api/service.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Balancer } from '../../view-policy/balancer.ts';
import type { DrainReply } from './messages.ts';

export interface LocalBalancers {
  readonly balancers: readonly Balancer[];
  /** The TTL of this member's DNS server. Undefined if this member serves neither DNS nor the Consul API. */
  readonly dnsTtlMs: number | undefined;
}

export function surveyReply({
  balancers,
  dnsTtlMs,
}: LocalBalancers): Omit<DrainReply<'drain-survey'>, 'listsSender'> {
  // A renderer or handler that selects only its own host does not affect the drains of other hosts. The renderer or
  // handler still delays the drain of its own host, because each target always asks the local agent.
  const isBalancer = dnsTtlMs !== undefined || balancers.some(({ filter }) => filter.self !== 'only');
  return { isBalancer, dnsTtlMs: dnsTtlMs ?? 0 };
}

/**
 * @param target the requester as this member knows it, or undefined if this member does not know the requester
 * @param maint the maintenance tag that the requester has now
 */
export function confirmReply(
  local: LocalBalancers,
  target: MemberInfo | undefined,
  maint: string,
): DrainReply<'drain-confirm'> {
  const obstacle = obstacleOf(local, target, maint);
  return { ...(obstacle !== undefined && { obstacle }), dnsTtlMs: local.dnsTtlMs ?? 0 };
}

function obstacleOf(
  { balancers, dnsTtlMs }: LocalBalancers,
  target: MemberInfo | undefined,
  maint: string,
): string | undefined {
  if (balancers.length === 0 && dnsTtlMs === undefined) return undefined;
  if (target?.status !== 'alive') return 'the member does not list this host as alive';
  // The tag names the run, so the tag of an earlier run is not mistaken for the current tag. The DNS server needs no
  // further check, because that server reads the current member list before each answer.
  if ((target.tags.get(MAINT_TAG) ?? '') !== maint) return 'the change has not reached the member yet';
  for (const balancer of balancers) {
    const reason = balancer.unapplied(target);
    if (reason !== undefined) return `${balancer.label} ${reason}`;
  }
  return undefined;
}
