import type { Millis } from '../../base/machine.ts';
import type { Timing } from './propagation.ts';

interface Watch {
  readonly timing: Timing;
  /** The running nodes on the other side that have not declared the member failed yet. */
  readonly waiting: Set<number>;
}

/** Measures how soon each side of a partition declares the members of the other side failed. */
export class PartitionDetection {
  /** One entry for each isolated node, as the other nodes see it. */
  readonly ofIsolated: Timing[] = [];
  /** One entry for each other node, as the isolated nodes see it. */
  readonly ofOthers: Timing[] = [];
  /** The watched members of each active partition, by the partition's name. */
  readonly #active = new Map<string, Map<number, Watch>>();

  /** @param seesAlive true if the node considers the member alive when the partition begins */
  begin(
    name: string,
    sides: { readonly isolated: readonly number[]; readonly others: readonly number[] },
    seesAlive: (node: number, member: number) => boolean,
    at: Millis,
  ): void {
    const watches = new Map<number, Watch>();
    const watch = (members: readonly number[], observers: readonly number[], timings: Timing[]): void => {
      for (const member of members) {
        const waiting = new Set(observers.filter((node) => seesAlive(node, member)));
        if (waiting.size === 0) continue;
        const timing: Timing = { at, first: undefined, all: undefined, learned: [] };
        timings.push(timing);
        watches.set(member, { timing, waiting });
      }
    };
    watch(sides.isolated, sides.others, this.ofIsolated);
    watch(sides.others, sides.isolated, this.ofOthers);
    this.#active.set(name, watches);
  }

  /** Stops measuring the named partition, or all partitions. */
  end(name: string | undefined): void {
    if (name === undefined) this.#active.clear();
    else this.#active.delete(name);
  }

  /** Records that a node no longer considers a member alive. */
  detected(node: number, member: number, now: Millis): void {
    for (const watches of this.#active.values()) {
      const watch = watches.get(member);
      if (watch === undefined || !watch.waiting.delete(node)) continue;
      watch.timing.first ??= now;
      watch.timing.learned.push(now - watch.timing.at);
      completeIfDetected(watch);
    }
  }

  /** Stops waiting for a node whose process has ended. */
  stopped(node: number): void {
    for (const watches of this.#active.values()) {
      for (const watch of watches.values()) if (watch.waiting.delete(node)) completeIfDetected(watch);
    }
  }
}

function completeIfDetected({ timing, waiting }: Watch): void {
  const lastMs = timing.learned.at(-1);
  if (waiting.size === 0 && lastMs !== undefined) timing.all = timing.at + lastMs;
}
