import type { ClusterEvent } from '../../events/event.ts';
import { type EventFilter, matchesAny } from '../../events/filter.ts';
import { selects, type ViewFilter } from '../../view-policy/view.ts';

/**
 * Reduces a member event to the members that the handler selects. Returns undefined if no member remains. The selection
 * ignores member status, because the event type already implies the status. User events and queries only have to pass
 * the event filters.
 */
export function selectEvent(
  filters: readonly EventFilter[],
  selection: ViewFilter,
  event: ClusterEvent,
  selfName: string,
): ClusterEvent | undefined {
  if (!matchesAny(filters, event)) return undefined;
  if (event.type === 'user' || event.type === 'query') return event;
  const members = event.members.filter((member) => selects(selection, member, selfName));
  if (members.length === 0) return undefined;
  return members.length === event.members.length ? event : { ...event, members };
}
