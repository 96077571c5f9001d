import type { ServiceCatalog } from '../../api/services.ts';
import type { MemberInfo } from '../../events/event.ts';
import { InstanceIndex } from './instance-index.ts';

interface Sources {
  readonly cluster: { expectedBack(): readonly MemberInfo[] };
  readonly services: Pick<ServiceCatalog, 'instances' | 'instancesOf' | 'names'>;
}

/**
 * The catalog for operators. It adds the instances of the members that failed while this node was not running, so that
 * it agrees with the catalog of a node that saw them fail.
 */
export function catalogWithAbsent({
  cluster,
  services,
}: Sources): Pick<ServiceCatalog, 'instances' | 'names'> {
  const failed = cluster.expectedBack().filter(({ status }) => status === 'failed');
  if (failed.length === 0) return services;
  const listed = new Set(services.instances().map(({ node }) => node));
  const absent = new InstanceIndex();
  for (const member of failed)
    if (!listed.has(member.name)) absent.set(member.name, services.instancesOf(member));
  if (absent.names().length === 0) return services;
  const names = [...new Set([...services.names(), ...absent.names()])].sort();
  const named = (name: string) => [...services.instances(name), ...absent.named(name)].sort(byNode);
  return {
    names: () => names,
    instances: (name) => (name === undefined ? names.flatMap(named) : named(name)),
  };
}

/** The sort is stable, so the instances of one member stay in the order of their IDs. */
function byNode(a: { readonly node: string }, b: { readonly node: string }): number {
  return Number(a.node > b.node) - Number(a.node < b.node);
}
