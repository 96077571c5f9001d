// Matches the addresses in a balancer's file with the members.

import { outOfService } from '../../../api/service.ts';
import { hostPort, ipText } from '../../../base/address.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { Pool, PoolServer } from '../../../feature-api/pools.ts';
import type { ViewEntry } from '../../../view-policy/entries.ts';
import type { ClusterFacts } from '../../../view-policy/types.ts';
import { select } from '../../../view-policy/view.ts';
import { addressesOf, isNamed, type Server, serverOf } from '../adopted/servers.ts';
import type { RendererSpec } from '../spec.ts';

const LOOPBACK = ['127.0.0.1', '::1', 'localhost'];

export type PoolSpec = Pick<RendererSpec, 'name' | 'vars' | 'block' | 'target'> & {
  readonly policy: Pick<RendererSpec['policy'], 'filter'>;
};

interface Candidate extends Server {
  readonly entry: ViewEntry;
}

/** An address in the file. */
export interface Line {
  readonly name?: string | undefined;
  readonly host: string;
  readonly port: number;
  readonly role: PoolServer['role'];
}

/** The members or instances that a renderer selects, whether or not they are in service. */
export class Candidates {
  readonly #spec: PoolSpec;
  readonly #self: string;
  readonly #all: readonly Candidate[];
  readonly #byNode: ReadonlyMap<string, readonly Candidate[]>;
  readonly #byAddress: ReadonlyMap<string, readonly Candidate[]>;
  readonly #membersByAddress: ReadonlyMap<string | undefined, readonly MemberInfo[]>;
  readonly #outOfService: ReadonlyMap<string, ReturnType<typeof outOfService>>;

  constructor(
    spec: PoolSpec,
    self: string,
    { members, services }: Pick<ClusterFacts, 'members' | 'services'>,
  ) {
    const entries = select(members, { ...spec.policy.filter, inService: false }, self, services).members;
    const alive = members.filter(({ status }) => status === 'alive');
    this.#spec = spec;
    this.#self = self;
    this.#all = entries.map((entry) => ({ ...serverOf(entry), entry }));
    this.#byNode = Map.groupBy(this.#all, ({ node }) => node);
    this.#byAddress = Map.groupBy(this.#all, ({ address }) => address);
    this.#membersByAddress = Map.groupBy(alive, ({ addr }) => ipText(addr));
    this.#outOfService = new Map(members.map((member) => [member.name, outOfService(member)]));
  }

  /** True for the template of a balancer's recipe, which lists every candidate with a known port. */
  get isRecipe(): boolean {
    const { vars } = this.#spec;
    return vars.has('port') && vars.has('provides');
  }

  /** @param title the name of the backend or upstream, if there is one */
  poolOf(lines: readonly Line[], title = ''): Pick<Pool, 'servers' | 'withdrawn' | 'wouldList'> {
    const { vars, policy } = this.#spec;
    const belongs = ({ entry }: Candidate): boolean =>
      !this.isRecipe ||
      policy.filter.provides !== '*' ||
      title === `${vars.get('prefix') ?? ''}${entry.instance?.name}`;
    const servers = lines.map((line) => this.#serverAt(line));
    const listed = new Set(servers.map(({ node }) => node));
    const withdrawn = new Map<string, 'maintenance' | 'failing'>();
    // Any other template may list a candidate in another pool, or not at all.
    for (const { node } of this.isRecipe ? this.#all.filter(belongs) : []) {
      const cause = this.#outOfService.get(node);
      if (!listed.has(node) && (cause === 'maintenance' || cause === 'failing')) withdrawn.set(node, cause);
    }
    const wouldList: Pool['wouldList'] = (node, fixedPorts) =>
      (this.#byNode.get(node) ?? []).filter(belongs).flatMap((candidate) =>
        this.#expectedPorts(candidate, fixedPorts).map((port) => ({
          ...selectedServer(candidate, candidate.address, port),
          role: 'inactive',
        })),
      );
    return { servers, withdrawn, wouldList };
  }

  #expectedPorts({ port }: Candidate, fixedPorts: readonly number[] | undefined): readonly number[] {
    if (this.isRecipe) return [Number(port ?? this.#spec.vars.get('port'))].filter(isPort);
    if (fixedPorts === undefined) return [];
    return (fixedPorts.length > 0 ? fixedPorts : [Number(port)]).filter(isPort);
  }

  #serverAt({ name, host, port, role }: Line): PoolServer {
    const { vars } = this.#spec;
    const addresses = addressesOf(host, vars);
    const [ip = host === 'localhost' ? '127.0.0.1' : undefined] = addresses;
    const onHost = this.#onHost(host, addresses);
    const isAlone = onHost.length === 1 && !LOOPBACK.includes(host);
    const candidate =
      onHost.find((each) => Number(each.port ?? vars.get('port')) === port) ??
      (isAlone ? onHost[0] : undefined);
    if (candidate !== undefined) {
      const isListedAddress = ip === undefined || addresses.includes(candidate.address);
      return { ...selectedServer(candidate, isListedAddress ? candidate.address : ip, port), role };
    }
    const members = (ip !== undefined && this.#membersByAddress.get(ip)) || [];
    const node = members.length === 1 && onHost.length === 0 ? members[0]?.name : undefined;
    return { name: node ?? name ?? hostPort({ ip: host, port }), ip, port, node, role, isSelected: false };
  }

  #onHost(host: string, addresses: readonly string[]): readonly Candidate[] {
    const found = addresses.flatMap((address) => this.#byAddress.get(address) ?? []);
    if (found.length > 0) return found;
    if (LOOPBACK.includes(host)) return this.#byNode.get(this.#self) ?? [];
    return addresses.includes(host) ? [] : this.#all.filter(({ node }) => isNamed(node, host, addresses));
  }
}

export const isPort = (port: number): boolean => Number.isInteger(port) && port > 0 && port < 65_536;

function selectedServer(candidate: Candidate, ip: string, port: number): Omit<PoolServer, 'role'> {
  const { node, entry } = candidate;
  const hasFixedPort = ![candidate.port, ...entry.tags.values()].includes(String(port));
  return { name: node, ip, port, node, isSelected: true, service: entry.instance?.name, hasFixedPort };
}
