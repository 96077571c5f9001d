import type { Explanation, HistoryEntry } from '../../api/history.ts';
import { SERVICES_TAG, type ServiceCatalog, type ServiceInstance } from '../../api/services.ts';
import { listed } from '../../base/format.ts';
import { plural, shellWord } from '../../base/text.ts';
import type { MemberInfo } from '../../events/event.ts';
import { healthPhrase, ownHealthOf } from '../../runtime/history/service-changes.ts';
import { clock } from '../../system/local-time.ts';
import type { PartialExplanation } from './facts.ts';

/** The maximum number of unhealthy instances that get their own sentence. */
const MAX_EXPLAINED_INSTANCES = 10;

interface Subject {
  readonly member: MemberInfo;
  readonly isSelf: boolean;
  /** The member's `update` entries, oldest first. */
  readonly updates: readonly HistoryEntry[];
  readonly now: Date;
}

/**
 * Lists a member's services, and explains each service that is not passing. Services are explained only if the member
 * is alive.
 */
export function explainMemberServices(
  catalog: Pick<ServiceCatalog, 'instancesOf'>,
  { member, isSelf, updates, now }: Subject,
): PartialExplanation & { readonly isImpaired?: boolean } {
  const { name: node, status } = member;
  const healths = status === 'alive' || status === 'failed' ? [...ownHealthOf(catalog, member)] : [];
  if (healths.length === 0) return { sentences: [], next: [] };
  // The service that the `role` tag implies counts too, although it has no health of its own.
  const ids = catalog.instancesOf(member).map(({ id }) => id);
  const provided = `${plural(ids.length, 'service')}: ${listed(ids)}`;
  if (status === 'failed') return { sentences: [`The failure of ${node} affects ${provided}.`], next: [] };
  const impaired = healths.filter(([, health]) => health !== 'passing');
  const sentences = impaired.map(([id, health]) => {
    // An unobserved change may have affected any service, at an unknown time.
    const last = updates.findLast(
      ({ services = {}, changed, unobserved }) =>
        Object.hasOwn(services, id) || (unobserved === true && changed?.includes(SERVICES_TAG)),
    );
    const since = last?.services?.[id] === health ? ` (since ${clock(last.at, now)})` : '';
    return `The service ${id} on ${node} ${healthPhrase(health)}${since}.`;
  });
  const there = isSelf ? '' : `on ${node}, `;
  const drained = impaired.find(([, health]) => health === 'maintenance')?.[0];
  return {
    isImpaired: impaired.length > 0,
    sentences: [`${node} provides ${provided}.`, ...shortened(sentences)],
    next: [
      ...(impaired.some(([, health]) => health !== 'maintenance')
        ? [`To see the checks of the services and their output: ${there}reeve checks`]
        : []),
      ...(drained === undefined
        ? []
        : [`To end the maintenance of ${drained}: ${there}reeve maint off -service=${drained}`]),
    ],
  };
}

/** Explains the health of a service. Returns undefined if the service has no instances. */
export function explainNamedService(instances: readonly ServiceInstance[]): Explanation | undefined {
  const name = instances[0]?.name;
  if (name === undefined) return undefined;
  const unhealthy = instances.filter(({ healthy }) => !healthy);
  const node = unhealthy[0]?.node;
  return {
    verdict: `${name} is a service with ${instances.length - unhealthy.length} of ${plural(instances.length, 'instance')} healthy.`,
    sentences: shortened(
      unhealthy.map(({ id, node: host, status }) =>
        status === 'failed'
          ? `The instance ${id} is down, because ${host} has failed.`
          : `The instance ${id} on ${host} ${healthPhrase(status)}.`,
      ),
    ),
    next: [
      `To list all instances: reeve services ${name}`,
      ...(node === undefined ? [] : [`For details about ${node}: reeve why ${shellWord(node)}`]),
    ],
  };
}

function shortened(sentences: readonly string[]): readonly string[] {
  const more = sentences.length - MAX_EXPLAINED_INSTANCES;
  if (more <= 0) return sentences;
  return [
    ...sentences.slice(0, MAX_EXPLAINED_INSTANCES),
    `This list omits ${plural(more, 'more instance')}.`,
  ];
}
