import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

const MAX_WAIT_MS = 20_000;
const MIN_PAUSE_MS = 5;
const MAX_PAUSE_MS = 50;
/** A probe that takes a millisecond, as any that starts a process does, gets the longest pause. */
const PAUSE_PER_PROBE_MS = 50;

type NotYet = false | undefined | null;
export type Probe<T> = () => T | NotYet | Promise<T | NotYet>;

interface Options {
  readonly limitMs?: number;
  /** A fixed pause; 0 is one turn of the event loop. By default, the pause grows with the time that the probe takes. */
  readonly pollMs?: number;
  /** Rejects as soon as the probe throws. By default, the probe is tried again. */
  readonly failFast?: boolean;
  /** Returns more text for the timeout's error, such as a log. */
  readonly context?: () => string;
}

type Wait<T> = [probe: Probe<T>, limitMsOrOptions?: number | Options];

/** Fake timers replace `performance.now`, but not this clock. */
const now = (): number => process.uptime() * 1_000;

/**
 * Polls in real time until the probe returns something other than `false`, `undefined` or `null`, and returns that value.
 * A timeout's error has the description, or else the probe's source, and the last error that the probe threw.
 */
export function until<T>(...wait: Wait<T>): Promise<T>;
export function until<T>(what: string, ...wait: Wait<T>): Promise<T>;
export async function until<T>(...args: Wait<T> | [string, ...Wait<T>]): Promise<T> {
  const [probe, given = {}] = (typeof args[0] === 'string' ? args.slice(1) : args) as Wait<T>;
  const options: Options = typeof given === 'number' ? { limitMs: given } : given;
  const { limitMs = MAX_WAIT_MS, pollMs, failFast, context } = options;
  const giveUpAt = now() + limitMs;
  let cause: unknown;
  for (;;) {
    const probedAt = now();
    try {
      const found = await probe();
      if (found !== false && found !== undefined && found !== null) return found;
    } catch (error) {
      if (failFast) throw error;
      cause = error;
    }
    if (now() > giveUpAt) {
      const lines = [`not within ${limitMs} ms: ${args[0]}`, cause, context?.()];
      throw new Error(lines.filter(Boolean).join('\n'), { cause });
    }
    const pauseMs = (now() - probedAt) * PAUSE_PER_PROBE_MS;
    if (pollMs === 0) await nextTurn();
    else await sleep(pollMs ?? Math.min(MAX_PAUSE_MS, Math.max(MIN_PAUSE_MS, pauseMs)));
  }
}
