import { type ClusterFactsConfig, maxSilenceMs } from '../../feature-api/cluster-facts.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { memberListTest } from '../../feature-api/join-state.ts';
import type { Journal } from '../../runtime/history/journal.ts';
import type { ClusterAccess } from './server/live-view.ts';

type ViewConfig = ClusterFactsConfig & { readonly values: { readonly disable_coordinates: boolean } };

/** Provides the facts that tell DNS and the Consul API whether this agent has joined, and whether it is isolated. */
export function clusterAccess(
  host: FeatureHost<ViewConfig>,
  ownerReports: ClusterAccess['ownerReports'],
): ClusterAccess {
  const { cluster, services, config, history } = host;
  // The node keeps its startup configuration even if a reload changes the profile or disables coordinates.
  const started = config();
  const carried = host.stores.carry('retained', () =>
    latest.retained.size > 0 ? [...latest.retained] : undefined,
  );
  const latest: ClusterAccess['latest'] = {
    retained: new Set(Array.isArray(carried) ? carried.map(String) : []),
  };
  return {
    latest,
    cluster,
    services,
    ownerReports,
    clock: host.clock,
    hasCoordinates: !started.values.disable_coordinates,
    maxSilenceMs: maxSilenceMs(started),
    hasJoined: memberListTest(host),
    hasExited: (node) => hasExited(history.journal, node),
  };
}

/** True if the member's host refused a connection, either during a fast failure check or during the last probe. */
function hasExited(journal: Journal, node: string): boolean {
  if (journal.statusOf(node)?.proof === 'process-gone') return true;
  return (
    journal.entries({ node: (name) => name === node }).findLast(({ type }) => type === 'suspect')?.tcp ===
    'refused'
  );
}
