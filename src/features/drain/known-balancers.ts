import type { PortCheck } from '../../api/serving.ts';
import type { ClusterEvent, MemberInfo } from '../../events/event.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { Requests } from '../../system/platform/topics.ts';
import { type Balancer, mayList, routesRequests } from '../../view-policy/balancer.ts';
import type { DrainerParts } from './drainer.ts';
import { type ListingParts, Listings } from './listings.ts';
import type { DRAIN_MESSAGES } from './messages.ts';
import { StoppedBalancers } from './stopped-balancers.ts';

type Host = Pick<FeatureHost, 'nodeName' | 'services' | 'stores'>;

/**
 * Sends and receives the notices through which a host knows its balancers even while their agents are down.
 * @param balancers returns this host's own renderers and state handlers
 */
export function knownBalancers(
  host: Host,
  parts: DrainerParts & { readonly signal: AbortSignal },
  requests: Requests<typeof DRAIN_MESSAGES>,
  balancers: () => readonly Balancer[],
  {
    portChecks,
    onChecks,
  }: { readonly portChecks: () => readonly PortCheck[] } & Required<Pick<ListingParts, 'onChecks'>>,
) {
  const stopped = new StoppedBalancers(parts, host.stores);
  const routes = () => {
    const own = balancers();
    return (member: MemberInfo) => routesTo(host, own, member);
  };
  const listings = new Listings({ ...parts, routes, onChecks }, host.stores);
  requests.serve('drain-stopping', (from) => {
    if (!parts.signal.aborted) stopped.add(from);
    return {};
  });
  requests.serve('drain-listing', (from, { lists }) => {
    if (!parts.signal.aborted) listings.received(from, lists);
    return lists ? { checks: portChecks() } : {};
  });
  const names = (): string[] => [...listings.balancers, ...stopped.names];
  requests.serve('drain-balancers', () => {
    // Where every host keeps an inventory with a state handler, every stopping agent sends a notice.
    const keepsInventory = balancers().some((balancer) => !balancer.isRenderer && !routesRequests(balancer));
    return { balancers: keepsInventory ? listings.balancers : names() };
  });
  return {
    names,
    /** The members that have reported that they send requests to this host. */
    listing: (): readonly string[] => listings.balancers,
    /** Call this function at the start, and after each reload. */
    review: (): void => listings.review(parts.members().map(({ name }) => name)),
    onEvent(event: ClusterEvent): void {
      if (!('members' in event)) return;
      const changed = event.members.map(({ name }) => name);
      if (event.type === 'member-join') listings.joined(changed);
      if (event.type === 'member-update') listings.review(changed);
      if (event.type === 'member-reap') listings.reaped(changed);
    },
    close(): void {
      stopped.close();
      listings.close();
    },
  };
}

/** Returns undefined while the answer depends on services that are still being fetched. */
function routesTo(
  { nodeName, services }: Host,
  balancers: readonly Balancer[],
  member: MemberInfo,
): boolean | undefined {
  const matching = balancers.filter(
    (balancer) => routesRequests(balancer) && mayList(balancer.filter, member, nodeName, services),
  );
  if (matching.length === 0) return false;
  const isCertain = matching.some(({ filter }) => filter.provides === undefined);
  return isCertain || !services.pending().includes(member.name) ? true : undefined;
}
