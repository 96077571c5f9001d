import { MAINT_TAG } from '../../api/service.ts';
import type { Feature } from '../../feature/feature.ts';
import type { FeatureHost } from '../../feature/host.ts';
import type { Balancer } from '../../policy/balancer.ts';
import type { JobSpec } from '../config.ts';
import { confirmReply, type LocalBalancers, surveyReply, unlistedReply } from './answers.ts';
import { Drainer, type DrainerParts } from './drainer.ts';
import { DRAIN_MESSAGES } from './messages.ts';
import type { DrainService } from './service.ts';

/** A member replies without waiting for anything, so a short timeout is sufficient. */
const REQUEST_TIMEOUT_MS = 5_000;

interface DrainConfig {
  readonly dns: { readonly ttlSeconds: number } | undefined;
  readonly consul: object | undefined;
  readonly jobs: readonly Pick<JobSpec, 'name' | 'checks'>[];
}

export interface DrainSources extends Pick<DrainerParts, 'maintenance' | 'checks' | 'duties'> {
  /** Returns the renderers and state handlers on this member whose results depend on maintenance mode. */
  readonly balancers: () => readonly Balancer[];
}

/** Answers the drain requests of other members, and provides the `DrainService` for the jobs of this member. */
export function drainFeature(
  host: FeatureHost<DrainConfig>,
  { balancers, maintenance, checks, duties }: DrainSources,
) {
  const { cluster, clock, topics, config, tags } = host;
  const local = (): LocalBalancers => {
    const { dns, consul } = config();
    // The Consul API counts as a DNS server whose answers are not cached.
    const dnsTtlMs = dns === undefined ? consul && 0 : dns.ttlSeconds * 1_000;
    return { balancers: balancers(), dnsTtlMs };
  };
  const requests = topics.requests(DRAIN_MESSAGES, 'ERR_JOB_MESSAGE');
  requests.serve('drain-survey', () => surveyReply(local()));
  requests.serve('drain-confirm', (from, { maint }) => {
    const target = cluster.members().find(({ name }) => name === from);
    return confirmReply(local(), target, maint);
  });
  requests.serve('drain-unlisted', (_from, { job }) =>
    unlistedReply(checks.checkStates(), config().jobs.find(({ name }) => name === job)?.checks),
  );
  const service: DrainService = new Drainer({
    maintenance,
    checks,
    duties,
    clock,
    self: host.nodeName,
    send: (member, topic, message, signal) =>
      requests.ask(member, topic, message as never, { timeoutMs: REQUEST_TIMEOUT_MS, signal }),
    members: () => cluster.members(),
    maintenanceTag: () => tags.current.get(MAINT_TAG) ?? '',
  });
  return { ...({ operations: {} } satisfies Feature<DrainConfig>), service };
}
