import type { MemberInfo } from '../../events/event.ts';
import { filtersMaintenance } from '../../view-policy/balancer.ts';
import { select } from '../../view-policy/view.ts';
import { serverOf } from './adopted/servers.ts';
import type { RenderContext } from './context.ts';
import type { RendererSpec } from './spec.ts';

/**
 * Returns a load balancer recipe's `port`, if the member is listed with it. A port from a tag or a service does not count,
 * because a deploy may change it.
 */
export function fixedPortOf(
  member: MemberInfo,
  { policy, vars }: RendererSpec,
  context: Pick<RenderContext, 'self' | 'facts'>,
): number | undefined {
  const port = Number(vars.get('port'));
  if (!Number.isInteger(port) || port <= 0 || !filtersMaintenance(policy.filter)) return undefined;
  const filter = { ...policy.filter, inService: false };
  const entries = select([member], filter, context.self().name, context.facts().services).members;
  return entries.some((entry) => serverOf(entry).port === undefined) ? port : undefined;
}
