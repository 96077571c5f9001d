import type { Millis } from '../../../src/base/machine.ts';
import type { MemberInfo } from '../../../src/events/event.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { NodeEnd, SimNode, Watcher } from '../../../src/sim/cluster/node.ts';
import { Disturbances } from './disturbances.ts';

/** The allowance for propagation. An observer must know a fact after it was undisturbed for this long. */
export const PROPAGATION_MS = 5_000;

export type State = 'alive' | 'failed' | 'stopped' | 'left' | 'pruned';

/** What was true of a member from a given time on. */
export interface Fact {
  readonly at: Millis;
  readonly state: State;
  readonly isRunning: boolean;
  readonly ip: string;
  readonly tags: ReadonlyMap<string, string>;
  /** The node that announced the fact. */
  readonly source: SimNode;
  /** The observers that the fact could reach, each with the time since which it could. */
  readonly audience: Map<SimNode, Millis>;
  /** The observers that must know the fact. */
  readonly witnesses: Set<SimNode>;
}

/** Records what each process and operator did, and which observers must know it. It never reads a member event. */
export class Facts implements Watcher {
  readonly #cluster: SimCluster;
  readonly #disturbances: Disturbances;
  readonly #byName = new Map<string, Fact[]>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#disturbances = new Disturbances(cluster);
  }

  last(name: string): Fact {
    return this.#byName.get(name)?.at(-1) as Fact;
  }

  hasMoved(name: string): boolean {
    return this.#byName.get(name)?.[0]?.ip !== this.last(name).ip;
  }

  /** The facts that an observer may believe: the last one that it must know, and all later ones. */
  credible(observer: SimNode, name: string): readonly Fact[] {
    const facts = this.#byName.get(name) ?? [];
    return facts.slice(Math.max(0, facts.map(({ witnesses }) => witnesses.has(observer)).lastIndexOf(true)));
  }

  /** True if the fact is so old that the observer may have reaped the member. */
  hasExpired({ config }: SimNode, name: string, { at }: Fact): boolean {
    const timeoutMs = config.reconnectTimeoutOverride?.({ name } as MemberInfo, config.reconnectTimeoutMs);
    return this.#cluster.world.now - at > (timeoutMs ?? config.reconnectTimeoutMs);
  }

  started(node: SimNode): void {
    // A state directory keeps departures and failures until they are reaped. It does not keep incarnations.
    const hasState = node.givenConfig.serf?.peerStore?.roster !== undefined;
    for (const [name, facts] of this.#byName) {
      for (const fact of facts) {
        if (!fact.witnesses.has(node)) continue;
        if (!hasState || fact.isRunning || this.hasExpired(node, name, fact)) fact.witnesses.delete(node);
      }
    }
    this.#add(node, 'alive', node, []);
  }

  retagged(node: SimNode): void {
    this.#add(node, 'alive', node, []);
  }

  leaving(node: SimNode): void {
    const state = node.config.peerStore?.willReturn === true ? 'stopped' : 'left';
    this.#add(node, state, node, this.#peersOf(node));
  }

  removing(operator: SimNode, name: string, prune: boolean): void {
    const node = this.#cluster.node(name);
    const before = this.last(node.name);
    const audience = [operator, ...this.#peersOf(operator)].filter((peer) => before.audience.has(peer));
    this.#add(node, prune ? 'pruned' : 'left', operator, audience);
    // A running member refutes the removal.
    if (node.isRunning) this.#add(node, before.state, node, []);
  }

  ended(node: SimNode, how: NodeEnd): void {
    for (const { audience, source } of [...this.#byName.values()].flat()) {
      audience.delete(node);
      if (source === node && how !== 'left' && audience !== this.last(node.name).audience) audience.clear();
    }
    const last = this.last(node.name);
    if (how === 'left') this.#add(node, last.state, node, [...last.audience.keys()]);
    else {
      // A crash may interrupt the last announcement, so that either outcome is right.
      const informed = [...last.audience.keys()].filter(
        (peer) => last.state === 'alive' && last.witnesses.has(peer),
      );
      last.audience.clear();
      this.#add(node, 'failed', node, informed);
    }
  }

  poll(): void {
    const { world, running } = this.#cluster;
    this.#disturbances.poll();
    for (const { audience, witnesses, source } of [...this.#byName.values()].flat()) {
      for (const [observer, since] of audience) {
        if (!this.#disturbances.isClear(source, observer)) audience.delete(observer);
        else if (world.now - since >= PROPAGATION_MS) witnesses.add(observer);
      }
    }
    // A running member also reaches the observers that meet it later.
    for (const node of running) {
      const { state, audience } = this.last(node.name);
      if (state !== 'alive') continue;
      for (const peer of running)
        if (!audience.has(peer) && this.#arePeers(node, peer)) audience.set(peer, world.now);
    }
  }

  #peersOf(node: SimNode): SimNode[] {
    return this.#cluster.running.filter((peer) => this.#arePeers(node, peer));
  }

  /** True if gossip can pass between two nodes, which requires that they have joined or reconnected. */
  #arePeers(a: SimNode, b: SimNode): boolean {
    return a !== b && this.#disturbances.isClear(a, b) && gossipsTo(a, b) && gossipsTo(b, a);
  }

  #add(node: SimNode, state: State, source: SimNode, audience: readonly SimNode[]): void {
    const at = this.#cluster.world.now;
    // Protocol 2 transmits only the role.
    const tags = [...node.tags].filter(([key]) => node.givenConfig.protocolVersion !== 2 || key === 'role');
    const fact: Fact = {
      at,
      state,
      isRunning: state === 'alive' || node.isRunning,
      ip: node.address.ip,
      tags: new Map(tags),
      source,
      audience: new Map(audience.map((peer) => [peer, at])),
      witnesses: new Set(),
    };
    this.#byName.set(node.name, [...(this.#byName.get(node.name) ?? []), fact]);
  }
}

function gossipsTo(node: SimNode, peer: SimNode): boolean {
  const known = node.swim.members.get(peer.name);
  return known?.status === 'alive' && known.facts.address.ip === peer.address.ip;
}
