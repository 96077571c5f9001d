// Terminates a program and every process that the program has started, in any process group or session. Without a
// control group, the kernel does not record that relation, so this module derives the relation from `/proc`.

import { readFileSync } from 'node:fs';
import { tryOr } from '../../base/try-or.ts';
import { type GroupTermination, signalGroup, terminate, terminateGroup } from './groups.ts';
import { openFiles, processIds } from './open-files.ts';
import { type ProcessStatus, statusOf } from './processes.ts';

/** What the processes of a program inherit, and keep after their parent has exited. */
export interface TreeMarks {
  /** Entries of the environment, as `NAME=value`. No other program has all of these entries. */
  readonly variables: readonly string[];
  /** The program's output pipes, as `/proc/PID/fd` names them. */
  readonly pipes: readonly string[];
}

export interface TreeTermination extends GroupTermination {
  /** Returns the processes that were running at the latest check. */
  survivors(): readonly number[];
}

/** A scan reads the status of every process, so it is not repeated at every poll. */
const SCAN_INTERVAL_MS = 250;

type ProcessTable = ReadonlyMap<number, ProcessStatus>;

/**
 * Sends TERM to every process of the tree, then KILL to the processes that remain after the grace period. `root` must be
 * the leader of its session. If `/proc` is missing, only the process group of `root` is terminated.
 */
export function terminateTree(root: number, graceMs: number, marks: TreeMarks): TreeTermination {
  const status = statusOf(root);
  if (status === undefined) return { ...terminateGroup(root, graceMs), survivors: () => [root] };
  const tree = new ProcessTree(root, status, marks);
  const termination = terminate(tree, graceMs);
  return { ...termination, survivors: () => tree.running };
}

/** Returns the environment with which a process started its program. The list is empty if access is denied. */
export function variablesOf(pid: number): readonly string[] {
  return tryOr(() => readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0'), []);
}

class ProcessTree {
  running: readonly number[] = [];
  readonly #root: number;
  readonly #startTicks: number;
  readonly #marks: TreeMarks;
  /** The processes that were found by the latest scan. The start time reveals that a PID has been reused. */
  #members: ProcessTable;
  /** The sessions that members have created. The kernel does not reuse the ID of a session that has processes. */
  #sessions: ReadonlySet<number>;
  #scannedAt = 0;

  constructor(root: number, status: ProcessStatus, marks: TreeMarks) {
    this.#root = root;
    this.#startTicks = Number(status.startTicks);
    this.#marks = marks;
    this.#members = new Map([[root, status]]);
    this.#sessions = new Set([root]);
  }

  signal(signal: NodeJS.Signals): void {
    // Scan first, because the signal breaks the links between parents and children.
    this.#scan();
    const own = statusOf(process.pid)?.group;
    const groups = new Set<number>();
    for (const [pid, { group, session }] of this.#members) {
      // A signal to a group also reaches a process that was forked after the scan.
      if (this.#sessions.has(session) && group !== own) groups.add(group);
      else tryOr(() => process.kill(pid, signal), false);
    }
    for (const group of groups) signalGroup(group, signal);
  }

  isRunning(): boolean {
    const isFresh = performance.now() - this.#scannedAt < SCAN_INTERVAL_MS;
    if (isFresh && this.running.some((pid) => statusOf(pid)?.hasExited === false)) return true;
    // A scan misses a process if its parent forks and exits during the scan, so an empty result is confirmed.
    return this.#scan() || this.#scan();
  }

  /** Updates the members, and returns true if any member is running. */
  #scan(): boolean {
    const table = this.#candidates();
    const members = new Map([...table].filter(([pid, status]) => this.#isMarked(pid, status)));
    // Only a descendant of a session's leader can be in that session.
    const sessions = new Set([...members.keys(), ...this.#sessions]);
    for (let size = -1; size !== members.size;) {
      size = members.size;
      for (const [pid, status] of table) {
        if (!members.has(status.parent) && !sessions.has(status.session)) continue;
        members.set(pid, status);
        sessions.add(pid);
      }
    }
    this.#members = members;
    this.#sessions = new Set(
      [...members.values()].map(({ session }) => session).filter((id) => sessions.has(id)),
    );
    this.#scannedAt = performance.now();
    this.running = [...members].filter(([, { hasExited }]) => !hasExited).map(([pid]) => pid);
    return this.running.length > 0;
  }

  /**
   * Returns the processes that can belong to the tree. A process that is older than the root cannot. If the program has
   * started this agent, the agent and its children have the marks too, but must not be terminated.
   */
  #candidates(): ProcessTable {
    const table = new Map<number, ProcessStatus>();
    for (const pid of processIds()) {
      const status = statusOf(pid);
      if (status !== undefined && Number(status.startTicks) >= this.#startTicks) table.set(pid, status);
    }
    const spared = new Set([process.pid]);
    // After `reeve restart`, the agent's first process is the parent of the agent.
    if (table.has(process.pid) && process.ppid !== this.#root) table.delete(process.ppid);
    for (const parent of spared) {
      table.delete(parent);
      for (const [pid, status] of table) if (status.parent === parent && pid !== this.#root) spared.add(pid);
    }
    return table;
  }

  #isMarked(pid: number, { startTicks }: ProcessStatus): boolean {
    if (this.#members.get(pid)?.startTicks === startTicks) return true;
    const { variables, pipes } = this.#marks;
    const found = variablesOf(pid);
    if (variables.length > 0 && variables.every((entry) => found.includes(entry))) return true;
    return pipes.length > 0 && openFiles(pid).some(({ name }) => pipes.includes(name));
  }
}
