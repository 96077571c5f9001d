import { ownedBy } from '../../../api/duties.ts';
import type { JobPlan } from '../../../api/jobs.ts';
import type { ServiceCatalog } from '../../../api/services.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { SharedService } from '../core/messages.ts';

/** The record travels with each start request, so its size is limited. Further entries are omitted. */
const MAX_SERVICES = 2_048;
const MAX_TARGET_ENTRIES = 20_000;

export interface SharedServicesSource {
  readonly unlistedServices: (
    members: readonly string[],
    job: string,
  ) => Promise<ReadonlyMap<string, readonly string[]>>;
  readonly members: ReadonlyMap<string, MemberInfo>;
  readonly services: Pick<ServiceCatalog, 'names' | 'instances'>;
}

/** Records the targets' services that several hosts provide, so that `-min-healthy` notices an instance that vanishes. */
export async function sharedServicesOf(
  { request, services: selected = [] }: JobPlan,
  { members, services, unlistedServices }: SharedServicesSource,
): Promise<SharedService[]> {
  const indexes = new Map(request.targets.map((node, at) => [node, at]));
  const ownsDuty = (node: string): boolean => {
    const member = members.get(node);
    return member?.status === 'alive' && ownedBy(member).size > 0;
  };
  const found = services.names().flatMap((name) => {
    const instances = services.instances(name);
    const nodes = new Set(instances.map(({ node }) => node));
    const targets = [...nodes].flatMap((node) => indexes.get(node) ?? []);
    if (nodes.size < 2 || targets.length === 0) return [];
    const healthy = instances.flatMap(({ node, healthy }) => (healthy ? [node] : []));
    const mayFollowDuty =
      healthy.length < instances.length &&
      healthy.every(ownsDuty) &&
      !selected.some((selectedName) => selectedName.toLowerCase() === name);
    return [{ name, targets, owners: mayFollowDuty ? healthy.filter((node) => indexes.has(node)) : [] }];
  });
  const unlisted = await unlistedServices([...new Set(found.flatMap(({ owners }) => owners))], request.job);
  let entries = 0;
  return found.slice(0, MAX_SERVICES).map(({ name, targets, owners }) => {
    entries += targets.length;
    const followsDuty = owners.length > 0 && owners.every((node) => unlisted.get(node)?.includes(name));
    return {
      name,
      targets: entries > MAX_TARGET_ENTRIES ? [] : targets,
      ...(followsDuty && { followsDuty }),
    };
  });
}
