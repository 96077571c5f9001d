import { compareTimes, type LamportTime, laterOf, movedBy, slotOf } from '../../base/lamport-time.ts';
import { isNear } from './lamport.ts';

/** Stretches of counting that are told apart; the one not used for longest gives way. */
const STRETCHES = 4;

interface Timed {
  readonly ltime: LamportTime;
}

interface Stretch<T> {
  latest: LamportTime;
  readonly slots: (T | undefined)[];
}

/**
 * What came at each of the last Lamport times, so that what is repeated is told from what is new. Like Serf's ring, with one
 * difference: after a clock has leapt far ahead, others go on counting from where it was. Their times are not old: the
 * stretch that was left has slots of its own.
 */
export class DedupWindow<T extends Timed> {
  readonly #size: number;
  readonly #dropped: (slot: T) => void;
  /** The one used last comes first. */
  #stretches: Stretch<T>[] = [];

  /**
   * @param size times remembered of each stretch
   * @param dropped told of every slot that is forgotten
   */
  constructor(size: number, dropped: (slot: T) => void = () => {}) {
    this.#size = size;
    this.#dropped = dropped;
  }

  /** To be called before the clock leaps: others may go on from here. */
  beforeJump(clock: LamportTime): void {
    const latest = movedBy(clock, -1);
    const stretch = this.#stretchOf(latest) ?? this.#begin(latest);
    stretch.latest = laterOf(stretch.latest, latest);
  }

  /** True when too much has happened since to tell whether it is new; `times` is how much, at most what is remembered. */
  isOld(ltime: LamportTime, clock: LamportTime, times = this.#size): boolean {
    if (isNear(ltime, clock)) return ltime < movedBy(clock, -times);
    const stretch = this.#stretchOf(ltime);
    return stretch === undefined || ltime < movedBy(stretch.latest, 1 - times);
  }

  /** What came at this very time. */
  get(ltime: LamportTime): T | undefined {
    const found = this.#stretchOf(ltime)?.slots[slotOf(ltime, this.#size)];
    return found?.ltime === ltime ? found : undefined;
  }

  /** Remembers what comes at a time, in place of what has the same slot. */
  add(slot: T): void {
    const stretch = this.#stretchOf(slot.ltime) ?? this.#begin(slot.ltime);
    const index = slotOf(slot.ltime, this.#size);
    const before = stretch.slots[index];
    stretch.slots[index] = slot;
    stretch.latest = laterOf(stretch.latest, slot.ltime);
    if (before !== undefined) this.#dropped(before);
  }

  /** What came at the last `times` of each stretch, the earliest first; without a number everything remembered. */
  slots(times?: number): T[] {
    const all: T[] = [];
    for (const { slots, latest } of this.#stretches) {
      const from = times === undefined ? 0 : movedBy(latest, 1 - times);
      for (const slot of slots) if (slot !== undefined && slot.ltime >= from) all.push(slot);
    }
    return all.sort((a, b) => compareTimes(a.ltime, b.ltime));
  }

  #stretchOf(ltime: LamportTime): Stretch<T> | undefined {
    const [first] = this.#stretches;
    if (first === undefined || isNear(first.latest, ltime)) return first;
    const found = this.#stretches.find(({ latest }) => isNear(latest, ltime));
    if (found !== undefined) this.#stretches = [found, ...this.#stretches.filter((one) => one !== found)];
    return found;
  }

  #begin(ltime: LamportTime): Stretch<T> {
    const stretch = { latest: ltime, slots: new Array<T | undefined>(this.#size).fill(undefined) };
    this.#stretches.unshift(stretch);
    for (const { slots } of this.#stretches.splice(STRETCHES)) {
      for (const slot of slots) if (slot !== undefined) this.#dropped(slot);
    }
    return stretch;
  }
}
