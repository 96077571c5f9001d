import { assert } from '../../../../src/base/assert.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { DutyCluster } from './cluster.ts';
import { SITUATIONS, type SituationName } from './situations.ts';

const SECOND = 1_000;
const SIZES = [3, 5, 9, 15];
/** A newly formed cluster has one owner after this time. */
const FORMED_MS = 20 * SECOND;
const SCRIPT_MS = 250;
/** How long the cluster is observed after the fault ends. */
const AFTERMATH_MS = 90 * SECOND;
export interface Trial {
  /** The total time during which two or more hosts did the work. */
  readonly twoMs: Millis;
  /** The total time during which no host did the work. */
  readonly nobodyMs: Millis;
  /** The time from the end of the fault to the last change of owners. */
  readonly settledMs: Millis;
  /** The number of owners at the end. */
  readonly owners: number;
}

/**
 * Applies one fault to the owner of a duty. The seed determines the cluster size, the time of the fault, and
 * all other random choices.
 */
export async function tryFault(situation: SituationName, quorum: number, seed: number): Promise<Trial> {
  const random = seededRandom(seed, 'trial');
  const cluster = new DutyCluster(seed, SIZES[random.below(SIZES.length)] ?? 5);
  const { world, hosts } = cluster.stage;
  cluster.scriptMs = () => SCRIPT_MS;
  for (const host of hosts) cluster.configure(host, quorum === 0 ? {} : { quorum: `${quorum * 100}%` });
  await cluster.start();
  await cluster.run(FORMED_MS + random.float() * 10 * SECOND);
  const atWork = () => cluster.work.hosts.filter(({ stalledUntil }) => world.now >= stalledUntil);
  const [owner, ...more] = atWork();
  assert(owner !== undefined && more.length === 0, `seed ${seed}: one owner before the fault`);
  const meter = new Meter(() => world.now);
  const measure = (): void => meter.changed(atWork());
  meter.begin(1);
  cluster.onChange = measure;
  const overAt = world.now + SITUATIONS[situation].begin(cluster, owner);
  measure();
  world.after(overAt - world.now, measure);
  await cluster.run(overAt - world.now + AFTERMATH_MS);
  measure();
  return { ...meter.result(overAt), owners: atWork().length };
}

/** Accumulates how long the duty had no owner or several owners. */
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
