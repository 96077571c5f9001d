import { assert } from '../../../../src/base/assert.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import type { DutyRule } from '../../../../src/duties/core/ownership.ts';
import { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import { FAULTS, type FaultName } from './faults.ts';
import { HostedDuty } from './hosted.ts';

const SECOND = 1_000;
const SIZES = [3, 5, 9, 15];
/** By then a cluster that has just formed has one owner. */
const FORMED_MS = 40 * SECOND;
/** How long it is watched after the fault is over. */
const AFTERMATH_MS = 90 * SECOND;
/** What came of one fault. */
export interface Trial {
  /** How long two or more did the work, in all. */
  readonly twoMs: Millis;
  /** How long nobody did. */
  readonly nobodyMs: Millis;
  /** When the owners last changed, after the fault was over. */
  readonly settledMs: Millis;
  /** At the end. */
  readonly owners: number;
}

/**
 * Lets one fault strike the owner of a duty; the seed decides how large the cluster is, when it strikes, and what chance
 * decides.
 */
export function tryFault(fault: FaultName, rule: DutyRule, seed: number): Trial {
  const random = seededRandom(seed, 'trial');
  const cluster = new SimCluster({ seed });
  const { world } = cluster;
  const nodes = Array.from({ length: SIZES[random.below(SIZES.length)] ?? 5 }, (_, i) =>
    cluster.add(`n${i + 1}`),
  );
  for (const node of nodes.slice(1)) node.join(nodes.slice(0, 1));
  const meter = new Meter(() => world.now);
  const hosts = nodes.map((node) => new HostedDuty(cluster, node, rule, () => meter.changed(atWork())));
  const atWork = (): readonly HostedDuty[] => hosts.filter((host) => host.isAtWork && !host.node.isPaused);
  cluster.watch({
    published(node, event) {
      if ('members' in event) world.after(0, () => hosts.find((host) => host.node === node)?.look());
    },
  });
  world.run(FORMED_MS + random.float() * 10 * SECOND);
  const [owner, ...more] = atWork();
  assert(owner !== undefined && more.length === 0, `seed ${seed}: one owner before the fault`);
  meter.begin(1);
  const overAt = world.now + FAULTS[fault].strike({ cluster, hosts, owner, seed });
  meter.changed(atWork());
  world.run(overAt - world.now + AFTERMATH_MS);
  meter.changed(atWork());
  return { ...meter.result(overAt), owners: atWork().length };
}

/** Sums up for how long how many did the work. */
class Meter {
  readonly #now: () => Millis;
  #count = 0;
  #since: Millis = Number.POSITIVE_INFINITY;
  #changedAt: Millis = 0;
  #twoMs = 0;
  #nobodyMs = 0;

  constructor(now: () => Millis) {
    this.#now = now;
  }

  begin(count: number): void {
    this.#count = count;
    this.#since = this.#now();
  }

  changed({ length: count }: readonly unknown[]): void {
    const now = this.#now();
    const took = Math.max(0, now - this.#since);
    if (this.#count > 1) this.#twoMs += took;
    if (this.#count === 0) this.#nobodyMs += took;
    if (Number.isFinite(this.#since)) this.#since = now;
    if (count !== this.#count) this.#changedAt = now;
    this.#count = count;
  }

  result(overAt: Millis): Omit<Trial, 'owners'> {
    const settledMs = Math.max(0, this.#changedAt - overAt);
    return { twoMs: this.#twoMs, nobodyMs: this.#nobodyMs, settledMs };
  }
}
