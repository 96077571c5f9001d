import { formatDuration } from '../base/duration.ts';
import { messageOf } from '../base/errors.ts';
import type { TraceLevel } from '../base/trace.ts';
import type { ReachReport } from '../runtime/network/join-failures.ts';

/** The one schedule by which an agent looks for others: at once, then again and again with pauses that grow. */

/** Pause between two looks for anchors: soon enough to heal within a minute, and no burden when one is gone. */
export const ANCHOR_INTERVAL_MS = 30_000;
/** First pause of an agent that finds itself alone; each is twice the one before, up to a cap. */
export const INITIAL_BACKOFF_MS = 1_000;
/** Pause between two looks at configured addresses without a live member, while there are other members. */
export const ABSENT_INTERVAL_MS = 10_000;
/** How many members of a cluster look for them in that time, on average: enough to miss none, whatever its size. */
export const ABSENT_RETRIERS = 4;
/** How often an reeve checks whether members have to be looked for by now. */
export const IDLE_CHECK_MS = 5_000;

/** When attempts are made. */
export interface Schedule {
  /** The first pause; equal to the cap all are the same. */
  readonly firstMs: number;
  /** The longest pause. */
  readonly capMs: number;
  /** Uniform in [0, 1): a pause is between half and all of what it would be. 1 keeps it exact. */
  readonly random: () => number;
  /** Resolves after the time, or at once when the signal aborts. */
  readonly sleep: (ms: number) => Promise<void>;
  readonly log: (level: TraceLevel, text: string) => void;
  readonly signal: AbortSignal;
}

/** Calls `attempt` with its number and the pause that follows, until it resolves to true or the signal aborts. */
async function keepTrying(
  { firstMs, capMs, random, sleep, signal }: Schedule,
  wanted: () => boolean,
  attempt: (number: number, pauseMs: number) => Promise<boolean>,
): Promise<void> {
  let number = 0;
  while (!signal.aborted) {
    if (wanted()) {
      number += 1;
      const pause = backoffMs(number, firstMs, capMs, random());
      if (await attempt(number, pause)) return;
      await sleep(pause);
    } else {
      number = 0;
      await sleep(IDLE_CHECK_MS);
    }
  }
}

/** The pause after so many failed attempts: doubled each time up to the cap, and between half and all of that. */
export function backoffMs(attempt: number, firstMs: number, capMs: number, chance: number): number {
  const whole = Math.min(capMs, firstMs * 2 ** Math.min(attempt - 1, 30));
  return Math.round(whole * (0.5 + chance / 2));
}

export interface RejoinOptions extends Schedule {
  /** What is looked for, for the log. */
  readonly what: string;
  /** False while no member has to be looked for. */
  readonly wanted: () => boolean;
  /** Looks the addresses up anew and contacts those where no live member is. */
  readonly reach: () => Promise<ReachReport>;
  /** Tells at DEBUG who is missing: they may well be gone for good. */
  readonly isQuiet?: boolean;
}

/** Looks for members that should be there, until the signal aborts. Only what changes is told at INFO. */
export async function rejoinLoop(options: RejoinOptions): Promise<void> {
  const { what, wanted, reach, log, signal, isQuiet = false } = options;
  let lastLogged = '';
  await keepTrying(options, wanted, async (number) => {
    if (number === 1) lastLogged = '';
    try {
      const { missing, contacted } = await reach();
      const text = [...missing].sort().join(', ');
      if (text !== '') log(isQuiet || text === lastLogged ? 'DEBUG' : 'INFO', `looking for ${what}: ${text}`);
      if (contacted > 0) log('INFO', `reached ${contacted} of ${what}`);
      lastLogged = text;
    } catch (error) {
      if (!signal.aborted) log('WARN', `cannot look for ${what}: ${messageOf(error)}`);
    }
    return false;
  });
}

export interface RetryJoinOptions extends Schedule {
  /** Retries after the first try; 0 never gives up. */
  readonly maxAttempts: number;
  /** Whether old events are asked for; for the log, where scripts wait for Serf's words. */
  readonly replay: boolean;
  /** One try; rejects when no address answered. */
  readonly join: () => Promise<number>;
  /** True when no other member is known: then this node itself answered, which is no join. */
  readonly isAlone: () => boolean;
}

/**
 * Joins until one address answers (agent.md 10.1). Resolves to `gave-up` after `maxAttempts` retries, of which the first
 * try is none: with 1 it tries twice. Where only this node itself answered there is nobody to wait for: it is one of the
 * first, and must not end because it is alone.
 */
export async function retryJoin(options: RetryJoinOptions): Promise<'joined' | 'gave-up' | 'aborted'> {
  const { maxAttempts, replay, join, isAlone, log, signal } = options;
  let outcome: 'joined' | 'gave-up' | 'aborted' = 'aborted';
  await keepTrying(
    options,
    () => true,
    async (number, pauseMs) => {
      try {
        log('INFO', `Joining cluster...(replay: ${replay})`);
        const count = await join();
        if (isAlone()) log('INFO', 'Only this node itself answered; looking for others');
        else log('INFO', `Join completed. Synced with ${count} initial agents`);
        outcome = 'joined';
      } catch (error) {
        if (signal.aborted) return true;
        if (maxAttempts > 0 && number > maxAttempts) {
          log('ERR', 'maximum retry join attempts made, exiting');
          outcome = 'gave-up';
        } else {
          log('WARN', `Join failed: ${messageOf(error)}, retrying in ${formatDuration(pauseMs)}`);
        }
      }
      return outcome !== 'aborted';
    },
  );
  return outcome;
}
