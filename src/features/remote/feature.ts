import type { OperationHandlers } from '../../api/operations.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { RemoteConfig } from './config.ts';
import { onMembers } from './on-members.ts';
import { RemoteTarget } from './target.ts';
import { TOPICS } from './topics.ts';

/**
 * Runs operations on other members, and serves their requests. A request that arrives before `start` waits for it.
 * @param onChanged is called for each member that a request of this host may have changed
 */
export function remoteFeature(host: FeatureHost<RemoteConfig>, onChanged: (member: string) => void) {
  const { promise: started, resolve: start } = Promise.withResolvers<OperationHandlers>();
  const target = new RemoteTarget(host, started);
  host.topics
    .requests(TOPICS)
    .serve('operation', (from, { operation, request }) => target.answer(from, operation, request));
  const operations = {
    'on-members': (request) => onMembers({ ...host, onChanged }, request),
  } satisfies Feature['operations'];
  return { operations, start };
}
