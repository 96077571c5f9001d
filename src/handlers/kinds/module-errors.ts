import { runInNewContext } from 'node:vm';
import type { Millis } from '../../base/machine.ts';
import { tryOr } from '../../base/try-or.ts';

/** A timer may throw every millisecond, so only one error per module is logged and recorded in this time. */
const REPORT_INTERVAL_MS: Millis = 60_000;

/** The `event` of an uncaught error's record in the run history. */
export const UNCAUGHT_ERROR = 'uncaught error';

/** An error that no run has reported. Its message is not kept, because it may quote a secret, and `health` is public. */
export interface UncaughtError {
  /** The name of the `event_handlers` entry that has started the failed work. */
  readonly handler: string;
  readonly place: string;
  readonly at: Millis;
}

/** The latest uncaught error of each module. It stays until the agent restarts, because a module's timers cannot be stopped. */
export class ModuleErrors {
  /** By the module's path. */
  readonly latest = new Map<string, UncaughtError>();

  /** Returns true if the error is to be logged and recorded. */
  add(now: Millis, path: string, handler: string, error: unknown): boolean {
    const last = this.latest.get(path);
    if (last !== undefined && now - last.at < REPORT_INTERVAL_MS) return false;
    this.latest.set(path, { handler, place: placeOf(error), at: now });
    return true;
  }
}

/** Returns where the error occurred, as a suffix for its message: a line of the module, or else of a file that it imports. */
export function placeOf(error: unknown): string {
  if (!(error instanceof Error)) return '';
  // Node.js adds the place of a syntax error to its stack only when the error leaves a script.
  if (error instanceof SyntaxError) tryOr(() => runInNewContext('throw error', { error }), undefined);
  const line = /\?version=[\d.-]+:(\d+)/.exec(String(error.stack))?.[1];
  const place = line
    ? `line ${line}`
    : /^(?:file:\/\/| +at .*?file:\/\/)?(\/.*?:\d+)/m.exec(String(error.stack))?.[1];
  return place === undefined ? '' : ` (${place})`;
}
