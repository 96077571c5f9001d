import { compareTimes, type LamportTime, laterOf, movedBy, slotOf } from '../../base/lamport-time.ts';
import { isNear } from './lamport.ts';

/**
 * The maximum number of Lamport time ranges that are tracked at once. Times that are far apart belong to separate
 * ranges. If the limit is reached, the least recently used range is evicted.
 */
const STRETCHES = 4;

interface Timed {
  readonly ltime: LamportTime;
}

interface Stretch<T> {
  latest: LamportTime;
  readonly slots: (T | undefined)[];
}

/**
 * Deduplicates messages by Lamport time. Like Serf's ring buffer, this class uses one slot per Lamport time. Unlike
 * Serf, this class keeps a separate ring for each range of times. The reason is that this node's clock may jump far
 * ahead while other members still send valid messages with times in the old range.
 */
export class DedupWindow<T extends Timed> {
  readonly #size: number;
  readonly #dropped: (slot: T) => void;
  /** Ordered by last use, most recent first. */
  #stretches: Stretch<T>[] = [];

  /**
   * @param size the number of times remembered per range
   * @param dropped called for every evicted slot
   */
  constructor(size: number, dropped: (slot: T) => void = () => {}) {
    this.#size = size;
    this.#dropped = dropped;
  }

  /**
   * Ensures that Lamport times near the current clock value are still accepted after the clock jumps. Call this method
   * before the jump, because peers may continue to use those times.
   */
  beforeJump(clock: LamportTime): void {
    const latest = movedBy(clock, -1);
    const stretch = this.#stretchOf(latest) ?? this.#begin(latest);
    stretch.latest = laterOf(stretch.latest, latest);
  }

  /**
   * True if `ltime` is more than `times` ticks behind the clock and is therefore too old to deduplicate. `times`
   * defaults to the window size.
   */
  isOld(ltime: LamportTime, clock: LamportTime, times = this.#size): boolean {
    if (isNear(ltime, clock)) return ltime < movedBy(clock, -times);
    const stretch = this.#stretchOf(ltime);
    return stretch === undefined || ltime < movedBy(stretch.latest, 1 - times);
  }

  /** Returns the slot for exactly this time. */
  get(ltime: LamportTime): T | undefined {
    const found = this.#stretchOf(ltime)?.slots[slotOf(ltime, this.#size)];
    return found?.ltime === ltime ? found : undefined;
  }

  /** Stores a slot, replacing any slot at the same position in the ring buffer. */
  add(slot: T): void {
    const stretch = this.#stretchOf(slot.ltime) ?? this.#begin(slot.ltime);
    const index = slotOf(slot.ltime, this.#size);
    const before = stretch.slots[index];
    stretch.slots[index] = slot;
    stretch.latest = laterOf(stretch.latest, slot.ltime);
    if (before !== undefined) this.#dropped(before);
  }

  /** Returns the last `times` slots of each range, oldest first; all slots if `times` is omitted. */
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
    if (found !== undefined)
      this.#stretches = [found, ...this.#stretches.filter((stretch) => stretch !== found)];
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
