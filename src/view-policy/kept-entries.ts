// What a drain reports about the entries that a guard keeps.

import type { Millis } from '../base/machine.ts';
import { nodeOf, type ViewEntry } from './entries.ts';
import type { Hold } from './guards.ts';
import type { SchedulerStatus } from './types.ts';

/** The hold that keeps the entries. `pending` means that the view does not show the maintenance yet. */
export type Keeping = Hold | 'pending' | undefined;

export interface EndedHold {
  readonly at: Millis;
  /** The entries that only the guard had kept. */
  readonly removed: readonly string[];
}

/** @param service a service's name or an instance's ID, or empty for all of the member's entries */
export function keeping({ view, holds }: SchedulerStatus, node: string, service: string): Keeping {
  const isSelected = ({ instance }: ViewEntry): boolean =>
    service === '' || instance?.id === service || instance?.name.toLowerCase() === service.toLowerCase();
  const entries = view.members.filter((entry) => nodeOf(entry) === node && isSelected(entry));
  if (entries.length === 0) return undefined;
  return entries.some(({ name }) => view.kept?.has(name)) ? holds[0] : 'pending';
}

/** @param before the names that were kept at the previous evaluation */
export function endedHold(
  at: Millis,
  before: readonly string[],
  { view, kept }: SchedulerStatus,
): EndedHold | undefined {
  if (before.length === 0 || kept.length > 0) return undefined;
  const present = new Set(view.members.map(({ name }) => name));
  const removed = before.filter((name) => !present.has(name));
  return removed.length === 0 ? undefined : { at, removed };
}
