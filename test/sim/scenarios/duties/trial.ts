import { assert } from '../../../../src/base/assert.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { DutyCluster } from './cluster.ts';
import { SITUATIONS, type SituationName } from './situations.ts';

const SECOND = 1_000;
const SIZES = [3, 5, 9, 15];
/** By then a cluster that has just formed has one owner. */
const FORMED_MS = 20 * SECOND;
const SCRIPT_MS = 250;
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
