// Functions that signal and terminate process groups. A group contains a program and the processes that the program has
// started.

import type { ChildProcess } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { tryOr } from '../../base/try-or.ts';
import { codeOf } from '../errors.ts';
import { startTimer } from '../timers.ts';
import { MAX_PROCESSES, processIds } from './open-files.ts';
import { statusOf } from './processes.ts';

const POLL_INTERVAL_MS = 20;
/** How long to wait for a group to exit after SIGKILL. Only a process stuck in the kernel takes longer. */
const KILL_WAIT_MS = 1_000;

/**
 * Signals a child process. Returns false if the child has exited or never started. The PID is checked because, just
 * after a failed spawn, Node's `kill` would signal the agent and its whole process group instead.
 */
export function signalChild(child: Pick<ChildProcess, 'pid' | 'kill'>, signal: NodeJS.Signals): boolean {
  return child.pid !== undefined && child.kill(signal);
}

/**
 * Sends a signal to a whole process group. Signal 0 only tests whether the group exists. Returns false if the group is
 * empty.
 */
export function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(-pid, signal);
    return true;
  } catch (error) {
    // EPERM means that a process in the group now runs as another user. The caller must still wait for that process.
    return codeOf(error) === 'EPERM';
  }
}

/** Reads a process's state from `/proc`. Returns undefined if the process does not exist or is in another group. */
function stateInGroup(pid: number, group: number): 'running' | 'zombie' | undefined {
  const status = statusOf(pid);
  if (status?.group !== group) return undefined;
  return status.hasExited ? 'zombie' : 'running';
}

/**
 * Returns a function that reports whether any process of a group is still running. Zombies do not count as running,
 * although a zombie can be signalled until init reaps it. Reaping may take seconds, and in some containers
 * zombies are never reaped.
 */
function runningTest(group: number): () => boolean {
  let lastRunning = group;
  return () => {
    if (!signalGroup(group, 0)) return false;
    if (stateInGroup(lastRunning, group) === 'running') return true;
    const pids = processIds();
    const states = pids.map((pid) => stateInGroup(pid, group));
    lastRunning = pids[states.indexOf('running')] ?? group;
    if (states.includes('running') || !states.includes('zombie') || pids.length >= MAX_PROCESSES) return true;
    // Kill any process that was forked during the scan, or that `/proc` hides.
    signalGroup(group, 'SIGKILL');
    return false;
  };
}

export interface GroupTermination {
  /**
   * Resolves with true once all processes in the group have exited, or with false if any process survives
   * SIGKILL.
   */
  readonly gone: Promise<boolean>;
  shortenGrace(graceMs: number): void;
}

/** Sends TERM to every process in a group, then KILL to the processes that remain after the grace period. */
export function terminateGroup(
  pid: number,
  graceMs: number,
  others: readonly number[] = [],
): GroupTermination {
  const groups = [...new Set([pid, ...others])];
  const tests = groups.map(runningTest);
  const signal = (name: NodeJS.Signals): void => {
    for (const group of groups) signalGroup(group, name);
  };
  return terminate({ signal, isRunning: () => tests.some((test) => test()) }, graceMs);
}

/** The groups of a process's current descendants, as behind `su` or `timeout`. A detached daemon is no longer a descendant. */
export function groupsOfDescendants(pid: number): readonly number[] {
  const family = new Set([pid]);
  for (const parent of family) {
    if (family.size >= MAX_PROCESSES) break;
    for (const thread of tryOr(() => readdirSync(`/proc/${parent}/task`), [])) {
      const children = tryOr(() => readFileSync(`/proc/${parent}/task/${thread}/children`, 'latin1'), '');
      for (const child of children.match(/\d+/g) ?? []) family.add(Number(child));
    }
  }
  // Without the filter, group 0 would mean the agent's own group, and group 1 every process.
  return [...family].map((relative) => statusOf(relative)?.group ?? 0).filter((group) => group > 1);
}

export interface ProcessSet {
  signal(signal: NodeJS.Signals): void;
  isRunning(): boolean;
}

/** Sends TERM to the processes. After the grace period, repeats KILL until the processes have exited. */
export function terminate(processes: ProcessSet, graceMs: number): GroupTermination {
  let killAt = performance.now() + graceMs;
  let giveUpAt = Number.POSITIVE_INFINITY;
  processes.signal('SIGTERM');
  const gone = new Promise<boolean>((resolve) => {
    const poll = (): void => {
      const now = performance.now();
      if (!processes.isRunning()) resolve(true);
      else if (now >= giveUpAt) resolve(false);
      else {
        if (now >= killAt) {
          processes.signal('SIGKILL');
          giveUpAt = Math.min(giveUpAt, now + KILL_WAIT_MS);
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
