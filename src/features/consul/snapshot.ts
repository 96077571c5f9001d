import { createHash } from 'node:crypto';
import { isInternalTag, type ServiceInstance } from '../../api/services.ts';
import { ipText } from '../../base/address.ts';
import { groupBy } from '../../base/group.ts';
import { byName } from '../../base/text.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import type { MemberInfo } from '../../events/event.ts';
import { isListed } from '../../runtime/catalog/instances.ts';
import { lazy } from '../dns/core/lazy.ts';
import type { ClusterView } from '../dns/core/view.ts';

export interface CatalogNode {
  readonly member: MemberInfo;
  /** A UUID that is derived from the name. Traefik tells instances apart by this ID. */
  readonly id: string;
  readonly address: string;
  readonly meta: Readonly<Record<string, string>>;
}

export interface Entry {
  readonly node: CatalogNode;
  readonly instance: ServiceInstance;
}

/**
 * The catalog at one moment. Like Consul's, it includes failed members. A member that failed while this agent was
 * isolated keeps its last state for as long as DNS lists it.
 */
export class Snapshot {
  readonly members: readonly MemberInfo[];
  readonly #view: ClusterView;
  readonly #byName: ReadonlyMap<string, () => CatalogNode>;
  readonly #inDns = lazy(() => new Set(this.#view.nodes().map(({ name }) => name)));
  readonly #byNode = lazy(() => groupBy(this.allEntries(), ({ instance }) => instance.node));

  constructor(view: ClusterView, members: readonly MemberInfo[]) {
    this.#view = view;
    this.members = members.toSorted(byName);
    this.#byName = new Map(
      this.members.filter(isListed).map((member) => [member.name, lazy(() => nodeOf(member))]),
    );
  }

  nodes(): readonly CatalogNode[] {
    return [...this.#byName.values()].map((node) => node());
  }

  /** Finds a node. As in Consul, the name is not case-sensitive. */
  node(name: string): CatalogNode | undefined {
    const lower = name.toLowerCase();
    return (
      this.#byName.get(name) ?? [...this.#byName].find(([nodeName]) => nodeName.toLowerCase() === lower)?.[1]
    )?.();
  }

  entriesOf(service: string): readonly Entry[] {
    // The view lists the instance of a retained member twice: as failed, and then in its last state.
    const instances = new Map(
      this.#view.instancesOf(service).map((instance) => [`${instance.id} ${instance.node}`, instance]),
    );
    return [...instances.values()].flatMap((instance) => {
      const node = this.#byName.get(instance.node)?.();
      return node === undefined ? [] : [{ node, instance }];
    });
  }

  allEntries(): readonly Entry[] {
    return this.#view.services().flatMap((service) => this.entriesOf(service));
  }

  entriesOn({ member }: CatalogNode): readonly Entry[] {
    return this.#byNode().get(member.name) ?? [];
  }

  isUp(node: CatalogNode): boolean {
    if (node.member.status === 'alive') return true;
    if (!this.#inDns().has(node.member.name)) return false;
    const entries = this.entriesOn(node);
    return entries.length === 0 || entries.some(({ instance }) => instance.status !== 'failed');
  }

  /** True if a failed member that is not ephemeral is still reported as healthy. */
  get hasRetained(): boolean {
    return this.members.some(
      (member) => member.status === 'failed' && !isEphemeral(member) && this.isUp(nodeOf(member)),
    );
  }
}

export function nodeOf(member: MemberInfo): CatalogNode {
  const hash = createHash('sha256').update(member.name).digest('hex');
  const id = hash.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');
  const tags = [...member.tags].filter(([name]) => !isInternalTag(name));
  // The order of the tags may change in any update, and must not look like a change of the metadata.
  const meta = Object.fromEntries(tags.sort(([a], [b]) => (a < b ? -1 : 1)));
  return { member, id, address: ipText(member.addr) ?? '', meta };
}
