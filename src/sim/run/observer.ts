import type { Millis } from '../../base/machine.ts';
import type { ClusterEvent } from '../../events/event.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { NodeEnd, SimNode, Watcher } from '../cluster/node.ts';
import type { Cut } from '../world/network/conditions.ts';
import { FalsePositives } from './false-positives.ts';
import { MembershipViews } from './membership-views.ts';
import { PartitionDetection } from './partition-detection.ts';
import { EventDeliveries, MemberPropagation } from './propagation.ts';

/** One sample of how many members each running node considers alive: the minimum, mean and maximum. */
export interface KnownPoint {
  readonly at: Millis;
  readonly running: number;
  readonly least: number;
  readonly mean: number;
  readonly most: number;
}

/** Collects the data for a report from watcher callbacks, without querying any node. */
export class Observer implements Watcher {
  readonly propagation = new MemberPropagation();
  readonly partitions = new PartitionDetection();
  readonly events = new EventDeliveries();
  readonly falsePositives: FalsePositives;
  readonly views: MembershipViews;
  readonly known: KnownPoint[] = [];
  /** The time when the cluster last converged. */
  agreedAt: Millis | undefined;
  /** Called from inside a state machine when the cluster converges. */
  onAgreed: ((now: Millis) => void) | undefined;
  readonly #cluster: SimCluster;
  readonly #indexes = new Map<string, number>();
  readonly #nodes: SimNode[] = [];

  /** @param graceMs a failure that is reported within this time after an outage is attributed to the outage */
  constructor(cluster: SimCluster, capacity: number, graceMs: Millis) {
    this.#cluster = cluster;
    this.falsePositives = new FalsePositives(graceMs);
    this.views = new MembershipViews(capacity, {
      agreed: () => {
        this.agreedAt = this.#now;
        this.onAgreed?.(this.#now);
      },
      spread: (member) =>
        this.propagation.spread(member, this.views.aliveCount(member), this.views.runningCount, this.#now),
    });
    cluster.watch(this);
  }

  indexOf(node: SimNode): number {
    const known = this.#indexes.get(node.name);
    if (known !== undefined) return known;
    const index = this.#nodes.length;
    this.#indexes.set(node.name, index);
    this.#nodes.push(node);
    return index;
  }

  started(node: SimNode): void {
    const index = this.indexOf(node);
    this.propagation.end(index);
    this.views.start(index);
    if (node.startCount > 1) this.falsePositives.restarted(node.name, this.#now);
  }

  published(node: SimNode, event: ClusterEvent): void {
    const index = this.indexOf(node);
    if (event.type === 'user') this.events.published(index, node.startCount, event, this.#now);
    if (!('members' in event) || event.type === 'member-update') return;
    const alive = event.type === 'member-join';
    for (const { name } of event.members) {
      const member = this.#indexes.get(name);
      if (member === undefined) continue;
      if (event.type === 'member-failed') {
        this.falsePositives.announced(node, this.#nodes[member] as SimNode, this.#now);
      }
      if (member !== index && this.views.seesAlive(index, member) !== alive) {
        this.propagation.learned(member, alive, this.#now);
        if (!alive) this.partitions.detected(index, member, this.#now);
      }
      this.views.set(index, member, alive);
    }
  }

  ended(node: SimNode, _how: NodeEnd): void {
    // A process that exited while it was paused no longer counts as paused.
    this.falsePositives.resumed(node.name, this.#now);
    this.views.stop(this.indexOf(node));
    this.partitions.stopped(this.indexOf(node));
  }

  /** Records the start of a partition that separates the nodes in `isolated` from all other nodes. */
  separated(name: string, cut: Cut, isolated: readonly SimNode[]): void {
    const inside = new Set(isolated.map((node) => this.indexOf(node)));
    const others = this.#cluster.running
      .map((node) => this.indexOf(node))
      .filter((node) => !inside.has(node));
    const seesAlive = (node: number, member: number): boolean => this.views.seesAlive(node, member);
    this.partitions.begin(name, { isolated: [...inside], others }, seesAlive, this.#now);
    this.falsePositives.separated(name, cut, this.#now);
  }

  /** Records the end of the named partition, or of all partitions. */
  healed(name: string | undefined): void {
    this.partitions.end(name);
    this.falsePositives.healed(name, this.#now);
  }

  /** Records how many members the nodes currently know. */
  sample(): void {
    let sum = 0;
    let min = Number.POSITIVE_INFINITY;
    let most = 0;
    for (let index = 0; index < this.#nodes.length; index += 1) {
      if (!this.views.isRunning(index)) continue;
      const known = this.views.known(index);
      sum += known;
      min = Math.min(min, known);
      most = Math.max(most, known);
    }
    const running = this.views.runningCount;
    if (running === 0) return;
    this.known.push({ at: this.#now, running, least: min, mean: sum / running, most });
  }

  get #now(): Millis {
    return this.#cluster.world.now;
  }
}
