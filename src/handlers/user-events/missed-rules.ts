// What each kind of handler does with a user event that its host has missed (docs/event-reference.md).

import type { MissedReason } from '../../events/event.ts';
import type { Handler, QueuedHandler } from '../handler.ts';

export type MissedAction = 'run' | 'list' | 'ignore';

/** False for an entry of `event_handlers`. */
export function isNamed({ spec: { kind } }: Handler): boolean {
  return kind !== 'script' && kind !== 'module';
}

/** True if a filter has the event's name, as `user:deploy` does. */
export function namesEvent({ spec }: QueuedHandler, name: string): boolean {
  return spec.filters.some((filter) => filter.type === 'user' && filter.name === name);
}

/** @param isPublished true if Serf would deliver the event. An entry of `event_handlers` runs exactly those. */
export function missedAction(
  handler: QueuedHandler,
  name: string,
  reason: MissedReason,
  isPublished: boolean,
): MissedAction {
  if (isNamed(handler) ? handler.spec.catchUp : isPublished) return 'run';
  return mindsMissed(handler, name, reason) ? 'list' : 'ignore';
}

/** True if the handler has lost a missed event that it does not run. */
export function mindsMissed(handler: QueuedHandler, name: string, reason: MissedReason): boolean {
  // An entry for every event is usually a log, or the script of a member list.
  if (!isNamed(handler)) return namesEvent(handler, name);
  return !(handler.spec.ignoresMissed && reason === 'stopped');
}
