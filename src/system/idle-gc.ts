import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { repeat } from './timers.ts';

/** How often it looks whether the process has become quiet. */
const POLL_INTERVAL_MS = 5000;

/** Processor time between two looks, above which the process is at work: 3 %. */
const BUSY_MS = 150;

/** The least work that leaves enough behind. */
const MIN_WORK_MS = 500;

/** To learn of so many members leaves enough behind, however fast it went. With fewer, V8's own collection is enough. */
const MIN_NEW_MEMBERS = 300;

/** Work costs at most a tenth more for what is done after it. */
const WORK_TO_GC_RATIO = 10;

/**
 * Has the garbage collected once after each busy time, and after a large cluster was joined. V8 looks for it when it needs room: a
 * process that was busy and is quiet would stay as large as it has become for days.
 */
export class IdleGc {
  readonly #collect: () => void;
  readonly #cpuMs: () => number;
  readonly #members: () => number;
  #seenMs: number;
  #workedMs = 0;
  #isLarge = false;
  #minWorkMs = MIN_WORK_MS;

  /**
   * @param collect collects all garbage
   * @param cpuMs processor time that this process has used
   * @param members how many of them the node knows
   */
  constructor(collect: () => void, cpuMs: () => number, members: () => number) {
    this.#collect = collect;
    this.#cpuMs = cpuMs;
    this.#members = members;
    this.#seenMs = cpuMs();
  }

  /** To be called every five seconds. */
  poll(): void {
    const now = this.#cpuMs();
    const spent = now - this.#seenMs;
    this.#seenMs = now;
    if (!this.#isLarge && this.#members() >= MIN_NEW_MEMBERS) {
      this.#isLarge = true;
      this.#minWorkMs = 0;
    }
    if (spent > BUSY_MS) {
      this.#workedMs += spent;
    } else if (this.#workedMs >= this.#minWorkMs) {
      this.#collect();
      this.#seenMs = this.#cpuMs();
      this.#workedMs = 0;
      this.#minWorkMs = Math.max(MIN_WORK_MS, WORK_TO_GC_RATIO * (this.#seenMs - now));
    }
  }
}

/** Collects the garbage of this process whenever it has become quiet, until the abort. */
export function collectWhenQuiet(members: () => number, until: AbortSignal): void {
  const collector = new IdleGc(
    collectAll,
    () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1000;
    },
    members,
  );
  repeat(() => collector.poll(), POLL_INTERVAL_MS, until);
}

/**
 * Collects all garbage, and gives back the pages that it leaves half empty. Compiled code stays: without it, which is 2 MiB, the
 * next event would take twice as long. V8 takes these flags at any time, and shows `gc` to contexts that are made while it is to
 * be seen.
 */
function collectAll(): void {
  const flags = ['expose-gc', 'compact-on-every-full-gc'];
  for (const flag of flags) setFlagsFromString(`--${flag}`);
  try {
    const collect = runInNewContext('gc') as (how?: object) => void;
    // Later releases keep the pages for the next busy time if not told so. This one would look at new objects only.
    if (process.version.startsWith('v20.')) collect();
    else collect({ type: 'major', flavor: 'last-resort' });
  } finally {
    for (const flag of flags) setFlagsFromString(`--no-${flag}`);
  }
}
