import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { repeat } from './timers.ts';

const POLL_INTERVAL_MS = 5000;

/**
 * The process counts as busy if it uses more than this much CPU time between two polls. That CPU time equals
 * 3% of the poll interval.
 */
const BUSY_MS = 150;

/** The CPU time that the process must use before there is enough garbage to justify a collection. */
const MIN_WORK_MS = 500;

/**
 * A garbage collection is also forced when the cluster first reaches this number of members, even if the growth used
 * little CPU time.
 */
const MIN_NEW_MEMBERS = 300;

/**
 * Limits the overhead of forced garbage collection. The next collection is allowed only after other work has used
 * enough CPU time. The required time is the CPU time of one collection multiplied by this ratio.
 */
const WORK_TO_GC_RATIO = 10;

/**
 * Forces one garbage collection after each busy period and after joining a large cluster. V8 collects only when it
 * needs memory, so a process that has become idle would otherwise stay at its peak size for days.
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
   * @param collect runs a full garbage collection
   * @param cpuMs the CPU time that this process has used
   * @param members the number of known members
   */
  constructor(collect: () => void, cpuMs: () => number, members: () => number) {
    this.#collect = collect;
    this.#cpuMs = cpuMs;
    this.#members = members;
    this.#seenMs = cpuMs();
  }

  /** Collects garbage if a busy period has just ended. Call this method every five seconds. */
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

/** Collects garbage whenever this process becomes idle, until `until` aborts. */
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
 * Runs a full garbage collection and releases partly empty pages. Compiled code (2 MiB) is kept, because handling the
 * next event would take twice as long without that code. This function sets only V8 flags that are safe to change at
 * any time. V8 exposes `gc` to any context that is created while `--expose-gc` is set.
 */
export function collectAll(): void {
  const flags = ['expose-gc', 'compact-on-every-full-gc'];
  for (const flag of flags) setFlagsFromString(`--${flag}`);
  try {
    const collect = runInNewContext('gc') as (how: object) => void;
    // V8 releases memory only with these options.
    collect({ type: 'major', flavor: 'last-resort' });
  } finally {
    for (const flag of flags) setFlagsFromString(`--no-${flag}`);
  }
}
