import type { Address, Millis } from '../../../src/base/machine.ts';
import type { PeerStore, PreviousNode, SavedRoster } from '../../../src/serf/config.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { SimNodeConfig } from '../../../src/sim/cluster/node-config.ts';
import { incarnationAt } from '../../../src/swim/members/incarnation.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';

const EXIT_POLL_MS = 250;

export interface HostOptions {
  readonly isSerf: boolean;
  /** An agent with an automatic address derives its first incarnation from the clock. Other agents start at 1. */
  readonly hasAutomaticAddress: boolean;
  readonly serf: SimNodeConfig['serf'];
}

/** A node with a state directory, or a node with Serf's rules and only a snapshot. */
export class Host implements PeerStore {
  readonly node: SimNode;
  readonly isDetached = false;
  initial: readonly PreviousNode[] = [];
  awaited: readonly PreviousNode[] = [];
  willReturn = true;
  readonly #cluster: SimCluster;
  #peers: readonly PreviousNode[] = [];
  #saved: { readonly roster: SavedRoster; readonly at: Millis } | undefined;

  constructor(cluster: SimCluster, name: string, { isSerf, hasAutomaticAddress, serf }: HostOptions) {
    this.#cluster = cluster;
    // Compression and coordinates do not affect membership, and take most of the CPU time.
    const swim = {
      enableCompression: false,
      get lastIncarnation(): number {
        return hasAutomaticAddress ? incarnationAt(cluster.world.now) : 0;
      },
    };
    this.node = cluster.add(name, {
      tags: { role: 'old' },
      swim: isSerf ? { ...MEMBERLIST_ONLY, enableCompression: false } : swim,
      serf: { ...serf, disableCoordinates: true, ...(isSerf ? { steadyMs: 0 } : { peerStore: this }) },
    });
  }

  get roster(): SavedRoster | undefined {
    if (this.#saved === undefined) return undefined;
    const { members, departures } = this.#saved.roster;
    const ageMs = this.#cluster.world.now - this.#saved.at;
    return {
      ageMs,
      members: members.map((one) => ({
        ...one,
        absentMs: one.absentMs === undefined ? undefined : one.absentMs + ageMs,
      })),
      departures: departures.map((one) => ({ ...one, ageSeconds: one.ageSeconds + Math.ceil(ageMs / 1000) })),
    };
  }

  met(): void {
    this.awaited = [];
  }

  save(peers: readonly PreviousNode[]): void {
    this.#peers = peers;
  }

  saveRoster(roster: SavedRoster): void {
    this.#saved = { roster, at: this.#cluster.world.now };
  }

  leave(): void {
    this.willReturn = false;
    this.node.leave(true);
  }

  stop(): void {
    this.node.leave();
  }

  /** Kills the agent and erases its state. */
  destroy(): void {
    this.node.crash({ disk: 'lost' });
    this.#peers = [];
    this.#saved = undefined;
  }

  /** Starts the agent once its previous process has exited, and joins the first other hosts, as `retry_join` does. */
  start(changes: { readonly address?: Address; readonly tags?: Record<string, string> } = {}): void {
    const { world, running } = this.#cluster;
    if (this.node.isRunning) {
      world.after(EXIT_POLL_MS, () => this.start(changes));
      return;
    }
    this.initial = this.#peers;
    this.awaited = this.#peers;
    this.node.boot(changes.address);
    if (changes.tags !== undefined) this.node.setTags(changes.tags);
    this.node.join(running.slice(0, 2));
  }
}
