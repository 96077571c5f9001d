// The rule and the messages of `skip_stale`.

import { type ClusterEvent, exactTimeOf, type UserEvent } from '../../events/event.ts';
import type { NamedHandlerSpec } from '../config/named-handler.ts';

export const SKIPPED_AS_STALE = 'the event is stale, and the handler sets skip_stale';

export function isSkipped(
  { skipStale }: Pick<NamedHandlerSpec, 'skipStale'>,
  event: ClusterEvent,
): event is UserEvent & { readonly stale: true } {
  return skipStale && event.type === 'user' && event.stale === true;
}

export function skippedText(handler: string, event: UserEvent): string {
  return `Handler '${handler}' skipped the stale event '${event.name}' (Lamport time ${exactTimeOf(event)}), because a newer event with that name arrived first`;
}
