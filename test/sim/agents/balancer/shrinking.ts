import type { Millis } from '../../../../src/base/machine.ts';
import type { Host } from '../host.ts';
import type { Stage } from '../stage.ts';
import { type Fleet, lineOf } from './fleet.ts';
import { type Policy, QUORUM_WINDOW_MS, REMOVED_WINDOW_MS } from './policy.ts';
import type { Sight } from './sight.ts';

/** Covers the drift of the balancer's clock, and the time between a decision and the change of the list. */
const MARGIN_MS: Millis = 2_000;

/** The untouched servers that were listed, healthy and not suspected at one time. */
interface Sample {
  readonly at: Millis;
  readonly servers: readonly Host[];
}

interface Partition extends Sample {
  readonly until: Millis;
  /** The number of hosts on the balancer's side, including the balancer. */
  readonly sideSize: number;
}

/** `partition-guarded`: within `quorum_window`, the network never makes the list shrink more than the guards allow. */
export class ShrinkMonitor {
  readonly #stage: Stage;
  readonly #fleet: Fleet;
  readonly #guards: Policy['guards'];
  #samples: Sample[] = [];
  #partitions: Partition[] = [];

  constructor(stage: Stage, fleet: Fleet, { guards }: Policy) {
    this.#stage = stage;
    this.#fleet = fleet;
    this.#guards = guards;
  }

  poll(list: readonly string[], { healthy, suspected, isWithdrawn }: Sight): void {
    const { untouched } = this.#fleet;
    const isSound = (line: string): boolean =>
      list.includes(line) && healthy.has(line) && !suspected.has(line);
    // Old messages about a former server can withdraw the server that has its name or address now.
    for (const server of untouched) {
      const line = lineOf(server);
      if (list.includes(line) && !healthy.has(line) && isWithdrawn(line)) untouched.delete(server);
    }
    this.#samples.push({
      at: this.#stage.world.now,
      servers: [...untouched].filter((one) => isSound(lineOf(one))),
    });
  }

  partitioned(sideSize: number, forMs: Millis): void {
    const last = this.#samples.at(-1);
    if (last !== undefined)
      this.#partitions.push({ ...last, sideSize, until: this.#stage.world.now + forMs });
  }

  /** Call this method if the guards have lost their state. */
  forget(): void {
    this.#samples = [];
    this.#partitions = [];
  }

  changed(before: readonly string[], list: readonly string[]): void {
    for (const server of this.#fleet.untouched) {
      const line = lineOf(server);
      if (!before.includes(line) || list.includes(line)) continue;
      this.#stage.count('working server that is dropped');
      const guard = this.#partitionGuard(server) ?? this.#shrinkGuard(server, list.length);
      if (guard !== undefined)
        this.#stage.fail(
          'partition-guarded',
          `${line} works, and is dropped despite ${guard}; the list is [${list}]`,
        );
    }
  }

  #partitionGuard(server: Host): string | undefined {
    for (const partition of this.#partitions) {
      const { servers, until, sideSize } = partition;
      if (this.#stage.world.now >= until || !servers.includes(server)) continue;
      if (this.#guards.hold_when_isolated && sideSize === 1) return 'hold_when_isolated';
      const isMinority = 2 * sideSize < this.#sizeOf(partition) + 1;
      if (this.#guards.require_quorum && isMinority && this.#isRecent(partition)) return 'require_quorum';
    }
    return undefined;
  }

  #shrinkGuard(server: Host, listed: number): string | undefined {
    const last = this.#samples.findLast(({ servers }) => servers.includes(server));
    if (!this.#guards.max_removed || last === undefined || !this.#isRecent(last)) return undefined;
    const since = this.#stage.world.now - REMOVED_WINDOW_MS + MARGIN_MS;
    const samples = [last, ...this.#samples.filter(({ at }) => at > since)];
    return samples.some((sample) => 2 * listed < this.#sizeOf(sample)) ? 'max_removed' : undefined;
  }

  #sizeOf({ servers }: Sample): number {
    return servers.filter((server) => this.#fleet.untouched.has(server)).length;
  }

  #isRecent({ at }: Sample): boolean {
    return this.#stage.world.now - at < QUORUM_WINDOW_MS - MARGIN_MS;
  }
}
