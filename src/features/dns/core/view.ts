// What the DNS zone needs to know about the cluster.

import { isFallback, type ServiceInstance } from '../../../api/services.ts';

export interface ZoneNode {
  readonly name: string;
  readonly ip: string;
  readonly tags: ReadonlyMap<string, string>;
}

/** A snapshot of the cluster. Only the results of `ownersOf` and `distanceTo` may change while the snapshot is in use. */
export interface ClusterView {
  readonly self: string;
  /** The members that DNS lists. */
  nodes(): readonly ZoneNode[];
  services(): readonly string[];
  duties(): readonly string[];
  /** Returns all instances of a service, whether they are healthy or not. */
  instancesOf(service: string): readonly ServiceInstance[];
  /** Returns the last healthy instances of a service on failed members, or none unless this agent is in a minority. */
  lastHealthyOf(service: string): readonly ServiceInstance[];
  /** The names of the members that own a duty. */
  ownersOf(duty: string): readonly string[];
  /** Returns the estimated round-trip time to a member, or `Infinity` if the round-trip time is unknown. */
  distanceTo(node: string): number;
}

/**
 * Selects the instances that DNS lists for a service. Normally these are the healthy instances. If no instance is
 * healthy, the failing instances that `isFallback` accepts are selected, because a broken check is more likely than an
 * outage of every instance.
 */
export function listedInstances(instances: readonly ServiceInstance[]): readonly ServiceInstance[] {
  const healthy = instances.filter((instance) => instance.healthy);
  return healthy.length > 0 ? healthy : instances.filter(isFallback);
}

/** Returns the instances with which DNS answers. Those of failed members are the last resort before NXDOMAIN. */
export function answeredInstances(view: ClusterView, service: string): readonly ServiceInstance[] {
  const listed = listedInstances(view.instancesOf(service));
  return listed.length > 0 ? listed : view.lastHealthyOf(service);
}
