// Determines how and when the agent's previous run ended.

import { statSync } from 'node:fs';
import { lutimes } from 'node:fs/promises';
import { uptime } from 'node:os';
import type { HistoryEntry } from '../../api/history.ts';
import type { Millis } from '../../base/machine.ts';
import { clock } from '../../system/local-time.ts';
import { sleep } from '../../system/timers.ts';
import type { Fact } from './journal.ts';

/** The interval between two heartbeats is this share of the agent's uptime, so that an idle agent rarely wakes the disk. */
const HEARTBEAT_SHARE = 0.05;
const MIN_HEARTBEAT_MS: Millis = 2_000;
const MAX_HEARTBEAT_MS: Millis = 60_000;

/**
 * Keeps the modification time of the history file current, until `signal` aborts. A killed agent records no stop, and a
 * quiet cluster no other entry, so only this time shows how long the agent ran. Never rejects.
 */
export async function keepHeartbeat(path: string, now: () => Date, signal: AbortSignal): Promise<void> {
  const startedAt = performance.now();
  while (!signal.aborted) {
    const share = (performance.now() - startedAt) * HEARTBEAT_SHARE;
    const pauseMs = Math.min(Math.max(share, MIN_HEARTBEAT_MS), MAX_HEARTBEAT_MS);
    // A missed heartbeat only widens the gap in the history, and the file's writer reports a failing disk.
    await sleep(pauseMs, { signal, ref: false })
      .then(() => (signal.aborted ? undefined : lutimes(path, now(), now())))
      .catch(() => undefined);
  }
}

export function lastHeartbeat(path: string): Date | undefined {
  try {
    return statSync(path).mtime;
  } catch {
    return undefined;
  }
}

/** Returns the fields of a `start` entry. There are none if the agent has not run before. */
export function previousRun(
  entries: readonly HistoryEntry[],
  heartbeat: Date | undefined,
  now: Date,
): Pick<Fact, 'text' | 'downSince'> {
  const last = entries.at(-1);
  if (last === undefined) return {};
  const end = entries.findLast(({ type }) => type === 'start' || type === 'stop');
  if (end?.type === 'stop') return { text: `the previous run stopped gracefully at ${clock(end.at, now)}` };
  const beatAt = heartbeat !== undefined && heartbeat <= now ? heartbeat.toISOString() : '';
  const downSince = beatAt > last.at ? beatAt : last.at;
  const bootedAt = new Date(now.getTime() - uptime() * 1_000);
  const why = bootedAt.toISOString() > downSince ? `, and this host booted at ${clock(bootedAt, now)}` : '';
  return { text: `the previous run ended unexpectedly after ${clock(downSince, now)}${why}`, downSince };
}
