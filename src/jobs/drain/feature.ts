import { MAINT_TAG } from '../../api/service.ts';
import type { Feature } from '../../feature/feature.ts';
import type { FeatureHost } from '../../feature/host.ts';
import type { Balancer } from '../../policy/balancer.ts';
import { decode, encode } from '../link.ts';
import { confirmReply, type LocalBalancers, surveyReply } from './answers.ts';
import type { SendDrainRequest } from './ask.ts';
import { Drainer, type DrainerParts } from './drainer.ts';
import { DRAIN_MESSAGES, type DrainMessage, type DrainReply, type DrainTopic } from './messages.ts';
import type { DrainService } from './service.ts';

/** A member replies without waiting for anything, so a short timeout is sufficient. */
const REQUEST_TIMEOUT_MS = 5_000;

export interface DrainSources extends Pick<DrainerParts, 'maintenance'> {
  readonly checks: Pick<DrainerParts, 'recheck' | 'hasChecks'>;
  /** Returns the renderers and state handlers on this member whose results depend on maintenance mode. */
  readonly balancers: () => readonly Balancer[];
}

/** Answers the drain requests of other members, and provides the `DrainService` for the jobs of this member. */
export function drainFeature(host: FeatureHost, { balancers, maintenance, checks }: DrainSources) {
  const { cluster, direct, config, tags } = host;
  const local = (): LocalBalancers => {
    const { dns } = config();
    return { balancers: balancers(), dnsTtlMs: dns && dns.ttlSeconds * 1_000 };
  };
  const answer = <T extends DrainTopic>(
    topic: T,
    reply: (from: string, message: DrainMessage<T>) => DrainReply<T>,
  ): void =>
    direct.onRequest(topic, (from, payload) =>
      encode(reply(from, decode(DRAIN_MESSAGES[topic].request, payload, from) as DrainMessage<T>)),
    );
  answer('drain-survey', () => surveyReply(local()));
  answer('drain-confirm', (from, { maint }) => {
    const target = cluster.members().find(({ name }) => name === from);
    return confirmReply(local(), target, maint);
  });
  const send: SendDrainRequest = async (member, topic, message, signal) => {
    const options = { timeoutMs: REQUEST_TIMEOUT_MS, signal };
    const reply = await direct.request(member, topic, encode(message), options);
    return decode(DRAIN_MESSAGES[topic].reply, reply, member) as DrainReply<typeof topic>;
  };
  const service: DrainService = new Drainer({
    maintenance,
    recheck: (until) => checks.recheck(until),
    hasChecks: () => checks.hasChecks(),
    self: cluster.localMember().name,
    send,
    members: () => cluster.members(),
    maintenanceTag: () => tags.current.get(MAINT_TAG) ?? '',
  });
  return { ...({ operations: {} } satisfies Feature), service };
}
