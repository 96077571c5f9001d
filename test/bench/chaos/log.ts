/** The log of a run. It has what the scripts and rendered files say, and what the harness did. */

export type FaultName =
  | 'kill'
  | 'stop'
  | 'lost-state'
  | 'restart'
  | 'stall'
  | 'partition'
  | 'packet-loss'
  | 'maintenance'
  | 'double-maintenance'
  | 'failing-check'
  | 'slow-disk'
  | 'full-disk'
  | 'read-only-disk'
  | 'clock-step';

/** A rendered file. `k1` is a setting, `n1/web` is the port of an instance, and `n1` is the status of n1's `web`. */
export type View = Readonly<Record<string, string>>;

export type Fact =
  // From the scripts:
  | { readonly type: 'acquired'; readonly epoch: number }
  | { readonly type: 'lost' }
  | { readonly type: 'script'; readonly run: string; readonly round: number; readonly pid: number }
  | { readonly type: 'script-end'; readonly pid: number; readonly ok: boolean }
  // From the harness:
  | { readonly type: 'view'; readonly view: View }
  | { readonly type: 'fault' | 'fault-end'; readonly fault: FaultName }
  | { readonly type: 'run'; readonly run: string; readonly batch: number; readonly drains: boolean }
  | { readonly type: 'cancel' | 'cancelled' | 'resume' | 'retry'; readonly run: string }
  /** A change of one key of the view. An empty value removes the key. */
  | { readonly type: 'write'; readonly id: number; readonly key: string; readonly value: string }
  /** The reply to a write. `confirmed` is the number of members that promise to have the value. */
  | { readonly type: 'written'; readonly id: number; readonly confirmed: number }
  /** An agent exited unasked, or did not start or stop in time. */
  | { readonly type: 'broken'; readonly text: string }
  /** All faults have ended, and the cluster has recovered or has used up its time to recover. */
  | { readonly type: 'checkpoint' };

/** `at` is the machine's uptime in seconds, which the faults do not change. */
export type Entry = Fact & { readonly at: number; readonly host: string };
export type Log = readonly Entry[];
export type EntryOf<T extends Fact['type']> = Entry & { readonly type: T };

export const HOSTS = ['n1', 'n2', 'n3', 'n4', 'n5'] as const;
export const VOTERS: readonly string[] = ['n1', 'n2', 'n3'];

export interface Violation {
  readonly invariant: string;
  readonly at: number;
  readonly text: string;
}

export function entriesOf<T extends Fact['type']>(log: Log, ...types: readonly T[]): EntryOf<T>[] {
  return log.filter((entry): entry is EntryOf<T> => types.includes(entry.type as T));
}

/** The latest rendered file of each host. */
export function viewsOf(log: Log): ReadonlyMap<string, View> {
  return new Map(entriesOf(log, 'view').map(({ host, view }) => [host, view]));
}

/** The hosts whose duty script last ran for `duty-acquired`. */
export function ownersOf(log: Log): string[] {
  const last = new Map(entriesOf(log, 'acquired', 'lost').map(({ host, type }) => [host, type]));
  return [...last].filter(([, type]) => type === 'acquired').map(([host]) => host);
}
