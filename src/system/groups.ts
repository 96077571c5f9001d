import type { ChildProcess } from 'node:child_process';
import { codeOf } from './errors.ts';
import { startTimer } from './timers.ts';

/** Process groups: a program and everything it has started. */

/** How often a group that was told to end is looked at. */
const POLL_INTERVAL_MS = 20;
/** After KILL: only a process stuck in the kernel outlives this, and it is not waited for. */
const KILL_WAIT_MS = 1_000;

/**
 * Signals a program that was started here; false when it is gone, or never began. `kill` of Node.js would signal this very process
 * and its whole group for one that could not be started, until its error event has come.
 */
export function signalChild(child: Pick<ChildProcess, 'pid' | 'kill'>, signal: NodeJS.Signals): boolean {
  return child.pid !== undefined && child.kill(signal);
}

/** Signals a whole process group (0 only asks); false when it is empty. */
export function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(-pid, signal);
    return true;
  } catch (error) {
    // EPERM: someone is there who changed user; it must be waited for like the others.
    return codeOf(error) === 'EPERM';
  }
}

/** A group on its way out. */
export interface GroupTermination {
  /** Resolves once it is empty; with false when not even KILL has ended it. */
  readonly gone: Promise<boolean>;
  /** Leaves it no more than this grace from now on. */
  shortenGrace(graceMs: number): void;
}

/** Ends a group: TERM to every process in it and, after the grace, KILL to those that are left. */
export function terminateGroup(pid: number, graceMs: number): GroupTermination {
  let killAt = performance.now() + graceMs;
  let giveUpAt = Number.POSITIVE_INFINITY;
  signalGroup(pid, 'SIGTERM');
  const gone = new Promise<boolean>((resolve) => {
    const poll = (): void => {
      const now = performance.now();
      if (!signalGroup(pid, 0)) resolve(true);
      else if (now >= giveUpAt) resolve(false);
      else {
        if (now >= killAt && giveUpAt === Number.POSITIVE_INFINITY) {
          signalGroup(pid, 'SIGKILL');
          giveUpAt = now + KILL_WAIT_MS;
        }
        startTimer(poll, POLL_INTERVAL_MS);
      }
    };
    poll();
  });
  return {
    gone,
    shortenGrace: (ms) => {
      killAt = Math.min(killAt, performance.now() + ms);
    },
  };
}
