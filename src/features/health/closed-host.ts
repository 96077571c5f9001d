// The health of a packaged service that has no gossip key.

import type { HealthProblem } from '../../api/health.ts';
import { ALLOW_PLAIN, CLOSED_FIX, CLOSED_PROBLEM, PLAIN_FILE } from '../../base/plain-file.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { expectsCluster } from '../../feature-api/join-state.ts';
import { CLOSED_DROPS } from '../../swim/members/outsiders.ts';
import type { HealthConfig } from './config.ts';

type Sources = Pick<FeatureHost<HealthConfig>, 'cluster' | 'config' | 'plainRule'>;

const CLOSED: HealthProblem = { what: 'alone', severity: 'warning', text: CLOSED_PROBLEM, next: CLOSED_FIX };

export const FILE_MISSING: HealthProblem = {
  what: 'settings',
  severity: 'warning',
  text: `this host gossips without a key, but ${PLAIN_FILE} is missing, so it may refuse its cluster after the next start`,
  next: `run '${ALLOW_PLAIN}', and add that file to your configuration management`,
};

/** True if the host is meant to be in a cluster, and cannot join it. */
export function isShutOut(sources: Sources): boolean {
  return sources.plainRule?.isClosed() === true && expectsCluster(sources);
}

/** A closed host that no one has tried to use in a cluster is healthy, because it may be meant to run alone. */
export function plainRuleProblems(sources: Sources): readonly HealthProblem[] {
  const { cluster, plainRule } = sources;
  if (plainRule?.lacksFile()) return [FILE_MISSING];
  if (!plainRule?.isClosed()) return [];
  const hasRefused = cluster.counters().has(CLOSED_DROPS);
  const hasFailedJoin = cluster.joinFailures().length > 0;
  return hasRefused || hasFailedJoin || expectsCluster(sources) ? [CLOSED] : [];
}
