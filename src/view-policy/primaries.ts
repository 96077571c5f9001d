import { nodeOf, type ViewEntry } from './entries.ts';
import type { ClusterFacts } from './types.ts';

/**
 * Returns the names of the primaries (`"fallback": false`) among `missing` that may still serve: only their agent is absent,
 * and they have a standby, but no healthy successor. All members count, whatever the filter selects.
 */
export function absentPrimaries(
  missing: readonly ViewEntry[],
  { members, services }: ClusterFacts,
): ReadonlySet<string> {
  const absent = new Set<string>();
  const primaries = missing.filter(({ instance }) => instance?.fallback === false);
  if (primaries.length === 0 || services === undefined) return absent;
  const alive = new Set(members.filter(({ status }) => status === 'alive').map(({ name }) => name));
  // Ask as if each member were alive, to get the health that it reported last.
  const reported = members.flatMap((member) => services.instancesOf({ ...member, status: 'alive' }));
  const byService = Map.groupBy(reported, ({ name }): string | undefined => name);
  for (const entry of primaries) {
    const instances = byService.get(entry.instance?.name) ?? [];
    const own = instances.find(({ node, id }) => node === nodeOf(entry) && id === entry.instance?.id);
    // An absent member that was healthy is neither a standby nor a successor.
    const standbys = instances.filter(
      (instance) => instance !== own && (!instance.healthy || alive.has(instance.node)),
    );
    if (standbys.length === 0 || standbys.some(({ healthy }) => healthy)) continue;
    if (own === undefined || (own.healthy && !alive.has(own.node))) absent.add(entry.name);
  }
  return absent;
}
