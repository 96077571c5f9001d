import { nodeOf, type ViewEntry } from './entries.ts';
import type { ClusterFacts } from './types.ts';

/**
 * The state of a primary (`"fallback": false`) that has a standby and is no longer selected.
 *
 * - `withdrawn`: another instance of the service is healthy, or its own last report was a failing check or maintenance.
 * - `unselected`: it is healthy, and its member is alive.
 * - `away`: only its agent is absent, so it may still serve.
 */
export type PrimaryState = 'withdrawn' | 'unselected' | 'away';

/** Returns the states of the primaries among `missing`, by entry name. All members count, whatever the filter selects. */
export function primaryStates(
  missing: readonly ViewEntry[],
  { members, services }: ClusterFacts,
): ReadonlyMap<string, PrimaryState> {
  const states = new Map<string, PrimaryState>();
  const primaries = missing.filter(({ instance }) => instance?.fallback === false);
  if (primaries.length === 0 || services === undefined) return states;
  const alive = new Set(members.filter(({ status }) => status === 'alive').map(({ name }) => name));
  // Ask as if each member were alive, to get the health that it reported last.
  const reported = members.flatMap((member) => services.instancesOf({ ...member, status: 'alive' }));
  for (const entry of primaries) {
    const instances = reported.filter(({ name }) => name === entry.instance?.name);
    const own = instances.find(({ node, id }) => node === nodeOf(entry) && id === entry.instance?.id);
    // An absent member that was healthy is neither a standby nor a successor.
    const standbys = instances.filter((one) => one !== own && (!one.healthy || alive.has(one.node)));
    if (standbys.length === 0) continue;
    if (standbys.some(({ healthy }) => healthy) || own?.healthy === false)
      states.set(entry.name, 'withdrawn');
    else states.set(entry.name, own !== undefined && alive.has(own.node) ? 'unselected' : 'away');
  }
  return states;
}
