import { EVENT_OUTCOME, type EventOutcome, type EventResult } from '../../api/event-results.ts';
import * as s from '../../api/schema.ts';
import { lamportTime } from '../../base/lamport-time.ts';
import type { FeatureHost } from '../../features/host/host.ts';
import type { EventId, Outcomes } from './outcomes.ts';

/** The request with which a sender asks a member what became of an event (docs/protocol/event-results.md). */

export const TOPICS = {
  'event.outcome': {
    request: s.object({
      ltime: s.where(s.text, (text) => /^\d{1,20}$/.test(text)),
      name: s.text,
      digest: s.text,
    }),
    reply: s.object({ uptimeMs: s.number, ageMs: s.number, outcome: EVENT_OUTCOME }),
  },
};

export function plainResult(result: EventResult, final: boolean, reason?: string): EventOutcome {
  return { result, final, ...(reason !== undefined && { reason }), handlers: [] };
}

export function serveOutcomes(
  { clock, cluster, topics }: Pick<FeatureHost, 'clock' | 'cluster' | 'topics'>,
  outcomes: Outcomes,
  hasHandler: (name: string) => boolean,
): void {
  const startedAt = clock.now();
  const undelivered = ({ ltime, name }: EventId): EventOutcome => {
    const receipt = cluster.userEventLog.receiptOf(lamportTime(BigInt(ltime)), name);
    if (receipt === 'missing') return plainResult('not received', false);
    if (!hasHandler(name)) return plainResult('no handler', true);
    if (receipt === 'ignored')
      return plainResult('not received', true, 'it ignores events from before its join');
    if (receipt === 'coalesced')
      return plainResult('dropped', true, 'coalesced with a newer event of that name');
    return plainResult('unknown', false, 'it has received the event, but has no result');
  };
  topics.requests(TOPICS).serve('event.outcome', (_from, id) => ({
    uptimeMs: Math.ceil(clock.now() - startedAt),
    ageMs: Math.max(0, Math.floor(clock.now() - (outcomes.receivedAt(id) ?? Number.POSITIVE_INFINITY))),
    outcome: outcomes.of(id) ?? undelivered(id),
  }));
}
